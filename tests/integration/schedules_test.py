#!/usr/bin/env python3
"""Schedules count the rounds of the run, and compressors do what their names say, in every way to run.

    GOSSAMER=PROGRAM schedules_test.py [unittest's arguments]
"""

import contextlib
import json
import os
import pathlib
import socket
import subprocess
import tempfile
import unittest

PROGRAM = os.environ["GOSSAMER"]
SMALL = ("--model.name logistic --data.digits.samples_per_client 10 --data.digits.test_samples 60 "
         "--run.eval_every 1 --run.threads 1 -q")
# From round 4 on the rate is too low to change a float.
THREE_ROUNDS = ("--client.lr_schedule step --client.lr_schedule.step.rounds 3 --client.lr_schedule.step.factor 1e-12 "
                "--run.rounds 7")
ONE_AT_WORK = "--data.clients 9 --cohort.size 1"
TREE = "--data.clients 4 --cohort.fraction 1 --topology.name tree --topology.tree.rounds 3"


def free_address():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"tcp://127.0.0.1:{probe.getsockname()[1]}"


class Run:
    def __init__(self, folder, said):
        self.folder, self.said = folder, said
        self.rounds = [json.loads(line) for line in (folder / "metrics.jsonl").read_text().splitlines()]
        self.model = json.loads((folder / "summary.json").read_text())["model_sha256"]

    def last_round_that_learns(self):
        losses = [line["test_loss"] for line in self.rounds]
        return max((i + 1 for i in range(1, len(losses)) if abs(losses[i] - losses[i - 1]) > 1e-6), default=1)

    def column(self, name):
        return [line[name] for line in self.rounds]


class Runs(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def finish(self, words, folder=None):
        folder = folder or self.top / str(len(list(self.top.iterdir())))
        command = [PROGRAM, *words.split(), "--run.out", folder]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, 0, done.stderr)
        return Run(folder, done.stderr)

    def simulate(self, keys, folder=None):
        return self.finish(f"simulate {SMALL} {keys}", folder)

    @contextlib.contextmanager
    def beside(self, words):
        with subprocess.Popen([PROGRAM, *words.split()]) as process:
            try:
                yield
            finally:
                process.kill()


class LearningRate(Runs):
    def test_counts_the_rounds_of_the_run(self):
        for keys in (f"{ONE_AT_WORK} --sync.mode async",
                     f"{ONE_AT_WORK} --sync.mode async --server.shards 2",
                     f"{ONE_AT_WORK} --sync.mode buffered --sync.buffer 4",
                     f"{ONE_AT_WORK} --algorithm.name downpour",
                     "--data.clients 3 --sync.mode ssp --sync.staleness 0",
                     "--data.clients 3 --topology.name ring",
                     TREE,
                     f"{TREE} --topology.tree.fanout 2,2"):
            with self.subTest(keys):
                self.assertEqual(self.simulate(f"{THREE_ROUNDS} {keys}").last_round_that_learns(), 3)

    def test_follows_the_root_of_a_tree_without_lockstep(self):
        # Work that began in round 3 arrives in round 4.
        for keys in "--sync.mode async", "--topology.tree.sync ssp":
            with self.subTest(keys):
                self.assertEqual(self.simulate(f"{THREE_ROUNDS} {TREE} {keys}").last_round_that_learns(), 4)

    def test_warms_up_over_versions(self):
        # With so low a rate, a round moves the loss in proportion to it.
        keys = f"{ONE_AT_WORK} --sync.mode async --client.lr 0.002 --client.batch_size 0 --run.rounds 5"
        plain = self.simulate(keys).column("test_loss")
        warm = self.simulate(f"{keys} --client.warmup_rounds 3").column("test_loss")
        for i, share in (1, 0.5), (2, 0.75), (3, 1), (4, 1):
            self.assertAlmostEqual((warm[i] - warm[i - 1]) / (plain[i] - plain[i - 1]), share, delta=0.1)

    def test_reaches_clients_below_aggregators_in_other_processes(self):
        keys = (f"{SMALL} {THREE_ROUNDS} --data.clients 1 --cohort.fraction 1 --topology.name tree "
                "--topology.tree.rounds 2 --topology.tree.fanout 1,1")
        root, upper, lower = free_address(), free_address(), free_address()
        with self.beside(f"server {keys} --server.id 0 --server.connect {root} --server.listen {upper}"), \
                self.beside(f"server {keys} --server.id 1 --server.connect {upper} --server.listen {lower}"), \
                self.beside(f"client {keys} --client.id 0 --server.connect {lower}"):
            run = self.finish(f"server {keys} --server.listen {root}")
        self.assertEqual(run.last_round_that_learns(), 3)

    def test_stays_at_the_end_of_a_cosine(self):
        run = self.simulate("--data.clients 2 --run.rounds 6 --client.lr_schedule cosine "
                            "--client.lr_schedule.cosine.rounds 3")
        self.assertEqual(run.last_round_that_learns(), 3)


PAPERS_DGC = "dgc --compression.dgc.density 0.001"


