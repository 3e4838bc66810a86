"""Trees and shards whose servers and clients are all in Python."""

import concurrent.futures
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, Federations

CLIENTS, ROUNDS = 4, 3


def zeros():
    return {"w": np.zeros(600, np.float32), "v": np.zeros(600, np.float32)}


def add_own_number(work):
    work.submit({name: array + np.float32(work.client) for name, array in work.arrays().items()},
                examples=work.client + 1)


class SeveralServers(Federations):
    def further_server(self, config, number, parent):
        """Returns the future of its result, and its address."""
        address = concurrent.futures.Future()
        keys = [self.server_keys(CLIENTS, ROUNDS), config, {"server.id": number, "server.connect": parent}]
        server = self.in_thread(gossamer.serve, zeros(), "tcp://127.0.0.1:*", config=keys, progress=False,
                                listening=address.set_result)
        return server, address

    def check(self, root, further, sites):
        mean = np.average(range(CLIENTS), weights=range(1, CLIENTS + 1))
        run = root.result(LIMIT_S)
        for array in run.model.values():
            np.testing.assert_allclose(array, ROUNDS * mean, rtol=1e-6)
        for site in sites:
            self.assert_equal_models(site.result(LIMIT_S), run.model)
        for server in further:
            empty = server.result(LIMIT_S)
            self.assertIsNone(empty.model)
            for name in ("folder", "summary"):
                self.refused(gossamer.UsageError, "writes no results", getattr, empty, name)

    def test_a_tree_gives_the_weighted_mean(self):
        config = {"topology.name": "tree", "topology.tree.fanout": "2"}
        root = self.serve(zeros(), config, CLIENTS, ROUNDS)
        aggregators = [self.further_server(config, number, self.address) for number in range(2)]
        sites = []
        for client in range(CLIENTS):
            self.address = aggregators[client // 2][1].result(LIMIT_S)
            sites.append(self.site(add_own_number, config={"client.id": client}))
        self.check(root, [server for server, _ in aggregators], sites)

    def test_shards_give_the_weighted_mean(self):
        config = {"server.shards": 2}
        root = self.serve(zeros(), config, CLIENTS, ROUNDS)
        shard, _ = self.further_server(config, 1, self.address)
        self.check(root, [shard], [self.site(add_own_number, config={"client.id": k}) for k in range(CLIENTS)])


if __name__ == "__main__":
    unittest.main()
