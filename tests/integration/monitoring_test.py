"""What a run records of its time, its stragglers and its learning rate, and its status page."""
import http.client
import json
import math
import re
import socket
import unittest

import numpy as np
from cluster_test import mpirun, rounds_in
from fleets import Runs, address_of, column_in, summary_in

ACTIVITIES = "train_s", "compress_s", "exchange_s", "evaluate_s"
TWO = "--data.clients 2 --cohort.fraction 1 --run.rounds 6"
PRIVATE = "--privacy.mechanism gaussian --privacy.placement client --privacy.clip_norm 1 --privacy.noise_multiplier 1"


class Times(Runs):
    def job(self, flags, ranks=2):
        folder = self.new_path()
        self.train(ranks, flags, folder)
        return folder

    def fleet(self, flags):
        folder, address = self.new_path(), address_of(self.free_port())
        self.finish(self.start("server", f"{flags} --server.listen {address} --run.out {folder}"),
                    self.start("clients", f"{flags} --server.connect {address} --ids 0-1"))
        return folder

    def check_parts(self, folder, names):
        summary = summary_in(folder)
        self.assertEqual([process["name"] for process in summary["processes"]], names)
        for activity in ACTIVITIES:
            self.assertAlmostEqual(sum(column_in(folder, activity)), summary[activity])
            self.assertGreater(summary[activity], 0, activity)
        np.testing.assert_allclose(np.sum([column_in(folder, activity) for activity in ACTIVITIES], 0)[1:],
                                   np.diff(column_in(folder, "wall_s")), atol=1e-9)

    def test_a_slow_link_counts_as_exchange(self):
        for way in ("", "--topology.name ring", "--topology.name gossip",
                    "--topology.name ring --algorithm.name sync_sgd --client.local_steps 1"):
            for run, kind in (self.job, "rank"), (self.fleet, "client"):
                with self.subTest(way, kind=kind):
                    folder = run(f"{TWO} {way} --compression.up one_bit --network.emulated_latency_ms 40")
                    self.check_parts(folder, [f"{kind} 0", f"{kind} 1"])
                    self.assertGreater(summary_in(folder)["exchange_s"], 3 * 0.04)

    def test_aggregators_report_for_their_clients(self):
        self.check_parts(self.job(f"{TWO} --topology.name tree --train.aggregator_ranks --compression.up one_bit", 4),
                         ["aggregator 0", "aggregator 1"])

    def test_a_rank_with_far_more_work_is_named(self):
        rows = np.random.default_rng(1).normal(size=(1000, 8)).astype("f4")
        numbers = np.arange(1000)
        np.savez(self.top / "rows.npz", x_train=rows, y_train=numbers % 2, client_train=(numbers >= 5).astype(int))
        for topology in "parameter_server", "ring":
            folder = self.new_path()
            said = self.finish(self.launch(f"train --data.path {self.top}/rows.npz --model.name mlp --run.rounds 12 "
                                           "--data.clients 2 --cohort.fraction 1 --client.batch_size 1 "
                                           f"--client.lr 0.01 --topology.name {topology} --run.out {folder}",
                                           mpirun(2)))
            self.assertEqual(summary_in(folder)["straggler"], "rank 1")
            self.assertRegex(said,
                             r"\ntime: \d+% training, 0% compressing, \d+% exchanging or waiting, \d+% evaluating")
            # mpirun may put a warning between the two lines.
            self.assertRegex(said, r"\nstraggler: rank 1, in \d+ of its \d+ rounds; it trained (99|100)% of all")

    def test_private_runs_and_secure_sums_tell_no_times(self):
        for flags in (PRIVATE, f"{PRIVATE} --topology.name ring --sync.backup_workers 1",
                      "--privacy.secure_aggregation bonawitz"):
            folder = self.job(f"--data.clients 3 --cohort.fraction 1 --run.rounds 2 {flags}", 3)
            for file in "summary.json", "metrics.jsonl":
                self.assertNotRegex((folder / file).read_text(), '"(train_s|processes|straggler|stopped_early)"')


