#!/usr/bin/python3
"""The oracle of combinations: a random configuration of three to six features is refused in one line, or it runs.

If it runs, it has no internal error. In lockstep it gives one model: from its own config.ini, if it is stopped or
killed and resumed, under mpirun and over ZeroMQ. So does a run that changes its course. An all-reduce sends no more
bytes because it compresses.
"""
import argparse
import collections
import ctypes
import json
import math
import os
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass, field, replace
from pathlib import Path

from drawing import SMALL, Added, Draw, Mended, OnDemand, Pipelined, Schema, Straggling, as_words, mended_cases
from inputs import scratch_with_inputs, write_large_inputs
from processes import LIMIT_S, Finding, Process, load, settle_environment, worker_pool
from ways import REFUSALS, Cluster, Fleet, Plan, Simulation, error_of

MOST_FLOATS = 200_000  # larger models are only planned
MOST_STEPS = 10  # per round; some algorithms have hundreds by default
ALL_WAYS_EVERY = 3  # seeds
INITIAL_SHARE = 0.1  # of the seeds
OWN_DATA_SHARE = 0.5  # of the seeds that run a table in all ways
CHANGED_SHARE = 0.45  # of the seeds, which makes a fifth of the resumed runs
CHANGES = {"client.lr": [0.002], "server.lr": [0.3], "client.lr_schedule": ["constant", "cosine", "exponential"],
           "client.batch_size": [2, 6], "client.local_steps": [1, 2], "compression.down": ["none", "int8", "top_k"]}
COURSE = re.compile(r"compression\.|client\.(lr|warmup_rounds|batch_size|local_)|server\.lr$")
FIXED_COURSE = re.compile(r"cannot change its course|keep their compressor")
SUMS = ("ring", "grouped_ring", "reduction_tree", "all_to_all", "circle", "butterfly")
# Random keys may let the numbers diverge, or have every update dropped or refused. Such a run has to say so.
EXCUSED_FAILURE = re.compile(r"diverged|not finite|^no update counted")
REFUSAL_TO_RESUME = re.compile(r"run\.resume|client\.state_dir")
BEGUN_BEFORE = re.compile(r"round twice; its folder has nothing to go on from|a second question for round 1;")
RESULT = ("model_sha256", "rounds", "best_test_accuracy")
TRAFFIC = ("bytes_up", "bytes_down")
EMULATED_SHARE = 0.5
QUICK_DEVICES = {"devices.emulated": "true", "devices.speed": 5000, "devices.availability_period_s": 0.05,
                 "network.latency_ms": 2, "network.up_mbps": 1000, "network.down_mbps": 1000}
ABSENT_DEVICES = {"devices.dropout": 0.2, "devices.availability": 0.7}


def in_lockstep(plan):
    return plan.keys["sync.mode"] in ("bsp", "barrier") and plan.keys.get("topology.tree.sync", "bsp") == "bsp"


def goes_by_the_clock(plan):
    """Returns whether the model depends on times, which only a simulation repeats."""
    timed = ("cohort.deadline_s", "sync.backup_workers", "server.start_clients", "cohort.utility.slowness")
    is_ordered = in_lockstep(plan) or plan.keys["topology.name"] in (*SUMS, "mpi_allreduce")
    return (not is_ordered or any(plan.number(key) > 0 for key in timed)
            or plan.keys["compression.up"] == "auto" or plan.keys.get("sync.local_steps") == "adaptive")


def times_the_scale(plan):
    """The budget of adaptive steps includes the agreement on a scale, which a later start skips or repeats in part."""
    return plan.keys.get("sync.local_steps") == "adaptive" and plan.keys["data.standardize"] == "shared"


def resumes_exactly(plan, way):
    if times_the_scale(plan):
        return False
    if plan.keys["sync.mode"] == "quorum" and plan.keys["compression.down"] != "none":
        return False  # after resuming all get a whole model in place of differences, so another client is the last
    if way is not Simulation:
        return in_lockstep(plan) and not goes_by_the_clock(plan)
    # No checkpoint has the work under way among peers, the queue on a server's line, or a client in its training.
    return in_lockstep(plan) or not (plan.peers or plan.number("network.server_mbps")
                                     or plan.keys.get("sync.pull") == "on_request")


