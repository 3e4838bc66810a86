"""What gossamer.torch.data_parallel() does with scalers, checkpoints, shared objects and copies."""

import copy
import itertools
import threading
import unittest
from unittest import mock

import torch
from torch import nn

import gossamer
from gossamer.torch import staging
from federations import LIMIT_S
from groups import Groups, backward, batch, free_address, joint, small_net, state_of

DILOCO = {"algorithm.name": "diloco", "client.local_steps": 2}


def adam(net):
    return torch.optim.Adam(net.parameters(), lr=0.01)


def loss_of(net, examples):
    return nn.functional.mse_loss(net(examples[0]), examples[1])


@unittest.skipUnless(hasattr(torch.amp, "GradScaler"), "needs a GradScaler for the CPU")
class Scalers(Groups):
    def train(self, rank, overflow, calls=(), config=None):
        net, scaler = small_net(), torch.amp.GradScaler("cpu", init_scale=64.0)
        with self.wrap(net, torch.optim.SGD(net.parameters(), 0.05, 0.9), rank, config=config) as optimizer:
            for step in range(4):
                optimizer.zero_grad()
                scaler.scale(loss_of(net, batch(step, rank)) * (torch.inf if overflow(step, rank) else 1)).backward()
                for call in calls:
                    scaler.unscale_(optimizer) if call == "unscale" else optimizer.synchronize()
                if calls:
                    nn.utils.clip_grad_norm_(net.parameters(), 0.5)
                scaler.step(optimizer)
                scaler.update()
            self.assertEqual((optimizer.steps, optimizer.peers), (4, 2))
        return state_of(net)

    def test_all_skip_a_step_in_which_one_overflows(self):
        for calls, skipped in itertools.product(((), ("unscale", "sum"), ("sum", "unscale")), (0, 2)):
            net = small_net()
            optimizer = torch.optim.SGD(net.parameters(), 0.05, 0.9)
            for step in sorted({0, 1, 2, 3} - {skipped}):
                backward(net, optimizer, joint(batch(step, rank) for rank in range(2)))
                nn.utils.clip_grad_norm_(net.parameters(), 0.5 if calls else torch.inf)
                optimizer.step()
            with self.subTest(calls=calls, skipped=skipped):
                found = self.results(lambda rank: self.train(rank, lambda *at: at == (skipped, 1), calls))
                self.assert_same_bits(*found)
                self.assert_near(found[0], net.state_dict())

    def test_a_skipped_local_step_counts_for_the_round(self):
        config = {"algorithm.name": "local_sgd", "client.local_steps": 4}
        found = self.results(lambda rank: self.train(rank, lambda _, at: at == 1, config=config))
        net = small_net()
        optimizer = torch.optim.SGD(net.parameters(), 0.05, 0.9)
        for step in range(4):
            backward(net, optimizer, batch(step, 0))
            optimizer.step()
        self.assert_same_bits(*found)
        self.assert_near(found[0], net.state_dict())


class Numbers(Groups):
    def test_nan_in_synchronize_without_a_scaler(self):
        net = small_net()
        with self.wrap(net, adam(net), 0, 1) as optimizer:
            def spoil():
                backward(net, optimizer, batch(0, 0))
                net[2].bias.grad[0] = torch.nan

            spoil()
            optimizer.synchronize()
            self.assertRaisesRegex(gossamer.NumberError, "the gradient of a peer has NaN", optimizer.step)
            self.assert_same_bits(state_of(net), state_of(small_net()))
            spoil()
            self.assertRaisesRegex(gossamer.NumberError, "the gradient of 2.bias has NaN", optimizer.synchronize)

    def test_the_error_of_a_buffer_names_the_remedy(self):
        net, line = small_net(), "tensor tokens.*gossamer.torch.DistributedDataParallel"
        net.register_buffer("tokens", torch.tensor(0))
        with self.wrap(net, adam(net), 0, 1) as optimizer:
            net.tokens += 2**24
            self.assertRaisesRegex(gossamer.NumberError, line, optimizer.step)
        net.tokens += 2**24
        self.assertRaisesRegex(gossamer.NumberError, line, self.wrap, net, adam(net), 0, 1)

    def test_a_step_copies_the_parameters_once_and_the_gradients_there_and_back(self):
        net = nn.Linear(16, 8, bias=False)
        net.weight.data = net.weight.data.t().contiguous().t()  # which is staged as on a device
        with self.wrap(net, adam(net), 0, 1) as optimizer:
            net(batch(0, 0)[0]).sum().backward()
            with (mock.patch("torch.cat", wraps=torch.cat) as read,
                  mock.patch.object(staging.StagedTensors, "write_back", autospec=True) as write):
                optimizer.step()
        self.assertEqual((read.call_count, sum(any(call.args[0].addresses) for call in write.call_args_list)), (2, 1))


