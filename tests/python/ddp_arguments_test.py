"""What DistributedDataParallel sends and compares, by its arguments and its weight."""

import dataclasses
import math
import types
import unittest

import torch
from gossamer.torch.backward import BackwardHooks
from torch import nn
from torch.utils.checkpoint import checkpoint

from forked_peers import ForkedPeers
from groups import backward, batch, free_address, small_net, state_of


class Arguments(ForkedPeers):
    def outcomes(self, train, *arguments):
        self.address = free_address()
        return [one.outcome() for one in [self.fork(train, rank, *arguments) for rank in range(2)]]

    def test_buffers_follow_the_lowest_rank_unless_that_is_switched_off(self):
        def train(rank, named):
            net = small_net()
            net.register_buffer("saved", torch.zeros(1))
            net.register_buffer("unsaved", torch.tensor([rank]).expand(3), persistent=False)
            net.register_buffer("cache", torch.zeros(1 + rank), persistent=False)
            with self.ddp(net, rank, **named) as ddp:
                net.saved += rank
                ddp(batch(ddp.steps, rank)[0]).sum().backward()
            return net.saved.item(), net.unsaved.tolist(), len(net.cache)
        for named, rank in ({}, 0), ({"broadcast_buffers": False}, 1), ({"forward_sync_buffers": False}, 1):
            self.assertEqual(self.outcomes(train, named)[1], ("result", (rank, [rank] * 3, 2)))

    def test_frozen_parameters_are_sent_or_else_compared(self):
        def train(rank, init_sync):
            net = small_net(rank)
            net[0].requires_grad_(False)
            with self.ddp(net, rank, init_sync=init_sync, config={"server.start_clients": 1 + init_sync}):
                if init_sync:
                    return state_of(net)
                train(1, False)
        self.assert_same_bits(state_of(small_net(0)), *self.together(lambda rank: train(rank, True)))
        self.assertRegex(self.fork(train, 0, False).outcome()[1], "^peer 1: the checksum of the frozen tensors")

    def test_inputs_go_to_the_first_device(self):
        class Places(nn.Linear):
            def forward(self, first, rest):
                return first.device.type, rest["second"].device.type
        with self.ddp(Places(1, 1), 0, count=1, device_ids=["meta"]) as ddp:
            self.assertEqual(ddp(torch.ones(1), rest={"second": torch.ones(1)}), ("meta", "meta"))

    def test_one_changed_weight_is_found_by_the_moving_window_or_by_the_whole_comparison(self):
        def train(rank, place, steps):
            net = nn.Linear(8000, 1)
            with self.ddp(net, rank, steps=steps) as ddp:
                net.weight.data[0, place] += rank
                while (step := ddp.steps) < steps + 6:
                    try:
                        ddp(torch.ones(8000)).backward()
                    except RuntimeError as error:
                        return step, error._subject
        for place, steps, found_at in (3 * 64, 0, 3), (7999, 96, 99):
            self.assertEqual(self.outcomes(train, place, steps),
                             [("result", None), ("result", (found_at, "the checksum of the parameters"))])

    def test_a_backward_pass_at_one_peer_needs_no_sync(self):
        def train(rank, syncs):
            net = small_net()
            with self.ddp(net, rank, optimizer := torch.optim.SGD(net.parameters(), 0.1)) as ddp:
                while (step := ddp.steps) < 3:
                    if (rank, step) == (0, 1):
                        ddp.require_backward_grad_sync = syncs
                        backward(net, optimizer, batch(9, 9))
                        ddp.require_backward_grad_sync = True
                    backward(ddp, optimizer, batch(step, rank))
                    optimizer.step()
                return ddp.members
        self.assertRegex(self.outcomes(train, True)[1][1], r"^peer 1: .*within no_sync\(\)\n")
        self.assertEqual(self.outcomes(train, False), [("result", [0, 1])] * 2)

    def test_the_model_does_not_depend_on_a_batch_that_is_left_out(self):
        def train(rank, config, factor):
            net = nn.Sequential(nn.BatchNorm1d(16), small_net())
            with self.ddp(net, rank, optimizer := torch.optim.Adam(net.parameters()), config=config) as ddp:
                while (step := ddp.steps) < 4:
                    ddp.weight = step != 2 and (rank, step) != (0, 0)
                    backward(ddp, optimizer, [part * (ddp.weight or factor) for part in batch(step, rank)])
                    optimizer.step()
            return state_of(net)
        for config in {}, {"compression.up": "int8", "compression.min_size": 16}, {"algorithm.name": "local_sgd"}:
            self.assert_same_bits(*(model for factor in (1, torch.nan)
                                    for model in self.together(lambda rank: train(rank, config, factor))))

    def test_a_batch_is_left_out_within_no_sync(self):
        def train():
            with self.ddp(net := nn.Linear(1, 1), 0, count=1) as ddp:
                for ddp.weight, value in (0, torch.nan), (1, 3.0):
                    ddp.require_backward_grad_sync = ddp.weight > 0
                    ddp(torch.tensor([value])).backward()
                return ddp.steps, net.weight.grad.item()
        self.assertEqual(self.fork(train).result(), (1, 3))

    def test_reentrant_checkpoints_behind_a_dataclass_make_one_all_reduce(self):
        output = dataclasses.make_dataclass("Output", ["losses"])

        class Net(nn.Sequential):
            def forward(self, values):
                for layer in self:
                    values = checkpoint(layer, values, use_reentrant=True)
                return output([values.sum()])

        def train():
            with self.ddp(Net(*small_net()), 0, count=1) as ddp:
                ddp(batch(ddp.steps, 0)[0].requires_grad_()).losses[0].backward()
                return ddp.steps
        self.assertEqual(self.fork(train).result(), 1)


class Buckets(ForkedPeers):
    def test_a_bucket_leaves_with_its_last_gradient_from_the_second_pass_on(self):
        def passes():
            weights, sent = [torch.ones(1, requires_grad=True) for _ in range(5)], []
            listener = types.SimpleNamespace(send=lambda _: sent.append(sum(one.grad is not None for one in weights)),
                                             end_backward=sent.append)
            hooks = BackwardHooks(weights, [[3, 4], [1, 2], [0]], lambda: True, listener, overlaps=True)
            for _ in range(3):
                math.prod(weights).backward()
                for one in weights:
                    one.grad = None
            hooks.remove()
            return sent
        self.assertEqual(self.fork(passes).result(), [5, 5, 5, False] + 2 * [2, 4, 5, False])


if __name__ == "__main__":
    unittest.main()
