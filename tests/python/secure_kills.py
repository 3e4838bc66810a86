"""A fleet with secure aggregation whose processes are killed at random moments. Each update names its client and its
round, so the difference of two models tells which sum it has to be."""

import random
import time

import numpy as np

from federations import LIMIT_S, Federations

VALUES = 300
SERVER = """
    model = {"w": np.zeros(2 + clients + values, np.float32)}
    gossamer.serve(model, address, config=config, progress=False)
    np.save("models/final.npy", model["w"])
"""
SITE = """
    sys.path.insert(0, tests)
    from secure_kills import update_of
    for work in gossamer.join(address, config=config):
        given = work.arrays()["w"]
        np.save(f"part_{work.client}.npy", given)
        os.replace(f"part_{work.client}.npy", f"models/{work.round}.npy")
        work.submit({"w": given + update_of(work.client, work.round, clients)}, examples=work.client + 1)
"""


def update_of(client, number, clients):
    """A one that counts the sums, the round, a one for the client, and random values."""
    values = np.random.default_rng([client, number]).uniform(-1, 1, VALUES)
    return np.concatenate([[1, number / 64], np.arange(clients) == client, values]).astype(np.float32)


class KilledFleet(Federations):
    def start_server(self, clients, rounds):
        config = self.server_keys(clients, rounds) | {
            "privacy.secure_aggregation": "bonawitz", "server.client_timeout_s": self.timeout_s, "run.resume": True,
            "server.checkpoint_every": 5, "cohort.wait_s": 200}
        return self.script(SERVER, address=self.address, config=config, clients=clients, values=VALUES)

    def start_site(self, client, clients):
        config = {"client.id": client, "client.state_dir": f"state_{client}", "client.server_timeout_s": 200}
        return self.script(SITE, address=self.address, config=config, clients=clients,
                           tests=__file__.rpartition("/")[0])

    def wait_for_round(self, number, server):
        """Returns false if the run has ended."""
        path, deadline = self.folder / "metrics.jsonl", time.monotonic() + LIMIT_S
        while server.poll() is None:
            if path.exists() and path.read_text().count("\n") > number:
                return True
            self.assertLess(time.monotonic(), deadline, f"round {number} does not end")
            time.sleep(0.001)
        return False

    def sums(self, clients):
        """Checks each change of the model, and returns the clients in its sum by round."""
        models = sorted((np.load(path).astype(float) for path in (self.top / "models").iterdir()), key=lambda w: w[0])
        found = {}
        for before, after in zip(models, models[1:]):
            change = after - before
            if change[0] < 0.5:  # a round that was given up
                np.testing.assert_allclose(change, 0, atol=2e-5)
                continue
            number, members = round(change[1] * 64), np.flatnonzero(change[2:2 + clients] > 1e-4)
            expected = np.average([update_of(k, number, clients) for k in members], axis=0, weights=members + 1)
            # The first sum has no measured bound, and rounds each weighted value to 2^-12.
            rounding = 0 if found else len(members) * 2.0 ** -12 / sum(members + 1)
            np.testing.assert_allclose(change, expected, atol=2e-5 + rounding, err_msg=f"round {number}")
            self.assertNotIn(number, found)
            found[number] = set(members)
        return found

    def run_with_kills(self, seed, clients, rounds, timeout_s):
        """Kills a third of the clients, of which every third comes back, and the server twice."""
        rng, self.timeout_s = random.Random(seed), timeout_s
        (self.top / "models").mkdir()
        self.reserve_address()
        server = self.start_server(clients, rounds)
        sites = [self.start_site(client, clients) for client in range(clients)]
        victims = rng.sample(range(clients), clients // 3)
        returning, kills = victims[::3], [*victims, None, None]
        rng.shuffle(kills)
        for after, victim in zip(sorted(rng.choices(range(1, rounds * 2 // 3), k=len(kills))), kills):
            if not self.wait_for_round(after, server):
                break
            time.sleep(rng.uniform(0, 0.001 * clients))
            process = server if victim is None else sites[victim]
            process.kill()
            process.wait()
            if victim is None:
                server = self.start_server(clients, rounds)
            elif victim in returning:
                sites[victim] = self.start_site(victim, clients)
        self.end_of(server)

        sums = self.sums(clients)
        records = {record["round"]: record for record in self.records() if record["round"] > 0}
        self.assertEqual(sorted(records), list(range(1, rounds + 1)))
        self.assertEqual({number: len(members) for number, members in sums.items()},
                         {number: record["clients"] for number, record in records.items() if record["clients"]})
        self.assertGreaterEqual(len(sums), rounds - len(kills))
        self.assertLessEqual(set(range(clients)) - set(victims), set.union(*sums.values()))
        self.assertLess(min(map(len, sums.values())), clients)
        print(f"{len(sums)} right sums of {min(map(len, sums.values()))} to {max(map(len, sums.values()))} clients, "
              f"{rounds - len(sums)} rounds given up")
