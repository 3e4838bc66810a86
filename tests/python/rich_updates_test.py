"""Weights, masks, slices and personal tensors of updates, attacks on them, and the user's own settings."""

import importlib.util
import unittest

import numpy as np

import gossamer
import simulations
from federations import LIMIT_S, PRIVATE, small_model
from strategy_test import SECURE, Runs, stored_model, with_methods

WIDTHS = (1, 1 / 2, 1 / 4)


def adding(**named):
    """Client k adds k + 1 to each value. The arguments of submit() are functions of k."""
    def train(work):
        model = {name: array + array.dtype.type(work.client + 1) for name, array in work.arrays().items()}
        work.submit(model, **{name: of(work.client) for name, of in named.items()})
    return train


class Updates(Runs):
    def changes(self, function, config=None, clients=3, **named):
        run = self.simulate(None, [{"run.rounds": 1}, config], function, model=small_model(), clients=clients, **named)
        return {name: run.model[name] - array for name, array in small_model().items()}

    def test_a_weight_replaces_the_examples(self):
        weights = [0.37, 0, 0.13, 0.5]
        tree = {"topology.name": "tree", "topology.tree.fanout": 2}
        for config in (None, tree):
            with self.subTest(config):
                changes = self.changes(adding(weight=weights.__getitem__), config, clients=4)
                np.testing.assert_allclose(changes["b"], 0.37 + 3 * 0.13 + 4 * 0.5, atol=1e-6)

    def test_weights_are_refused_if_they_would_be_ignored_or_tell_of_the_data(self):
        for config, key in [(PRIVATE, "privacy.mechanism"), ({"server.weighting": "uniform"}, "server.weighting"),
                            ({"server.aggregator": "median"}, "aggregator"), ({"sync.mode": "async"}, "sync.mode")]:
            self.refused(gossamer.ConfigError, key, self.changes, adding(weight=lambda _: 0.5), config)
        self.refused(gossamer.ClientError, "weight = -1", self.changes, adding(weight=lambda _: -1))

    def test_each_value_is_averaged_over_its_senders(self):
        masks = [{"w": [[1, 1, 0], [0, 0, 0]], "b": False}, {"w": np.array([[1, 0, 1], [0, 0, 0]], bool)},
                 {"w": np.array([[0, 0, 1], [1, 0, 0]], np.float32), "b": [True, False]}]
        changes = self.changes(adding(mask=masks.__getitem__, examples=lambda client: [1, 3, 4][client]))
        self.assert_near(changes, {"w": [[7 / 4, 1, 18 / 7], [3, 0, 0]], "b": [18 / 7, 2]})
        changes = self.changes(adding(mask=[masks[0], None].__getitem__, examples=lambda _: 1), clients=2)
        self.assert_near(changes, {"w": [[1.5, 1.5, 2], [2, 2, 2]], "b": [2, 2]})

    def test_a_mask_of_a_16_bit_model(self):
        run = self.simulate(None, {"run.rounds": 1}, adding(mask=lambda client: {"w": [True, client == 0]} if client < 2
                                                            else None, examples=lambda _: 1),
                            model={"w": np.zeros(2, np.float16)}, clients=3)
        np.testing.assert_array_equal(run.model["w"], [2, 2])

    def test_masks_are_refused_by_name(self):
        masked = adding(mask=lambda _: {"b": False})
        for config, key in [(SECURE, "privacy.secure_aggregation"), (PRIVATE, "privacy.mechanism"),
                            ({"compression.up": "int8"}, "compression.up"), ({"sync.mode": "async"}, "sync.mode"),
                            ({"server.aggregator": "median"}, "server.aggregator"), ({"server.shards": 2}, "shards"),
                            ({"topology.name": "tree", "topology.tree.fanout": 3}, "topology.name")]:
            self.refused(gossamer.ConfigError, key, self.changes, masked, config)
        self.refused(gossamer.ConfigError, "aggregate() takes whole updates", self.simulate,
                     with_methods(aggregate=print), None, masked, model=small_model())
        for mask, line in [({"x": True}, "mask x"), ({"b": [1, 1, 1]}, "shape [3]"), ({"b": [0.5, 1]}, "only True"),
                           ({"w": False, "b": False}, "no value to send"), ([True], "mask has type list")]:
            self.refused(gossamer.ClientError, line, self.changes, adding(mask=lambda _: mask))

    def test_heterofl_equals_numpy_and_uploads_follow_the_width(self):
        def shapes(width):
            hidden = int(64 * width)
            return {"first": (hidden, 20), "kernel": (hidden, hidden, 3, 3), "bias": (hidden,), "last": (10, hidden)}

        def trained(model, client):
            return {name: np.tanh(array) + np.float32(client) for name, array in model.items()}

        def train(work):
            narrow = {name: np.empty(shape, np.float32) for name, shape in shapes(WIDTHS[work.client]).items()}
            work.submit(trained(work.load(narrow, sliced=True), work.client))

        rng = np.random.default_rng(0)
        initial = {name: rng.normal(size=shape).astype(np.float32) for name, shape in shapes(1).items()}
        expected = dict(initial)
        for _ in range(4):
            for name, array in expected.items():
                sums, weights = np.zeros(array.shape), np.zeros(array.shape)
                for client, width in enumerate(WIDTHS):
                    part = tuple(map(slice, shapes(width)[name]))
                    sums[part] += simulations.SIZES[client] * trained({name: array[part]}, client)[name].astype(float)
                    weights[part] += simulations.SIZES[client]
                expected[name] = (sums / weights).astype(np.float32)
        self.assert_near(self.simulate(None, None, train, model=initial, clients=3).model, expected)
        alone = self.simulate(with_methods(plan=lambda _, round, clients: [round - 1]), {"run.rounds": 3}, train,
                              model=initial, clients=3)
        for record, width in zip(alone.records, WIDTHS):
            values = sum(np.prod(shape) for shape in shapes(width).values())
            self.assertAlmostEqual(record["bytes_up"] / (4 * values), 1.01, delta=0.015)

    def test_a_smaller_model_is_loaded_only_on_request(self):
        self.refused(gossamer.ClientError, "shape [1] here, [2] in the run", self.changes,
                     lambda work: work.load(small_model() | {"b": np.zeros(1, np.float32)}))

    def test_personal_tensors_stay_with_their_client(self):
        roles, seen = {"b": "personal"}, {}

        def evaluate(work):
            seen[work.client] = work.arrays()["b"].tolist()
            return {"examples": 1}

        model = small_model()
        run = self.simulate(None, {"run.rounds": 2}, adding(), model=model, clients=2, roles=roles, workers=2)
        self.assertEqual(run.records[0]["bytes_up"], 2 * (96 + 6 * 4))
        self.assertEqual((run.model["b"].tolist(), list(stored_model(run.folder))), ([0, 0], ["w"]))
        self.simulate(None, {"run.rounds": 3, "run.out": run.folder, "run.resume": True, "server.evaluate": "never"},
                      lambda work: (evaluate(work), adding()(work)), model=model, clients=2, roles=roles)
        self.assertEqual(seen, {0: [2, 2], 1: [4, 4]})
        self.simulate(None, None, adding(), model=model, clients=2, roles=roles, evaluate_client=evaluate)
        self.assertEqual(seen, {0: [4, 4], 1: [8, 8]})
        self.refused(gossamer.UsageError, "personal", self.simulate, model=model, roles=roles, batch=2)

    def test_a_personal_tensor_that_has_diverged_is_not_stored(self):
        def train(work):
            model = work.arrays()
            seen.append(model["b"].tolist())
            model["b"] += np.nan if (work.round, work.client) == (2, 0) else 1
            work.submit(model)

        model = small_model() | {"mask": np.array([0, -np.inf], np.float32)}
        for config in None, PRIVATE:
            seen = []
            with self.subTest(config), self.assertLogs("gossamer") as logs:
                self.simulate(None, [config, {"run.rounds": 3, "cohort.fraction": 1}], train, model=model, clients=2,
                              roles={"b": "personal", "mask": "personal"})
                self.assertEqual(sorted(seen), [[value] * 2 for value in (0, 0, 1, 1, 1, 2)])
                self.assertIn("tensor b: has NaN", "".join(logs.output))

    @unittest.skipUnless(importlib.util.find_spec("torch"), "torch is not installed")
    def test_roles_and_masks_know_all_names_of_tied_weights(self):
        nn, seen = importlib.import_module("torch.nn"), {}
        net = nn.ModuleDict({"embedding": nn.Embedding(1, 1), "body": nn.Linear(1, 1), "head": nn.Linear(1, 1)})
        net.head.weight = nn.init.zeros_(net.embedding.weight)

        def train(work, mask=None):
            seen[work.client] = work.load(net).head.weight.item()
            net.head.weight.data += work.client + 1
            net.body.bias.data += 1
            work.submit(net, mask=mask)

        run = self.simulate(None, {"run.rounds": 2}, train, model=net, clients=2, roles={"head.*": "personal"},
                            evaluate=lambda _: {"accuracy": 0.5})
        self.assertEqual((seen, run.best_model.head.weight.item()), ({0: 1, 1: 2}, 0))
        run = self.simulate(None, None, lambda work: train(work, {"head.weight": False}), model=net)
        self.assertEqual(run.model.embedding.weight.item(), 0)
        self.refused(gossamer.TensorError, "since it is personal", self.simulate, None,
                     {"model.initial": run.folder / "model.safetensors"}, model=net, roles={"head.*": "personal"})

    def test_a_site_ends_with_its_personal_tensors(self):
        def train(work):
            work.submit([array + np.float32(work.client + 1) for array in work.load(model)], 1)

        model, roles = list(small_model().values()), {"1": "personal"}
        self.serve(list(model), clients=2, roles=roles)
        self.refused(gossamer.TensorError, "tensor 0: personal here", list, self.join(model, roles={"0": "personal"}))
        for client, site in enumerate([self.site(train, model, {"client.id": k}, roles=roles) for k in range(2)]):
            np.testing.assert_equal(site.result(LIMIT_S), [model[0] + 3, model[1] + 2 * (client + 1)])

    def test_attacks_change_the_updates_of_bad_clients(self):
        def sent(name, clients=5, **keys):
            found = {}

            def aggregate(_, round, model, replies):
                found.update({reply.client: reply.update["b"][0] for reply in replies})
                return model

            config = {"attack": {"name": name, "clients": 2, name: keys}, "server.outlier_factor": 0, "run.rounds": 1}
            self.simulate(with_methods(aggregate=aggregate), config, adding(), model=small_model(), clients=clients)
            return {client: value for client, value in found.items() if value != client + 1}

        flipped = sent("sign_flip", scale=3)
        honest = np.array(list(flipped)) + 1
        self.assertEqual((len(flipped), list(flipped.values())), (2, list(-3 * honest)))
        self.assertEqual(sent("ipm", scale=2), dict.fromkeys(flipped, -2 * honest.mean()))
        self.assertEqual(sent("alie", deviations=2), dict.fromkeys(flipped, honest.mean() - 2 * honest.std()))
        self.assertEqual(list(sent("gaussian")), list(flipped))
        self.refused(gossamer.ConfigError, "attack.name = label_flip", sent, "label_flip")

    def test_a_site_attacks_as_its_simulation(self):
        keys = {"attack.name": "gaussian", "attack.gaussian.scale": 2, "run.rounds": 2}
        server = self.serve(small_model(), keys, clients=2)
        for client in range(2):
            self.site(adding(), config=keys | {"client.id": client}, examples=simulations.SIZES[client])
        self.assertEqual(server.result(LIMIT_S).model_sha256,
                         self.simulate(None, keys, adding(), model=small_model(), clients=2).model_sha256)