def keeps_states_by_default(plan):
    """Returns whether a fleet's clients have a folder for their states without client.state_dir."""
    return not (plan.peers or plan.stages or plan.keys.get("split.cut") or plan.keys.get("sync.pull") == "on_request")


def may_give_up_sums(plan, clients_stay, has_state_dir):
    """A fleet's clients answer each secure aggregation once, and need its secrets and their noise for an open one."""
    if plan.keys.get("privacy.secure_aggregation", "none") == "none":
        return False
    keep_their_part = clients_stay or (has_state_dir and plan.keys["privacy.mechanism"] == "none")
    return not (keep_their_part and plan.keys["server.journal"] == "true" and plan.number("server.checkpoint_every"))


def may_lose_turns(plan, clients_stay, has_state_dir):
    """A private fleet's clients send one update per turn, and with a target their own noise is asked for once."""
    if plan.keys["cohort.sampler"] != "turns" or plan.keys["privacy.mechanism"] == "none":
        return False
    if plan.keys["privacy.target_epsilon"] != "inf" and plan.keys["privacy.placement"] in ("client", "example"):
        return True
    has_journal = plan.keys["server.journal"] == "true" and plan.number("server.checkpoint_every")
    return not has_journal if clients_stay else has_state_dir


def has_virtual_absences(plan):
    return plan.number("devices.dropout") > 0 or plan.number("devices.availability") < 1


@dataclass
class Verdict:
    seed: int
    keys: dict = field(default_factory=dict)
    variants: dict = field(default_factory=dict)  # keys that ran in one way only
    counts: list = field(default_factory=list)
    remarks: list = field(default_factory=list)
    findings: list = field(default_factory=list)


