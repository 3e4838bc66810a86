"""Less usual loops under the three trainers: DDP's model, also after a restart, or a refusal."""

import subprocess
import sys
import unittest
from unittest import mock

import torch

import gossamer
from federations import LIMIT_S
from trainer_ranks import Trainers


class Missing:
    """An attribute that a later release has dropped."""

    def __get__(self, *_):
        raise AttributeError

    def __set__(self, *_):
        pass


class Shapes(Trainers):
    def assert_equals_ddp(self, *shape):
        expected = self.reference(shape=shape)[0][0]
        self.assert_one_result([self.rank(rank, shape=shape) for rank in range(2)], expected)

    def assert_refuses(self, text, *shape):
        self.assert_refused(text, shape=shape)


class SeveralOptimizers:
    def test_optimizers_step_in_another_order_than_listed(self):
        self.assert_survives(0, 5)

    def test_two_backward_passes_per_optimizer(self):
        self.assert_survives(1, 6, shape=["twice"])

    def test_one_optimizer_steps_at_every_second_batch(self):
        self.assert_survives(1, 6, shape=["rare"])

    def test_the_last_optimizer_steps_at_every_second_batch(self):
        self.assert_survives(1, 5, shape=["rare_last"])

    def test_gradients_accumulate_over_all_reduces(self):
        self.assert_survives(1, 6, shape=["accumulates"])

    def test_a_newcomer_lets_the_rest_of_a_step_pass(self):
        self.assert_one_result(self.restarted(1, 5, shape=["accumulates"]))

    def test_a_look_at_the_data(self):
        self.assert_survives(1, 6, shape=["looks"])


class Lightning(SeveralOptimizers, Shapes):
    script = "shaped_lightning"

    def test_a_reloaded_loader(self):
        self.assert_survives(1, 13, shape=["reloads"])

    def test_a_reloaded_loader_of_another_length(self):
        self.assert_survives(1, 14, shape=["reloads", "grows"])

    def test_workers_get_the_seeds_of_their_rank(self):
        self.assert_equals_ddp("workers")

    def test_pytorch_lightning(self):
        self.assert_survives(1, 5, package="pytorch_lightning")

    def test_each_package_needs_no_other(self):
        for name, others in ("lightning", "pytorch_lightning lightning_fabric"), ("pytorch_lightning", "lightning"):
            script = (f"import sys; sys.modules.update(dict.fromkeys({others.split()})); import {name}\n"
                      f"from gossamer.torch.{name} import GossamerStrategy\n"
                      f"{name}.Trainer(strategy=GossamerStrategy({self.address!r}, rank=0, world_size=2))")
            ended = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=LIMIT_S)
            self.assertEqual(ended.returncode, 0, ended.stderr)

    def test_refusals(self):
        self.assert_refuses("a Reversed, has its own __iter__", "subclass")
        self.assert_refuses("has a WeightedRandomSampler", "weighted")
        self.assert_refuses("BackboneFinetuning would differ", "unfreezes")
        self.assert_refuses("several training loaders; pass one", "zip")

    def test_a_missing_private_name(self):
        with mock.patch("lightning.pytorch.loops._TrainingEpochLoop._batches_that_stepped", Missing(), create=True):
            self.assert_refuses("has no _batches_that_stepped; Gossamer is tested with lightning 2.")


class Trainer(Shapes):
    script = "shaped_trainer"

    def test_tokens_and_operations_count_for_all_ranks(self):
        self.assertEqual(self.assert_survives(0, 3)[1:], (3 * 32 * 16, 3 * 32 * 16 * 60))

    def test_two_backward_passes_per_batch(self):
        self.assert_survives(1, 3, shape=["twice"])

    def test_a_look_at_the_data(self):
        self.assert_survives(1, 3, shape=["looks"])

    def test_a_second_loader_is_refused(self):
        self.assert_refuses("a second training loader", "zip")

    def test_a_missing_private_name(self):
        with mock.patch("transformers.Trainer._save_checkpoint", Missing()):
            self.assert_refuses("has no _save_checkpoint; Gossamer is tested with transformers 5.")


class Accelerate(SeveralOptimizers, Shapes):
    script = "shaped_accelerate"

    def test_the_epoch_that_the_script_sets(self):
        self.assert_survives(1, 6, shape=["sets_epoch"])

    def test_a_look_at_the_last_batch_ends_no_epoch(self):
        self.assert_equals_ddp("looks", "one_batch")

    def test_a_pass_without_training_before_the_epochs_is_refused(self):
        self.assert_refuses("read it within torch.no_grad()", "counts")

    def test_a_pass_without_training_in_each_epoch_gets_one_warning(self):
        for rank in [self.rank(rank, shape=["reads"]) for rank in range(2)]:
            self.assertEqual(rank.ended().count("cannot be restarted: each pass"), 1)

    def test_a_weighted_sampler_in_a_subclass(self):
        self.assert_equals_ddp("weighted", "subclass")

    def test_a_sampler_gets_the_epoch(self):
        expected = [batches for _, batches in self.reference(shape=["rotating"])]
        ranks = [self.rank(rank, shape=["rotating"]) for rank in range(2)]
        self.assert_one_result(ranks)
        self.assertEqual([rank.batches() for rank in ranks], expected)

    def test_a_second_loader_may_evaluate(self):
        self.assert_equals_ddp("evaluates", "zip", "draws", "no_grad")

    def test_a_second_loader_beside_the_first_is_refused(self):
        self.assert_refuses("a second training loader", "zip")

    def test_a_second_loader_that_begins_anew_at_each_step_is_refused(self):
        self.assert_refuses("a second training loader", "draws")

    def test_a_second_loader_after_the_first_is_refused(self):
        self.assert_refuses("use one training loader", "chain")

    def test_a_late_optimizer_is_refused(self):
        self.assert_refuses("an optimizer is prepared after training has begun", "late")

    def test_an_optimizer_after_end_training(self):
        self.assert_equals_ddp("late", "ends")

    def test_a_sum_is_refused(self):
        self.assert_refuses("reduce() has nothing to sum", "sums")

    def test_several_gpus_are_refused_unless_the_cpu_trains(self):
        from gossamer.torch.accelerate_parts import as_one_process
        with mock.patch("torch.cuda.device_count", return_value=2), mock.patch("accelerate.PartialState") as state:
            with as_one_process(0):
                state().device = torch.device("cpu")
            with self.assertRaisesRegex(gossamer.UsageError, "CUDA_VISIBLE_DEVICES"), as_one_process(0):
                state().device = torch.device("cuda")

    def test_a_missing_private_name(self):
        with mock.patch("accelerate.Accelerator._custom_objects", Missing(), create=True):
            self.assert_refuses("has no _custom_objects; Gossamer is tested with accelerate 1.")


if __name__ == "__main__":
    unittest.main()
