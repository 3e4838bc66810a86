"""Flower's apps, with NumPy alone and without Flower's own runtime."""

import importlib.util
import itertools
import re
import sys
import unittest
import unittest.mock

import numpy as np

import gossamer
from federations import LIMIT_S, PATIENT, PRIVATE, Federations, small_model

HAS_FLOWER = importlib.util.find_spec("flwr") is not None
if HAS_FLOWER:
    from flwr.client import ClientApp, NumPyClient
    from flwr.client import mod as legacy_mods
    from flwr.common import (Array, ArrayRecord, ConfigRecord, Error, Message, MetricRecord, RecordDict,
                             ndarrays_to_parameters)

PROJECT = """
[tool.flwr.app.components]
clientapp = "project_of_a_test.client:app"
[tool.flwr.app.config]
step = 1
scale.by = 10
"""
PROJECT_CLIENT = """
from flwr.client import ClientApp, NumPyClient

class Adding(NumPyClient):
    def __init__(self, config):
        self.step = config["step"] * config["scale.by"]

    def fit(self, parameters, config):
        return [array + self.step for array in parameters], 1, {}

app = ClientApp(lambda context: Adding(context.run_config).to_client())
"""


def added(message, step=1, metrics=None):
    arrays = ArrayRecord({name: Array(array.numpy() + step) for name, array in message.content["arrays"].items()})
    return Message(RecordDict({"model": arrays, "figures": MetricRecord(metrics or {"num-examples": 1})}),
                   reply_to=message)


def measured(message, metrics):
    return Message(RecordDict({"figures": MetricRecord(metrics)}), reply_to=message)


def app_of(train=lambda message, context: added(message), evaluate=None, mods=None):
    app = ClientApp(mods=mods)
    app.train()(train)
    if evaluate:
        app.evaluate()(evaluate)
    return app


def client_of(fit):
    return type("Fitting", (NumPyClient,), {"fit": lambda _, parameters, config: fit(parameters)})()


def unsteady_app():
    """Client 0 adds 1. Client 1 adds 3, in rounds 3 and 5 only, and cannot evaluate in round 3."""
    def train(message, context):
        round = message.content["config"]["server-round"]
        if context.node_id == 0 or round in (3, 5):
            return added(message, 1 + 2 * context.node_id)
        if round == 4:
            raise OSError("no memory")
        return Message(Error(7, "no disk"), reply_to=message) if round == 1 else measured(message, {"num-examples": 0})

    def evaluate(message, context):
        if (context.node_id, message.content["config"]["server-round"]) == (1, 3):
            raise OSError("no test data")
        return measured(message, {"num-examples": 1, "loss": context.node_id})

    return app_of(train, evaluate)


class WithoutFlower(Federations):
    def test_the_import_names_the_package(self):
        out, _ = self.end_of(self.script("""
            sys.modules["flwr"] = None
            try:
                import gossamer.flower
            except ImportError as error:
                print(error)
            """))
        self.assertIn("pip install flwr", out)


@unittest.skipUnless(HAS_FLOWER, "flwr is not installed")
class Apps(Federations):
    numbers = itertools.count()

    def simulate(self, app, model=None, config=None, clients=2, rounds=2, **named):
        keys = {"run.out": self.top / str(next(self.numbers)), "run.rounds": rounds}
        return gossamer.flower.simulate(app, small_model() if model is None else model, clients=clients,
                                        config=[keys, config], workers=0, progress=False, **named)

    def app_with_mod(self, choose):
        """Older versions of Flower have mods only for a client_fn."""
        try:
            return app_of(mods=[choose(importlib.import_module("flwr.clientapp.mod"))])
        except (ImportError, AttributeError):
            client = client_of(lambda arrays: ([array + 1 for array in arrays], 1, {})).to_client()
            return ClientApp(lambda context: client, mods=[choose(legacy_mods)])

    def assert_moved(self, model, step):
        for name, array in small_model().items():
            np.testing.assert_allclose(model[name], array + step, rtol=1e-6)