class Trial:
    """All checks of one seed, in the working directory."""

    def __init__(self, become, draw, verdict):
        self.become, self.draw, self.verdict = become, draw, verdict
        self.plan = None
        self.words = []
        self.prefix = ""  # of the runs' folders

    def note(self, count, remark=None):
        self.verdict.counts.append(count)
        if remark:
            self.verdict.remarks.append(f"{count}: {remark}")

    def check(self, what, step, *arguments):
        try:
            return step(*arguments)
        except Finding as finding:
            self.verdict.findings.append(f"{what}: {finding}")
            return None

    def make_plan(self):
        for _ in range(self.draw.most_refusals):
            self.verdict.keys = self.draw.all_keys()
            self.words = as_words(self.verdict.keys)
            with open("plan.ini", "w") as output:
                process = Process(self.become, ["simulate", *self.words, "--dry-run", "-v"], "plan.log",
                                  output.fileno())
            if process.poll(LIMIT_S) is None:
                process.kill()
                raise Finding("hangs")
            refusal = error_of(process)
            if self.draw.refusal not in (None, refusal):
                raise Finding(f"the refusal is '{refusal}', not '{self.draw.refusal}'")
            if process.code == 0:
                plan = Plan.parse(Path("plan.ini").read_text())
                if plan.number("client.local_steps") <= MOST_STEPS:
                    return plan
                self.draw.small["client.local_steps"] = 3
                continue
            if process.code not in REFUSALS:
                raise Finding(f"exit code {process.code}: {refusal}")
            self.note("refusals", refusal)
            if self.draw.refusal:
                break
            self.draw.follow(refusal)
        return None

    def open(self, way, name):
        more = [self.draw.pick("ranks", [2, 3])] if way is Cluster else []
        return way(self.become, self.plan, f"{self.prefix}{way.name}-{name}", *more)

    def words_for(self, run):
        has_folder = not isinstance(run, Simulation) and not self.plan.peers and self.draw.has_state_dir
        has_folder = has_folder and not self.plan.stages
        return ["--client.state_dir", f"{run.out}-states"] * has_folder

    def straight(self, way):
        """Returns the summary of a run without interruption, if it has one."""
        with self.open(way, "straight") as run:
            run.start(self.words + self.words_for(run))
            end = run.finish()
        if end.error.startswith("client.state_dir") and not self.draw.has_state_dir and way is not Simulation:
            self.draw.has_state_dir = True
            return self.straight(way)
        # --dry-run has read the files.
        all_drop_out = self.draw.keys.get("devices.dropout") == "1" and end.error.startswith("no client has sent sums")
        if end.code not in (0, 2) and not EXCUSED_FAILURE.search(end.error) and not all_drop_out:
            raise Finding(f"exit code {end.code}: {end.error}")
        self.note(f"{way.name} " + {0: "ran", 2: "refused"}.get(end.code, "could not train"), end.error)
        return end.summary

    def from_its_own_file(self, expected):
        with self.open(Simulation, "again") as run:
            run.start(["simulate-straight/config.ini", "--run.threads", "2"])
            compare(run.finish(), expected, () if times_the_scale(self.plan) else RESULT + ("epsilon", "energy_j"))

    def elsewhere(self, way, expected):
        summary = self.straight(way)
        measures_cuts = self.plan.stages and not self.plan.keys["pipeline.cuts"]
        if summary and not goes_by_the_clock(self.plan) and not has_virtual_absences(self.plan):
            traffic = () if expected["faults"] or measures_cuts else TRAFFIC
            differ(summary, expected, RESULT + ("epsilon",) + traffic)
            self.note(f"{way.name} compared")
        return summary

    def interrupt_and_resume(self, run, killed, clients_stay, round_):
        """Returns the end of the resumed run, or of the first one if it did not get that far."""
        more = self.words_for(run) + ["--server.end_clients", "false"] * clients_stay
        run.start(self.words + more)
        if not run.reach(round_):
            return run.finish()
        if killed:
            (run.root if clients_stay else run).kill()
        else:
            run.stop()
            if (end := run.finish(clients_stay)).code != 0:
                return end
        words = self.draw.pick(f"resumed {run.out}", ["flags", "file"])
        run.start((self.words if words == "flags" else [f"{run.out}/config.ini"]) + more + ["--run.resume"])
        return run.finish()

    def interrupted(self, way, killed, expected):
        rng = self.draw.rng(f"{way.name} {killed}")
        round_ = rng.randint(1, expected["rounds"] - 2)
        one_server = not self.plan.peers and not self.plan.stages and self.plan.number("server.shards") == 1
        has_journal = one_server or self.plan.number("server.replicas") > 0
        clients_stay = way is Fleet and has_journal and rng.random() < 0.4
        if "--topology.min_peers" in self.words:
            clients_stay = killed and rng.random() < 0.7
        with self.open(way, "killed" if killed else "stopped") as run:
            end = self.interrupt_and_resume(run, killed, clients_stay, round_)
        has_state_dir = bool(self.words_for(run)) or keeps_states_by_default(self.plan)
        may_lose_states = way is Fleet and not clients_stay and not has_state_dir
        has_checkpoint = round_ > self.plan.number("server.checkpoint_every") > 0
        # Rounds that are made again are paid again, so a budget may end the run sooner.
        out_of_budget = "target_epsilon" in (end.error or end.summary["stopped_by"])
        if end.code == 2 and REFUSAL_TO_RESUME.search(end.error) and "another configuration" not in end.error:
            self.note(f"{way.name} refused to resume", end.error)
        elif may_lose_states and any("client.state_dir" in line for line in end.warnings):
            compare(end, expected, (), excused=True)
            self.note(f"{way.name} warned of lost states")
        elif out_of_budget:
            self.note(f"{way.name} resumed until its budget was spent")
        elif way is Fleet and may_lose_turns(self.plan, clients_stay, has_state_dir):
            if "has used its turns" not in end.error:  # a run without a checkpoint starts again
                compare(end, expected, (), excused=True)
            self.note(f"{way.name} resumed without its used turns")
        elif way is Cluster and killed and end.code == 3 and BEGUN_BEFORE.search(end.error) and not has_checkpoint:
            self.note(f"{way.name} had no checkpoint, and needs another seed")
        elif way is Cluster and killed and any("refuses a second question" in line for line in end.warnings):
            compare(end, expected, (), excused=True)
            self.note(f"{way.name} resumed without the sums that the second server had answered")
        elif not resumes_exactly(self.plan, way) or (
                way is Fleet and may_give_up_sums(self.plan, clients_stay, has_state_dir)):
            compare(end, expected, (), excused=True)
            self.note(f"{way.name} resumed")
        else:
            compare(end, expected, RESULT + ("energy_j",))
            if expected["epsilon"] is not None and end.summary["epsilon"] < expected["epsilon"]:
                raise Finding(f"epsilon is {end.summary['epsilon']}, less than {expected['epsilon']}")
            self.note(f"{way.name} resumed to the same model")

    def resumed(self, way, expected):
        if expected["rounds"] < 3:
            return
        for killed in (False, True) if way is Simulation else (self.draw.pick(way.name, [False, True]),):
            self.check(f"{way.name}, {'killed' if killed else 'stopped'} and resumed", self.interrupted, way, killed,
                       expected)

    def changed(self, way, name, round_, change, kill_at=None):
        """Returns the end of a run that changes its course after this round, and its plan from then on."""
        first = with_key(self.words, "run.rounds", round_)
        rounds = ["--run.rounds", self.plan.keys["run.rounds"]]
        with self.open(way, name) as run:
            run.start(first)
            if (end := run.finish()).code != 0 or end.summary["stopped_by"] != "rounds":
                return None, None
            config = [f"{run.out}/config.ini"]
            run.start(self.draw.rng("changed by").choice([first, config]) + change + rounds + ["--run.resume"])
            if kill_at and run.reach(kill_at, round_):
                run.kill()
                others = [word for pair in zip(first[::2], first[1::2]) for word in pair
                          if not COURSE.match(pair[0][2:])]
                run.start(self.draw.rng(f"again {run.out}").choice([others, config]) + rounds + ["--run.resume"])
            end = run.finish()
        return end, replace(self.plan, keys=Plan.keys_in(Path(config[0]).read_text()))

    def with_changed_course(self, ways):
        rng, rounds = self.draw.rng("change"), int(self.plan.number("run.rounds"))
        change = {key: rng.choice(CHANGES[key]) for key in rng.sample(sorted(CHANGES), rng.randint(0, 2))}
        if not change or rng.random() < 0.5:
            change["compression.up"] = rng.choice(["none"] * 4 + self.draw.schema.values("compression.up"))
        words, round_ = as_words(change), rng.randint(1, rounds - 3)
        self.verdict.remarks.append(f"after round {round_}: {' '.join(words)}")
        expected, plan = self.changed(Simulation, "changed", round_, words)
        if not expected:
            return
        is_explained = "another configuration" not in expected.error or FIXED_COURSE.search(expected.error)
        if expected.code == 2 and is_explained:
            return self.note("refused a change", expected.error)
        compare(expected, expected.summary, (), excused=True)
        record = Path(f"{Simulation.name}-changed/changes.jsonl")
        if not record.exists() or len(record.read_text().splitlines()) < 2:
            return self.note("drew the values that the run had")
        self.note("simulate resumed with a change")
        for way in (Simulation, *ways) if expected.code == 0 else ():
            end, _ = self.changed(way, "changed-killed", round_, words, rng.randint(round_ + 1, rounds - 1))
            if not end or end.code == 2 and way is Cluster and "another configuration" not in end.error:
                continue
            is_exact = resumes_exactly(plan, way) and resumes_exactly(self.plan, way) and not (
                way is Cluster and has_virtual_absences(plan))
            compare(end, expected.summary, RESULT * is_exact, excused=not is_exact)
            self.note(f"{way.name} resumed with a change, killed and resumed" + " to the same model" * is_exact)

    def begin_with_a_trained_model(self):
        """model.initial: the model of a first run with another seed."""
        with self.open(Simulation, "first") as run:
            run.start(with_key(with_key(self.words, "run.seed", 4711), "run.rounds", 1))
            if run.finish().code != 0:
                return
        self.verdict.keys["model.initial"] = "simulate-first/model.pt"
        self.words = as_words(self.verdict.keys)

    def variant(self, way, key, value, expected=None):
        """A key that only this way knows. Its run has to resume to its own model, and to equal `expected`."""
        words, self.words = self.words, with_key(self.words, key, value)
        self.prefix = f"{key}-"
        if summary := self.check(f"{way.name} with {key} = {value}", self.straight, way):
            self.verdict.variants[key] = value
            if expected:
                self.check(f"{way.name} with {key} = {value}", differ, summary, expected, RESULT + TRAFFIC)
            self.resumed(way, summary)
        self.words, self.prefix = words, ""

    def with_elastic_peers(self, expected):
        """Without a loss topology.min_peers changes nothing, but that gradients never travel as factors."""
        is_same = not (goes_by_the_clock(self.plan) or has_virtual_absences(self.plan)
                       or self.plan.keys.get("algorithm.sync_sgd.factors", "never") != "never")
        least = self.draw.pick("min_peers", [1, int(self.plan.number("data.clients"))])
        self.variant(Fleet, "topology.min_peers", least, expected if is_same else None)

    def with_emulated_devices(self, way):
        """Real clients then drop out like simulated ones."""
        words, self.prefix = self.words, "emulated-"
        for key, value in (QUICK_DEVICES | ({} if self.plan.peers else ABSENT_DEVICES)).items():
            self.words = with_key(self.words, key, value)
        what = f"{way.name} with devices.emulated"
        expected = self.check(what, self.straight, Simulation)
        if expected and (summary := self.check(what, self.straight, way)) and not goes_by_the_clock(self.plan):
            self.check(what, differ, summary, expected, RESULT)
            self.note("emulated devices compared" + " with dropouts" * (not self.plan.peers))
        self.words, self.prefix = words, ""

    def with_fewer_peers(self, expected):
        peers = int(self.plan.number("data.clients"))
        with self.open(Simulation, "fewer") as run:
            shutil.copytree("simulate-straight", run.out)
            run.start([f"{run.out}/config.ini", "--run.resume", "--data.clients", str(max(peers - 1, 1)),
                       "--run.rounds", str(expected["rounds"] + 2)])
            end = run.finish()
        if end.code != 2 or "another configuration" in end.error:
            compare(end, expected, (), excused=True)
        self.note("refused fewer peers" if end.code == 2 else "resumed with fewer peers", end.error)

    def without_compression(self, expected):
        """Only a given exchange, or the warm-up of dgc, may cost more bytes than compression saves."""
        if "compression.all_reduce" in self.verdict.keys or self.plan.number("compression.dgc.warmup_rounds"):
            return
        with self.open(Simulation, "uncompressed") as run:
            run.start(as_words({key: value for key, value in self.verdict.keys.items()
                                if not key.startswith("compression.")}))
            plain = run.finish()
        if plain.code == 0 and plain.summary["rounds"] == expected["rounds"]:
            if expected["bytes_up"] > plain.summary["bytes_up"]:
                raise Finding(f"bytes_up is {expected['bytes_up']}, but only {plain.summary['bytes_up']} without it")
            self.note("compression sent no more bytes")

    def run(self, ways):
        self.plan = self.check("--dry-run", self.make_plan)
        if not self.plan:
            return
        if self.plan.floats > MOST_FLOATS:
            return self.note("only planned")
        # The frozen layer of "mixed" follows from the seed, so the model of another one is refused.
        takes_weights = not self.plan.keys["model.file"] and self.plan.keys["model.name"] != "mixed"
        if takes_weights and self.draw.rng("model.initial").random() < INITIAL_SHARE:
            self.check("a run for model.initial", self.begin_with_a_trained_model)
        expected = self.check("simulate", self.straight, Simulation)
        if not expected:
            return
        if self.draw.recipe:
            self.note("ran with a recipe" + " from a .pt2 file" * ("model.file" in self.draw.recipe))
        self.check("from its config.ini", self.from_its_own_file, expected)
        self.resumed(Simulation, expected)
        can_change = self.plan.number("server.checkpoint_every") > 0 and self.plan.number("run.rounds") > 3
        if can_change and self.draw.rng("course").random() < CHANGED_SHARE:
            self.check("with a changed course", self.with_changed_course, ways[:1])
        for way in ways:
            if summary := self.check(way.name, self.elsewhere, way, expected):
                self.resumed(way, summary)
        if {"mpirun compared", "ZeroMQ compared"} <= set(self.verdict.counts):
            self.note("one model in all three ways")
        if self.plan.stages:
            return self.note("ran as pipelines")
        if self.plan.keys["topology.name"] in SUMS and self.plan.keys["privacy.mechanism"] == "none":
            self.check("resumed with fewer peers", self.with_fewer_peers, expected)
        if self.plan.keys["topology.name"] in SUMS and self.plan.keys["compression.up"] != "none":
            self.check("compression", self.without_compression, expected)
        if self.plan.peers and self.plan.number("data.clients") >= 16:
            self.note("ran with 16 or more peers")
        if ways and self.plan.keys["data.dataset"] == "csv" and self.draw.rng("data.own").random() < OWN_DATA_SHARE:
            self.variant(Fleet, "data.own", "true")
        has_devices = any(key.startswith(("devices.", "network.")) for key in self.verdict.keys)
        if ways and (has_devices or self.draw.rng("devices.emulated").random() < EMULATED_SHARE):
            self.with_emulated_devices(self.draw.pick("emulated", ways))
        if ways and self.plan.keys["topology.name"] in SUMS:
            self.variant(Cluster, "topology.name", "mpi_allreduce")
        if ways and self.plan.keys["topology.name"] in self.draw.schema.accepted("elastic_peers", "topology.name"):
            self.with_elastic_peers(expected)