class OwnSettings(Runs):
    APP = {"app.mu": 1e-5, "app.steps": 3, "app.fast": True, "app.code": "007", "app.a.b": " é # ; \"x\" ", "app.e": ""}

    def test_they_reach_clients_and_the_run_folder(self):
        seen = []

        def train(work):
            seen.append({key: (value, type(value)) for key, value in work.config.items() if key.startswith("app.")})
            adding(examples=lambda _: 1)(work)

        run = self.simulate(None, self.APP, train, clients=1)
        self.simulate(None, [run.folder / "config.ini", {"run.out": self.top / "again"}], train, clients=1)
        self.serve(small_model(), self.APP)
        other = self.join(None, {"app.steps": 4})
        self.refused(gossamer.ConfigError, "app.steps = 4 here, 3 at the server", list, other)
        self.site(train).result(LIMIT_S)
        self.assertEqual(seen, 10 * [{key: (value, type(value)) for key, value in self.APP.items()}])

    def test_a_run_resumes_only_with_the_same_ones(self):
        keys = {"run.out": self.simulate(None, {"app.mu": 1}).folder, "run.resume": True}
        self.refused(gossamer.ConfigError, "app.mu = 1, not 2", self.simulate, None, keys | {"app.mu": 2})
        self.refused(gossamer.ConfigError, 'app.mu = 1, not ""', self.simulate, None, keys)

    def test_names_and_values_that_a_file_cannot_hold(self):
        for config in ({"app.": 1}, {"app.a b": 1}, {"app.x": "a\nb"}, {"app.x": "a" * 5000}):
            self.refused(gossamer.ConfigError, "app.", self.simulate, None, config)


if __name__ == "__main__":
    unittest.main()
