#!/usr/bin/python3
"""With default settings, no result or state is lost, and a private run gives out nothing of single rows."""

import contextlib
import os
import pathlib
import random
import re
import shutil
import signal
import unittest
from unittest import mock

from fleets import Runs, address_of, column_in, model_in, setting_in, summary_in

NOISE = "--privacy.mechanism gaussian --privacy.clip_norm 1 --privacy.target_epsilon 8"
DP_SGD = f"{NOISE} --privacy.placement example"
FEW = "--data.clients 2 --cohort.fraction 1"
NAMES = "--data.classes flu,leprosy,well --data.columns x,job=bishop|clerk|nurse"


def files_in(folder):
    return {path: (path.read_bytes(), path.stat().st_mtime_ns) for path in folder.rglob("*") if path.is_file()}


def mode_of(path):
    return path.stat().st_mode & 0o777


def rounds_in(folder):
    metrics = folder / "metrics.jsonl"
    return metrics.read_text().count("\n") if metrics.exists() else 0


class InFolder(Runs):
    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(self.top))
        self.addCleanup(os.umask, os.umask(0o022))
        self.run_folder = self.top / "run"

    def say(self, words, code=0):
        return self.finish(self.launch(words), code=code)


class Results(InFolder):
    def test_a_finished_run_is_repeated_without_a_change(self):
        for keys in ("--model.personal fc1", "--topology.name gossip", "--pipeline.stages 2", "--split.cut fc1",
                     "--server.shards 2 --run.eval_every 1 --run.target_accuracy 0.01", DP_SGD):
            with self.subTest(keys):
                folder, keys = self.new_path(), f"{FEW} --run.rounds 3 --client.batch_size 5 --run.resume {keys}"
                self.simulate(keys, folder)
                for _ in "with checkpoints", "without":
                    before = files_in(folder)
                    self.simulate(keys, folder)
                    self.assertEqual(files_in(folder), before)
                    shutil.rmtree(folder / "checkpoint", ignore_errors=True)

    def test_without_checkpoints_no_other_request_replaces_the_model(self):
        keys = f"{FEW} --run.rounds 3 --run.resume --run.out run"
        self.finish(self.start("simulate", keys))
        shutil.rmtree("run/checkpoint")
        for more, reason in (("--run.rounds 4", "no checkpoint to go on from"), ("--client.lr 1", "client.lr"),
                             ("without its summary", "no checkpoint to go on from")):
            if not more.startswith("--"):
                os.remove("run/summary.json")
                more = ""
            before = files_in(self.run_folder)
            self.assertIn(reason, self.finish(self.start("simulate", f"{keys} {more}"), code=2))
            self.assertEqual(files_in(self.run_folder), before)

    def test_the_best_model_is_written_before_its_checkpoint(self):
        keys = f"{FEW} --run.eval_every 1 --run.metric loss --server.checkpoint_every 2 --run.resume"
        self.simulate(f"{keys} --run.rounds 2", self.run_folder)
        os.mkdir("run/best_model.pt.tmp")
        self.finish(self.start("simulate", f"{keys} --run.rounds 4 --run.out run"), code=3)
        os.rmdir("run/best_model.pt.tmp")
        self.simulate(f"{keys} --run.rounds 4", self.run_folder)
        self.simulate(f"{keys} --run.rounds 4", self.top / "whole")
        self.assertGreater(summary_in(self.run_folder)["best_round"], 2)
        self.assertEqual(*((self.top / name / "best_model.safetensors").read_bytes() for name in ("run", "whole")))

    def test_a_run_without_its_folder_leaves_its_successor_alone(self):
        with mock.patch.dict(os.environ):
            os.environ.pop("GOSSAMER_RANK_SOCKET", None)  # a real process, which can be stopped
            first = self.start("simulate", f"{FEW} --run.rounds 100000000 --run.out run")
        self.wait_until(lambda: rounds_in(self.run_folder), first)
        first.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, first.process.pid, os.WSTOPPED)
        shutil.rmtree("run")
        self.simulate(f"{FEW} --run.rounds 2", self.run_folder)
        before = files_in(self.run_folder)
        first.process.send_signal(signal.SIGCONT)
        self.finish(first, code=3)
        self.assertEqual(files_in(self.run_folder), before)