def with_key(words, key, value):
    return as_words({**{flag[2:]: word for flag, word in zip(words[::2], words[1::2])}, key: value})


def differ(summary, expected, fields):
    def is_same(name):
        if name != "energy_j":
            return summary[name] == expected[name]
        found, wanted = summary.get(name, 0), expected.get(name, 0)
        # Differences of times round otherwise if a clock starts elsewhere. Whole models cost more than differences.
        return math.isclose(found, wanted) or (summary["bytes_down"] > expected["bytes_down"] and found > wanted)

    differences = [f"{name} is {summary.get(name)}, not {expected.get(name)}" for name in fields if not is_same(name)]
    if differences:
        raise Finding(re.sub(r"\b([0-9a-f]{8})[0-9a-f]{56}\b", r"\1", "; ".join(differences)))


def compare(end, expected, fields, excused=False):
    if end.code != 0 and not (excused and EXCUSED_FAILURE.search(end.error)):
        raise Finding(f"exit code {end.code}: {end.error}")
    differ(end.summary, expected, fields)


def try_seed(seed):
    arguments, become, schema, folder = CONTEXT
    own = folder / str(seed)
    own.mkdir()
    os.chdir(own)
    verdict = Verdict(seed)
    mended = isinstance(seed, str)
    ways = (Cluster, Fleet) if (mended or seed % ALL_WAYS_EVERY == 0) and not arguments.simulate_only else ()
    kind = Mended if mended else Pipelined if arguments.pipelines else Straggling if arguments.peers else Draw
    kind = Added if arguments.added else OnDemand if arguments.on_demand else kind
    Trial(become, kind(schema, seed, folder / "inputs"), verdict).run(ways)
    os.chdir(folder)
    if not arguments.keep:
        shutil.rmtree(own, ignore_errors=True)
    return verdict


