"""Lightning, Hugging Face's Trainer and accelerate with killed and stopped ranks, checkpoints and refusals."""

import collections
import os
import signal
import unittest

from groups import free_address
from trainer_ranks import WAITING, Trainers, die


class Common:
    def test_rank_1_is_killed_in_the_first_step(self):
        self.assert_survives(1, 0)

    def test_compression(self):
        model = self.assert_one_result([self.rank(rank, {"compression.up": "int8"}) for rank in range(2)])[0]
        self.assertTrue(0 < (model - self.reference()[0][0][0]).abs().max() < 0.01)

    def test_rank_0_is_killed_between_two_epochs(self):
        self.assert_survives(0, 6)

    def test_the_others_go_on_without_a_stopped_rank_which_must_then_start_again(self):
        self.world_size = 3  # a run has 6 steps
        config = WAITING | {"server.client_timeout_s": 3}
        first = self.rank(0, config)
        lost = [self.rank(1, config, {3: die}), self.rank(2, config, {1: lambda: die(signal.SIGSTOP)})]
        lost[0].ended(-signal.SIGKILL)
        os.kill(lost[1].process.pid, signal.SIGCONT)
        self.assertIn("peer 2 was cut off at step 1", lost[1].ended(1))
        second = self.rank(2, config)
        self.assertEqual(self.assert_one_result([first, second])[1], 6)
        trained = first.batches() + lost[0].batches()[:6] + lost[1].batches()[:2] + second.batches()
        self.assertEqual(len(trained), 2 * (3 + 5 * 2))
        counts = collections.Counter(number for batch in trained for number in batch)
        self.assertGreaterEqual(min(counts[number] for number in range(37)), 2)  # a pass has 12 batches

    def test_resumed_from_a_checkpoint_and_then_killed(self):
        ranks = [self.rank(rank) for rank in range(2)]
        expected = self.assert_one_result(ranks)
        checkpoint = str(next(ranks[0].folder.glob(self.checkpoint)))
        self.address = free_address()
        ranks = [self.rank(rank, WAITING, {7: die} if rank else {}, checkpoint=checkpoint) for rank in range(2)]
        ranks[1].ended(-signal.SIGKILL)
        self.assert_one_result([ranks[0], self.rank(1, WAITING, checkpoint=checkpoint)], expected)


class Lightning(Common, Trainers):
    script, checkpoint = "with_lightning", "output/**/*step=3.ckpt"

    def test_a_newcomer_stops_early_with_the_others(self):
        self.assertEqual(self.assert_survives(1, 4, patience=2, max_epochs=9)[1], 9)

    def test_a_newcomer_stops_at_max_steps(self):
        self.assertEqual(self.assert_survives(1, 4, max_steps=8, val_check_interval=2)[1], 8)

    def test_a_newcomer_gets_the_scaler_after_its_overflows(self):
        self.assert_survives(1, 5, scales=True)

    def test_manual_optimization_with_two_optimizers(self):
        self.assert_survives(1, 7, manual=True)

    def test_what_would_differ_between_ranks_is_refused(self):
        self.assert_refused("the monitored metric loss is logged in training", monitor="loss")
        self.assert_refused("Timer would differ", max_time="00:01:00:00")
        self.address = free_address()
        self.assert_refused("between local steps", {"algorithm.name": "local_sgd"})

    def test_only_rank_0_loads_its_best_checkpoint(self):
        ranks = [self.rank(rank, tests_best=True, max_epochs=1) for rank in range(2)]
        ranks[0].ended()
        self.assertIn("load it under `if trainer.is_global_zero:`", ranks[1].ended(1))


class Trainer(Common, Trainers):
    script, checkpoint = "with_trainer", "output/checkpoint-4"

    def test_a_newcomer_stops_early_with_the_others(self):
        self.assertEqual(self.assert_survives(1, 4, patience=2, num_train_epochs=9, eval_on_start=True)[1], 9)

    def test_a_newcomer_ends_with_the_best_model(self):
        best = {"load_best_model_at_end": True, "save_strategy": "epoch", "greater_is_better": True}
        expected = self.assert_one_result([self.rank(rank, max_steps=3, lr_scheduler_type="constant")
                                           for rank in range(2)])
        self.address = free_address()
        ranks = [self.rank(rank, WAITING, {7: die} if rank == 0 else {}, lr_scheduler_type="constant", **best)
                 for rank in range(2)]
        ranks[0].ended(-signal.SIGKILL)
        ranks[0] = self.rank(0, WAITING, lr_scheduler_type="constant", **best)
        self.assert_one_result(ranks, (expected[0], 9, expected[2]))

    def test_what_would_differ_between_ranks_is_refused(self):
        self.assert_refused("auto_find_batch_size is set", auto_find_batch_size=True)
        self.assert_refused("split_batches", accelerator_config={"split_batches": True})


class Accelerate(Common, Trainers):
    script, checkpoint = "with_accelerate", "output/checkpoint-4"

    def test_what_would_differ_between_ranks_is_refused(self):
        self.assert_refused("gather() in the training loop", gathers=True)
        self.address = free_address()
        self.assert_refused("call model.train()", trains=False)

    def test_a_loop_without_epochs_gets_one_warning(self):
        for rank in [self.rank(rank, follows_epochs=False) for rank in range(2)]:
            warnings = [line for line in rank.ended().splitlines() if "restart" in line]
            self.assertEqual(len(warnings), 1, warnings)
            self.assertIn("accelerator.epochs(N)", warnings[0])

    def test_a_newcomer_must_ask_for_the_epoch(self):
        ranks = [self.rank(rank, WAITING, {4: die} if rank else {}) for rank in range(2)]
        ranks[1].ended(-signal.SIGKILL)
        self.assertIn("accelerator.epochs(N)", self.rank(1, WAITING, follows_epochs=False).ended(1))


if __name__ == "__main__":
    unittest.main()
