"""Strategies at the server: their results, their refusals, and their state."""

import ast
import collections
import importlib.util
import operator
import os
import pathlib
import re
import runpy
import threading
import unittest

import numpy as np

import combinations
import gossamer
import simulations
import strategies
from federations import LIMIT_S, PRIVATE, Federations
from gossamer import payloads
from gossamer.model_file import read_model

SECURE = {"privacy.secure_aggregation": "bonawitz"}
CENTRAL = {"privacy": {"placement": "central", "mechanism": "gaussian", "clip_norm": 1, "noise_multiplier": 0.5,
                       "insecure_seed": 1}}
HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]


def with_methods(**methods):
    return type("Own", (gossamer.Strategy,), methods)()


def stored_model(folder):
    return read_model(folder / "model.safetensors", None)


def plain_step(self, round, model, mean):
    return {name: model[name] + mean[name] for name in model}


class Runs(Federations):
    def simulate(self, strategy=None, config=None, function=simulations.train, **named):
        self.count = getattr(self, "count", 0) + 1
        return simulations.simulate(self.top / str(self.count), function, config, strategy=strategy, **named)

    def scaffold(self, config=None, **named):
        return self.simulate(strategies.Scaffold(simulations.initial(), 4), config, strategies.train_scaffold, **named)

    def assert_near(self, found, expected, within=1e-6):
        self.assertEqual(sorted(found), sorted(expected))
        for name in expected:
            np.testing.assert_allclose(found[name], expected[name], 0, within, err_msg=name)