def read_schema(arguments):
    def output(*words):
        return subprocess.run(words, check=True, capture_output=True, text=True).stdout

    if not arguments.schema:
        return Schema(json.loads(output(arguments.program, "list", "--json")))
    known = re.findall(r"^  --(\w+\.\S+)", output(arguments.program, "simulate", "--help"), re.M)
    return Schema(json.loads(arguments.schema.read_text()), set(known))


def parse_arguments():
    def seeds(text):
        if "," in text:
            return [seed for part in text.split(",") for seed in seeds(part)]
        if text.startswith("m"):
            return list(mended_cases()) if text == "mended" else [text]
        return list(range(int(text.split("-")[0]), int(text.split("-")[-1]) + 1))

    def path(text):
        return Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=path, help="gossamer in its build folder")
    parser.add_argument("seeds", type=seeds, help="such as 7, 1-600 or 3,9-12; mended: the lines of mended.txt")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--schema", type=path, help="for a program without `list --json`: that output of a later one")
    parser.add_argument("--simulate-only", action="store_true", help="for builds without MPI or ZeroMQ")
    parser.add_argument("--pipelines", action="store_true", help="cut every model into stages")
    parser.add_argument("--on-demand", action="store_true", help="large sets of pictures, arrays and tokens")
    parser.add_argument("--peers", action="store_true", help="rings and gossip with ssp, async or backup workers")
    parser.add_argument("--added", action="store_true", help="the program is test_own_module, with methods of its own")
    parser.add_argument("--gpu", metavar="LIBRARY:LIBRARY", help="train on this stand-in for a GPU")
    parser.add_argument("--keep", type=path, help="a new folder that keeps inputs, runs, commands and logs")
    parser.add_argument("--verbose", action="store_true", help="print every configuration and refusal")
    return parser.parse_args()


