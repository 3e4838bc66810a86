"""The oracle of combinations for loops of one's own. It draws three to six features from the library's list.

A draw is refused in one line, or it gives one model: with any number of workers, in batches, under an executor, from
its own config.ini, after a stop and a resumption, and with serve() and join(). Half of the draws have a strategy,
masks or weights.

To repeat a finding: combinations.py SEED [LAST_SEED]
"""

import collections
import concurrent.futures
import contextlib
import functools
import logging
import os
import pathlib
import signal
import sys
import tempfile

import numpy as np

import gossamer
import simulations
import strategies
from federations import LIMIT_S, PATIENT, in_thread
from gossamer.config import catalogue

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "oracles/combinations"))

import drawing  # noqa: E402
import oracle  # noqa: E402
import ways  # noqa: E402

MOST_REFUSALS = 20  # per seed
RESULT = ("model_sha256", "rounds", "best_test_accuracy")
USES = {key["key"]: key["use"] for key in catalogue()["keys"]}
WEIGHTS = {"honoured": 1, "limited": 0.4, "advice": 0.2, "built_in": 0.05}
# These choose the files of a run, or processes that only the program starts.
NOT_DRAWN = ("model.initial", "model.file", "server.tensors_only", "server.start_clients")
OWN_PARTS = ("after_round", "update", "update extra", "plan", "plan choice plan_evaluation start", "plan update extra",
             "aggregate", "plan choice aggregate update extra weight plan_evaluation", "mask",
             "plan update extra mask weight start", "weight", "start")


class Finding(AssertionError):
    """The package has broken a promise."""


class Draw(drawing.Draw):
    """The program's draws, without its data and models. Keys that a loop cannot honour are rare."""

    def __init__(self, seed, inputs, features=()):
        """`features` come first."""
        self.schema, self.seed, self.inputs = drawing.Schema(catalogue()), seed, inputs
        named = ["partial_cohort", "tree", "peers", "shards", "private", "secure", "residuals", "differences",
                 "evaluation"]
        keys = [key for key in self.schema.keys if not drawing.NOT_DRAWN.match(key) and key not in NOT_DRAWN]
        shares = dict.fromkeys(named, 1 / len(named))
        for group in ([key for key in keys if key in self.schema.choosers],
                      [key for key in keys if key not in self.schema.choosers]):
            weights = [WEIGHTS[USES[key]] * (len(self.schema.values(key)) if key in self.schema.choosers else 1)
                       for key in group]
            shares.update({key: weight / sum(weights) for key, weight in zip(group, weights)})
        self.candidates = [*features, *sorted((name for name in shares if name not in features),
                                              key=lambda name: self.rng(name).expovariate(shares[name]))]
        self.count = self.rng("count").randint(3, 6)
        self.recipe = {}
        self.compose()

    def compose(self):
        super().compose()
        self.small = {key: value for key, value in self.small.items() if USES[key] != "built_in"}

    def begin_with_recipe(self):
        """The loop has its own."""

    def table(self):
        """The loop has its own data."""

    def residuals(self):
        self.vary("compression.up")

    def differences(self):
        self.vary("compression.down")

    def evaluation(self):
        self.set("server.evaluate", "clients")

    def private(self):
        super().private()
        if self.keys["privacy.placement"] == "example":
            self.set("privacy.sampling_rate", 0.4)
            self.set("privacy.lot_size", 5)


def write_inputs(folder):
    (folder / "devices.csv").write_text("500\n2000,5,20\n1000\n")
    (folder / "batteries.csv").write_text("speed,budget_j\n500,0.2\n2000,\n1000,0.4\n")


def simulate(folder, keys, function=strategies.train_drawn, workers=0, config=None, halves=(), parts="", **placement):
    at_clients = keys.get("server.evaluate") == "clients"
    named = {"evaluate_client": simulations.evaluate_client} if at_clients else {"evaluate": simulations.evaluate}
    sizes = [len(simulations.rows(client)[1]) for client in range(int(keys.get("data.clients", 4)))]
    return gossamer.simulate(function, simulations.initial(halves), examples=sizes, workers=workers, progress=False,
                             config=[config or keys, {"run.out": folder}, {"app.parts": parts} if parts else None],
                             strategy=strategies.drawn(parts.split()), **named, **placement)


