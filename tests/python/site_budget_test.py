"""A site's own count of its releases, and the end of a run at its budget."""

import unittest

import gossamer
import simulations
from federations import LIMIT_S, Federations, add_one, small_model

NOISE = {"privacy.mechanism": "gaussian", "privacy.placement": "client", "privacy.clip_norm": 1,
         "privacy.noise_multiplier": 3, "privacy.target_epsilon": 3}


class SiteBudget(Federations):
    def test_a_state_folder_keeps_the_count_over_all_starts(self):
        released = []

        def train(work):
            released.append(work.round)
            add_one(work)

        def start(name):
            self.folder = self.top / name
            server = self.serve(small_model(), [NOISE, {"cohort.wait_s": 0}], rounds=3)
            self.site(train, config=[NOISE, {"client.id": 0, "client.state_dir": self.top / "state"}])
            return server

        allowed = gossamer.account(sampling_rate=1, noise_multiplier=3, target_epsilon=3, delta=1e-5).steps
        self.assertIn(allowed, (4, 5))
        start("first").result(LIMIT_S)
        self.logged()
        self.assertRaises(gossamer.Error, start("second").result, LIMIT_S)
        self.assertIn("more than privacy.target_epsilon allows", self.logged())
        self.assertEqual(len(released), allowed)

    def test_a_run_that_ends_at_its_budget_says_so(self):
        run = simulations.simulate(self.folder, config=[NOISE, {"run.rounds": 9}])
        self.assertIn(f"WARNING privacy.target_epsilon = 3: spent after {run.summary['rounds']} of 9", self.logged())


if __name__ == "__main__":
    unittest.main()
