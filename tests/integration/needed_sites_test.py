#!/usr/bin/python3
"""Sites as a server meets them: restarted, large, with a module at another path, and the refusals that they cause.

    GOSSAMER=PROGRAM needed_sites_test.py [unittest's arguments]
"""

import json
import random
import signal
import unittest

import torch

from fleets import PROGRAM, Runs, Started, address_of, model_in


def rounds_in(folder):
    path = folder / "metrics.jsonl"
    return [json.loads(line) for line in path.read_text().split("\n")[:-1]] if path.exists() else []


class Sites(Runs):
    def start(self, command, keys):
        """Without the small digits if the keys name a table."""
        if "--data.path" not in keys:
            return super().start(command, keys)
        started = Started([PROGRAM, command, "-q", "--run.threads", "1", *keys.split()], self.new_path())
        self.addCleanup(started.kill)
        return started

    def table(self, path, rows, spread=1.0):
        draws = random.Random(rows)
        points = [[draws.gauss(0, spread) for _ in range(3)] for _ in range(rows)]
        path.write_text("".join(f"{a:.4f},{b:.4f},{c:.4f},{int(a + b > c)}\n" for a, b, c in points))
        return f"--data.dataset csv --data.path {path}"

    def module(self, *layers):
        path = self.new_path()
        torch.jit._script.script(torch.nn.Sequential(*layers)).save(str(path))
        return f"--model.file {path}"

    def serve(self, keys):
        """Returns the server, its folder, and a function that starts a site."""
        address, folder = address_of(self.free_port()), self.new_path()
        server = self.start("server", f"{keys} --server.listen {address} --run.out {folder}")
        return server, folder, lambda number, more="": self.start(
            "client", f"{keys} --server.connect {address} --client.id {number} {more}")


class Restarts(Sites):
    BOTH = ("--data.clients 2 --cohort.fraction 1 --cohort.min_size 2 --run.rounds 40 "
            "--network.emulated_latency_ms 20")

    def lose_a_site(self, keys):
        server, folder, site = self.serve(keys)
        stays, goes = site(0), site(1)
        self.wait_until(lambda: rounds_in(folder), server)
        goes.process.send_signal(signal.SIGTERM)
        self.wait_until(lambda: "waiting up to" in server.said(), server)
        return server, folder, site, stays

    def test_a_run_waits_for_a_needed_site_and_ends_with_the_same_model(self):
        server, folder, site, stays = self.lose_a_site(f"{self.BOTH} --cohort.wait_s 200")
        self.finish(site(1), stays, server)
        self.assertEqual(model_in(folder), self.uninterrupted(self.BOTH))

    def test_a_wait_that_covers_only_the_last_site_gets_a_warning(self):
        run, hour = f"--dry-run --data.own --data.clients 2 {self.table(self.new_path(), 40)}", "--cohort.wait_s 3600"
        for keys, warns in (("", False), (hour, True), (f"{hour} --cohort.min_size 2", False),
                            (f"{hour} --cohort.wait_for each", False)):
            said = self.finish(self.start("server", f"{run} {keys}"))
            self.assertEqual("add cohort.wait_for = each" in said, warns, said)

    def test_without_lockstep_the_other_site_does_not_go_on_alone(self):
        server, folder, _, stays = self.lose_a_site(
            f"{self.BOTH} --sync.mode async --cohort.wait_s 1 --run.rounds 100000")
        before = len(rounds_in(folder))
        self.assertIn("not back within cohort.wait_s = 1", self.finish(server, stays, code=3))
        self.assertEqual(len(rounds_in(folder)), before)


class Modules(Sites):
    def test_a_site_is_admitted_by_its_modules_code_and_not_by_path_or_weights(self):
        def module(slope):
            return self.module(torch.nn.Linear(3, 4), torch.nn.LeakyReLU(slope), torch.nn.Linear(4, 2))

        data = self.table(self.new_path(), 40)
        server, _, site = self.serve(f"{data} --data.clients 1 --run.rounds 1 {module(0.1)}")
        self.assertIn("model.file", self.finish(site(0, module(0.2)), code=2))
        self.finish(site(0, module(0.1)), server)

    def test_running_variances_stay_positive_without_lockstep(self):
        torch.manual_seed(2)
        norm = self.module(torch.nn.Linear(3, 8), torch.nn.BatchNorm1d(8), torch.nn.ReLU(), torch.nn.Linear(8, 2))
        keys = (f"{self.table(self.new_path(), 600, 0.2)} {norm} --data.clients 6 --cohort.fraction 1 "
                "--client.batch_size 4 --client.local_epochs 1 --devices.distribution pareto --run.eval_every 1 "
                "--network.latency_ms 1")
        for mode in ("--sync.mode async --server.shards 3 --run.rounds 40",
                     "--sync.mode buffered --sync.buffer 2 --server.lr 0.3 --run.rounds 30",
                     "--sync.mode ssp --sync.staleness 4 --run.rounds 8",
                     "--topology.name gossip --sync.mode async --devices.speed 50 --run.rounds 8",
                     "--topology.name tree --topology.tree.sync async --run.rounds 8"):
            folder = self.new_path()
            self.simulate(f"{keys} {mode}", folder)
            rounds = rounds_in(folder)
            self.assertNotIn(None, [one["test_loss"] for one in rounds], mode)
            self.assertGreater(rounds[-1]["test_accuracy"], 0.85, mode)


class Sizes(Sites):
    def test_a_large_site_is_no_outlier(self):
        sites, folder = self.new_path(), self.new_path()
        sites.mkdir()
        for name, rows in (("a", 3000), ("b", 11), ("c", 12)):
            self.table(sites / f"{name}.csv", rows)
        self.simulate(f"--data.dataset csv --data.path {sites} --cohort.fraction 1 --client.optimizer adam "
                      "--model.name logistic --client.local_epochs 1 --run.rounds 2 --server.outlier_factor 30", folder)
        self.assertEqual([one["clients"] for one in rounds_in(folder)], [3, 3])


class Refusals(Sites):
    def refusal(self, keys):
        return self.finish(self.start("simulate", keys), code=2)

    def test_of_a_resumed_run_name_the_changed_keys(self):
        folder = self.new_path()
        keys = "--client.lr_schedule cosine --data.clients 3 --run.rounds 2"
        self.simulate(keys, folder)
        keys += f" --run.resume --run.out {folder}"
        said = self.refusal(f"{keys} --data.clients 4 --client.momentum 0.5 --client.lr 0.5 --run.rounds 5")
        self.assertIn("(data.clients = 3, not 4; client.momentum = 0, not 0.5)", said)

    def test_of_clients_with_a_state_name_the_key_that_causes_it(self):
        self.assertIn("model.personal = fc2", self.refusal("--dry-run --model.personal fc2 --cohort.deadline_s 9"))
        self.assertIn("client.optimizer_state = keep", self.refusal(
            "--dry-run --client.optimizer adam --client.optimizer_state keep --attack.name alie --attack.clients 1"))


if __name__ == "__main__":
    unittest.main()
