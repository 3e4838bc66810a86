"""Cohorts by turns: their epsilon, absent clients, and killed sites and servers."""

import collections
import json
import signal
import unittest

import gossamer
from federations import LIMIT_S, Federations, add_one, small_model
from simulations import simulate

TURNS = {"cohort.sampler": "turns", "cohort.fraction": 0.5}
NOISE = {"privacy.mechanism": "gaussian", "privacy.clip_norm": 1}
CENTRAL = NOISE | {"privacy.placement": "central"}
LOCAL = NOISE | {"privacy.placement": "client"}
DISTRIBUTED = NOISE | {"privacy.placement": "distributed", "privacy.secure_aggregation": "bonawitz"}
UNIT, TARGET = {"privacy.noise_multiplier": 1}, {"privacy.target_epsilon": 3}
SERVER = """
    rounds = []

    def evaluate(model):
        rounds.append(model)
        if len(rounds) == dies_at:
            os.kill(os.getpid(), signal.SIGKILL)
        return {"loss": 0}

    gossamer.serve({"w": np.zeros(4, np.float32)}, address, config=config, evaluate=evaluate, progress=False)
"""
SITE = """
    config = {"client.id": client, "client.state_dir": "states", "client.server_timeout_s": 200}
    for work in gossamer.join(address, config=config):
        if work.round in dies_in:
            os.kill(os.getpid(), signal.SIGKILL)
        print(work.round, flush=True)
        work.submit(work.arrays(), examples=1)
"""


def releases_in(folder):
    """Returns the rounds of each client in the ledger."""
    rounds = collections.defaultdict(list)
    for line in map(json.loads, (folder / "privacy_ledger.jsonl").read_text().splitlines()[1:]):
        for client in line["clients"]:
            rounds[client].append(line["round"])
    return rounds


class Simulated(Federations):
    def run_with(self, name, config, clients, **named):
        return simulate(self.top / name, add_one, TURNS | config, clients, small_model(), **named)

    def test_a_thousand_clients_have_half_the_epsilon_of_uniform_cohorts(self):
        config = CENTRAL | UNIT | {"cohort.fraction": 0.1, "run.rounds": 50}
        for sampler, epsilon in (("uniform", 23.73), ("turns", 12.30)):
            run = self.run_with(sampler, config | {"cohort.sampler": sampler}, 1000)
            self.assertAlmostEqual(run.records[-1]["epsilon"], epsilon, 2)
            self.assertEqual([record["clients"] for record in run.records], [100] * 50)

    def test_the_noise_for_a_target_lasts_all_rounds_and_spends_it(self):
        for number, config in enumerate((CENTRAL, LOCAL, DISTRIBUTED, LOCAL | {"sync.backup_workers": 2})):
            run = self.run_with(str(number), config | TARGET | {"cohort.fraction": 0.4, "run.rounds": 9}, 11)
            self.assertEqual(len(run.records), 9, config)
            self.assertTrue(2.99 < run.records[-1]["epsilon"] <= 3, config)

    def test_given_up_rounds_and_a_resumption_move_no_turn(self):
        config = DISTRIBUTED | UNIT | {"run.rounds": 12}
        listed = releases_in(self.run_with("whole", config, 10).folder)
        config["devices.dropout"] = 0.2
        self.run_with("run", config | {"run.rounds": 7}, 10)
        self.run_with("run", config | {"run.resume": True}, 10)
        paid = releases_in(self.folder)
        self.assertTrue(all(set(paid[client]) <= set(listed[client]) for client in paid))
        given_up = {record["round"] for record in self.records() if record["sums_given_up"]}
        self.assertTrue(given_up & set().union(*paid.values()))

    def test_other_kinds_of_rounds_are_refused_by_name(self):
        for config in ({"sync.mode": "async"}, {"topology.name": "tree"}):
            self.refused(gossamer.ConfigError, "cohort.sampler = turns", self.run_with, "run", config, 8)


class Real(Federations):
    def test_an_absent_cohort_stays_empty_also_before_a_checkpoint(self):
        for name, noise in (("local", LOCAL), ("distributed", DISTRIBUTED)):
            config = TURNS | noise | UNIT
            listed = releases_in(simulate(self.top / f"{name}-list", add_one, config, 8, small_model()).folder)
            first = [client for client in listed if listed[client] == [1, 3]]
            self.folder = self.top / name
            for rounds in (2, 4):
                server = self.serve(small_model(), config | {"server.start_clients": 4, "run.resume": True}, 8, rounds)
                for client in first:
                    self.site(config={"client.id": client})
                server.result(LIMIT_S)
            self.assertEqual([(record["clients"], record["dropped"]) for record in self.records()],
                             [(4, 0), (0, 4)] * 2)
            self.assertEqual(releases_in(self.folder), dict.fromkeys(first, [1, 3]))

    def server_process(self, config, dies_at=0):
        keys = self.server_keys(2, 8) | TURNS | config | {"run.resume": True, "server.checkpoint_every": 2}
        keys["server.client_timeout_s"] = 10  # a killed site's link is kept for a quarter of it
        return self.script(SERVER, address=self.address, config=keys, dies_at=dies_at)

    def site_process(self, client, dies_in=()):
        return self.script(SITE, address=self.address, client=client, dies_in=dies_in)

    def rounds_of(self, site, code=0):
        return [int(word) for word in self.end_of(site, code)[0].split()]

    def test_a_server_that_repeats_rounds_gets_no_second_update_from_restarted_sites(self):
        self.reserve_address()
        config = LOCAL | UNIT | {"server.journal": False}
        sites = [self.site_process(client) for client in range(2)]
        self.end_of(self.server_process(config, dies_at=4), -signal.SIGKILL)
        for site in sites:
            site.kill()
        sent = [self.rounds_of(site, -signal.SIGKILL) for site in sites]
        sites = [self.site_process(client) for client in range(2)]
        self.end_of(self.server_process(config))
        for client, site in enumerate(sites):
            sent[client] += self.rounds_of(site)
            self.assertLessEqual(set(sent[client]), set(releases_in(self.folder)[client]))
        self.assertEqual(sorted(sent), [[1, 3, 5, 7], [2, 4, 6, 8]])
        self.assertEqual([record["clients"] for record in self.records()], [1, 1, 0, 0, 1, 1, 1, 1])

    def test_kills_cost_places_and_neither_epsilon_nor_rounds(self):
        self.reserve_address()
        server, steady = self.server_process(LOCAL | TARGET, dies_at=5), self.site_process(1)
        sent = self.rounds_of(self.site_process(0, dies_in=(3, 4)), -signal.SIGKILL)
        again = self.site_process(0)
        self.end_of(server, -signal.SIGKILL)
        self.end_of(self.server_process(LOCAL | TARGET))
        for client, rounds in enumerate((sent + self.rounds_of(again), self.rounds_of(steady))):
            self.assertGreaterEqual(len(rounds), 2)
            for ledger in (self.folder, next(self.top.glob(f"states/budget-*/*/private-{client}"))):
                self.assertFalse(collections.Counter(rounds) - collections.Counter(releases_in(ledger)[client]))
        self.assertEqual(sorted(releases_in(self.folder).values()), [[1, 3, 5, 7], [2, 4, 6, 8]])
        self.assertLessEqual(self.records()[7]["epsilon"], 3)


if __name__ == "__main__":
    unittest.main()
