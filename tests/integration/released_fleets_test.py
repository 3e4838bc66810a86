#!/usr/bin/python3
"""Journals, keys, clients' states and experiments' runs of the released commits are used. See stored_fleets.py."""
import contextlib
import json
import pathlib
import shutil
import unittest

from stored_fleets import ROUNDS, Fleets, rounds_in

RELEASED = pathlib.Path(__file__).resolve().parents[1] / "released"


class CommitCaf5f53(Fleets):
    commit = "caf5f53"

    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(shutil.copytree(RELEASED / self.commit, self.top / self.commit)))
        for secret in [*pathlib.Path().rglob("*.key"), *pathlib.Path().rglob("*.sign")]:
            secret.chmod(0o600)  # git keeps no such mode

    def resume(self, name, kept):
        """Returns the logs. The first `kept` rounds must not be trained again."""
        stored = [json.loads(line) for line in rounds_in(f"{name}/run")]
        said = self.finish(*self.fleet(name, f"{name}/run/config.ini --run.rounds {ROUNDS}", "--run.resume"))
        self.rounds = [json.loads(line) for line in rounds_in(f"{name}/run")]
        self.assertEqual([one["clients"] for one in self.rounds], [3] * ROUNDS, said)
        self.assertEqual([one["wall_s"] for one in self.rounds[:kept]], [one["wall_s"] for one in stored[:kept]], said)
        return said

    def assert_ends_as_uninterrupted(self, name):
        expected = json.loads(pathlib.Path(name, "last_round.json").read_text())
        self.assertAlmostEqual(self.rounds[-1]["test_loss"], expected["test_loss"], delta=1e-6)

    def test_sites_go_on_with_their_keys_and_states(self):
        self.assertIn("going on inside round", self.resume("sites", kept=6))
        self.assert_ends_as_uninterrupted("sites")


class Commit1b86fe9(CommitCaf5f53):
    commit = "1b86fe9"

    def test_shards_read_their_journal(self):
        self.assertIn("the shards have not kept their ranges", self.resume("shards", kept=4))
        self.assert_ends_as_uninterrupted("shards")

    def test_secure_sums_go_on(self):
        self.resume("sums", kept=4)

    def test_a_second_server_goes_on(self):
        self.resume("second", kept=4)

    def start_anew(self, name):
        pathlib.Path(name, "run").rename("first")
        return self.finish(self.fleet(name, "first/config.ini")[0], code=3)

    def test_clients_remember_the_sums_that_they_have_unmasked(self):
        self.assertIn("after sum 0 of round 4", self.start_anew("sums"))

    def test_a_second_server_remembers_the_sums_that_it_has_unmasked(self):
        self.assertIn("nobody unmasks a round twice", self.start_anew("second"))

    def test_an_experiment_finds_its_run(self):
        def runs():
            return {path: path.read_text() for path in pathlib.Path("experiment").glob("*/metrics.jsonl")}

        stored = runs()
        self.assertEqual(len(stored), 1)
        self.finish(self.launch("experiment run stored.experiment --runs experiment --out report"))
        self.assertEqual(runs(), stored)


class CommitE41dd70c(Commit1b86fe9):
    commit = "e41dd70c"


if __name__ == "__main__":
    unittest.main()