def report(verdict, arguments):
    if verdict.findings or arguments.verbose:
        print(f"seed {verdict.seed}:", *as_words({key: value for key, value in verdict.keys.items()
                                                  if SMALL.get(key) != value and key != "run.seed"}))
    for remark in verdict.remarks * arguments.verbose:
        print("   ", remark)
    for finding in verdict.findings:
        print("    FOUND", finding)
    if verdict.findings:
        schema = ["--schema", arguments.schema] if arguments.schema else []
        schema += ["--pipelines"] * arguments.pipelines + ["--peers"] * arguments.peers + ["--added"] * arguments.added
        schema += ["--on-demand"] * arguments.on_demand
        schema += ["--gpu", arguments.gpu] * bool(arguments.gpu)
        print("    to repeat it:", Path(__file__).resolve(), arguments.program, verdict.seed, *schema,
              f"--keep seed-{verdict.seed}")
    sys.stdout.flush()


def main():
    global CONTEXT
    arguments = parse_arguments()
    settle_environment(arguments.program)
    schema = read_schema(arguments)
    if arguments.gpu:
        print("The GPU is a stand-in that computes on the CPU.", flush=True)
        SMALL["run.device"] = "cuda"
        for library in arguments.gpu.split(":"):
            ctypes.CDLL(library, os.RTLD_GLOBAL)
    counts, ran = collections.Counter(), set()
    with scratch_with_inputs(arguments.keep) as folder:
        if arguments.on_demand:
            write_large_inputs(folder / "inputs")
        CONTEXT = arguments, load(arguments.program, arguments.added), schema, folder
        with worker_pool(arguments.jobs) as pool:
            for verdict in pool.imap_unordered(try_seed, arguments.seeds):
                report(verdict, arguments)
                counts.update(verdict.counts + ["with findings"] * bool(verdict.findings))
                if "simulate ran" in verdict.counts:
                    ran |= {*verdict.keys, *verdict.keys.items(), *verdict.variants, *verdict.variants.items()}
    print(f"{len(arguments.seeds)} seeds")
    for name, count in sorted(counts.items()):
        print(f"{count:6} {name}")
    if arguments.verbose:
        methods = [(key, value) for key in schema.choosers for value in schema.values(key)]
        print("methods that never ran:", ", ".join(" = ".join(method) for method in methods if method not in ran))
        print("keys that never ran:", ", ".join(key for key in schema.keys if key not in ran))
    # An oracle whose configurations are all refused would find nothing.
    if len(arguments.seeds) >= 30 and counts["simulate ran"] < len(arguments.seeds) / 4:
        sys.exit("fewer than a quarter of the configurations have run")
    sys.exit(1 if counts["with findings"] else 0)


if __name__ == "__main__":
    main()