class Rounds(Runs):
    def rounds_of(self, flags):
        folder = self.new_path()
        self.simulate(f"--data.clients 4 --run.rounds 6 {flags}", folder)
        return [json.loads(line) for line in (folder / "metrics.jsonl").read_text().splitlines()]

    def test_the_learning_rate_follows_its_schedule(self):
        rounds = self.rounds_of("--client.lr 0.4 --client.warmup_rounds 1 --client.lr_schedule cosine")
        np.testing.assert_allclose([one["learning_rate"] for one in rounds],
                                   [0.2, *(0.2 + 0.2 * math.cos(math.pi * k / 5) for k in range(5))])

    def test_peers_record_their_staleness(self):
        def staleness(flags):
            return [one["staleness_max"] for one in self.rounds_of(f"--topology.name {flags}")]
        self.assertEqual(staleness("ring --sync.mode ssp --sync.staleness 2"), [0, 1, 2, 2, 2, 2])
        self.assertEqual(staleness("gossip --devices.jitter 1"), [0] * 6)
        self.assertGreater(max(staleness("gossip --sync.mode async --devices.jitter 1 --network.latency_ms 0")), 0)

    def test_a_peer_has_stopped_early_if_samples_are_missing(self):
        flags = ("--topology.name ring --sync.backup_workers 1 --devices.jitter 1 --network.latency_ms 0 "
                 "--client.batch_size 2")
        seen = {(len(one.get("stopped_early", [])), one["samples"] < 40) for one in self.rounds_of(flags)}
        self.assertEqual(seen, {(0, False), (1, True)})
        self.assertFalse(any("stopped_early" in one for one in self.rounds_of(f"{flags} {PRIVATE}")))


class Page(Runs):
    def pages_of(self, command, flags, folder, launcher=()):
        port, goal = self.free_port(), rounds_in(folder) + 3
        run = self.start(command, f"--data.clients 2 {flags} --run.rounds 10000000 --run.out {folder} "
                                  f"--server.status_listen 127.0.0.1:{port}", launcher)
        self.addCleanup(lambda: (run.process.terminate(), run.process.wait()))
        self.wait_until(lambda: rounds_in(folder) >= goal, run)
        for path in "/", "/status.json", "/metrics":
            connection = http.client.HTTPConnection("127.0.0.1", port)
            connection.request("GET", path)
            yield connection.getresponse().read().decode()

    def test_a_resumed_simulation_shows_all_its_rounds(self):
        folder = self.new_path()
        self.simulate("--data.clients 2 --run.rounds 5", folder)
        html, status, _ = self.pages_of("simulate", "--run.resume", folder)
        status = json.loads(status)
        self.assertEqual(status["bytes_up"], status["last"]["round"] * status["last"]["bytes_up"])
        ticks = [float(tick) for tick in re.findall(r"class='x'[^>]*>(\d[^<]*)", html)]
        self.assertTrue(5 < max(ticks) < 1.5 * status["last"]["round"], ticks)

    def test_a_job_shows_its_shares(self):
        for topology in "parameter_server", "ring":
            html, status, metrics = self.pages_of("train", f"--topology.name {topology} --network.emulated_latency_ms "
                                                           "10 --cohort.fraction 1", self.new_path(), mpirun(2))
            self.assertRegex(html, r"\d%</b>exchanging or waiting")
            self.assertGreater(json.loads(status)["train_s"], 0)
            self.assertIn("\ngossamer_train_seconds_total ", metrics)

    def test_a_resumed_server_shows_the_epsilon_of_lost_rounds(self):
        folder, port = self.new_path(), self.free_port()
        flags = f"{TWO} {PRIVATE} --server.checkpoint_every 3 --model.name logistic --run.out {folder}"
        said, spent = self.finish(self.launch(f"simulate {flags}")), summary_in(folder)["epsilon"]
        self.assertRegex(said, f"done: .*, epsilon {math.ceil(100 * spent) / 100:g},")
        max(folder.glob("checkpoint*/*")).unlink()
        (folder / "summary.json").unlink()
        server = self.launch(f"server {flags} --run.resume --server.status_listen 127.0.0.1:{port} "
                             f"--server.listen {address_of(self.free_port())}")
        self.addCleanup(lambda: (server.process.terminate(), server.process.wait()))
        self.wait_until(lambda: "status: " in server.said(), server)
        connection = http.client.HTTPConnection("127.0.0.1", port)
        connection.request("GET", "/status.json")
        status = json.load(connection.getresponse())
        self.assertEqual((status["last"]["round"], status["epsilon"]), (3, spent))

    def test_a_busy_port_does_not_stop_a_simulation(self):
        port = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        self.assertIn("without its page",
                      self.simulate(f"{TWO} --server.status_listen 127.0.0.1:{port}", self.new_path()))


if __name__ == "__main__":
    unittest.main()
