#!/usr/bin/python3
"""Pruning through the program: local steps inside the mask, and one model and the same bytes in all ways."""

import json
import struct
import unittest

import numpy as np

from fleets import Runs, address_of

PRUNED = "--pruning.method magnitude --pruning.sparsity 0.8 --pruning.end_round 4"
CLIENTS = 3


def tensors_in(file):
    content = file.read_bytes()
    length = struct.unpack_from("<Q", content)[0]
    header, data = json.loads(content[8:8 + length]), content[8 + length:]
    return {name: np.frombuffer(data[slice(*tensor["data_offsets"])], np.float32).reshape(tensor["shape"])
            for name, tensor in header.items() if tensor.get("dtype") == "F32"}


def outcome(folder):
    summary = json.loads((folder / "summary.json").read_text())
    return {key: summary[key] for key in ("model_sha256", "bytes_up", "bytes_down")}


def gradients(model, x, labels):
    hidden = np.maximum(x @ model["fc1.weight"].T + model["fc1.bias"], 0)
    shares = np.exp(hidden @ model["fc2.weight"].T + model["fc2.bias"])
    error = (shares / shares.sum(1, keepdims=True) - np.eye(3)[labels]) / len(x)
    back = error @ model["fc2.weight"] * (hidden > 0)
    return {"fc1.weight": back.T @ x, "fc1.bias": back.sum(0), "fc2.weight": error.T @ hidden, "fc2.bias": error.sum(0)}


class Pruning(Runs):
    def simulated(self, keys):
        folder = self.new_path()
        self.simulate(keys, folder)
        return folder

    def fleet(self, keys, folder):
        address = address_of(self.free_port())
        self.finish(self.start("server", f"{keys} --server.listen {address} --run.out {folder}"),
                    self.start("client", f"--server.connect {address} --client.id 0 --client.processes {CLIENTS} "
                               f"--client.state_dir {folder}.state"))

    def all_ways_resumed(self, more):
        keys = f"--data.clients {CLIENTS} --cohort.size 2 {more}"
        expected = outcome(self.simulated(f"{keys} --run.rounds 8 --run.threads 3"))
        for way in (self.simulate, lambda *words: self.train(2, *words), self.fleet):
            folder = self.new_path()
            way(f"{keys} --run.rounds 6 --server.checkpoint_every 3", folder)
            way(f"{keys} --run.rounds 8 --run.resume", folder)
            self.assertEqual(outcome(folder), expected)

    def check_steps(self, more, momentum=0, clip=np.inf):
        """Three full-batch steps of one client equal those of NumPy inside the mask."""
        rng = np.random.default_rng(1)
        x, labels = rng.normal(size=(12, 5)).astype(np.float32), np.arange(12) % 3
        for part in ("train", "test"):
            np.save(self.top / f"x_{part}.npy", x)
            np.save(self.top / f"y_{part}.npy", labels)
        keys = (f"--data.dataset npy --data.path {self.top} --data.clients 1 --model.name mlp --model.mlp.hidden 8 "
                "--client.batch_size 0 --client.local_steps 3 --client.lr 0.5 --client.weight_decay 0.1 "
                f"--pruning.method magnitude --pruning.end_round 0 {more} -q")
        folders = self.new_path(), self.new_path()
        self.finish(*(self.launch(f"simulate {keys} --run.rounds {rounds} --run.out {folder}")
                      for rounds, folder in enumerate(folders, 1)))
        model, trained = (tensors_in(folder / "model.safetensors") for folder in folders)
        kept = {name: values != 0 for name, values in model.items()}
        self.assertEqual(kept["fc1.weight"].sum(), 20)
        velocity = dict.fromkeys(model, 0)
        for _ in range(3):
            masked = {name: gradient * kept[name] for name, gradient in gradients(model, x, labels).items()}
            factor = min(1, clip / np.sqrt(sum((gradient ** 2).sum() for gradient in masked.values())))
            velocity = {name: momentum * velocity[name] + factor * masked[name] + 0.1 * model[name] for name in model}
            model = {name: model[name] - 0.5 * velocity[name] for name in model}
        for name, values in model.items():
            np.testing.assert_allclose(trained[name], values, atol=1e-5, err_msg=name)


