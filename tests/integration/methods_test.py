#!/usr/bin/env python3
"""Algorithms and aggregators as a user meets them: default rates, refused pairs, warnings, and resumed states.

    GOSSAMER=PROGRAM methods_test.py [unittest's arguments]
"""

import configparser
import itertools
import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

PROGRAM = os.environ["GOSSAMER"]
SMALL = "--model.name logistic --data.digits.samples_per_client 20 --data.digits.test_samples 300 --run.threads 1 -q"
TEN = "--data.clients 10 --cohort.fraction 1"


class Runs(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def simulate(self, keys, code=0, folder="run"):
        command = [PROGRAM, "simulate", *SMALL.split(), *keys.split(), "--run.out", self.top / folder]
        if "--run.resume" not in keys:
            command.append("--run.overwrite")
        done = subprocess.run(command, capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def summary(self, keys, folder="run"):
        self.simulate(keys, folder=folder)
        return json.loads((self.top / folder / "summary.json").read_text())

    def warnings(self, keys):
        return self.simulate(f"--dry-run {keys}").stderr


class PlannedTime(Runs):
    def planned_and_simulated(self, keys):
        keys += " --data.clients 20 --run.rounds 1 --client.local_steps 2"
        kind, planned = re.search(r"# virtual time (about|at most) (\S+) s",
                                  self.simulate(f"--dry-run {keys}").stdout).groups()
        return kind, float(planned), self.summary(keys)["time_s"]

    def test_is_that_of_the_simulated_peers(self):
        for topology, algorithm, method in itertools.product(("ring", "reduction_tree"), ("fedavg", "sync_sgd"),
                                                             ("none", "int8", "one_bit", "powersgd")):
            with self.subTest(topology=topology, algorithm=algorithm, method=method):
                kind, planned, simulated = self.planned_and_simulated(
                    f"--topology.name {topology} --algorithm.name {algorithm} --compression.up {method}")
                self.assertEqual(kind, "about")
                self.assertAlmostEqual(planned / simulated, 1, delta=0.02)

    def test_is_a_bound_for_sparse_updates(self):
        for topology in "ring", "gossip":
            kind, planned, simulated = self.planned_and_simulated(f"--topology.name {topology} --compression.up top_k")
            self.assertEqual(kind, "at most")
            self.assertGreater(planned, simulated)

    def test_says_which_rounds_it_does_not_cover(self):
        self.assertNotIn("this plan", self.simulate("--dry-run").stdout)
        for topology in "parameter_server", "gossip":
            plan = self.simulate(f"--dry-run --topology.name {topology} --sync.mode async --devices.jitter 0.2").stdout
            self.assertIn("# sync.mode = async: this plan is for a synchronous round\n"
                          "# devices.jitter: a round may take longer", plan)


class DefaultRates(Runs):
    def resolved(self, keys):
        resolved = configparser.ConfigParser(interpolation=None)
        resolved.read_string(self.simulate(f"--dry-run -v {keys}").stdout)
        return resolved

    def rates(self, keys):
        resolved = self.resolved(keys)
        return resolved.getfloat("client", "lr"), resolved.getfloat("server", "lr")

    def test_suit_the_method_unless_the_user_gives_one(self):
        for keys, expected in {
            "--algorithm.name downpour --cohort.size 4": (0.1, 0.25),
            "--algorithm.name downpour --cohort.size 4 --client.lr 0.01": (0.01, 1),
            "--algorithm.name downpour --cohort.size 4 --server.lr 1": (0.1, 1),
            "--algorithm.name eamsgd": (0.001, 0.9),
            "--algorithm.name eamsgd --algorithm.eamsgd.momentum 0.8": (0.02, 0.9),
            "--algorithm.name eamsgd --client.lr 0.1": (0.1, 0.9),
            "--algorithm.name dc_asgd": (0.05, 1),
            "--algorithm.name dc_asgd --data.clients 20 --cohort.size 20 --client.batch_size 4": (0.01, 1),
            "--algorithm.name dc_asgd --client.batch_size 4 --client.lr 0.1": (0.1, 1),
            "--algorithm.name fedsgd": (0.3, 1),
            "--algorithm.name fedsgd --client.optimizer adam": (0.001, 1),
            "--algorithm.name diloco": (0.0004, 0.7),
            "--client.optimizer adagrad": (0.01, 1),
            "--client.optimizer adadelta": (1, 1),
            "--client.optimizer nadam": (0.002, 1),
            "--client.optimizer rmsprop --client.lr 0.1": (0.1, 1),
        }.items():
            with self.subTest(keys):
                self.assertEqual(self.rates(keys), expected)

    def test_adaptive_tau_suits_a_network_unless_the_user_gives_a_rate(self):
        for keys, phi in ("", 5e-5), ("--client.lr 0.01", 0.025), ("--sync.phi 0.025", 0.025):
            self.assertEqual(self.resolved(f"--algorithm.name adaptive_tau {keys}").getfloat("sync", "phi"), phi)


class FedNova(Runs):
    UNLIKE = (f"{TEN} --data.partition quantity_skew --client.batch_size 1 --client.lr 1e-4 --run.rounds 3 "
              "--server.outlier_factor 0")
    PUBLISHED = "--algorithm.name fednova --algorithm.fednova.effective_steps mean"

    def progress(self, keys):
        self.simulate(f"{self.UNLIKE} {keys}")
        losses = [json.loads(line)["test_loss"] for line in (self.top / "run/metrics.jsonl").read_text().splitlines()]
        return losses[0] - losses[-1]

    def test_moves_as_far_as_fedavg_on_like_examples(self):
        fedavg = self.progress("")
        self.assertAlmostEqual(self.progress(self.PUBLISHED) / fedavg, 1, delta=0.2)
        harmonic = self.progress("--algorithm.name fednova")
        self.assertAlmostEqual(harmonic / self.progress("--server.weighting uniform"), 1, delta=0.01)
        self.assertLess(harmonic, 0.75 * fedavg)

    def test_gives_one_model_with_shards(self):
        whole, divided = (self.summary(f"{self.UNLIKE} {self.PUBLISHED} --server.shards {shards}")
                          for shards in (1, 3))
        self.assertEqual(whole["model_sha256"], divided["model_sha256"])


class Aggregators(Runs):
    def test_of_whole_rounds_are_refused_with_companions(self):
        for algorithm in "scaffold", "feddyn":
            refusal = self.simulate(f"--algorithm.name {algorithm} --server.aggregator trimmed_mean", code=2).stderr
            self.assertIn(f"server.aggregator = trimmed_mean: {algorithm}", refusal)

    def test_that_cut_extremes_refuse_sparse_updates(self):
        for aggregator, method, refuses in [
            ("median", "random_k", True),
            ("median", "random_k --compression.random_k.density 0.3", True),
            ("trimmed_mean", "random_k --compression.random_k.density 0.3", False),
            ("trimmed_mean", "dgc --compression.dgc.density 0.001", True),
            ("median", "auto", True),
            ("median", "one_bit", False),
            ("centered_clipping", "top_k", False),
        ]:
            with self.subTest(aggregator=aggregator, method=method):
                said = self.simulate(f"--dry-run --server.aggregator {aggregator} --compression.up {method}",
                                     code=2 * refuses).stderr
                self.assertEqual("most values of an update are 0" in said, refuses, said)

    def test_centered_clipping_resumes_with_its_history(self):
        for topology in "parameter_server", "tree --topology.tree.fanout 3":
            with self.subTest(topology):
                keys = (f"--data.clients 9 --cohort.fraction 1 --topology.name {topology} "
                        "--server.aggregator centered_clipping --server.centered_clipping.radius 0.01")
                whole = self.summary(f"{keys} --run.rounds 6")["model_sha256"]
                forgetful = self.summary(f"{keys} --run.rounds 6 --server.centered_clipping.history false")
                self.assertNotEqual(forgetful["model_sha256"], whole)
                self.simulate(f"{keys} --run.rounds 3")
                self.assertEqual(self.summary(f"{keys} --run.rounds 6 --run.resume")["model_sha256"], whole)


class Outcome(Runs):
    def test_server_optimizers_bear_stale_updates_by_default(self):
        keys = ("--model.name mlp --data.digits.samples_per_client 40 --data.clients 16 --cohort.fraction 1 "
                "--client.local_steps 5 --run.eval_every 1000")
        for optimizer, mode in (("momentum", "ssp --run.rounds 30"), ("momentum", "async --run.rounds 480"),
                                ("momentum", "buffered --sync.buffer 4 --run.rounds 120"),
                                ("adam", "buffered --sync.buffer 4 --run.rounds 120")):
            with self.subTest(optimizer=optimizer, mode=mode):
                summary = self.summary(f"{keys} --server.optimizer {optimizer} --sync.mode {mode}")
                self.assertGreater(summary["final_test_accuracy"], 0.45)

    def test_at_chance_names_the_likely_key(self):
        for keys, suspect in {
            "--client.lr 1e-9": "client.lr = 1e-09",
            "--server.lr 1e-9": "server.lr = 1e-09",
            "--attack.name sign_flip --attack.clients 5": "server.aggregator = mean",
            "--sync.mode async --client.lr 1e-9": "run.rounds = 10",
            "--sync.mode buffered --server.lr 1 --client.lr 1e-9": "server.lr = 1",
            "--sync.mode ssp --server.optimizer momentum --client.lr 1e-9": "server.optimizer = momentum",
        }.items():
            with self.subTest(keys):
                said = self.simulate(f"{TEN} --run.rounds 10 {keys}").stderr
                self.assertIn(f"at chance for 10 classes; the likely cause is {suspect}", said)

    def test_a_model_drowned_in_noise_is_warned_of(self):
        said = self.simulate("--data.clients 20 --cohort.fraction 0.5 --run.rounds 30 --run.eval_every 30 "
                             "--client.lr 3 --privacy.mechanism gaussian --privacy.placement central "
                             "--privacy.clip_norm 10 --privacy.noise_multiplier 0.5 --privacy.insecure_seed 1").stderr
        self.assertRegex(said, "far above the 2.3 of guessing.*privacy.clip_norm = 10")
        self.assertRegex(said, "unlikely to learn: its noise is .*; use .*privacy.clip_norm = 0")

    def test_a_dry_run_has_the_forecast(self):
        said = self.simulate(f"{TEN} --privacy.mechanism gaussian --privacy.placement client --privacy.clip_norm 1 "
                             "--privacy.target_epsilon 8 --dry-run").stderr
        self.assertEqual(said.count("unlikely to learn"), 1)

    def test_an_excessive_loss_without_noise_names_the_learning_rate(self):
        self.assertIn("of guessing; the likely cause is client.lr = 100\n",
                      self.simulate(f"{TEN} --run.rounds 10 --client.lr 100").stderr)

    def test_above_chance_is_not_warned_of(self):
        self.assertEqual(self.simulate(f"{TEN} --run.rounds 20").stderr, "")

    def test_without_any_update_is_a_failure(self):
        self.assertIn("no update counted", self.simulate(f"{TEN} --run.rounds 2 --cohort.deadline_s 1e-9", 3).stderr)
        tree = f"{TEN} --topology.name tree --server.aggregator median --client.lr 1e38 --run.rounds 1"
        self.assertIn("no update counted", self.simulate(tree, 3).stderr)


if __name__ == "__main__":
    unittest.main()