class Results(Runs):
    def test_fedadam_equals_the_built_in_one(self):
        tree = {"topology.name": "tree", "topology.tree.fanout": 2}
        for config in (None, {"compression.up": "one_bit", "compression.min_size": 1}, SECURE, CENTRAL, tree):
            with self.subTest(config):
                self.assert_near(self.simulate(strategies.FedAdam(), config).model,
                                 self.simulate(None, [strategies.FedAdam.BUILT_IN, config]).model)

    def test_the_manuals_example(self):
        block = (ROOT / "docs/strategies.md").read_text().split("```")[1].removeprefix("python")
        self.assertEqual(self.end_of(self.script(block))[0].strip(), block.rpartition("# ")[2].strip())

    def test_buffers_get_their_plain_mean(self):
        roles = {"fc2.bias": "buffer"}
        self.assert_near(self.simulate(strategies.FedAdam(), roles=roles).model,
                         self.simulate(None, strategies.FedAdam.BUILT_IN, roles=roles).model)

    def test_the_median_equals_the_built_in_one(self):
        for clients, config in ((4, None), (5, {"server.optimizer": "momentum"}), (5, {"compression.up": "int8"})):
            with self.subTest(config):
                self.assert_near(self.simulate(strategies.Median(), config, clients=clients).model,
                                 self.simulate(None, [{"server.aggregator": "median"}, config], clients=clients).model)

    @unittest.skipUnless(os.environ.get("GOSSAMER"), "GOSSAMER does not name the program")
    @unittest.skipUnless(all(map(importlib.util.find_spec, ("torch", "sklearn"))), "torch or sklearn is not installed")
    def test_the_examples_equal_the_programs_algorithms(self):
        import torch
        rows = [simulations.rows(client) for client in range(10)]
        x, y = (np.concatenate(part) for part in zip(*rows))
        sizes = [len(labels) for _, labels in rows]
        np.savez(self.top / "rows.npz", x_train=x, y_train=y, x_test=x, y_test=y,
                 client_train=np.repeat(range(10), sizes))

        def program(name, keys):
            self.end_of(self.start(os.environ["GOSSAMER"], "simulate", "--data.path=rows.npz", "--data.clients=10",
                                   "--data.partition=natural", "--model.name=logistic", "--data.standardize=false",
                                   "--client.batch_size=0", "--client.lr=0.2", "--client.local_steps=3",
                                   f"--run.out={name}", *(f"--{key}={value}" for key, value in keys.items())))
            return {name.rpartition(".")[2]: array for name, array in stored_model(self.top / name).items()}

        net, uniform = torch.nn.Linear(8, 3), {"server.weighting": "uniform"}
        net.load_state_dict({name: torch.tensor(one) for name, one in program("initial", {"run.rounds": 1}).items()})
        for name, strategy_in, keys in [
                ("fedprox", lambda example: None, {"cohort.fraction": 0.5}),
                ("easgd", lambda example: example["Elastic"](), {"cohort.fraction": 1, "sync.mode": "bsp", **uniform}),
                ("scaffold", lambda example: example["Scaffold"](net), {"cohort.fraction": 0.5, **uniform})]:
            with self.subTest(name):
                example, keys = runpy.run_path(str(ROOT / f"examples/python/{name}.py")), keys | {"run.rounds": 8}
                expected = program(name, keys | {"algorithm.name": name, "model.initial": "initial/model.safetensors"})
                found = gossamer.simulate(
                    lambda work: example["train"](work, net, 3 * [tuple(map(torch.tensor, rows[work.client]))]), net,
                    examples=sizes, strategy=strategy_in(example), workers=0,
                    config=[keys, {"client.lr": 0.2, "app.mu": 1, "run.out": self.top / f"own-{name}"}])
                self.assert_near(stored_model(found.folder), expected)
        self.assertNotIn("changed no parameter", self.log.text)

    def test_scaffold_with_compression(self):
        plain = self.scaffold()
        compressed = self.scaffold({"compression.up": "one_bit", "compression.min_size": 1, "run.rounds": 30})
        losses = [sum(simulations.forward(run.model, *simulations.rows(client))[2]["loss"] for client in range(4))
                  for run in (compressed, self.scaffold({"run.rounds": 30}))]
        self.assertLess(losses[0], 1.1 * losses[1])
        payload = {name: run.records[0]["bytes_up"] / 4 - 96 for name, run in (("all", plain), ("bits", compressed))}
        self.assertEqual(payload["all"], 2 * 69 * 4)
        self.assertTrue(0 < payload["bits"] - 69 * 4 < 69 * 4 / 8, payload)  # the extras stay exact

    def test_no_compressor_changes_an_extra(self):
        counts = np.random.default_rng(0).integers(1000, size=(9, 8))
        methods = [{"up": name} for name in gossamer.methods("compression.up") if name != "none"]
        for keys in (*methods, {"up": "top_k", "momentum_correction": "on", "momentum": 0.9, "local_clip": 1}):
            with self.subTest(keys):
                seen = []
                strategy = with_methods(extra={"x": counts}, update=lambda _, __, old, mean: seen.append(mean) or old)
                self.simulate(strategy, {"compression": keys | {"min_size": 1}},
                              lambda work: work.submit(work.arrays(), 1, {"loss": 1}, extra={"x": counts}))
                np.testing.assert_array_equal([mean.extra["x"] for mean in seen], 4 * [counts])

    def test_extras_are_no_part_of_the_model(self):
        run = self.scaffold(workers=2)
        self.assertEqual(run.model_sha256, self.scaffold().model_sha256)
        self.assertEqual(sorted(stored_model(run.folder)), sorted(simulations.initial()))
        settings = len(payloads.dumps(strategies.Scaffold(simulations.initial(), 4).control, ""))
        self.assertEqual(run.records[0]["bytes_down"], 4 * (96 + 69 * 4 + settings + 8))
        resumed = self.scaffold({"model.initial": run.folder / "model.safetensors", "client.lr": 1e-9, "run.rounds": 1})
        self.assert_near(resumed.model, run.model)

    def test_a_plan_chooses_clients_and_tells_each_its_settings(self):
        told = {}

        def train(work):
            told[work.round, work.client] = work.settings
            simulations.train(work)

        def settings(client):
            return {"text": f"é{client}", "nested": [{"half": np.float16([client]), np.int8(7): None}, b"\0"], 3: 0.5}

        strategy = with_methods(plan=lambda _, round, clients: {one: settings(one) for one in clients[round:]})
        run = self.simulate(strategy, function=train)
        self.assertEqual(sorted(told), [(1, 1), (1, 2), (1, 3), (2, 2), (2, 3), (3, 3)])
        np.testing.assert_equal(told, {key: settings(key[1]) for key in told})
        self.assertEqual([(one["clients"], one["dropped"]) for one in run.records], [(3, 0), (2, 0), (1, 0), (0, 0)])

    def test_replies_have_weights_and_metrics(self):
        seen = []

        def aggregate(self, round, model, replies):
            seen.append([(reply.client, reply.weight, reply.samples, sorted(reply.metrics)) for reply in replies])
            return replies[-1].update

        self.simulate(with_methods(aggregate=aggregate), {"run.rounds": 1}, clients=2)
        self.assertEqual(seen, [[(0, 12, 12, ["client", "loss"]), (1, 7, 7, ["client", "loss"])]])

    def test_the_mean_of_a_tree_counts_clients(self):
        tree = {"topology.name": "tree", "topology.tree.fanout": 2}
        for config, weight in [(tree, 74), (tree | SECURE, 74), (tree | {"server.weighting": "uniform"}, 6),
                               (tree | {"topology.tree.fanout": "2,2"}, 74)]:
            seen = set()
            strategy = with_methods(update=lambda _, __, model, mean: seen.add((mean.clients, mean.weight)) or model)
            self.simulate(strategy, config, clients=6)
            self.assertEqual(seen, {(6, weight)}, config)

    def test_with_central_noise_an_empty_cohort_has_a_noisy_mean(self):
        seen = []

        def update(self, round, model, mean):
            seen.append(float(np.abs(mean["fc2.bias"]).min()) > 0)
            return model

        run = self.simulate(with_methods(update=update),
                            [CENTRAL, {"cohort.sampler": "poisson", "cohort.fraction": 0.25, "run.rounds": 12}])
        self.assertIn(0, [record["clients"] for record in run.records])
        self.assertEqual(seen, 12 * [True])

    def test_a_private_run_tells_it_no_count(self):
        distributed = [CENTRAL, SECURE, {"privacy.placement": "distributed"}]
        for config in (PRIVATE, CENTRAL, distributed):
            with self.subTest(config):
                means, records = [], []
                strategy = with_methods(update=lambda _, round, model, mean: means.append(mean) or model,
                                        after_round=lambda _, record, model: records.append(record))
                run = self.simulate(strategy, config, evaluate=simulations.evaluate)
                self.assertEqual({(mean.clients, mean.weight) for mean in means}, {(None, None)})
                for seen, whole in zip(records, run.records, strict=True):
                    self.assertEqual([name for name in seen if not name.startswith("test_")], ["round", "epsilon"])
                    self.assertEqual(seen, {name: whole[name] for name in seen})
                    self.assertGreater(seen["test_loss"], 0)

    def test_large_extras_make_no_outlier(self):
        def train(work):
            work.submit({name: array + 1 for name, array in work.arrays().items()}, 1,
                        extra={"rare": [4e6 * (work.client == 2)]})

        seen = []
        strategy = with_methods(extra={"rare": 1}, update=lambda _, round, model, mean: seen.append(mean) or model)
        self.simulate(strategy, {"run.rounds": 1}, train)
        self.assertEqual((seen[0].clients, seen[0].extra["rare"][0]), (4, 1e6))

    def test_a_reply_cannot_be_changed_or_kept(self):
        for use, kind, line in [(lambda _, reply: reply.update["fc2.bias"].fill(0), ValueError, "read-only"),
                                (lambda _, reply: operator.setitem(reply.update, "x", 0), TypeError, "read-only"),
                                (lambda own, reply: setattr(own, "kept", reply), gossamer.UsageError, "a Reply")]:
            self.refused(kind, line, self.simulate,
                         with_methods(aggregate=lambda own, _, model, replies: use(own, replies[0]) or model))

    def test_after_round_ends_a_run_for_good(self):
        seen = []
        ends = {"after_round": lambda _, record, model: seen.append((record, model)) or record["round"] == 2}
        run = self.simulate(with_methods(**ends), evaluate=simulations.evaluate)
        self.assertEqual((run.summary["stopped_by"], [record for record, _ in seen]), ("strategy", run.records))
        self.assert_equal_models(seen[-1][1], run.model)
        resumed = self.simulate(with_methods(**ends), {"run.out": run.folder, "run.resume": True},
                                evaluate=simulations.evaluate)
        self.assertEqual((resumed.summary["rounds"], resumed.model_sha256), (2, run.model_sha256))