class Quick(Pruning):
    def test_a_run_from_a_pruned_model_keeps_its_zeros(self):
        def zeros_in(folder):
            return np.concatenate([tensor.ravel() for tensor in tensors_in(folder / "model.safetensors").values()]) == 0

        data = f"--data.clients {CLIENTS}"
        for method in ("magnitude --pruning.skip fc2", "filters"):
            first = self.simulated(f"{data} --pruning.method {method} --run.rounds 3")
            keys = f"{data} --model.initial {first}/model.safetensors"
            second, fleet = self.simulated(f"{keys} --run.rounds 1"), self.new_path()
            self.simulate(f"{keys} --run.rounds 2 --run.resume", second)
            self.assertNotEqual(outcome(second)["model_sha256"], outcome(first)["model_sha256"])
            self.assertGreater(zeros_in(first).mean(), 0.4)
            np.testing.assert_array_equal(zeros_in(second), zeros_in(first))
        self.fleet(f"{keys} --run.rounds 2", fleet)
        self.assertEqual(outcome(fleet), outcome(second))
        first = self.simulated(f"{data} {PRUNED} --run.rounds 4")
        keys = f"{data} --model.initial {first}/model.safetensors --topology.name ring --run.rounds 2"
        self.assertIn("pruning.method = none trains them", self.finish(self.start("simulate", keys), code=2))
        self.assertLess(zeros_in(self.simulated(f"{keys} --pruning.method none")).mean(), 0.5)

    def test_plain_steps_stay_inside_the_mask(self):
        self.check_steps("")

    def test_clipped_steps_with_momentum_stay_inside_the_mask(self):
        self.check_steps("--client.momentum 0.5 --client.optimizer_state reset --client.clip_gradients 0.1", 0.5, 0.1)


class Slow(Pruning):
    def test_steps_of_dp_sgd_stay_inside_the_mask(self):
        self.check_steps("--privacy.placement example --privacy.mechanism gaussian --privacy.noise_multiplier 0 "
                         "--privacy.clip_norm 1000 --privacy.sampling_rate 1 --privacy.lot_size 12 --data.classes 3")

    def test_all_ways_resume_to_one_model_and_the_same_bytes(self):
        self.all_ways_resumed(f"{PRUNED} --compression.up one_bit --compression.down int8")

    def test_so_do_filters_with_control_variates(self):
        self.all_ways_resumed("--pruning.method filters --pruning.end_round 4 --algorithm.name scaffold")

    def test_so_do_structured_updates(self):
        self.all_ways_resumed("--pruning.method structured_updates --compression.up qsgd")

    def test_an_extended_run_keeps_its_schedule(self):
        keys = "--data.clients 2 --pruning.method magnitude --server.checkpoint_every 3"
        wanted = outcome(self.simulated(f"{keys} --run.rounds 9 --pruning.end_round 4"))
        by_flags, by_file = (self.simulated(f"{keys} --run.rounds 6") for _ in range(2))
        self.simulate(f"{keys} --run.rounds 9 --run.resume", by_flags)
        self.finish(self.launch(f"simulate {by_file}/config.ini --run.rounds 9 --run.resume --run.out {by_file}"))
        self.assertEqual([outcome(by_flags), outcome(by_file)], [wanted, wanted])

    def test_the_best_model_is_pruned_in_full(self):
        folder = self.simulated(f"--data.clients 2 {PRUNED} --run.rounds 6 --run.eval_every 1 --run.patience 1")
        best, last = (tensors_in(folder / f"{name}.safetensors") for name in ("best_model", "model"))
        np.testing.assert_array_equal(best["fc1.weight"] == 0, last["fc1.weight"] == 0)
        self.assertAlmostEqual(np.mean(best["fc1.weight"] == 0), 0.8, 3)


if __name__ == "__main__":
    unittest.main()
