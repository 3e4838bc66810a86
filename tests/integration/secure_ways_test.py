#!/usr/bin/python3
"""Secure aggregation gives one model and the same bytes in a simulation, under mpirun and over ZeroMQ."""

import json
import re
import subprocess
import unittest

from fleets import PROGRAM, Runs, Started, address_of

SECURE = "--privacy.secure_aggregation bonawitz"
CLIENTS = 4


def summary_in(folder):
    return json.loads((folder / "summary.json").read_text())


def scale_in(folder):
    return re.search("shared_scale = (100.*)", (folder / "config.ini").read_text())[1]


def outcome(folder):
    return {key: summary_in(folder)[key] for key in ("model_sha256", "bytes_up", "bytes_down", "sums_given_up")}


class Ways(Runs):
    def start(self, command, keys, launcher=()):
        common = "--model.name logistic --server.client_timeout_s 200 --client.server_timeout_s 200 -q"
        started = Started([*launcher, PROGRAM, command, *f"{common} {keys}".split()], self.new_path())
        self.addCleanup(started.kill)
        return started

    def data(self):
        rows = self.top / "rows.csv"
        lines = (f"{1000 + i % 17},{i * 7 % 5 * 0.001},{int(i % 17 + i % 5 > 10)}\n" for i in range(200))
        if not rows.exists():  # a process may be reading it
            rows.write_text("a,b,label\n" + "".join(lines))
        return f"--data.dataset csv --data.path {rows}"

    def keys(self, more):
        return f"{self.data()} --data.clients {CLIENTS} --cohort.fraction 1 --run.rounds 3 --run.eval_every 1 {more}"

    def simulated(self, keys):
        folder = self.new_path()
        self.simulate(keys, folder)
        return folder

    def fleet(self, keys, own=""):
        """The sites get all keys but their own from the server."""
        folder, address = self.new_path(), address_of(self.free_port())
        self.finish(self.start("server", f"{keys} --server.listen {address} --run.out {folder}"),
                    *(self.start("client", f"{self.data()} {own} --client.state_dir {folder}.state "
                                 f"--server.connect {address} --client.id {k}")
                      for k in range(CLIENTS)))
        return folder

    def three_ways(self, keys, own=""):
        simulated, ranks = self.simulated(f"{keys} {own} --run.threads 3"), self.new_path()
        self.assertEqual(outcome(simulated)["sums_given_up"], 0)
        self.train(2, f"{keys} {own}", ranks)
        self.assertEqual(outcome(ranks), outcome(simulated))
        self.assertEqual(outcome(self.fleet(keys, own)), outcome(simulated))
        return simulated


class Quick(Ways):
    def test_with_a_roster_scaling_and_evaluation(self):
        folder = self.top / "keys"
        subprocess.run([PROGRAM, "keygen", folder, "--clients", str(CLIENTS)], check=True, capture_output=True)
        plain = self.keys("--data.standardize shared --server.evaluate clients")
        roster = f"--security.roster {folder}/roster.txt"
        secure = self.three_ways(f"{plain} {SECURE} {roster}", f"{roster} --security.signing_key {folder}/secret")
        expected = self.simulated(plain)
        self.assertEqual(scale_in(secure), scale_in(expected))
        last = [json.loads((run / "metrics.jsonl").read_text().splitlines()[-1]) for run in (secure, expected)]
        for key in ("train_loss", "test_loss", "test_accuracy"):
            self.assertAlmostEqual(last[0][key], last[1][key], places=4, msg=key)

    def test_an_mpi_job_has_a_stand_in_only_to_resume_a_run_that_had_one(self):
        keys = self.keys("--privacy.secure_aggregation two_servers")
        refused = self.start("train", f"{keys} --run.resume --run.out {self.new_path()}")
        self.assertIn("security.second_server_key is missing", self.finish(refused, code=2))
        folder = self.simulated(keys)
        self.train(2, f"{keys} --run.resume --run.rounds 4", folder)
        self.assertEqual(summary_in(folder)["rounds"], 4)

    def test_an_mpi_job_without_a_checkpoint_is_not_told_to_resume(self):
        key, address = self.top / "second/second.pub", address_of(self.free_port())
        self.wait_until(key.exists, self.launch(f"second-server --folder {key.parent} --server.listen {address}"))
        keys = self.keys(f"--privacy.secure_aggregation two_servers --server.second {address} "
                         f"--security.second_server_key {key}")
        self.train(2, f"{keys} --run.rounds 1", self.new_path())
        said = self.finish(self.start("train", f"{keys} --run.resume --run.out {self.new_path()}"), code=3)
        self.assertIn("nothing to go on from, so repeat it with another run.seed", said)
        self.train(2, f"{keys} --run.seed 2", self.new_path())


class Slow(Ways):
    def test_methods(self):
        for method in ("--algorithm.name lbfgs --data.standardize shared",
                       "--privacy.sum_bits 12 --algorithm.name scaffold --data.standardize shared",
                       "--compression.down top_k --data.standardize shared"):
            with self.subTest(method):
                self.three_ways(self.keys(f"{SECURE} {method}"))

    def test_lost_and_late_devices_do_not_depend_on_threads(self):
        keys = (f"{self.data()} --data.standardize shared --data.clients 40 --cohort.size 16 --run.rounds 12 {SECURE} "
                "--devices.dropout 0.1 --devices.distribution uniform --cohort.deadline_s 5.7 "
                "--devices.speed 1 --server.evaluate clients")
        one, many = (self.simulated(f"{keys} --run.threads {threads}") for threads in (1, 5))
        self.assertEqual(outcome(one), outcome(many))
        records = [json.loads(line) for line in (one / "metrics.jsonl").read_text().splitlines()]
        self.assertTrue(any(record["clients"] and record["dropped"] for record in records), records)
        self.assertNotEqual(outcome(self.simulated(f"{keys} --cohort.deadline_s 100")), outcome(one), "nobody is late")


if __name__ == "__main__":
    unittest.main()
