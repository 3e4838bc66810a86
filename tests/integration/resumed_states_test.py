#!/usr/bin/env python3
"""A resumed run has the states of all its clients, and so the uninterrupted model; or a warning names the loss.

    GOSSAMER=PROGRAM resumed_states_test.py [unittest's arguments]
"""

import unittest

from fleets import Runs, address_of, model_in

FEW_AT_WORK = "--data.clients 7 --cohort.size 2 --compression.up top_k --server.checkpoint_every 3"
TREE = ("--data.clients 4 --cohort.fraction 0.5 --topology.name tree --topology.tree.rounds 2 "
        "--client.momentum 0.9 --client.optimizer_state keep --server.checkpoint_every 2")
LOST = "with an empty state"


class UnderMpirun(Runs):
    def test_with_a_partial_cohort_and_any_number_of_ranks(self):
        folder = self.new_path()
        said = self.train(3, f"{FEW_AT_WORK} --run.rounds 4", folder)
        said += self.train(2, f"{FEW_AT_WORK} --run.rounds 8 --run.resume", folder)
        said += self.simulate(f"{FEW_AT_WORK} --run.rounds 14 --run.resume", folder)
        self.assertEqual(model_in(folder), self.uninterrupted(f"{FEW_AT_WORK} --run.rounds 14"))
        self.assertNotIn(LOST, said)

    def test_in_a_tree_with_and_without_ranks_for_aggregators(self):
        folder = self.new_path()
        keys = f"{TREE} --topology.tree.fanout 1,2"
        said = self.train(2, f"{keys} --run.rounds 1", folder)
        for rounds in (3, 4):
            said += self.train(5, f"{keys} --run.rounds {rounds} --run.resume --train.aggregator_ranks", folder)
        self.assertEqual(model_in(folder), self.uninterrupted(f"{keys} --run.rounds 4"))
        self.assertNotIn(LOST, said)

    def test_outside_lockstep_and_names_a_missing_file(self):
        folder = self.new_path()
        keys = "--data.clients 2 --cohort.fraction 1 --compression.up top_k --sync.mode ssp"
        self.train(2, f"{keys} --run.rounds 2", folder)
        self.assertNotIn(LOST, self.train(2, f"{keys} --run.rounds 3 --run.resume", folder))
        (folder / "checkpoint" / "round-000003.clients-of-1.ckpt").unlink()
        self.assertIn(f"client 1 starts {LOST}", self.train(2, f"{keys} --run.rounds 4 --run.resume", folder))


class InASimulation(Runs):
    def test_clients_that_exchange_on_request_keep_their_models(self):
        keys = "--data.clients 2 --algorithm.name easgd --sync.mode async --sync.pull on_request"
        for run in self.simulate, lambda *words: self.train(2, *words):
            folder = self.new_path()
            run(f"{keys} --run.rounds 4", folder)
            saved = b"".join(file.read_bytes() for file in folder.glob("checkpoint/round-000004*"))
            self.assertTrue(b"client 0 model" in saved or b"client 1 model" in saved)  # one rank may do all work
            self.assertNotIn(LOST, run(f"{keys} --run.rounds 6 --run.resume", folder))


class InAFleet(Runs):
    def setUp(self):
        super().setUp()
        self.addresses = [address_of(self.free_port()) for _ in range(2)]

    def fleet(self, keys, folder, clients, resume=""):
        """With one aggregator, if the keys ask for a tree."""
        root = below = self.addresses[0]
        started = [self.start("server", f"{keys} --server.listen {root} --run.out {folder} {resume}")]
        if "tree" in keys:
            below = self.addresses[1]
            started += [self.start("server", f"{keys} --server.id 0 --server.connect {root} --server.listen {below}")]
        return self.finish(*started, self.start("clients", f"{keys} --server.connect {below} {clients}"))

    def test_more_rounds_continue_the_states(self):
        for keys, ids in ((FEW_AT_WORK, "--ids 0-6"), (f"{TREE} --topology.tree.fanout 1", "--ids 0-3")):
            with self.subTest(keys):
                folder = self.new_path()
                self.assertNotIn(LOST, self.fleet(f"{keys} --run.rounds 2", folder, ids))
                self.fleet(f"{keys} --run.rounds 5", folder, ids, "--run.resume")
                self.assertEqual(model_in(folder), self.uninterrupted(f"{keys} --run.rounds 5"))

    def test_goes_back_to_the_older_checkpoint_with_folders_of_their_own(self):
        for keys, ids in ((FEW_AT_WORK, "--ids 0-6"), (f"{TREE} --topology.tree.fanout 1", "--ids 0-3")):
            with self.subTest(keys):
                folder, clients = self.new_path(), f"{ids} --client.state_dir {self.new_path()}"
                self.fleet(f"{keys} --run.rounds 12", folder, clients)
                (folder / "checkpoint" / "round-000012.ckpt").unlink()
                self.fleet(f"{keys} --run.rounds 15", folder, clients, "--run.resume")
                self.assertEqual(model_in(folder), self.uninterrupted(f"{keys} --run.rounds 15"))

    def test_clients_of_a_tree_follow_a_root_that_goes_back(self):
        keys = f"{TREE} --topology.tree.fanout 1 --server.journal false --server.end_clients false"
        folder, root, below = self.new_path(), address_of(self.free_port()), address_of(self.free_port())
        others = [self.start("server", f"{keys} --server.id 0 --server.connect {root} --server.listen {below}"),
                  self.start("clients", f"{keys} --server.connect {below} --ids 0-3")]
        serve = f"{keys} --server.listen {root} --run.out {folder}"
        first = self.start("server", f"{serve} --run.rounds 1000000")
        self.wait_until(lambda: any(int(file.stem[-6:]) > 4 for file in folder.glob("checkpoint/*.ckpt")), first)
        first.kill()
        rounds = max(int(file.stem[-6:]) for file in folder.glob("checkpoint/*.ckpt")) + 4
        self.finish(self.start("server", f"{serve} --run.rounds {rounds} --run.resume"), *others)
        self.assertEqual(model_in(folder), self.uninterrupted(f"{keys} --run.rounds {rounds}"))


if __name__ == "__main__":
    unittest.main()