class Simulations(Apps):
    def test_the_app_gets_its_configurations(self):
        seen = []

        def note(message, context):
            seen.append((message.metadata.message_type, dict(message.content["config"]), context.node_config,
                         dict(context.run_config)))
            context.run_config.clear()
            return added(message)

        self.simulate(app_of(note, note), run_config={"a": {"b": 1}}, node_config=lambda client: {"file": f"{client}"},
                      train_config=lambda round: {"lr": 1 / round}, evaluate_config={"batch": 5})
        for client, round in itertools.product((0, 1), (1, 2)):
            node = {"partition-id": client, "num-partitions": 2, "file": f"{client}"}
            self.assertIn(("train", {"lr": 1 / round, "server-round": round}, node, {"a.b": 1}), seen)
            self.assertIn(("evaluate", {"batch": 5, "server-round": round}, node, {"a.b": 1}), seen)
        self.assertEqual(len(seen), 8)

    def test_replies_give_weights_and_metrics(self):
        def train(message, context):
            part = context.node_config["partition-id"]
            return added(message, 4 * part, {"rows": 1.0 + 2 * part, "train_loss": part, "steps": [1, 2]})

        def evaluate(message, context):
            part = context.node_config["partition-id"]
            return measured(message, {"rows": 3 - 2 * part, "eval_loss": 8 * part, "eval_acc": part})

        run = self.simulate(app_of(train, evaluate), weighted_by_key="rows")
        self.assert_moved(run.model, 6)
        last = run.records[-1]
        self.assertEqual((last["train_loss"], last["test_loss"], last["test_accuracy"]), (0.75, 2, 0.25))
        self.assertEqual(last["test_metrics"], {"eval_acc": 0.25})
        self.assertFalse(last.get("metrics"))
        self.assertEqual(self.log.text.count("the app's metric 'steps' is a list"), 1)

    def test_all_clients_train_unless_the_configuration_has_a_cohort(self):
        (self.top / "few.ini").write_text("[cohort]\nsize = 3\n")
        for config, clients in ((None, 4), ({"cohort.fraction": 0.25}, 1), ({"cohort": {"size": 2}}, 2),
                                (self.top / "few.ini", 3)):
            self.assertEqual(self.simulate(app_of(), config=config, clients=4).records[-1]["clients"], clients)

    def test_runs_without_evaluation_by_clients_need_no_further_key(self):
        app = app_of(evaluate=lambda message, _: measured(message, {"num-examples": 1, "loss": 1}))
        for config in (PRIVATE, {"sync.mode": "async"}):
            run = self.simulate(app, config=config)
            self.assertEqual((run.summary["rounds"], run.summary["final_test_loss"]), (2, None))
        self.assertEqual(self.log.text.count("the app's evaluation cannot be used"), 2)
        self.refused(gossamer.ConfigError, "server.evaluate = clients", self.simulate, app,
                     config=PRIVATE | {"server.evaluate": "clients"})

    def test_a_loss_of_nan_is_left_out(self):
        run = self.simulate(app_of(lambda message, _: added(message, 1, {"num-examples": 1, "loss": float("nan")})))
        self.assert_moved(run.model, 2)
        self.assertIsNone(run.records[-1]["train_loss"])

    def test_replies_get_the_models_types(self):
        def adding(step):
            return app_of(lambda message, _: added(message, np.full((), step)))

        model = {"w": np.zeros(2, np.float32), "count": np.zeros((2,), np.uint8)}
        self.assert_equal_models(self.simulate(adding(1.0), model).model,
                                 {"w": np.full(2, 2, np.float32), "count": np.full(2, 2, np.uint8)})
        self.refused(gossamer.RunError, "it is uint8 in the initial model; give floats", self.simulate, adding(0.75),
                     model)
        self.refused(gossamer.RunError, "tensor count: type float64 here", self.simulate, adding(300.0), model)

    def test_a_counter_is_rounded_with_a_warning(self):
        client = client_of(lambda arrays: ([array + 0.75 for array in arrays], 1, {})).to_client()
        run = self.simulate(lambda _: client, [np.zeros(2, np.float32), np.array(0)])
        self.assert_equal_models(run.model, {"0": np.full(2, 1.5, np.float32), "1": np.array(2)})
        self.assertIn("rounded like a counter", self.log.text)

    def test_an_accuracy_in_percent_counts_all_sites_and_is_not_the_runs(self):
        def evaluate(message, context):
            return measured(message, {"num-examples": 1, "accuracy": (0.5, 0, 89.5)[context.node_id]})

        run = self.simulate(app_of(evaluate=evaluate), clients=3)
        self.assertIsNone(run.records[-1].get("test_accuracy"))
        self.assertEqual(run.records[-1]["test_metrics"], {"app_accuracy": 30})

    def test_a_warning_gives_the_roles_of_statistics_in_a_list(self):
        random = np.random.default_rng(0)
        scale, shift, mean, variance = (draw(size=300).astype(np.float32) for draw in
                                        (random.uniform, random.normal, random.normal, random.uniform))
        matrix = np.zeros((2, 300), np.float32)
        client = client_of(lambda arrays: ([array // 2 if array.ndim == 0 else array / 2 for array in arrays], 1, {}))
        keras, one_bit = [matrix, shift, scale, shift, mean, variance, matrix], {"compression.up": "one_bit"}
        roles = {"4": "buffer", "5": "buffer"}

        def run_of(model, config, advice, **named):
            before = len(self.log.text)
            run = self.simulate(lambda _: client.to_client(), model, config, **named)
            self.assertEqual(re.findall("start the run with roles=({.*?})", self.log.text[before:]),
                             [str(advice)] if advice else [])
            return run

        self.assertLess(run_of(keras, one_bit, roles).model["5"].min(), 0)
        np.testing.assert_allclose(run_of(keras, one_bit, None, roles=roles).model["5"], variance / 4)
        run_of(keras, None, None)
        run_of([matrix, mean, variance, np.array(8), scale], {"server.optimizer": "adam"},
               {"1": "buffer", "2": "buffer"})
        run_of([matrix, scale, scale, scale, scale, matrix, shift, scale, shift, scale, shift], one_bit, None)

    def test_frozen_tensors_reach_the_app_and_get_no_noise(self):
        def fit(arrays):
            seen.append(arrays[0])
            return [arrays[0], arrays[1] + 1], 1, {}

        seen, model = [], [np.arange(3, dtype=np.float32), np.zeros(2, np.float32)]
        run = self.simulate(lambda _: client_of(fit).to_client(), model, PRIVATE, roles={"0": "frozen"})
        np.testing.assert_array_equal([*seen, run.model["0"]], [model[0]] * 5)
        self.assertTrue(run.model["1"].all())
        self.refused(gossamer.RunError, "tensor w: frozen in the run, and changed by the app", self.simulate, app_of(),
                     roles={"w": "frozen"})

    def test_a_mod_for_secure_aggregation_is_refused(self):
        for mod in (legacy_mods.secaggplus_mod, legacy_mods.secagg_mod):
            self.refused(gossamer.RunError, "set privacy.secure_aggregation", self.simulate, app_of(mods=[mod]))

    def test_the_state_lasts_through_evaluations_and_a_resumption(self):
        def count(context, mark):
            marks = context.state.setdefault("marks", ConfigRecord({"all": ""}))
            marks["all"] += mark
            return len(marks["all"])

        app = app_of(lambda message, context: added(message, count(context, "t")),
                     lambda message, context: measured(message, {"num-examples": count(context, "e")}))
        keys = {"run.out": self.folder, "run.resume": True}
        self.assert_moved(self.simulate(app, config=keys).model, 1 + 3)
        self.assert_moved(self.simulate(app, config=keys, rounds=3).model, 1 + 3 + 5)

    def test_mods_and_the_lifespan_run(self):
        app, events = self.app_with_mod(lambda mods: mods.fixedclipping_mod), []

        @app.lifespan()
        def lifespan(context):
            events.append("enter")
            yield
            events.append("leave")

        with self.assertLogs("flwr"):
            run = self.simulate(app, config={"server.evaluate": "never"}, clients=1,
                                train_config={"clipping_norm": 8 ** 0.5 / 4})
        self.assert_moved(run.model, 0.5)
        self.assertEqual(events, ["enter", "leave"] * 2)

    def test_an_error_or_no_examples_cost_one_round(self):
        run = self.simulate(unsteady_app(), rounds=5)
        self.assert_moved(run.model, 1 + 1 + 2 + 1 + 2)
        self.assertEqual([(failure.client, failure.round) for failure in run.failures], [(1, 1), (1, 3), (1, 4)])
        self.assertIn("the app has replied with error 7: no disk", run.failures[0].reason)

    def test_invalid_replies(self):
        for line, app in {
            "returned a NoneType; expected a Message": app_of(lambda *_: None),
            "has 0 ArrayRecords; expected one": app_of(lambda message, _: measured(message, {"num-examples": 1})),
            "metrics are n; expected 'num-examples'": app_of(lambda message, _: added(message, 1, {"n": 1})),
            "num-examples = -1; expected": app_of(lambda message, _: added(message, 1, {"num-examples": -1})),
            "num-examples = 0.5; expected": app_of(lambda message, _: added(message, 1, {"num-examples": 0.5})),
            "FIT_NOT_IMPLEMENTED": lambda context: NumPyClient().to_client(),
            "returned 1 arrays; the run's model has 2": lambda _: client_of(lambda all: (all[:1], 1, {})).to_client(),
            "tensor w: shape [2] here": lambda _: client_of(lambda all: (all[::-1], 1, {})).to_client(),
        }.items():
            with self.subTest(line):
                self.refused(gossamer.RunError, line, self.simulate, app)

    def test_refused_apps_and_models(self):
        asking, special = app_of(), ClientApp()
        asking.query("statistics")(added)
        special.train("fine")(added)
        self.refused(gossamer.UsageError, "run the whole app with", self.simulate, asking)
        self.refused(gossamer.UsageError, "run the whole app with", gossamer.flower.run, asking, None)
        self.refused(gossamer.UsageError, "the app has train.fine; expected", self.simulate, special)
        self.refused(gossamer.UsageError, "which all clients would share", self.simulate, NumPyClient())
        self.refused(gossamer.UsageError, "expected a ClientApp", self.simulate, NumPyClient)
        del special._registered_funcs
        self.refused(gossamer.UsageError, "no _registered_funcs; Gossamer is tested with flwr", self.simulate, special)
        self.refused(gossamer.UsageError, "expected either clients", self.simulate, app_of(), clients=None)
        self.refused(gossamer.TensorError, "the model has type int", self.simulate, app_of(), 3)
        self.refused(gossamer.TensorError, "tensor 0: Flower cannot send a str", self.simulate, app_of(), ["w"])
        self.refused(gossamer.FileError, "expected the folder of a Flower project", self.simulate, self.top)

    def test_forms_of_a_model(self):
        arrays = list(small_model().values())
        for model in (arrays, ArrayRecord(arrays), ndarrays_to_parameters(arrays)):
            self.assert_equal_models(self.simulate(app_of(), model).model, {"0": arrays[0] + 2, "1": arrays[1] + 2})

    def test_a_projects_folder(self):
        (self.top / "pyproject.toml").write_text(PROJECT)
        (self.top / "project_of_a_test").mkdir()
        (self.top / "project_of_a_test" / "client.py").write_text(PROJECT_CLIENT)
        self.enterContext(unittest.mock.patch.object(sys, "path", list(sys.path)))
        self.refused(gossamer.ConfigError, "run_config['stp']: not in", self.simulate, self.top, run_config={"stp": 2})
        run = gossamer.flower.simulate(self.top, small_model(), examples=[5, 7], run_config={"step": 2}, workers=1,
                                       config={"run.out": self.folder, "run.rounds": 2}, progress=False)
        self.assert_moved(run.model, 40)
        self.assertIsNone(run.records[-1].get("test_loss"))


class Sites(Apps):
    def run_app(self, app, model=None, **named):
        return gossamer.flower.run(app, self.address, model, config=PATIENT, **named)

    def test_a_site_needs_no_model(self):
        def train(message, context):
            counts = context.state.setdefault("counts", MetricRecord({"rounds": 0}))
            counts["rounds"] += 1
            return added(message, counts["rounds"] * context.node_config["partition-id"])

        server = self.serve(small_model())
        self.assert_moved(self.run_app(app_of(train), node_config={"partition-id": 5}), 15)
        self.assert_moved(server.result(LIMIT_S).model, 15)

    def test_a_list_keeps_its_order_beside_buffers(self):
        model = [np.zeros(2, np.int64 if index == 3 else np.float32) for index in range(12)]
        self.reserve_address()
        server = self.in_thread(gossamer.flower.serve, model, self.address, config=self.server_keys())
        self.run_app(client_of(lambda arrays: ([array + index for index, array in enumerate(arrays)], 1, {})))
        self.assert_equal_models(server.result(LIMIT_S).model,
                                 {str(index): array + 2 * index for index, array in enumerate(model)})

    def test_names_with_buffers_need_the_model_for_their_order(self):
        model = {"running_mean": np.zeros(2, np.float32), "weight": np.zeros(2, np.float32)}
        client = client_of(lambda arrays: ([arrays[0] + 1, arrays[1] + 2], 1, {}))

        def by_position(message, context):
            arrays = ArrayRecord(message.content["arrays"].to_numpy_ndarrays())
            return Message(RecordDict({"arrays": arrays, "n": MetricRecord({"num-examples": 1})}), reply_to=message)

        server = self.serve(dict(model), clients=3)
        right = self.in_thread(self.run_app, client, model)
        for wrong in [self.in_thread(self.run_app, app) for app in (client, app_of(by_position))]:
            self.refused(gossamer.UsageError, "give gossamer.flower.run() the model", wrong.result, LIMIT_S)
        right.result(LIMIT_S)
        self.assertEqual([array[0] for array in server.result(LIMIT_S).model.values()], [2, 4])

    def test_an_error_or_no_examples_cost_one_round(self):
        server = self.serve(small_model(), {"server.evaluate": "clients"}, clients=2, rounds=5)
        for site in [self.in_thread(self.run_app, unsteady_app()) for _ in range(2)]:
            self.assert_moved(site.result(LIMIT_S), 1 + 1 + 2 + 1 + 2)
        self.assertEqual([record["test_loss"] for record in server.result(LIMIT_S).records], [0.5, 0.5, 0, 0.5, 0.5])
        self.assertIn("client 1, round 4 has failed, and is skipped", self.logged())

    def test_an_error_in_every_round_is_raised(self):
        for rounds in (2, 4):
            self.folder = self.top / f"{rounds} rounds"
            server = self.serve(small_model(), clients=2, rounds=rounds)
            other = self.in_thread(self.run_app, app_of())
            self.refused(gossamer.flower.AppError, "error 7: no disk", self.run_app,
                         app_of(lambda message, _: Message(Error(7, "no disk"), reply_to=message)))
            self.assert_moved(other.result(LIMIT_S), rounds)
            server.result(LIMIT_S)
            self.assertEqual("AppError (at replies.py" in self.logged(), rounds == 4)

    def test_a_private_site_sends_neither_metrics_nor_errors(self):
        def train(message, context):
            if message.content["config"]["server-round"] == 1:
                return Message(Error(7, "planted"), reply_to=message)
            return added(message, 1, {"num-examples": 1, "planted": 3})

        server = self.serve(small_model(), PRIVATE)
        self.run_app(app_of(train))
        self.assertEqual(server.result(LIMIT_S).summary["rounds"], 2)
        for file in self.folder.rglob("*"):
            self.assertFalse(file.is_file() and b"planted" in file.read_bytes(), file)

    def test_the_noise_of_a_mod_does_not_follow_the_runs_seed(self):
        models = []
        for name in ("first", "second"):
            self.folder = self.top / name
            server = self.serve(small_model(), rounds=1)
            with self.assertLogs("flwr"):
                models.append(self.run_app(self.app_with_mod(lambda mods: mods.LocalDpMod(1, 1, 1, 1e-5))))
            server.result(LIMIT_S)
        self.assertFalse(np.array_equal(models[0]["w"], models[1]["w"]))


if __name__ == "__main__":
    unittest.main()