def federate(folder, keys, function=strategies.train_drawn, listen="tcp://127.0.0.1:*", connect=None, tolerated=(),
             halves=(), parts=""):
    """Runs a server and its clients on threads. A client may end with a `tolerated` exception."""
    at_clients = keys.get("server.evaluate") == "clients"
    clients, address = int(keys.get("data.clients", 4)), concurrent.futures.Future()
    server = in_thread(gossamer.serve, simulations.initial(halves), listen, listening=address.set_result,
                       config=[keys, {"run.out": folder, "data.clients": clients, "server.client_timeout_s": 200},
                               {"app.parts": parts} if parts else None], strategy=strategies.drawn(parts.split()),
                       evaluate=None if at_clients else simulations.evaluate, progress=False)
    concurrent.futures.wait([address, server], LIMIT_S, concurrent.futures.FIRST_COMPLETED)
    if server.done():
        return server.result()

    def loop(client):
        with contextlib.suppress(*tolerated):
            for work in client:
                with work:
                    function(work)

    own = {key: value for key, value in keys.items() if key.startswith(("privacy.", "attack."))}  # a site consents
    joined = [gossamer.join(connect or address.result(0), examples=len(simulations.rows(client)[1]),
                            evaluate_client=simulations.evaluate_client,
                            config=[PATIENT, own, {"client.id": client, "site.script": folder}])
              for client in range(clients)]
    try:
        for future in concurrent.futures.as_completed([server, *(in_thread(loop, one) for one in joined)], LIMIT_S):
            future.result()
    except gossamer.ConfigError as refusal:
        raise Finding(f"the server has started, and then: {refusal}") from None
    finally:
        for client in joined:
            client.close()
    return server.result()


def first_run(draw, folder, counts, attempt):
    """Follows refusals until attempt(folder, keys) runs. Returns its result, or None."""
    for number in range(MOST_REFUSALS):
        try:
            return attempt(folder / f"first-{number}", draw.all_keys())
        except gossamer.ConfigError as refusal:
            if "\n" in str(refusal) or not any(key in str(refusal) for key in USES):
                raise Finding(f"the refusal is not one line that names a key: {refusal}") from None
            counts["refusals"] += 1
            draw.follow(str(refusal))
        except gossamer.RunError as error:
            if not is_excused(error):
                raise
            counts["could not train"] += 1
            return None
    return None


def is_excused(error):
    """Random keys may let the numbers diverge, or have every update dropped. Such a run has to say so."""
    return oracle.EXCUSED_FAILURE.search(str(error)) or "NumberError" in str(error)


def compare(way, run, expected, fields):
    for field in fields:
        if run.summary[field] != expected.summary[field]:
            raise Finding(f"{way}: {field} is {run.summary[field]}, not {expected.summary[field]}")