class Sites(InFolder):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.top / "home"), GOSSAMER_STATE=""))
        self.states = self.top / "home/gossamer"
        self.address = address_of(self.free_port())

    def server(self, keys):
        return self.start("server", f"{keys} --run.out run --run.overwrite --server.listen {self.address}")

    def client(self, number, keys="", address=None):
        return self.start("client", f"{keys} --client.id {number} --server.connect {address or self.address}")

    def test_a_restarted_site_keeps_its_state(self):
        keys = f"{FEW} --cohort.wait_for each --cohort.wait_s 200 --algorithm.name scaffold --run.rounds 30"
        server = self.server(f"{keys} --network.emulated_latency_ms 10 --server.client_timeout_s 8")
        other, killed = self.client(0), self.client(1)
        self.wait_until(lambda: rounds_in(self.run_folder) >= 2, server)
        killed.kill()
        self.assertEqual({mode_of(path) for path in self.states.glob("*")}, {0o700})
        self.assertNotIn("is lost, which", self.finish(server, other, self.client(1)))
        self.assertEqual(model_in(self.run_folder), self.uninterrupted(keys))
        self.assertEqual(len([*self.states.glob("*/client-?/round-000030.ckpt")]), 2)

    def test_a_ledger_outlives_its_run_and_binds_no_other(self):
        keys = f"{FEW} --run.rounds 2 {NOISE} --privacy.placement client"
        below = [address_of(self.free_port()) for _ in range(2)]
        for kind in "parameter_server", "ring", "tree --topology.tree.fanout 2 --data.clients 4":
            shutil.rmtree(self.states, ignore_errors=True)
            run, is_tree = f"{keys} --topology.name {kind}", kind.startswith("tree")
            for runs in 1, 2:
                aggregators = [self.start("server", f"{run} --server.id {k} --server.listen {address} "
                                          f"--server.connect {self.address}")
                               for k, address in enumerate(below * is_tree)]
                clients = [self.client(k, "--client.listen tcp://127.0.0.1:*", below[k // 2] if is_tree else None)
                           for k in range(4 if is_tree else 2)]
                self.finish(self.server(run), *aggregators, *clients)
                ledgers = [path.read_text().count('"round"') for path in self.states.rglob("privacy_ledger.jsonl")]
                self.assertEqual(ledgers, [2] * len(clients) * runs, kind)

    def test_a_site_without_a_state_folder_goes_on_unless_it_has_a_budget(self):
        (self.top / "home").touch()
        keys = "--data.clients 1 --run.rounds 2"
        self.finish(self.server(f"{keys} --algorithm.name scaffold"), self.client(0))
        self.server(f"{keys} {NOISE} --privacy.placement client")
        self.assertIn("set GOSSAMER_STATE", self.finish(self.client(0), code=2))


class PrivateRuns(InFolder):
    def setUp(self):
        super().setUp()
        draw = random.Random(1)
        rows = [f"{draw.gauss(0, 1):.2f},{draw.choice(['clerk', 'nurse'])},{draw.choice(['flu', 'well'])}\n"
                for _ in range(200)]
        pathlib.Path("rows.csv").write_text("x,job,label\n" + "".join(rows) + ",bishop,leprosy\n")
        self.keys = (f"{FEW} {DP_SGD} --privacy.sampling_rate 0.1 --privacy.lot_size 8 --run.rounds 1 --run.threads 1 "
                     "--model.name logistic --data.standardize false --run.out run")

    def test_names_and_means_of_the_rows_are_refused_from_every_source(self):
        self.say("init rows.csv --out plain.ini --data.clients 2 --model.name logistic")
        self.say(f"simulate --data.path rows.csv --data.missing mean {FEW} --model.name logistic --run.rounds 1 "
                 "--run.out plain")
        for source in "--data.path rows.csv --data.missing mean", "plain.ini", "plain/config.ini":
            with self.subTest(source):
                said = self.say(f"simulate {source} {self.keys}", code=2).splitlines()[-1]
                self.assertRegex(said, r"--data.classes A,B .*--data.columns 'x,job=A\|B'")
                self.assertNotRegex(said, "bishop|leprosy")
                self.assertIn("data.fill", self.say(f"simulate {source} {self.keys} {NAMES}", code=2))
                self.assertFalse(self.run_folder.exists())
                self.say(f"simulate {source} {self.keys} {NAMES} --data.fill 0")
                self.assertEqual(list(summary_in(self.run_folder)["not_covered"]), ["records"])
                self.say("simulate run/config.ini --dry-run")
                shutil.rmtree("run")

    def test_protected_rows_are_evaluated_only_on_request(self):
        keys = f"simulate --data.path rows.csv --data.missing drop {self.keys} {NAMES} --run.overwrite"
        self.say(keys)
        self.assertEqual(column_in(self.run_folder, "test_loss"), [None])
        self.say(f"{keys} --server.evaluate server")
        self.assertNotIn(None, column_in(self.run_folder, "test_loss"))
        self.assertIn("test_rows", summary_in(self.run_folder)["not_covered"])

    def test_a_text_has_all_bytes_as_characters(self):
        pathlib.Path("play.txt").write_text("".join(f"{role}:\n" + "to be or not\n" * 9 + "\n" for role in "AB"))
        keys = "--data.dataset shakespeare --data.path play.txt --data.shakespeare.window 4"
        self.say(f"simulate {keys} --model.name char_lstm {NOISE} --privacy.placement central --run.rounds 1 "
                 "--run.out run")
        self.assertEqual(setting_in(self.run_folder, "data.classes"), "256")
        self.assertIn("test_loss", self.say(f"evaluate {keys} --model run/model.safetensors"))

    def test_delta_is_below_one_in_all_records(self):
        central = "central --cohort.size 9 --data.clients"
        for keys, delta in ((f"{central} 99999", 1e-5), (f"{central} 100000", 1e-6),
                            (f"{central} 100000 --privacy.delta 1e-5", 1e-5),
                            ("example --data.clients 20 --data.digits.samples_per_client 50000", 1e-7)):
            plan = self.say(f"simulate --model.name logistic {NOISE} --run.rounds 1 --dry-run -v "
                            f"--privacy.placement {keys}")
            self.assertEqual(float(re.search(r"^delta = (.*)", plan, re.M)[1]), delta, keys)

    def test_batch_norm_is_refused_unless_it_is_personal(self):
        keys = f"simulate --model.name resnet18 --model.resnet18.channels 1 {NOISE} --dry-run --privacy.placement"
        for placement in "central", "client":
            self.assertIn("batch norm (bn1.running_mean)", self.say(f"{keys} {placement}", code=2))
        self.say(f"{keys} client --model.personal bn,downsample.1")

    def test_only_the_owner_reads_states_and_private_records(self):
        for keys, of_records in ("", 0o644), (f"{NOISE} --privacy.placement central", 0o600):
            folder = self.new_path()
            self.simulate(f"{FEW} --run.rounds 1 --compression.up one_bit {keys}", folder)
            self.assertEqual([mode_of(path) for path in folder.glob("checkpoint/*")], [0o600])
            self.assertEqual({mode_of(folder / name) for name in ("config.ini", "metrics.jsonl", "summary.json")},
                             {of_records})
            self.assertEqual({mode_of(path) for path in folder.glob("*model.*")}, {0o644})


if __name__ == "__main__":
    unittest.main()
