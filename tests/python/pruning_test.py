"""A loop of one's own gets the mask of a run with a pruning.method."""

import json
import os
import signal
import unittest

import numpy as np

import gossamer
import simulations
from federations import LIMIT_S, Federations
from simulations import SIZES, initial, simulate, train

PRUNED = {"pruning.method": "magnitude", "pruning.sparsity": 0.75, "pruning.end_round": 2, "run.rounds": 5}


def outcome(run):
    summary = json.loads((run.folder / "summary.json").read_text())
    return [summary[key] for key in ("model_sha256", "bytes_up", "bytes_down")]


def train_with_checked_mask(work):
    model = work.arrays()
    assert sorted(work.mask) == (["fc1.weight", "fc2.weight"] if work.round > 1 else []), work.mask
    for name, kept in work.mask.items():
        np.testing.assert_array_equal(kept, model[name] != 0)
    train(work)


class Masks(Federations):
    def test_workers_and_real_clients_get_the_mask_and_give_one_model(self):
        config = {**PRUNED, "cohort.fraction": 0.75}
        runs = [simulate(self.top / str(workers), train_with_checked_mask, config, workers=workers)
                for workers in (0, 1)]
        server = self.serve(initial(), [simulations.keys(self.folder), config], clients=4)
        sites = [self.site(train_with_checked_mask, config={"client.id": k}, examples=SIZES[k]) for k in range(4)]
        served = server.result(LIMIT_S)
        self.assertEqual([outcome(run) for run in runs], [outcome(served)] * 2)
        self.assertEqual([record["clients"] for record in served.records], [3] * 5)
        self.assertEqual(np.count_nonzero(served.model["fc1.weight"]), 12)
        self.assert_equal_models(sites[0].result(LIMIT_S), served.model)

    def test_changes_outside_the_mask_do_not_use_up_the_clip_norm(self):
        def add(work):
            work.submit({"w": work.arrays()["w"] + np.where(work.mask["w"], 0.25, 100).astype(np.float32)})

        private = {"placement": "client", "mechanism": "gaussian", "clip_norm": 1, "noise_multiplier": 0}
        config = {**PRUNED, "pruning.end_round": 0, "run.rounds": 1, "privacy": private}
        run = simulate(self.folder, add, config, model={"w": np.float32([[1, 2], [4, 3]])})
        np.testing.assert_array_equal(run.model["w"], [[0, 0], [4.25, 0]])

    def test_a_structured_update_changes_the_values_of_its_mask(self):
        masks = []

        def add_one(work):
            masks.append(work.mask["w"])
            work.submit({"w": work.arrays()["w"] + np.float32(1)})

        config = {"pruning.method": "structured_updates", "pruning.sparsity": 0.9, "server.weighting": "uniform"}
        run = simulate(self.folder, add_one, config, model={"w": np.ones((10, 10), np.float32)})
        self.assertEqual([mask.sum() for mask in masks], [10] * 16)
        self.assertEqual(len({mask.tobytes() for mask in masks}), 16)
        np.testing.assert_array_equal(run.model["w"], 1 + np.sum(masks, 0) / 4)

    def test_ctrl_c_stops_a_run_that_is_above_its_target_but_not_pruned_yet(self):
        def interrupting(work):
            if (work.round, work.client) == (2, 1):
                os.kill(os.getpid(), signal.SIGINT)
            train(work)

        config = {**PRUNED, "pruning.end_round": 50, "run.rounds": 60, "run.target_accuracy": 0.5,
                  "compression.down": "one_bit"}  # an open round with deltas cannot be saved
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        self.refused(KeyboardInterrupt, "run.resume", simulate, self.folder, interrupting, config,
                     evaluate=lambda model: {"accuracy": 1})
        self.assertIn(gossamer.Run(self.folder).summary["rounds"], (1, 2))

    def test_filters_need_a_built_in_model(self):
        self.refused(gossamer.ConfigError, "pruning.method = filters: needs to know the layer", simulate, self.folder,
                     config={"pruning.method": "filters"})


if __name__ == "__main__":
    unittest.main()
