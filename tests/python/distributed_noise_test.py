"""The numbers of runs with secure aggregation: few bits, compression, and each placement of the noise."""

import json
import struct
import unittest

import numpy as np

import gossamer
from federations import Federations
from simulations import SIZES, simulate

SECURE = {"privacy.secure_aggregation": "bonawitz"}
NOISE = {"privacy.mechanism": "gaussian", "privacy.clip_norm": 2, "privacy.noise_multiplier": 1}
# Ten clients: the shares of seven are the whole noise, and a sum has at least eight.
DISTRIBUTED = SECURE | NOISE | {"privacy.placement": "distributed", "privacy.colluding": 0.1, "privacy.lost": 0.2}


def zeros(values=20_000):
    return {"w": np.zeros(values, np.float32)}


def keep(work):
    work.submit(work.arrays(), examples=5)


def add_own_values(work):
    model = work.arrays()
    model["w"] += np.random.default_rng(work.client).normal(size=model["w"].shape).astype(np.float32)
    work.submit(model, examples=SIZES[work.client % len(SIZES)])


def gaussian_epsilon(multiplier, steps):
    return gossamer.account(noise_multiplier=multiplier, steps=steps, sampling_rate=1, delta=1e-5).epsilon


def summary_of(folder):
    return json.loads((folder / "summary.json").read_text())


def distance(found, expected):
    return np.linalg.norm(found - expected) / np.linalg.norm(expected)


class WithoutDistributedNoise(Federations):
    def test_sixteen_bits_halve_the_bytes_and_keep_the_model(self):
        plain, wide, narrow = (simulate(self.top / name, add_own_values, config, model=zeros()) for name, config in (
            ("plain", {}), ("wide", SECURE), ("narrow", SECURE | {"privacy.sum_bits": 16})))
        self.assertLess(distance(wide.model["w"], plain.model["w"]), 1e-5)
        self.assertLess(distance(narrow.model["w"], plain.model["w"]), 6e-3)
        self.assertEqual(wide.records[-1]["bytes_up"] - narrow.records[-1]["bytes_up"], 4 * 20_000 * 2)

    def test_an_update_beyond_the_bound_is_named_and_the_next_round_has_room(self):
        def huge(work):
            work.submit({"w": work.arrays()["w"] + np.float32(1e12)}, examples=SIZES[work.client])

        run = simulate(self.folder, huge, SECURE, model=zeros(10))
        np.testing.assert_allclose(run.model["w"], 3e12, rtol=1e-5)
        notes = [line for line in self.logged().splitlines() if "beyond the range" in line]
        self.assertEqual([line[:16] for line in notes], ["WARNING round 1:"])

    def test_a_common_random_mask_sends_the_mean_at_its_places(self):
        whole = simulate(self.top / "whole", add_own_values, SECURE | {"run.rounds": 1}, model=zeros())
        run = simulate(self.folder, add_own_values, SECURE | {"compression.up": "random_mask", "run.rounds": 1},
                       model=zeros())
        sent = run.model["w"] != 0
        self.assertEqual(sent.sum(), 5000)  # a quarter, in so short a run
        np.testing.assert_allclose(run.model["w"][sent], whole.model["w"][sent], atol=1e-4)
        self.assertEqual(whole.records[0]["bytes_up"] - run.records[0]["bytes_up"], 4 * 15_000 * 8)  # the first sum
        self.refused(gossamer.ConfigError, "compression.up = top_k: not linear", simulate, self.top / "refused",
                     config=SECURE | {"compression.up": "top_k"})

    def test_noise_at_the_clients_gives_the_model_and_the_epsilon_of_a_plain_run(self):
        config = NOISE | {"privacy.placement": "client", "privacy.insecure_seed": 3}
        plain, secure = (simulate(self.top / name, add_own_values, keys, model=zeros(300))
                         for name, keys in (("plain", config), ("secure", config | SECURE)))
        self.assertLess(distance(secure.model["w"], plain.model["w"]), 1e-5)
        self.assertEqual(secure.records[-1]["epsilon"], plain.records[-1]["epsilon"])


class Distributed(Federations):
    def test_a_run_has_the_noise_of_all_shares_and_states_both_epsilons(self):
        run = simulate(self.folder, keep, DISTRIBUTED | {"privacy.insecure_seed": 1, "privacy.sum_bits": 16},
                       clients=10, model=zeros())
        self.assertAlmostEqual(run.model["w"].std() / (2 * np.sqrt(4 * 10 / 7) / 10), 1, delta=0.02)
        content = (self.folder / "model.safetensors").read_bytes()
        header = json.loads(content[8:8 + struct.unpack_from("<Q", content)[0]])
        in_file = json.loads(header["__metadata__"]["gossamer_privacy"])
        for stated in (run.records[-1], summary_of(self.folder), in_file):
            self.assertAlmostEqual(stated["epsilon"], gaussian_epsilon(1, 4), 5)
            self.assertAlmostEqual(stated["epsilon_outsiders"], gaussian_epsilon(np.sqrt(8 / 7), 4), 5)
        self.assertEqual((run.records[-1]["train_loss"], run.records[-1]["samples"]), (None, 0))

    def test_given_up_sums_count_also_after_a_resumption(self):
        config = DISTRIBUTED | {"devices.dropout": 0.25, "run.rounds": 6}
        simulate(self.folder, keep, config, clients=10, model=zeros(50))
        simulate(self.folder, keep, config | {"run.rounds": 12, "run.resume": True}, clients=10, model=zeros(50))
        lines = [json.loads(line) for line in (self.folder / "privacy_ledger.jsonl").read_text().splitlines()[1:]]
        given_up = {record["round"] for record in self.records() if record["sums_given_up"]}
        self.assertTrue(given_up & {line["round"] for line in lines})
        most = int(np.bincount([client for line in lines for client in line["clients"]]).max())
        self.assertAlmostEqual(summary_of(self.folder)["epsilon"], gaussian_epsilon(1, most), 4)

    def test_the_run_ends_at_its_budget(self):
        budget = (gaussian_epsilon(1, 2) + gaussian_epsilon(1, 3)) / 2
        simulate(self.folder, keep, DISTRIBUTED | {"privacy.target_epsilon": budget}, clients=10, model=zeros(50))
        self.assertEqual([summary_of(self.folder)[key] for key in ("stopped_by", "rounds")], ["target_epsilon", 2])

    def test_secret_poisson_cohorts_lower_only_the_epsilon_of_outsiders(self):
        config = DISTRIBUTED | {"privacy.secure_aggregation": "two_servers", "cohort.sampler": "poisson",
                                "cohort.fraction": 0.1, "run.rounds": 3}
        runs = [simulate(self.top / name, keep, config, clients=800, model=zeros(50)) for name in "ab"]
        ledgers = [(run.folder / "privacy_ledger.jsonl").read_text() for run in runs]
        self.assertNotEqual(*ledgers)
        last = runs[0].records[-1]
        self.assertGreaterEqual(last["epsilon"], gaussian_epsilon(1, 1))
        self.assertLess(last["epsilon_outsiders"], 1)


if __name__ == "__main__":
    unittest.main()