class Refusals(Runs):
    def test_settings_are_refused_by_name(self):
        tree = {"topology.name": "tree", "topology.tree.fanout": 2}
        plans = with_methods(plan=lambda _, round, clients: clients)
        for strategy, config, key in [
                (strategies.Median(), tree, "topology.name"), (plans, tree, "topology.name"),
                (strategies.Median(), {"server.aggregator": "median"}, "server.aggregator"),
                (strategies.FedAdam(), {"server.optimizer": "adam"}, "server.optimizer"),
                (strategies.FedAdam(), {"server.lr": 0.5}, "server.lr"), (plans, {"sync.mode": "async"}, "sync.mode"),
                (plans, {"server.shards": 2}, "server.shards"), (plans, {"topology.name": "ring"}, "topology.name"),
                (strategies.Scaffold(simulations.initial(), 4), {"pruning.method": "magnitude"}, "pruning.method"),
                (strategies.Scaffold(simulations.initial(), 4), tree, "topology.name"),
                (with_methods(update=plain_step, extra={"x": 1}), tree | {"topology.tree.rounds": 2}, "tree.rounds"),
                (None, {"server.strategy": "update"}, "server.strategy")]:
            with self.subTest(key):
                line = str(self.refused(gossamer.ConfigError, f"{key} = ", self.simulate, strategy, config))
                self.assertIn("strategy", line)

    def test_private_runs_and_secure_sums_take_only_updates(self):
        for config, key in [(SECURE, "secure_aggregation"), (PRIVATE, "mechanism"), (CENTRAL, "mechanism")]:
            for part in ("plan", "aggregate", "extra", "weight"):
                with self.subTest(part, config=config):
                    error = self.refused(gossamer.Error, f"privacy.{key} = ", self.simulate,
                                         strategies.Drawn([part, "update"]), [config, {"app.parts": part}],
                                         strategies.train_drawn)
                    self.assertIn(part, str(error))

    def test_a_refused_algorithm_names_its_example(self):
        for name in ("fedprox", "easgd", "scaffold"):
            example = f"examples/python/{name}.py"
            self.refused(gossamer.ConfigError, example, self.simulate, None, {"algorithm.name": name})
            self.assertTrue((ROOT / example).is_file())

    def test_a_wrong_result_gets_one_line(self):
        model = simulations.initial()
        for method, result, line in [
                ("plan", None, "type NoneType"), ("plan", [7], "client 7 is not among"), ("plan", [0, 0], "twice"),
                ("plan", ["0"], "ids of clients"), ("plan", {0: 3}, "expected a dict"),
                ("plan", {0: {"f": print}}, "settings['f'] has type"), ("plan", {0: {"o": np.array([None])}}, "['o']"),
                ("plan", {0: {(1, 2): 3}}, "has the key (1, 2)"),
                ("update", None, "type NoneType"), ("update", {}, "fc1.weight: missing"),
                ("update", model | {"x": 1}, "tensor x"), ("update", model | {"fc2.bias": np.zeros(4)}, "shape [4]"),
                ("update", model | {"fc2.bias": "abc"}, "fc2.bias: type"), ("after_round", 0.3, "type float"),
                ("aggregate", model | {"fc2.bias": np.full(3, 1e40)}, "fc2.bias has NaN or an infinity")]:
            with self.subTest(line):
                error = self.refused(gossamer.Error, line, self.simulate, with_methods(**{method: lambda *_: result}))
                self.assertTrue(str(error).startswith(f"strategy.{method}() in round 1: "), error)

    def test_things_that_are_no_strategy(self):
        locked = strategies.FedAdam()
        locked.lock = threading.Lock()
        for strategy, line in [(strategies.FedAdam, "is the class FedAdam"), (object(), "has type builtins.object"),
                               (with_methods(aggregate_fit=print), "has none of the methods"),
                               (locked, "strategy.lock cannot be pickled"),
                               (with_methods(update=plain_step, extra=["x"]), "strategy.extra"),
                               (with_methods(after_round=print, extra={"x": 1}), "neither aggregate() nor update()")]:
            self.refused(gossamer.UsageError, line, self.simulate, strategy)

    def test_extras_must_be_those_of_the_strategy(self):
        for extra, line in [(None, "extra x: the server's strategy expects it"), ({"x": [1]}, "shape [1] here, [2]"),
                            ({"x": [1, 2], "y": 1}, "extra y: the server's strategy does not list it")]:
            self.refused(gossamer.TensorError, line, self.simulate, with_methods(update=plain_step, extra={"x": 2}),
                         None, lambda work: work.submit(work.arrays(), extra=extra))

    def test_damaged_settings_are_refused(self):
        whole = payloads.dumps({"a": [np.arange(6).reshape(2, 3), b"xy", {"b": 1.5}]}, "")
        headers = [b'{"array":["object",[1]]}', b'{"array":["int8",[-1]]}', b'{"bytes":-1}', b"[" * 100_000,
                   b'{"array":["int8",[1000000000000,1000000000000]]}', b'{"dict":3}', b"{}", b"\xff",
                   b'{"pairs":[[[1],{"bytes":1}]]}', b'{"pairs":[[99999999999999999999,{"bytes":1}]]}']
        for data in [*(whole[:end] for end in range(len(whole))), whole + b"\0",
                     *(len(header).to_bytes(4, "little") + header + b"\0" for header in headers)]:
            self.refused(gossamer.RunError, "it cannot be read", payloads.loads, data, "it")


