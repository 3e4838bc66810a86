"""simulate(batch=): several clients in one call."""

import random
import signal
import unittest

import numpy as np

import gossamer
from federations import Federations
from gossamer.handle import Handle
from simulations import evaluate_client, simulate, train, train_batch

try:
    import torch
except ImportError:
    torch = None

PRIVATE = {"config": {"run.overwrite": True, "privacy": {
    "placement": "central", "mechanism": "gaussian", "clip_norm": 0.01, "noise_multiplier": 1, "insecure_seed": 1}}}


def stacked(batch, model):
    return {name: np.stack([array] * len(batch)) for name, array in model.items()}


class Batches(Federations):
    def assert_equals_single_calls(self, run, function=train, **named):
        single = simulate(self.top / "single", function, **named)
        self.assertEqual(run.model_sha256, single.model_sha256)
        for field in ("clients", "train_loss", "metrics", "test_loss"):
            self.assertEqual(*([record.get(field) for record in one.records] for one in (run, single)), field)

    def test_batches_are_full_but_for_a_rounds_last(self):
        sizes = []
        run = simulate(self.folder, lambda batch: (sizes.append(len(batch)), train_batch(batch)), clients=450,
                       batch=200, config={"run.rounds": 2})
        self.assertEqual(sizes, [200, 200, 50] * 2)
        self.assert_equals_single_calls(run, clients=450, config={"run.rounds": 2})

    def test_in_workers_with_residuals_and_evaluation(self):
        named = {"clients": 50, "config": {"compression.up": "one_bit"}, "evaluate_client": evaluate_client}
        self.assert_equals_single_calls(simulate(self.folder, train_batch, batch=20, workers=2, **named), **named)

    def test_clients_with_different_models_share_no_batch(self):
        for name, config in enumerate([{"sync.mode": "buffered", "sync.buffer": 3}, {"topology.name": "gossip"}]):
            with self.subTest(config):
                named = {"clients": 8, "config": {**config, "run.overwrite": True}}
                self.assert_equals_single_calls(simulate(self.top / str(name), train_batch, batch=8, **named), **named)

    def test_the_members_of_batches_do_not_depend_on_the_workers(self):
        def draw(batch):
            batch.submit({"w": batch.arrays()["w"] + np.random.rand(len(batch), 2)})

        runs = [gossamer.simulate(draw, {"w": np.zeros(2)}, examples=[0, 1, 2, 0, 0, 3] * 50, batch=70, workers=workers,
                                  config={"run.out": self.top / str(workers), "run.rounds": 3, "cohort.fraction": 1},
                                  progress=False) for workers in (0, 2)]
        self.assertEqual(runs[0].model_sha256, runs[1].model_sha256)

    def test_an_exception_costs_only_the_client_that_causes_it(self):
        def failing(function, clients_of):
            return lambda work: (function(work), [1 / (client - 2) for client in clients_of(work)])

        run = simulate(self.folder, failing(train_batch, lambda batch: batch.clients), batch=4)
        self.assertEqual([failure[:2] for failure in run.failures], [(2, 1), (2, 2), (2, 3)])
        self.assertEqual(self.logged().count("a batch has failed, and its clients train one by one"), 1)
        self.assert_equals_single_calls(run, failing(train, lambda work: [work.client]))

    def test_skips_nan_and_single_submissions(self):
        def mixed(batch):
            batch[0].submit({"w": batch[0].arrays()["w"] + 100}, 1)
            batch[1].skip()
            batch.submit({"w": batch.arrays()["w"] + np.array([[7], [7], [7], [np.nan], [20]])},
                         np.float32([1, 1, 0, 1, 3]))

        run = simulate(self.folder, mixed, {"run.rounds": 1}, 5, {"w": np.zeros(1)}, batch=5)
        self.assertEqual((run.model["w"].tolist(), [failure.client for failure in run.failures]), ([40], [3]))

    def test_each_client_is_clipped(self):
        self.assert_equals_single_calls(simulate(self.folder, train_batch, batch=4, **PRIVATE), **PRIVATE)
        self.assertNotIn("one by one", self.logged())

    def test_private_clients_share_no_generator(self):
        draws = [np.random.rand, random.random] + [lambda: torch.rand(1).item()] * (torch is not None)
        named = {**PRIVATE, "model": {"w": np.zeros(2)}}
        for draw in draws:
            def together(batch):
                batch.submit({"w": batch.arrays()["w"] + [[draw(), 0.5] for _ in batch]})

            self.assert_equals_single_calls(simulate(self.folder, together, batch=4, **named),
                                            lambda work: work.submit({"w": work.arrays()["w"] + [draw(), 0.5]}),
                                            **named)
        self.assertIn("must not share a global random generator", self.logged())

    def test_a_stopped_run_resumes(self):
        def interrupting(batch):
            if batch.round == 2 and 3 in batch.clients:
                signal.raise_signal(signal.SIGINT)
            train_batch(batch)

        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        self.assertRaises(KeyboardInterrupt, simulate, self.folder, interrupting, batch=3)
        self.assert_equals_single_calls(simulate(self.folder, train_batch, {"run.resume": True}, batch=2))

    def test_mistakes_are_named(self):
        mistakes = {
            "with a first axis of clients": lambda batch: batch.submit(batch.arrays()),
            "metric 'loss': expected a list": lambda batch: batch.submit(stacked(batch, batch.arrays()), None,
                                                                         {"loss": np.float32(1)}),
            "examples: expected a list": lambda batch: batch.submit(stacked(batch, batch.arrays()), [1] * 9),
            "call batch.load()": lambda batch: batch.submit({}),
            "without batch.submit()": lambda batch: None,
            "called twice": lambda batch: [batch.submit(one) for one in [stacked(batch, batch.arrays())] * 2]}
        for line, function in mistakes.items():
            with self.subTest(line):
                self.refused(gossamer.ClientError, line, simulate, self.folder, function, {"run.overwrite": True},
                             batch=4)
        self.refused(gossamer.UsageError, "batch = 0", simulate, self.folder, batch=0)

    def test_a_function_for_batches_and_one_for_single_clients_are_told_apart(self):
        config = {"run.overwrite": True}
        for function in (train_batch, len, list, lambda batch: batch.clients, lambda batch: batch[0]):
            self.refused(gossamer.ClientError, "unless simulate() has batch=", simulate, self.folder, function, config)
        self.refused(gossamer.ClientError, "or leave batch= out", simulate, self.folder, train, config, batch=4)
        with self.assertRaises(gossamer.ClientError) as caught:
            simulate(self.folder, lambda work: len(work.client), config)
        self.assertNotIn("batch=", str(caught.exception))

    def test_invalid_updates_anywhere_in_a_batch_cost_only_their_clients(self):
        def some_invalid(batch):
            batch[4].submit({"w": batch[4].arrays()["w"] + 1000}, metrics={"a\0": 1})
            rows = np.array([[np.nan], [np.inf], [2], [np.nan], [0], [4], [np.nan]])
            batch.submit({"w": batch.arrays()["w"] + rows}, [1] * 7, {"a": [9, 9, 1, 9, 9, 2, 9]})

        for workers in (0, 1):
            run = simulate(self.top / str(workers), some_invalid, {"run.rounds": 1}, 7, {"w": np.zeros(1)}, batch=7,
                           workers=workers)
            self.assertEqual([failure.client for failure in run.failures], [0, 1, 3, 4, 6])
            self.assertEqual((run.model["w"].tolist(), run.records[-1]["metrics"]), ([3], {"a": 1.5}))

    def test_only_a_simulation_before_its_start_has_batches(self):
        with Handle("serve", None, False) as handle:
            self.refused(gossamer.UsageError, "only a simulation", handle.batch, 2, 2)
        with Handle("simulate", {"run.out": self.folder}, False, [1]) as handle:
            model = {"w": np.zeros(1)}
            handle.declare(handle.next().id, model, gossamer.adapters.describe(model))
            self.refused(gossamer.UsageError, "the model is declared", handle.batch, 2, 2)

    @unittest.skipIf(torch is None, "PyTorch is not installed")
    def test_a_module_with_buffers_and_a_frozen_tensor(self):
        net = torch.nn.BatchNorm1d(2).bfloat16()
        net.weight.requires_grad_(False)

        def run(unchanged):
            def shift(batch):
                batch.submit({name: torch.stack([tensor + 2 * client * (name != unchanged) for client in batch.clients])
                              for name, tensor in batch.load(net).state_dict().items()}, [1] * len(batch))
            return simulate(self.top / unchanged, shift, {"run.rounds": 1}, model=net, batch=4)

        self.assertEqual([tensor.tolist() for tensor in run("weight").model.state_dict().values()],
                         [[1, 1], [3, 3], [3, 3], [4, 4], 3])
        self.assertEqual([(one.client, "frozen in the run" in one.reason) for one in run("bias").failures],
                         [(1, True), (2, True), (3, True)])


if __name__ == "__main__":
    unittest.main()
