"""sync_sgd equals one process, and its compression pays among many peers."""
import json
import unittest

import numpy as np
import torch
from cluster_test import Jobs
from fleets import model_in
from recipes_test import ADAM, SYNC_SGD, weights_in
from torch import nn

MOMENTUM = "--client.momentum 0.9 --client.weight_decay 0.1 --client.lr 0.1 --client.optimizer_state keep"
MLP = (f"{SYNC_SGD} --model.name mlp --model.mlp.hidden 64 --algorithm.sync_sgd.factors never --client.local_steps 2 "
       "--data.digits.samples_per_client 8 --data.digits.test_samples 20 --client.batch_size 4")


class Tagger(nn.Module):
    """Only rows that begin with token 0 reach `rare`, and none reaches `unused`."""

    def __init__(self):
        super().__init__()
        self.table, self.rare, self.unused = (nn.Parameter(torch.randn(100, 3)) for _ in range(3))
        self.frozen = nn.Parameter(torch.randn(100, 3), requires_grad=False)

    def forward(self, tokens):
        logits = self.table[tokens] + self.frozen[tokens]
        if bool((tokens[:, 0] == 0).any()):
            logits = logits + self.rare[tokens] * (tokens[:, :1] == 0).unsqueeze(2)
        return logits


def bytes_in(folder):
    return json.loads((folder / "summary.json").read_text())["bytes_up"]


def losses_in(folder):
    return [json.loads(line)["train_loss"] for line in (folder / "metrics.jsonl").read_text().splitlines()[-2:]]


class SyncSgd(Jobs):
    def run_of(self, *parts):
        folder = self.new_path()
        self.said = "".join(self.simulate(f"{flags} --run.resume", folder) for flags in parts)
        return folder


class OneProcess(SyncSgd):
    def tagged(self, lengths, flags):
        """Returns the folder of four steps on eight padded rows."""
        rng = np.random.default_rng(1)
        x, y = rng.integers(1, 100, (8, 16)), rng.integers(0, 3, (8, 16))
        x[-1, 0] = 0
        y[np.arange(16) >= np.array(lengths)[:, None]] = -100
        np.savez(self.top / "rows.npz", x_train=x, y_train=y, x_test=x, y_test=y)
        torch.manual_seed(1)
        torch.jit._script.script(Tagger()).save(str(self.top / "tagger.pt"))
        folder = self.new_path()
        self.finish(self.launch(f"simulate --model.file {self.top}/tagger.pt --data.path {self.top}/rows.npz "
                                "--data.target classes --data.classes 3 --cohort.fraction 1 --run.rounds 2 "
                                f"--client.local_steps 2 --client.batch_size 0 {flags} --run.out {folder}"))
        return folder

    def test_with_padding_and_parameters_without_a_gradient(self):
        lossless = "--compression.up dgc --compression.dgc.density 1 --compression.all_reduce stripes"
        lossless += " --compression.min_size 0 --compression.dgc.warmup_rounds 0"
        for lengths, optimizer, others in (
                ([1, 1, 2, 2, 3, 3, 4, 15], MOMENTUM, ["", "--client.micro_batch_size 1", lossless]),
                ([0, 0, 0, 0, 0, 0, 3, 15], f"{MOMENTUM} --client.clip_gradients 0.1", ["", lossless]),
                ([0, 0, 0, 0, 0, 5, 3, 15], f"{ADAM} --client.weight_decay 0.1 --client.optimizer_state keep",
                 ["--client.micro_batch_size 1"])):
            alone = self.tagged(lengths, f"{optimizer} --data.clients 1")
            for flags in "--data.clients 1 --client.micro_batch_size 3", *(
                    f"--data.clients 4 {SYNC_SGD} {other}" for other in others):
                with self.subTest(lengths=lengths, flags=flags):
                    folder = self.tagged(lengths, f"{optimizer} {flags}")
                    np.testing.assert_allclose(weights_in(folder), weights_in(alone), 0, 2e-6)
                    np.testing.assert_allclose(losses_in(folder), losses_in(alone), 1e-5)

    def test_frozen_tensors_keep_their_bits(self):
        for flags in SYNC_SGD, "--topology.name gossip":
            with self.subTest(flags):
                model = self.tagged([16] * 8, f"--data.clients 7 {flags}") / "model.safetensors"
                self.tagged([16] * 8, f"--data.clients 1 --model.initial {model}")  # refuses other frozen values