class Starts(Groups):
    def train(self, rank, steps, saved=None, config=None, world_size=2, joined=None):
        net = nn.Sequential(nn.BatchNorm1d(16), small_net())
        inner = adam(net)
        schedule = torch.optim.lr_scheduler.LambdaLR(inner, lambda step: (step + 1) / 10)
        if saved:
            net.load_state_dict(saved["net"])
            schedule.load_state_dict(saved["schedule"])
        with self.wrap(net, inner, rank, world_size, config, state=saved and saved["optimizer"]) as optimizer:
            if joined:
                joined.wait(LIMIT_S)
            optimizer.share(schedule)
            while optimizer.steps < steps:
                backward(net, optimizer, batch(optimizer.steps, rank))
                optimizer.step()
                schedule.step()
        return copy.deepcopy({"net": net.state_dict(), "optimizer": optimizer.state_dict(),
                              "schedule": schedule.state_dict()})

    def test_one_checkpoint_resumes_all_schedules(self):
        unbroken = self.results(lambda rank: self.train(rank, 4, world_size=3), 3)[0]
        saved = self.results(lambda rank: self.train(rank, 2, world_size=3), 3)[0]
        for steps, expected in (4, unbroken), (2, saved):
            joined = threading.Barrier(3)  # a peer without steps to make could leave while its state is under way
            found = self.results(lambda rank: self.train(rank, steps, None if rank else copy.deepcopy(saved),
                                                         world_size=3, joined=joined), 3)
            self.assert_same_bits(expected["net"], *(one["net"] for one in found))

    def test_diloco_resumes_from_each_peers_own_checkpoint(self):
        unbroken = self.results(lambda rank: self.train(rank, 6, config=DILOCO))
        saved = self.results(lambda rank: self.train(rank, 2, config=DILOCO))
        found = self.results(lambda rank: self.train(rank, 6, copy.deepcopy(saved[rank]), DILOCO))
        self.assert_same_bits(unbroken[0]["net"], found[0]["net"], found[1]["net"])
        found = self.results(lambda rank: self.train(rank, 6, None if rank else saved[0], DILOCO))
        self.assertEqual([one["schedule"]["last_epoch"] for one in found], [6, 6])
        self.assert_same_bits(found[0]["net"], found[1]["net"])

    def test_a_new_group_takes_the_objects_of_its_lowest_rank_and_keeps_its_buffers(self):
        shared = threading.Barrier(2)

        def train(rank):
            net, teacher = nn.Sequential(nn.BatchNorm1d(16), small_net()), small_net(seed=rank)
            with self.wrap(net, adam(net), rank) as optimizer:
                optimizer.share(teacher)
                shared.wait(LIMIT_S)  # share() has not waited for a step
                backward(net, optimizer, batch(0, rank))
                optimizer.step()
            return state_of(teacher), net[0].running_mean

        for teacher, mean in self.results(train):
            self.assert_same_bits(teacher, state_of(small_net()))
            self.assert_near(mean, 0.1 * joint([batch(0, 0), batch(0, 1)])[0].mean(0))

    def test_a_member_of_another_group_gives_up_joining(self):
        net, own_address, self.address = small_net(), self.address, free_address()
        self.enterContext(self.wrap(net, adam(net), 0, config={"server.start_clients": 1}))  # it never steps
        with self.assertRaisesRegex(gossamer.RunError, "in another group too.*DistributedDataParallel"):
            with gossamer.torch.data_parallel(net, adam(net), own_address, rank=0, world_size=1):
                self.wrap(net, adam(net), 1, config={"server.start_clients": 1, "client.server_timeout_s": 1})


if __name__ == "__main__":
    unittest.main()
