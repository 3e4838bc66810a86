"""Three shards with copies and keys, each in a process of its own, are each killed once."""

import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, Federations

CLIENTS, ROUNDS = 3, 9
# A killed shard is missed after a quarter of the timeout.
KEYS = {"server.shards": 3, "server.optimizer": "adam", "server.checkpoint_every": 5, "server.client_timeout_s": 12,
        "client.server_timeout_s": 200, "compression.up": "int8", "compression.down": "one_bit",
        "compression.min_size": 16}
SHAPES = {"w": (30, 40), "v": (900,)}
SERVER = """
    import logging
    logging.basicConfig(level=logging.INFO, stream=sys.stdout)
    gossamer.serve({name: np.ones(shape, np.float32) for name, shape in shapes.items()}, listen, config=keys,
                   progress=False)
"""


def first_model():
    return {name: np.ones(shape, np.float32) for name, shape in SHAPES.items()}


def train(work):
    def moved(array):
        return np.sin(np.arange(array.size, dtype=np.float32) * (work.client + 1)).reshape(array.shape) - array / 2
    work.submit({name: moved(array) for name, array in work.arrays().items()}, examples=work.client + 1)


class Copies(Federations):
    def start_shard(self, number, more=()):
        keys = {**self.server_keys(CLIENTS, ROUNDS), **KEYS, "server.replicas": 1, **self.keys.server, **dict(more)}
        listen = self.address
        if number > 0:
            keys.update({"server.id": number, "server.connect": self.address})
            listen = self.reserved_address()  # clients go on dialling a killed shard, whose port nobody else may get
        self.shards[number] = self.script(SERVER, shapes=SHAPES, listen=listen, keys=keys)

    def kill(self, number):
        self.shards[number].kill()
        self.shards[number].wait()

    def read_until(self, words):
        for line in self.shards[0].stdout:
            if words in line:
                return
        self.fail(f"shard 0 has ended without saying {words!r}")

    def start_again(self, number):
        self.start_shard(number)
        self.read_until(f"shard {number} is lost")
        self.read_until(f"shard {number} has joined")

    def kill_and_resume_first(self):
        self.kill(0)
        self.start_shard(0, {"run.resume": True})
        self.read_until("going on inside round 8")

    def test_the_model_is_that_of_the_undisturbed_run(self):
        events = {2: lambda: self.kill(1), 4: lambda: self.start_again(1), 5: lambda: self.kill(2),
                  7: lambda: self.start_again(2), 8: self.kill_and_resume_first}
        trained = []

        def body(work):
            trained.append((work.round, work.client))
            if work.client == 0:
                events.pop(work.round, lambda: None)()
            train(work)

        self.shards = {}
        self.keys = gossamer.keygen(self.top / "keys", CLIENTS)
        self.reserve_address()
        for number in range(3):
            self.start_shard(number)
        sites = [self.site(body, config=keys) for keys in self.keys.clients]
        expected = gossamer.simulate(train, first_model(), examples=[1, 2, 3], workers=0, progress=False, config=[
            self.server_keys(CLIENTS, ROUNDS), KEYS, {"run.out": str(self.top / "simulated")}])
        for site in sites:
            self.assert_equal_models(site.result(LIMIT_S), expected.model)
        for shard in self.shards.values():
            self.end_of(shard)
        self.assertEqual(events, {})
        self.assertEqual(sorted(trained), [(r, c) for r in range(1, ROUNDS + 1) for c in range(CLIENTS)])


if __name__ == "__main__":
    unittest.main()
