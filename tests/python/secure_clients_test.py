"""Secure aggregation for training loops: one setting for simulate(), serve() and join()."""

import unittest

import numpy as np

import gossamer
import simulations
from federations import LIMIT_S, Federations

SECURE = {"privacy.secure_aggregation": "bonawitz"}
EVALUATED = {"server.evaluate": "clients", "run.eval_every": 1, "client.lr": 0.2}


class SecureClients(Federations):
    def simulate(self, name, config):
        """Returns the run and its model."""
        run = simulations.simulate(self.top / name, config=[EVALUATED, config],
                                   evaluate_client=simulations.evaluate_client)
        return run, run.model

    def fleet(self, configs, train=simulations.train, rounds=4):
        """The first config is the server's. Returns the run, its model and the futures of the sites."""
        model = simulations.initial()
        server = self.serve(model, [SECURE, EVALUATED, configs[0]], clients=len(configs) - 1, rounds=rounds)
        sites = [self.site(train, config=[own, {"client.id": k}], evaluate_client=simulations.evaluate_client)
                 for k, own in enumerate(configs[1:])]
        return server.result(LIMIT_S), model, sites

    def test_both_schemes_give_the_plain_model_and_its_metrics(self):
        plain, expected = self.simulate("plain", None)
        for scheme in ("bonawitz", "two_servers"):
            run, model = self.simulate(scheme, {"privacy.secure_aggregation": scheme})
            for name in expected:
                np.testing.assert_allclose(model[name], expected[name], atol=2e-4, err_msg=scheme)
            for key in ("train_loss", "test_loss", "test_accuracy"):
                self.assertAlmostEqual(run.records[-1][key], plain.records[-1][key], places=3, msg=key)

    def test_virtual_time_counts_each_exchange_and_its_bytes(self):
        links = {"server.evaluate": "never", "devices.speed": 1e12, "run.rounds": 1, "network.latency_ms": 1000,
                 "network.up_mbps": 0.008, "network.down_mbps": 0.008}  # 1,000 bytes per second
        for scheme, exchanges in (("bonawitz", 5), ("two_servers", 1)):
            config = [links, {"privacy.secure_aggregation": scheme}]
            summary = simulations.simulate(self.top / scheme, config=config).summary
            per_client = (summary["bytes_up"] + summary["bytes_down"]) / 4
            self.assertAlmostEqual(summary["time_s"], 2 * exchanges + per_client / 1000, places=6, msg=scheme)

    def test_a_fleet_with_a_roster_equals_its_simulation(self):
        keys = gossamer.keygen(self.top / "keys", clients=4, signed=True)
        run, model, _ = self.fleet([keys.server, *keys.clients])
        simulated, expected = self.simulate("simulated", [SECURE, {
            "security.roster": keys.server["security.roster"], "security.signing_key": self.top / "keys/secret"}])
        self.assert_equal_models(model, expected)
        for key in ("model_sha256", "bytes_up", "bytes_down"):
            self.assertEqual(run.summary[key], simulated.summary[key], key)
        self.assertIn("against a lying server too", self.logged())

    def test_the_reason_of_a_failure_stays_at_its_site(self):
        def train(work):
            if (work.client, work.round) == (2, 2):
                return work.fail("row 17 of patients.csv")
            simulations.train(work)
        run, _, sites = self.fleet([None] * 5, train, rounds=3)
        self.assertRaises(gossamer.Error, sites[2].result, LIMIT_S)
        self.assertEqual([record["clients"] for record in run.records[-3:]], [4, 3, 3])
        self.assertIn("row 17 of patients.csv", self.logged())
        self.assertIn("against a curious server only", self.logged())
        stored = b"".join(path.read_bytes() for path in self.folder.rglob("*") if path.is_file())
        self.assertIn(b"its work failed", stored)
        self.assertNotIn(b"patients", stored)


if __name__ == "__main__":
    unittest.main()
