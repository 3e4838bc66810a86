"""A site's own count of its releases over all its runs, and the end of a run at its budget."""

import glob
import json
import os
import shutil
import unittest
import unittest.mock

import gossamer
import simulations
from federations import LIMIT_S, Federations, add_one, small_model

TARGET = {"privacy.placement": "client", "privacy.target_epsilon": 3}
NOISE = TARGET | {"privacy.mechanism": "gaussian", "privacy.clip_norm": 1, "privacy.noise_multiplier": 4.5}
ALLOWED = gossamer.account(sampling_rate=1, noise_multiplier=4.5, target_epsilon=3, delta=1e-5).steps


class SiteBudget(Federations):
    def setUp(self):
        super().setUp()
        self.home = self.top / "home"
        self.enterContext(unittest.mock.patch.dict(os.environ, {"GOSSAMER_STATE": str(self.home)}))

    def study(self, name, rounds, own=TARGET, run=NOISE):
        """Returns the number of updates that the site has sent, or the text of its refusal."""
        self.folder = self.top / name
        settings = [run, {"cohort.wait_s": 0, "run.resume": True}]
        server = self.serve(small_model(), settings, rounds=rounds)
        sent = []
        site = self.site(lambda work: sent.append(add_one(work)), config=[{"client.id": 0}, own])
        if isinstance(refusal := site.exception(LIMIT_S), gossamer.ConfigError):
            # Another site lets the run end.
            self.site(config={"client.id": 0, "client.state_dir": self.top / f"other-{name}"}).result(LIMIT_S)
        server.result(LIMIT_S)
        return str(refusal) if refusal else len(sent)

    def test_a_sites_own_target_bounds_all_its_runs(self):
        self.assertGreater(ALLOWED, 7)
        self.assertEqual(self.study("first", 4), 4)
        refusal = self.study("too long", ALLOWED - 3)
        self.assertIn("this run would raise the site's epsilon from", refusal)
        self.assertRegex(self.logged(), r"client 0 cannot take part: .*\(privacy.target_epsilon\)")
        self.assertEqual(self.study("fitting", ALLOWED - 4), ALLOWED - 4)
        self.assertIn("to begin a new budget", self.study("spent", 1))
        for folder in glob.glob(refusal.split(", delete ")[1]):
            shutil.rmtree(folder)
        self.assertEqual(self.study("anew", ALLOWED), ALLOWED)

    def test_a_resumed_run_needs_only_its_remaining_rounds(self):
        self.assertEqual(self.study("other", 1), 1)
        self.assertEqual(self.study("run", ALLOWED - 3), ALLOWED - 3)
        self.assertEqual(self.study("run", ALLOWED - 1), 2)

    def test_an_adopted_target_holds_per_run_and_counts_for_a_later_own_one(self):
        for own in {}, {"client.state_dir": self.top / "given"}:
            self.assertEqual([self.study(f"{name}{len(own)}", ALLOWED, own) for name in "ab"], [ALLOWED] * 2)
            self.assertIn("would raise", self.study(f"own{len(own)}", 1, TARGET | own))

    def test_the_budget_is_known_by_the_path_of_the_data_or_script(self):
        self.assertEqual(self.study("first", ALLOWED), ALLOWED)
        self.assertIn("would raise", self.study("no id", 1, TARGET | {"client.id": -1}))
        self.assertEqual(self.study("script", ALLOWED, TARGET | {"site.script": "other.py"}), ALLOWED)
        self.assertEqual(self.study("data", ALLOWED, TARGET | {"data.path": "rows.csv"}), ALLOWED)
        same_data = TARGET | {"data.path": "./rows.csv", "site.script": "a.py"}
        self.assertIn("would raise", self.study("again", 1, same_data))

    def test_any_run_that_fits_is_joined(self):
        derived = {key: value for key, value in NOISE.items() if key != "privacy.noise_multiplier"}
        self.assertIn("agree on a smaller one", self.study("weaker", 2, run=derived | {"privacy.target_epsilon": 4}))
        self.assertEqual(self.study("stronger", 2, run=derived | {"privacy.target_epsilon": 1}), 2)
        self.assertEqual(self.study("short", 2, run=NOISE | {"privacy.target_epsilon": "inf"}), 2)
        self.assertIn("at the server", self.study("plain", 1, run={}))

    def test_noise_of_the_server_counts_too(self):
        central = {"privacy.placement": "central"}
        self.assertEqual(self.study("first", ALLOWED, TARGET | central, NOISE | central), ALLOWED)
        self.assertIn("would raise", self.study("second", 1, TARGET | central, NOISE | central))

    def test_a_ledger_of_an_earlier_release_counts(self):
        head = {"mechanism": "gaussian", "noise_multiplier": 4.5, "sampling_rate": 1.0, "steps": 1, "delta": 1e-05}
        lines = [head, *({"round": round + 1, "clients": [0]} for round in range(ALLOWED - 2))]
        (old := self.home / ("0" * 32) / "private-0").mkdir(parents=True)
        (old / "privacy_ledger.jsonl").write_text("".join(json.dumps(line, separators=",:") + "\n" for line in lines))
        self.assertIn("would raise", self.study("long", 3))
        self.assertEqual(self.study("short", 2), 2)

    def test_a_run_that_ends_at_its_budget_says_so(self):
        run = simulations.simulate(self.folder, config=[NOISE, {"run.rounds": 19}])
        self.assertIn(f"WARNING privacy.target_epsilon = 3: spent after {run.summary['rounds']} of 19", self.logged())


if __name__ == "__main__":
    unittest.main()