class States(Runs):
    def test_an_exception_leaves_a_checkpoint(self):
        def train(work):
            model = work.arrays()
            model["fc2.bias"] += work.settings["shift"] + np.float32(1)
            work.submit(model)

        parts = ["plan", "aggregate", "update"]
        expected = self.simulate(strategies.Drawn(parts), function=train)
        for method in (*parts, "after_round"):
            with self.subTest(method):
                broken, calls = strategies.Drawn(parts), []

                def failing(*arguments):
                    calls.append(getattr(strategies.Drawn, method)(broken, *arguments))
                    return calls[-1] if len(calls) < 3 else 1 / 0

                setattr(broken, method, failing)
                with self.assertRaises(ZeroDivisionError) as raised:
                    self.simulate(broken, function=train)
                note, rounds = raised.exception.__notes__[0], set()
                self.assertIn(f"strategy.{method}() in round 3", note)
                resumed = self.simulate(strategies.Drawn(parts), ast.literal_eval(re.search("{.*}", note)[0]),
                                        lambda work: (rounds.add(work.round), train(work)))
                self.assertEqual((resumed.model_sha256, min(rounds)),
                                 (expected.model_sha256, 4 if method == "after_round" else 3))

    def test_a_run_resumes_only_with_such_a_strategy(self):
        first = strategies.FedAdam()
        keys = {"run.out": self.simulate(first).folder, "run.resume": True}
        self.refused(gossamer.ConfigError, "server.strategy = update,after_round", self.simulate, None, keys)
        self.simulate(second := strategies.FedAdam(), keys)
        self.assert_equal_models(second.second, first.second)
        self.assertNotIn("earlier one", self.log.text)
        self.simulate(first)
        self.assertIn("make a new FedAdam for each run", self.log.text)

    def test_a_method_in_an_attribute_is_restored_and_other_arguments_get_a_warning(self):
        class Cooling(gossamer.Strategy):
            def __init__(self, rate):
                self.rate, self.factor = rate, self.hot

            def hot(self):
                self.factor = self.cool
                return 1

            def cool(self):
                return self.rate

            def update(self, round, model, mean):
                factor = self.factor()
                return {name: model[name] + factor * mean[name] for name in model}

        keys = {"run.out": self.simulate(Cooling(0.1), {"run.rounds": 2}).folder, "run.resume": True}
        self.assertEqual(self.simulate(Cooling(0.9), keys).model_sha256, self.simulate(Cooling(0.1)).model_sha256)
        self.assertIn("began with strategy.rate = 0.1, not 0.9", self.log.text)

    def test_an_attributes_method_is_restored_and_what_is_not_gets_a_warning(self):
        class Drawing(gossamer.Strategy):
            common = {}

            def __init__(self):
                self.rng, self.flat = np.random.default_rng(1), np.zeros(4)
                self.draw, self.parts = self.rng.random, {"first": self.flat[:2]}

            def update(self, round, model, mean):
                return {name: model[name] + (self.draw() + self.rng.random()) * mean[name] for name in model}

        keys = {"run.out": self.simulate(Drawing(), {"run.rounds": 2}).folder, "run.resume": True}
        self.assertEqual(self.simulate(Drawing(), keys).model_sha256, self.simulate(Drawing()).model_sha256)
        self.assertRegex(self.log.text, "(?s)strategy.flat and strategy.parts share.*strategy.common is the class's")

    @unittest.skipUnless(importlib.util.find_spec("torch"), "torch is not installed")
    def test_a_module_with_its_state_dict_and_lambdas_is_restored(self):
        import torch

        class Stepping(gossamer.Strategy):
            def __init__(self, decay):
                self.net = torch.nn.ParameterList(map(torch.tensor, simulations.initial().values()))
                self.weights = dict(zip(simulations.initial(), self.net.state_dict().values()))
                self.optimizer = torch.optim.Adam(self.net.parameters(), 0.1)
                self.schedule = torch.optim.lr_scheduler.LambdaLR(self.optimizer, lambda step: np.power(decay, step))
                self.calls, self.row = collections.defaultdict(lambda: 0), self.net[0].data[0]

            def update(self, round, model, mean):
                self.calls[round % 3] += 1
                for name, parameter in zip(self.weights, self.net):
                    parameter.grad = -self.calls[round % 3] * torch.tensor(mean[name])
                self.optimizer.step()
                self.schedule.step()
                return self.weights

        keys = {"run.out": self.simulate(Stepping(0.5), {"run.rounds": 2}).folder, "run.resume": True}
        self.assertEqual(self.simulate(Stepping(0.5), keys).model_sha256, self.simulate(Stepping(0.5)).model_sha256)
        self.assertEqual(set(re.findall(r"strategy.(\w+) share memory", self.log.text)), {"row"})
        self.refused(gossamer.UsageError, "schedule cannot be pickled", self.simulate, Stepping(np.array(0.5)))

    def test_a_fleet_equals_its_simulation(self):
        for number, (parts, config) in enumerate([
                ("plan choice aggregate update extra weight", {}), ("plan update extra mask", {}),
                ("update", SECURE), ("plan update extra", {"compression.down": "one_bit"})]):
            with self.subTest(parts):
                keys = {"run.rounds": 3, "cohort.fraction": 1, **config}
                self.assertEqual(combinations.federate(self.top / f"fleet{number}", keys, parts=parts).model_sha256,
                                 combinations.simulate(self.top / str(number), keys, parts=parts).model_sha256)

    def test_long_settings_reach_each_site(self):
        def train(work):
            model = work.arrays()
            work.submit({"w": model["w"] + work.settings["rows"].mean(0).astype(np.float16)}, 1)

        def plan(self, round, clients):
            return {client: {"rows": np.full((5, 300_001), 2 * client, np.float32)} for client in clients}

        server = self.serve({"w": np.zeros(300_001, np.float16)}, clients=2, strategy=with_methods(plan=plan))
        sites = [self.site(train) for _ in range(2)]
        for model in (server.result(LIMIT_S).model, *(site.result(LIMIT_S) for site in sites)):
            np.testing.assert_array_equal(model["w"], 2)

    def test_a_killed_server_goes_on_to_the_same_model(self):
        script = """
            sys.path.insert(0, here)
            import simulations, strategies
            strategy = strategies.FedAdam() if name == "FedAdam" else strategies.Scaffold(simulations.initial(), 4)
            update = strategy.update
            strategy.update = lambda round, *rest: os.kill(os.getpid(), 9) if round == last else update(round, *rest)
            gossamer.serve(simulations.initial(), address, config=keys, strategy=strategy)
            """
        keys = {"run.rounds": 7, "server.checkpoint_every": 3, "client.lr": 0.2}
        for name, train, expected in [("FedAdam", simulations.train, self.simulate(strategies.FedAdam(), keys)),
                                      ("Scaffold", strategies.train_scaffold, self.scaffold(keys))]:
            with self.subTest(name):
                self.reserve_address()
                own = self.server_keys(4) | keys | {"run.out": str(self.top / name), "run.resume": True}
                sites = [self.site(train, config={"client.id": client}, examples=1) for client in range(4)]
                for last in (2, 6, 0):
                    self.end_of(self.script(script, here=str(HERE), name=name, last=last, address=self.address,
                                            keys=own), -9 if last else 0)
                for site in sites:
                    self.assert_equal_models(site.result(LIMIT_S), expected.model)


if __name__ == "__main__":
    unittest.main()
