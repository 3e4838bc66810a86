#!/usr/bin/python3
"""add_strategy(), and a loop's state, steps and labels: own_module/methods.cpp."""

import copy
import math
import pathlib
import shutil
import unittest

import numpy as np
import torch
from torch.nn import functional

from fleets import column_in, model_in, summary_in
from own_module_test import KEYS, MPIRUN, NOISE, OwnRuns, setUpModule  # noqa: F401
from recipes_test import tensors_in

SKEWED = "--model.name encoder --data.partition dirichlet --data.alpha 1 --client.batch_size 12"
WHOLE_BATCHES = f"{SKEWED} --client.batch_size 0 --client.local_steps 4"
MOON = f"{SKEWED} --algorithm.name moon --client.local_steps 3"
REPORTS = f"{SKEWED} --algorithm.name reports"
PRIVATE = f"{NOISE} central --cohort.sampler poisson --app.frozen_norm true"


class Encoder(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.first, self.norm = torch.nn.Linear(16, 8), torch.nn.BatchNorm1d(8)
        self.second, self.head = torch.nn.Linear(8, 6), torch.nn.Linear(6, 4)

    def features(self, x):
        return self.second(self.norm(self.first(x.flatten(1))).tanh())


def train_by_hand(net, x, y, last=None):
    """Four steps, of MOON as its paper writes it if there is a `last` model."""
    own = copy.deepcopy(net).train()
    sgd = torch.optim.SGD(own.parameters(), 0.1)
    for _ in range(4):
        z = own.features(x)
        loss = functional.cross_entropy(own.head(z), y)
        if last is not None:
            near = [functional.cosine_similarity(z, other.eval().features(x).detach()) for other in (net, last)]
            loss = loss + functional.cross_entropy(torch.stack(near, 1) / 0.5, torch.zeros_like(y))
        sgd.zero_grad()
        loss.backward()
        sgd.step()
    return own


def by_hand(first, clients, has_moon, has_fedexp):
    net, lasts, stretches = Encoder(), {}, []
    net.load_state_dict(first, strict=False)
    shares = [len(y) / sum(len(y) for _, y in clients) for _, y in clients]
    for _ in range(3):
        lasts = {k: train_by_hand(net, x, y, lasts.get(k, net) if has_moon else None)
                 for k, (x, y) in enumerate(clients)}
        before, trained = net.state_dict(), dict(net.named_parameters())
        updates = [{name: own.state_dict()[name] - before[name] for name in first} for own in lasts.values()]
        mean = {name: sum(share * update[name] for share, update in zip(shares, updates)) for name in first}
        squares = [sum(float(update[name].square().sum()) for name in trained) for update in (*updates, mean)]
        stretches.append(max(1, np.dot(shares, squares[:-1]) / (2 * (squares[-1] + 1e-3))) if has_fedexp else 1)
        net.load_state_dict({name: before[name] + (stretches[-1] if name in trained else 1) * mean[name]
                             for name in first}, strict=False)
    return net.state_dict(), max(stretches)


class Methods(OwnRuns):
    def clients_of(self, keys):
        file = self.top / "examples.safetensors"
        self.finish(self.own(f"partition {KEYS} {keys} --out {file}"))
        arrays = tensors_in(file)
        return [(arrays[f"{k}.x"], arrays[f"{k}.y"]) for k in range(3)]

    def seconds_of(self, keys):
        return summary_in(self.trained(f"{REPORTS} {keys}"))["time_s"]

    def test_fedexp_and_moon_equal_loops_by_hand(self):
        keys = f"{WHOLE_BATCHES} --data.alpha 0.1"
        first = tensors_in(self.trained(f"{keys} --run.rounds 0") / "model.safetensors")
        clients = self.clients_of(keys)
        self.assertGreater(len({len(y) for _, y in clients}), 1)
        for has_moon, has_fedexp in (True, False), (False, True), (True, True):
            with self.subTest(moon=has_moon, fedexp=has_fedexp):
                chosen = " --algorithm.name moon" * has_moon + " --server.strategy fedexp" * has_fedexp
                folder = self.trained(keys + chosen)
                ours = tensors_in(folder / "model.safetensors")
                expected, stretch = by_hand(first, clients, has_moon, has_fedexp)
                self.assertEqual(stretch > 1.05, has_fedexp, stretch)
                self.assertLess(max(float((ours[name] - expected[name]).abs().max()) for name in ours), 1e-5)

    def test_states_give_one_model_in_every_way(self):
        for strategy in "fedexp --compression.up int8", "wandering":
            with self.subTest(strategy):
                self.expect_one_model(f"{MOON} --server.strategy {strategy}")

    def test_a_killed_run_goes_on_with_both_states(self):
        keys = f"{MOON} --server.strategy wandering --run.rounds 60 --server.checkpoint_every 7"
        folder = self.new_path()
        run = self.own(f"simulate {KEYS} {keys} --run.out {folder}", ("env",))
        self.wait_until(lambda: any(folder.glob("checkpoint/*.ckpt")), run)
        run.kill()
        self.finish(self.own(f"train {KEYS} {keys} --run.out {folder} --run.resume", MPIRUN))
        self.assertEqual(model_in(folder), model_in(self.trained(keys)))

    def test_the_stored_states_of_a_released_loop_go_on(self):
        stored, folder = pathlib.Path(__file__).parents[1] / "released/5cf4e0fb/moon", self.new_path()
        shutil.copytree(stored, folder)
        self.finish(self.own(f"simulate {folder}/config.ini --run.out {folder} --run.resume --run.rounds 8"))
        self.assertEqual(column_in(folder, "wall_s")[:4], column_in(stored, "wall_s"))  # not trained again
        found = tensors_in(folder / "model.safetensors")
        for name, expected in tensors_in(stored / "model-after-8.safetensors").items():
            np.testing.assert_allclose(found[name], expected, atol=1e-5, err_msg=name)

    def test_a_plan_chooses_clients_and_tells_them_settings(self):
        keys = f"{REPORTS} --server.strategy planning"
        self.expect_one_model(keys)
        first, folder = tensors_in(self.trained(f"{keys} --run.rounds 0") / "model.safetensors"), self.trained(keys)
        self.assertEqual(column_in(folder, "clients"), [2, 2, 2])
        moved = tensors_in(folder / "model.safetensors")["head.bias"] - first["head.bias"]
        np.testing.assert_allclose(moved, 1 + 2 + 3, 1e-5)

    def test_a_strategy_sees_tensors_by_name_and_ends_a_run(self):
        first = tensors_in(self.trained(f"{SKEWED} --run.rounds 0") / "model.safetensors")
        last = tensors_in(self.trained(f"{SKEWED} --server.strategy headless") / "model.safetensors")
        self.assertEqual([name for name in first if torch.equal(first[name], last[name])], ["head.weight"])
        summary = summary_in(self.trained(f"{SKEWED} --server.strategy wandering --app.last 2 --app.lsat 1"))
        self.assertEqual((summary["rounds"], summary["stopped_by"]), (2, "strategy"))
        self.assertEqual([line.split()[2] for line in self.said.splitlines() if "warning" in line], ["app.lsat"])

    def test_work_has_steps_and_labels(self):
        clients = self.clients_of(SKEWED)
        sizes = [len(y) for _, y in clients]
        for keys, steps in (("--client.local_steps 7", [7] * 3),
                            ("--client.local_epochs 2", [2 * math.ceil(n / 8) for n in sizes])):
            folder = self.trained(f"{REPORTS} --client.batch_size 8 {keys}")
            metrics = column_in(folder, "metrics")[0]
            self.assertAlmostEqual(metrics["steps"], np.average(steps, weights=sizes), 5)
            self.assertAlmostEqual(metrics["zeros"], sum(int((y == 0).sum()) for _, y in clients) / sum(sizes), 5)
            self.assertEqual(column_in(folder, "samples"), [6] * 3)  # the labels do not count
            self.assertNotIn("no effect", self.said)
        self.trained("--algorithm.name steps --client.local_steps 15")
        self.assertEqual(self.said.count("client.local_steps = 15: has no effect"), 1)

    def test_virtual_time_follows_the_samples_of_a_loop(self):
        free = "--devices.speed 1 --network.latency_ms 0 --network.up_mbps 1e9 --network.down_mbps 1e9"
        for way in ("", "--topology.name ring", "--topology.name gossip --sync.mode ssp", "--sync.mode ssp",
                    "--privacy.secure_aggregation bonawitz"):
            for keys, seconds in ("--app.batches 1", 2), ("--app.batches 100", 200), ("--app.samples 7", 7):
                with self.subTest(f"{way} {keys}"):
                    self.assertAlmostEqual(self.seconds_of(f"{free} {way} {keys}"), 3 * seconds, 3)
        self.assertEqual(self.seconds_of(f"{PRIVATE} --app.batches 100"), self.seconds_of(PRIVATE))

    def test_a_private_run_takes_only_rules_that_see_no_client(self):
        folder = self.trained(f"{SKEWED} {PRIVATE} --server.strategy wandering --algorithm.name moon")
        self.assertIn("states", summary_in(folder)["not_covered"])
        for hidden in PRIVATE, "--privacy.secure_aggregation bonawitz":
            self.expect_refusals(f"{SKEWED} {hidden}", {"--server.strategy fedexp": "hides the single updates",
                                                        "--server.strategy planning": "could single out a client"})

    def test_what_cannot_work_is_refused_by_name(self):
        self.expect_refusals(SKEWED, {
            "--server.strategy fedxep": "no such strategy",
            "--server.strategy fedexp --algorithm.name scaffold": "algorithm.name = scaffold",
            "--server.strategy fedexp --topology.name ring": "a strategy needs a server",
            "--server.strategy wandering --server.optimizer adam": "update() replaces it",
            "--algorithm.name moon --topology.name ring": "topology.name = ring",
            "--algorithm.name moon --sync.mode async": "keeps a state on every client",
            "--algorithm.name reports --app.flaw state": "{.keeps_state = true}"})
        self.expect_refusals(f"{SKEWED} --server.strategy wandering", {
            "--app.flaw short": "update in round 1: expected a vector of the 234 parameters",
            "--app.flaw infinite": "training diverged"}, code=3)


if __name__ == "__main__":
    unittest.main()