class Trial:
    def __init__(self, seed, folder, counts):
        self.draw, self.folder, self.counts = Draw(seed, folder), folder, counts
        self.config = {}
        self.halves = self.draw.rng("types").choice([(), (), ("fc2.bias",), tuple(simulations.initial())])
        self.parts = self.draw.rng("own parts").choice([*OWN_PARTS, *[""] * len(OWN_PARTS)])
        self.simulate = functools.partial(simulate, halves=self.halves, parts=self.parts)

    def train(self, work):
        self.config = work.config
        strategies.train_drawn(work)

    def run(self, workers):
        write_inputs(self.folder)
        expected = first_run(self.draw, self.folder, self.counts,
                             lambda folder, keys: self.simulate(folder, keys, self.train))
        if expected is None or not self.config:
            return
        self.counts["ran"] += 1
        self.counts.update(f"ran with {part}" for part in self.parts.split())
        keys = self.draw.all_keys()
        texts = {key: str(value) for key, value in self.config.items() if key in USES}
        texts = {key: text for key, text in texts.items() if self.draw.schema.applies(key, texts)}
        plan = ways.Plan(texts, 0, texts["topology.name"] not in ("parameter_server", "tree"), [], {})
        whole = RESULT + ("epsilon", "bytes_up", "bytes_down", "time_s")
        again = self.simulate(self.folder / "again", keys, config=expected.folder / "config.ini")
        compare("from its config.ini", again, expected, whole)
        batches = {"function": strategies.train_drawn_batch, "batch": self.draw.rng("batch").choice([1, 2, 3, 100])}
        compare(f"batches of {batches['batch']}", self.simulate(self.folder / "batches", keys, **batches), expected,
                whole)
        for count in workers:
            run = self.simulate(self.folder / f"workers-{count}", keys, workers=count)
            compare(f"{count} workers", run, expected, whole)
            with concurrent.futures.ThreadPoolExecutor(count) as executor:
                run = self.simulate(self.folder / f"executor-{count}", keys, workers=count, executor=executor,
                                    **self.draw.rng("executor").choice([{}, batches]))
            compare("under an executor", run, expected, whole)
        self.resume(keys, plan, expected)
        is_alone = texts["topology.name"] == "parameter_server" and plan.number("server.shards") == 1
        if is_alone and not (oracle.goes_by_the_clock(plan) or oracle.has_virtual_absences(plan) or expected.failures):
            self.serve(keys, expected)

    def resume(self, keys, plan, expected):
        calls, last = [], self.draw.rng("stop").randint(1, 14)

        def interrupting(work):
            calls.append(work.round)
            if len(calls) == last:
                os.kill(os.getpid(), signal.SIGINT)
            strategies.train_drawn(work)

        try:
            self.simulate(self.folder / "resumed", keys, interrupting)
            return
        except KeyboardInterrupt:
            if len(calls) < last:
                raise
        if (stopped := gossamer.Run(self.folder / "resumed")).summary["stopped_by"] != "signal":
            return compare("stopped in its last round", stopped, expected, RESULT)
        try:
            resumed = self.simulate(self.folder / "resumed", {**keys, "run.resume": True})
        except gossamer.Error as error:
            if isinstance(error, gossamer.ConfigError) and "run.resume" in str(error) and "another" not in str(error):
                self.counts["refused to resume"] += 1
            elif "target_epsilon" not in str(error) and (
                    oracle.resumes_exactly(plan, ways.Simulation) or not is_excused(error)):
                raise
            return
        # Rounds that are made again are paid again, so a budget may end the run sooner.
        if oracle.resumes_exactly(plan, ways.Simulation) and resumed.summary["stopped_by"] != "target_epsilon":
            compare(f"stopped in call {last} and resumed", resumed, expected, RESULT)
            if (resumed.summary["epsilon"] or 0) < (expected.summary["epsilon"] or 0):
                raise Finding(f"epsilon is {resumed.summary['epsilon']} after a resumption")
            self.counts["resumed to the same model"] += 1

    def serve(self, keys, expected):
        try:
            served = federate(self.folder / "served", keys, halves=self.halves, parts=self.parts)
        except gossamer.ConfigError as refusal:
            if "\n" in str(refusal):
                raise
            self.counts[f"refused by serve(): {str(refusal).split()[0]}"] += 1
            return
        compare("serve() and join()", served, expected, RESULT + ("epsilon",))
        self.counts["served to the same model"] += 1


def check(seed, counts, workers=(2,)):
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background job ignores it
    logging.disable()
    with tempfile.TemporaryDirectory() as folder, np.errstate(all="ignore"):
        trial = Trial(seed, pathlib.Path(folder), counts)
        try:
            trial.run(workers)
        except Exception as error:
            error.add_note(f"seed {seed}: {trial.draw.keys}, {trial.parts!r}\nto repeat it: {__file__} {seed}")
            raise
        finally:
            logging.disable(logging.NOTSET)
            signal.signal(signal.SIGINT, previous)


if __name__ == "__main__":
    tally = collections.Counter()
    for one in range(int(sys.argv[1]), int(sys.argv[-1]) + 1):
        check(one, tally)
    print(dict(tally))