class Dgc(Runs):
    def assert_stages(self, sent):
        """Bytes of rounds 1 to 6: four stages, each of a quarter of the values before, and the final density."""
        above = [count - sent[5] for count in sent[:5]]
        for earlier, later in zip(above[:3], above[1:4]):
            self.assertTrue(3 < earlier / later < 6, sent)
        self.assertLess(abs(above[4]), above[3] / 4, sent)

    def test_warms_up_in_the_first_rounds_of_the_run(self):
        for keys in ONE_AT_WORK, f"{ONE_AT_WORK} --sync.mode async", TREE, "--data.clients 2 --topology.name ring":
            with self.subTest(keys):
                run = self.simulate(f"--compression.up {PAPERS_DGC} --run.rounds 6 {keys}")
                self.assert_stages(run.column("bytes_up"))

    def test_warms_up_the_models_of_an_aggregator_by_the_roots_rounds(self):
        sent = self.simulate(f"--compression.down {PAPERS_DGC} --run.rounds 6 {TREE}").column("bytes_down")
        self.assertGreater(sent[3] - sent[5], 12 * 50, sent)  # 12 messages with 0.39% of the values for 0.1%
        self.assertLess(abs(sent[4] - sent[5]), 100, sent)

    def test_has_no_momentum_unasked(self):
        for steps in 1, 3:
            keys = f"--compression.up {PAPERS_DGC} --data.clients 2 --run.rounds 5 --client.local_steps {steps}"
            run = self.simulate(keys)
            self.assertNotIn("momentum", run.said)
            self.assertEqual(run.model, self.simulate(f"{keys} --compression.momentum_correction off").model)
            self.assertNotEqual(run.model, self.simulate(f"{keys} --compression.momentum_correction on").model)

    def test_keeps_a_momentum_that_is_asked_for(self):
        keys = "--compression.up dgc --data.clients 2 --run.rounds 5 --client.local_steps 3"
        wanted = self.simulate(f"{keys} --compression.momentum_correction on").model
        for given in "--compression.momentum_correction auto", "--compression.momentum 0.9":
            run = self.simulate(f"{keys} {given}")
            self.assertEqual(run.model, wanted)
            self.assertIn("compression.momentum_correction = auto", run.said)


class Qsgd(Runs):
    def test_each_round_has_the_bytes_of_the_fixed_run_of_its_width(self):
        up, down, three = "--compression.up qsgd", "--compression.down qsgd", "--data.clients 3 --cohort.fraction 1"
        # A client that counts its own rounds is told the run's, in 44 bytes per model.
        for keys, told in ((f"{up} {down} {three} --compression.error_feedback on", 0),
                           (f"{up} {three} --server.shards 2", 0), (f"{up} {ONE_AT_WORK} --sync.mode async", 1),
                           (f"{up} {down} {TREE}", 12), (f"{up} {three} --topology.name ring", 0),
                           (f"{up} {three} --topology.name gossip", 0),
                           (f"{up} {three} --model.name mlp --model.mlp.hidden 8 --pipeline.stages 2", 0)):
            def sent(more, terms=0):
                run = self.simulate(f"{keys} --run.rounds 5 {more}")
                return [(line["bytes_up"], line["bytes_down"] - terms) for line in run.rounds]

            with self.subTest(keys):
                fixed = {bits: sent(f"--compression.qsgd.bits {bits}") for bits in (2, 4, 8)}
                self.assertEqual(sent("--compression.qsgd.schedule 2:8,4:2,5:4", 44 * told),
                                 [fixed[bits][i] for i, bits in enumerate((4, 8, 8, 2, 4))])


class AdaComp(Runs):
    WORKERS = "--data.clients 6 --cohort.fraction 1 --compression.up adacomp --server.checkpoint_every 1"

    def test_is_top_k_without_stale_updates(self):
        keys = "--data.clients 3 --cohort.fraction 1 --run.rounds 5"
        self.assertEqual(self.simulate(f"{keys} --compression.up adacomp").model,
                         self.simulate(f"{keys} --compression.up top_k").model)

    def test_resumes_with_its_counts(self):
        for more in "--sync.mode async", "--sync.mode async --server.shards 3", "--sync.mode buffered --sync.buffer 2":
            with self.subTest(more):
                keys = f"{self.WORKERS} {more}"
                whole = self.simulate(f"{keys} --run.rounds 20")
                half = self.simulate(f"{keys} --run.rounds 9")
                self.assertEqual(self.simulate(f"{keys} --run.rounds 20 --run.resume", half.folder).model, whole.model)
                plain = self.simulate(f"{keys} --run.rounds 20 --compression.adacomp.staleness false")
                self.assertNotEqual(plain.model, whole.model)

    def test_resumes_while_sparse_updates_are_on_their_way(self):
        keys = "--data.clients 5 --cohort.fraction 1 --compression.up top_k --sync.mode async"
        whole, half = self.simulate(f"{keys} --run.rounds 14"), self.simulate(f"{keys} --run.rounds 7")
        resumed = self.simulate(f"{keys} --run.rounds 14 --run.resume", half.folder)
        self.assertEqual(resumed.column("time_s"), whole.column("time_s"))
        self.assertEqual(resumed.model, whole.model)

    def test_divides_alike_on_every_shard(self):
        # With all values sent it does not matter where shards cut a tensor.
        keys = f"{self.WORKERS} --sync.mode async --compression.adacomp.density 1 --run.rounds 6"
        self.assertEqual(self.simulate(f"{keys} --server.shards 3").model, self.simulate(keys).model)


class Companions(Runs):
    def test_are_sent_uncompressed(self):
        for algorithm, way in ("scaffold", "up"), ("feddyn", "down"):
            keys = f"--data.clients 2 --run.rounds 1 --algorithm.name {algorithm} --compression.{way}"
            plain, small = (self.simulate(f"{keys} {name}").column(f"bytes_{way}")[0] for name in ("none", "int8"))
            self.assertAlmostEqual(small / plain, (1 + 1 / 4) / 2, delta=0.05)


if __name__ == "__main__":
    unittest.main()
