#!/usr/bin/python3
"""Scaling and evaluation by clients, together and in trees."""

import json
import unittest

from fleets import PROGRAM, Runs, Started, address_of

MODEL = "--model.name logistic --run.threads 1 --server.client_timeout_s 200 --client.server_timeout_s 200 -q"
TREE = "--topology.name tree --topology.tree.fanout 2"


def outcome(folder):
    summary = json.loads((folder / "summary.json").read_text())
    return {key: summary[key] for key in ("model_sha256", "bytes_up", "bytes_down", "client_accuracy")}


def scale_in(folder):
    return [line for line in (folder / "config.ini").read_text().splitlines() if line.startswith("shared_scale")]


class Sites(Runs):
    def start(self, command, keys, launcher=()):
        started = Started([*launcher, PROGRAM, command, *f"{MODEL} {keys}".split()], self.new_path())
        self.addCleanup(started.kill)
        return started

    def keys(self, rounds):
        rows = self.top / "rows.csv"
        rows.write_text("a,b,label\n" + "".join(f"{1000 + i % 17},{i * 7 % 5 * 0.001},{int(i % 17 > 8)}\n"
                                                for i in range(200)))
        return (f"--data.dataset csv --data.path {rows} --data.clients 4 --cohort.fraction 1 --run.rounds {rounds} "
                "--data.standardize shared --server.evaluate clients --run.eval_every 1")

    def commands_of_tree(self, keys, folder):
        """The root, two aggregators and four clients."""
        root, *lower = (address_of(self.free_port()) for _ in range(3))
        commands = [("server", f"{keys} --server.listen {root} --run.out {folder}")]
        commands += [("server", f"{keys} --server.id {j} --server.listen {lower[j]} --server.connect {root}")
                     for j in range(2)]
        return commands + [("client", f"{keys} --client.id {k} --server.connect {lower[k // 2]}") for k in range(4)]


class Quick(Sites):
    def test_a_tree_agrees_with_one_server_and_with_its_fleet(self):
        keys = self.keys(3)
        flat, tree, fleet = self.new_path(), self.new_path(), self.new_path()
        self.simulate(keys, flat)
        self.simulate(f"{keys} {TREE}", tree)
        self.assertRegex(scale_in(flat)[0], r"= 100\d")
        self.assertEqual(scale_in(tree), scale_in(flat))
        self.assertEqual(len(outcome(tree)["client_accuracy"]), 4)
        self.assertEqual(outcome(tree)["client_accuracy"], outcome(flat)["client_accuracy"])
        self.finish(*(self.start(*command) for command in self.commands_of_tree(f"{keys} {TREE}", fleet)))
        self.assertEqual(outcome(fleet), outcome(tree))


class Slow(Sites):
    def test_two_levels_on_ranks_of_their_own(self):
        keys = f"{self.keys(3)} {TREE},1 --topology.tree.rounds 2"
        simulated, ranks = self.new_path(), self.new_path()
        self.simulate(keys, simulated)
        self.train(6, f"{keys} --train.aggregator_ranks true", ranks)
        self.assertEqual(outcome(ranks), outcome(simulated))

    def test_a_resumed_tree_keeps_its_scale(self):
        folder = self.new_path()
        self.simulate(f"{self.keys(2)} {TREE}", folder)
        self.simulate(f"{self.keys(4)} {TREE} --run.resume true", folder)
        self.assertEqual(outcome(folder)["model_sha256"], self.uninterrupted(f"{self.keys(4)} {TREE}"))

    def test_a_killed_root_goes_on(self):
        keys = f"{self.keys(60)} {TREE} --server.checkpoint_every 7"
        folder = self.new_path()
        commands = self.commands_of_tree(keys, folder)
        root, *others = (self.start(*command) for command in commands)
        metrics = folder / "metrics.jsonl"
        self.wait_until(lambda: metrics.exists() and metrics.read_text().count("\n") >= 10, root)
        root.kill()
        self.finish(self.start("server", f"{commands[0][1]} --run.resume true"), *others)
        self.assertEqual(outcome(folder)["model_sha256"], self.uninterrupted(keys))
        self.assertEqual(len(outcome(folder)["client_accuracy"]), 4)


if __name__ == "__main__":
    unittest.main()
