"""simulate() goes on with another rate or compressor."""

import unittest

import numpy as np

import gossamer
from federations import Federations

STEPS = np.linspace(-1, 1, 600, dtype=np.float32)


def step(work):
    work.state["rounds"] = work.state.get("rounds", 0) + 1
    work.submit({"w": work.arrays()["w"] + np.float32(work.lr * (work.client + 1)) * STEPS})


class ChangedCourse(Federations):
    def test_rates_states_and_residuals_go_on(self):
        for topology in "parameter_server", "ring", "gossip":
            with self.subTest(topology):
                keys = {"run.out": self.top / topology, "run.resume": True, "topology.name": topology}
                for change in ({"run.rounds": 2, "client.lr": 1, "compression.up": "top_k"},
                               {"run.rounds": 3, "client.lr": 0.1, "compression.up": "none"}, {"run.rounds": 5}):
                    run = gossamer.simulate(step, {"w": np.zeros(600, np.float32)}, examples=[1, 2, 5], workers=0,
                                            progress=False, config=[keys, change, {"server.weighting": "uniform"}])
                np.testing.assert_allclose(run.model["w"], (1 + 1 + 3 * 0.1) * 2 * STEPS, atol=1e-5)
                self.assertEqual(run.state(2), {"rounds": 5})
                self.assertEqual([record["learning_rate"] for record in run.records], [1, 1, 0.1, 0.1, 0.1])


if __name__ == "__main__":
    unittest.main()
