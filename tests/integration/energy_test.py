#!/usr/bin/env python3
"""Modelled energy: figures computed by hand, budgets, resumed runs and refusals.

    GOSSAMER=PROGRAM energy_test.py [unittest's arguments]
"""

import json
import unittest

from fleets import Runs

PARTS = ("energy_computing_j", "energy_radio_j", "energy_waiting_j")
ON = "--energy.modelled true"
FOUR = f"{ON} --data.clients 4 --cohort.fraction 1"


class Metered(Runs):
    def run_of(self, keys, folder=None):
        """Returns the rounds and the summary."""
        folder = folder or self.new_path()
        self.simulate(keys, folder)
        rounds = [json.loads(line) for line in (folder / "metrics.jsonl").read_text().splitlines()]
        return rounds, json.loads((folder / "summary.json").read_text())

    def trace(self, text):
        path = self.new_path()
        path.write_text(text)
        return f"--devices.trace {path}"


class Figures(Metered):
    # The default mlp has 199,210 floats, 6.37472 Mbit; a frame's header adds 0.012%.
    PHONE = (f"{ON} --data.clients 1 --model.mlp.hidden 200,200 --data.digits.samples_per_client 600 --run.rounds 1 "
             "--client.local_epochs 1 --client.batch_size 0 --network.up_mbps 5 --network.down_mbps 20 "
             "--network.latency_ms 0")

    def test_a_round_costs_what_the_papers_constants_give(self):
        # Wi-Fi's tails are whole. LTE's first one is cut short by the upload, after 0.6 s of training.
        for radio, joules in (("wifi", 1.975 + 0.916 + 2 * 0.119 * 0.238), ("lte", 4.437 + 0.742 + 0.636 + 12.27)):
            (only,), summary = self.run_of(f"{self.PHONE} --energy.radio {radio}")
            self.assertAlmostEqual(only["energy_computing_j"], 0.288, 9)
            self.assertAlmostEqual(only["energy_radio_j"], joules, delta=0.003)
            self.assertAlmostEqual(only["energy_waiting_j"], 0, 9)
            self.assertAlmostEqual(summary["energy_j"], 0.288 + joules, delta=0.003)

    def test_a_fast_device_waits_for_a_slow_one_and_has_its_own_constants(self):
        trace = self.trace("idle_mw,speed,Energy.GHz\n500,10,1\n,2,\n")
        rounds, summary = self.run_of(f"{ON} --data.clients 2 --cohort.fraction 1 --client.local_epochs 1 {trace} "
                                      "--run.rounds 3 --network.latency_ms 0")
        for one in rounds:
            self.assertAlmostEqual(one["energy_waiting_j"], 0.5 * (10 / 2 - 10 / 10))
            self.assertAlmostEqual(one["energy_computing_j"], 10 * 1.2e6 * 1e-28 * (1e18 + 4e18), 12)
        for part in PARTS:
            self.assertAlmostEqual(summary[part], sum(one[part] for one in rounds))

    def test_work_that_is_called_off_costs_its_part(self):
        trace = self.trace("100\n1\n")
        (only,), _ = self.run_of(f"{ON} --data.clients 2 --cohort.fraction 1 --client.local_epochs 1 --run.rounds 1 "
                                 f"{trace} --cohort.deadline_s 4 --network.latency_ms 0")
        self.assertAlmostEqual(only["energy_computing_j"] / 4.8e-4, 10 + 4, delta=0.01)

    def test_measuring_changes_no_run_and_a_tree_or_shards_no_computing(self):
        plain, without = self.run_of("--data.clients 4 --cohort.fraction 1 --run.rounds 2")
        self.assertNotIn("energy_j", plain[0])
        _, measured = self.run_of(f"{FOUR} --run.rounds 2")
        for name in ("model_sha256", "time_s"):
            self.assertEqual(measured[name], without[name])
        for keys in ("--topology.name tree", "--server.shards 2"):
            _, other = self.run_of(f"{FOUR} --run.rounds 2 {keys}")
            self.assertAlmostEqual(other["energy_computing_j"], measured["energy_computing_j"])


class Budgets(Metered):
    # Only computing costs: 1 J per round of work.
    UNIT = (f"{FOUR} --client.local_epochs 1 --energy.capacitance 1e-19 --energy.cycles_per_sample 1.001 "
            "--energy.ghz 1 --energy.idle_mw 0 --energy.radio_mw 0 --energy.tail_mw 0 --energy.up_mw_per_mbps 0 "
            "--energy.down_mw_per_mbps 0")

    def test_devices_leave_one_by_one_and_the_run_ends_with_the_last(self):
        keys = f"{self.UNIT} --run.rounds 50 " + self.trace("budget_j\n1\n2\n2\n4\n")
        rounds, summary = self.run_of(keys)
        self.assertEqual([(one["clients"], one["dropped"]) for one in rounds], [(4, 0), (3, 0), (1, 0), (1, 0)])
        self.assertEqual(summary["stopped_by"], "energy_budget")
        self.assertIsNotNone(rounds[-1]["test_accuracy"])
        self.assertEqual([fault["round"] for fault in summary["faults"]], [1, 2, 2, 4])
        rounds, summary = self.run_of(f"{keys} --sync.mode async")
        self.assertEqual((len(rounds), summary["stopped_by"]), (1 + 2 + 2 + 4, "energy_budget"))

    def test_a_resumed_run_has_the_same_joules_and_the_same_devices(self):
        trace = self.trace("speed,budget_j\n100,12.4\n70,13.8\n30,0\n50,0\n")
        for mode, first in (("--sync.mode bsp", 2), ("--sync.mode async", 9)):
            keys = f"{FOUR} {trace} {mode} --energy.radio lte --server.checkpoint_every 1"
            expected, summary = self.run_of(f"{keys} --run.rounds 24")
            self.assertEqual(len(summary["faults"]), 2)
            folder = self.new_path()
            self.simulate(f"{keys} --run.rounds {first}", folder)
            rounds, resumed = self.run_of(f"{keys} --run.rounds 24 --run.resume", folder)
            self.assertEqual([one["energy_j"] for one in rounds], [one["energy_j"] for one in expected])
            for name in ("model_sha256", "energy_j", "faults"):
                self.assertEqual(resumed[name], summary[name])


class Refusals(Metered):
    def test_name_the_key(self):
        cases = (("simulate", "--energy.budget_j 5", 2, "energy.modelled = true"),
                 ("simulate", f"{FOUR} --topology.name ring", 2, "energy.modelled"),
                 ("simulate", f"{FOUR} --topology.name tree --energy.budget_j 5", 2, "energy.budget_j"),
                 ("simulate", f"{FOUR} --privacy.mechanism gaussian --privacy.clip_norm 1 "
                              "--privacy.noise_multiplier 1 --privacy.placement client", 2, "energy.modelled"),
                 ("server", FOUR, 2, "gossamer simulate"),
                 ("simulate", f"{FOUR} " + self.trace("speed,budget\n1,2\n"), 4, "budget_j"),
                 ("simulate", f"{FOUR} " + self.trace("speed,budget_j\n1,-2\n"), 4, "line 2"))
        for command, keys, code, words in cases:
            self.assertIn(words, self.finish(self.start(command, f"{keys} --dry-run"), code=code))


if __name__ == "__main__":
    unittest.main()