class Compressed(SyncSgd):
    def test_a_peers_bytes_hardly_grow_with_the_peers(self):
        def per_peer(peers, method):
            folder = self.run_of(f"{MLP} {MOMENTUM} --run.rounds 1 --data.clients {peers} --compression.up {method}")
            self.assertNotIn("warning: compression", self.said)
            return bytes_in(folder) / peers

        plain = per_peer(4, "none")
        for method, ratio in ("int8", 3.5), ("one_bit", 12), ("terngrad", 12), ("dgc", 8), ("powersgd", 10):
            with self.subTest(method):
                few = per_peer(4, method)
                self.assertLess(few, plain / ratio)
                self.assertLess(per_peer(20, method), 1.4 * few)

    def test_a_compressor_gets_its_defaults_beside_the_settings_of_an_uncompressed_run(self):
        flags = f"{MLP} {MOMENTUM} --run.rounds 1 --data.clients 4"
        stored = self.run_of(flags) / "config.ini"
        for method in "one_bit", "dgc":
            with self.subTest(method):
                again = self.new_path()
                self.finish(self.launch(f"simulate {stored} --compression.up {method} --run.out {again}"))
                self.assertEqual(model_in(again), model_in(self.run_of(f"{flags} --compression.up {method}")))

    def test_factors_travel_only_if_they_are_fewer_bytes(self):
        flags = f"{MLP} --run.rounds 1 --data.clients 2".replace("factors never", "factors shorter")
        for method, share in ("int8", 0.6), ("one_bit", 1):
            with self.subTest(method):
                chosen = bytes_in(self.run_of(f"{flags} --compression.up {method}"))
                never = bytes_in(self.run_of(f"{flags} --compression.up {method}".replace("shorter", "never")))
                self.assertLessEqual(chosen, share * never)

    def test_plain_values_replace_messages_that_save_nothing(self):
        flags = f"{MLP} {MOMENTUM} --run.rounds 2 --data.clients 4"
        plain = self.run_of(flags)
        dense = self.run_of(f"{flags} --compression.up dgc --compression.dgc.density 1")
        self.assertIn("send plain values", self.said)
        self.assertEqual((model_in(dense), bytes_in(dense)), (model_in(plain), bytes_in(plain)))

    def test_one_model_under_mpirun_and_after_resuming(self):
        for method in "one_bit", "dgc --compression.dgc.density 0.005", "powersgd":
            with self.subTest(method):
                flags = f"{MLP} {MOMENTUM} --compression.up {method} --algorithm.sync_sgd.bucket_kb 1 --data.clients"
                whole, ranks = self.uninterrupted(f"{flags} 3 --run.rounds 6"), self.new_path()
                self.train(3, f"{flags} 3 --run.rounds 6", ranks)
                self.assertEqual(model_in(ranks), whole)
                self.assertEqual(model_in(self.run_of(f"{flags} 3 --run.rounds 5", f"{flags} 3 --run.rounds 6")), whole)

    def test_residuals_move_to_another_number_of_peers(self):
        """Later rounds have a tiny rate, so only residuals in units of a step can move the weights."""
        flags = (f"{MLP} {MOMENTUM} --compression.up dgc --compression.dgc.density 0.5 --client.lr_schedule step "
                 "--client.lr_schedule.step.rounds 1 --client.lr_schedule.step.factor 1e-12 "
                 "--compression.dgc.warmup_rounds 0 --compression.all_reduce stripes --data.clients")
        first = f"{flags} 4 --run.rounds 1"
        same = weights_in(self.run_of(first, f"{flags} 4 --run.rounds 4"))
        self.assertGreater(abs(same - weights_in(self.run_of(first))).max(), 1e-4)
        for peers in 2, 7:
            np.testing.assert_allclose(weights_in(self.run_of(first, f"{flags} {peers} --run.rounds 4")), same, 0, 1e-6)


if __name__ == "__main__":
    unittest.main()
