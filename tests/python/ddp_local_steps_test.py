"""DistributedDataParallel with local steps, against the released DiLoCo and against the rule of streaming DiLoCo."""

import unittest

import torch
from torch.utils import data

import gossamer
from forked_peers import ForkedPeers, die
from groups import backward, batch, small_net, state_of

DILOCO = {"algorithm.name": "diloco", "client.local_steps": 4, "server.lr": 0.7}
STREAMING = DILOCO | {"algorithm.diloco.fragments": 2, "algorithm.diloco.overlap_steps": 1}


def adam(net):
    return torch.optim.Adam(net.parameters(), lr=0.01)


class LocalSteps(ForkedPeers):
    def trained(self, rank, config, steps, dies_at=None, saved=None):
        net = small_net(rank)
        optimizer = adam(net)
        schedule = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9)
        with self.ddp(net, rank, optimizer, schedule, config=config, checkpoint=saved) as ddp:
            while (step := ddp.steps) < steps:
                if step == dies_at:
                    die()
                self.assertEqual(schedule.last_epoch, step)
                backward(ddp, optimizer, batch(step, rank))
                optimizer.step()
                schedule.step()
            own = state_of(net)
            ddp.synchronize()
            torch.save(ddp.checkpoint(), self.top / f"{rank}.{steps}")
        return own, state_of(net)

    def test_one_fragment_without_overlap_has_the_bits_of_data_parallel(self):
        def released(rank):
            net = small_net(rank)
            with self.wrap(net, adam(net), rank, config=DILOCO) as optimizer:
                schedule = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9)
                for step in range(10):
                    backward(net, optimizer, batch(step, rank))
                    optimizer.step()
                    schedule.step()
                optimizer.synchronize()
            return state_of(net)
        found = self.together(lambda rank: self.trained(rank, DILOCO, 10)[1])
        self.assert_same_bits(*found, *self.together(released))

    def test_streaming_follows_its_rule(self):
        def by_rule():
            nets = [small_net(0), small_net(0)]
            optimizers = [adam(net) for net in nets]
            schedules = [torch.optim.lr_scheduler.ExponentialLR(one, 0.9) for one in optimizers]
            fragments = [["0.weight"], ["0.bias", "2.weight", "2.bias"]]
            common = state_of(nets[0])
            moments, changes = dict.fromkeys(common, 0), {}
            for step in range(1, 12):
                for rank, (net, optimizer, schedule) in enumerate(zip(nets, optimizers, schedules)):
                    backward(net, optimizer, batch(step - 1, rank))
                    optimizer.step()
                    schedule.step()
                for name in list(changes):
                    change = changes.pop(name)
                    moments[name] = 0.9 * moments[name] + change
                    common[name] = common[name] - 0.7 * (change + 0.9 * moments[name])
                    for net in nets:
                        net.state_dict()[name].lerp_(common[name], 0.5)
                for name in fragments[(step // 2 - 1) % 2] if step % 2 == 0 else ():
                    changes[name] = sum(common[name] - net.state_dict()[name] for net in nets) / 2
            return [state_of(net) for net in nets]

        found = self.together(lambda rank: self.trained(rank, STREAMING, 11))
        for (own, _), expected in zip(found, self.fork(by_rule).result()):
            self.assert_near(own, expected)
        self.assert_same_bits(found[0][1], found[1][1])

    def test_a_restarted_peer_ends_with_the_model_of_its_group(self):
        for config, dies_at in (DILOCO, 5), (STREAMING, 5), (STREAMING | {"compression.up": "int8"}, 4), (DILOCO, 13):
            with self.subTest(config=config, dies_at=dies_at):
                first = self.fork(self.trained, 0, config, 14, dies_at)
                survivor = self.fork(self.trained, 1, config, 14)
                self.assertEqual(first.outcome()[0], "killed")
                self.assert_same_bits(self.fork(self.trained, 0, config, 14).result()[1], survivor.result()[1])

    def test_a_peer_that_restarts_before_the_last_all_reduce_keeps_its_result(self):
        first, survivor = self.fork(self.trained, 0, DILOCO, 8, 7), self.fork(self.trained, 1, DILOCO, 8)
        self.assertEqual(first.outcome()[0], "killed")
        self.assert_same_bits(self.fork(self.trained, 0, DILOCO, 8).result()[1], survivor.result()[1])

    def test_a_scheduler_that_is_shared_later_has_one_rate_at_all_peers_also_after_one_checkpoint(self):
        def train(rank, steps, saved=None):
            net, config = small_net(), {"algorithm.name": "local_sgd", "client.local_steps": 2}
            optimizer = torch.optim.SGD(net.parameters(), 0.1)
            with self.ddp(net, rank, optimizer, config=config, checkpoint=saved) as ddp:
                ddp.share(schedule := torch.optim.lr_scheduler.LinearLR(optimizer, 0.1, total_iters=9))
                while ddp.steps < steps:
                    backward(ddp, optimizer, batch(ddp.steps, rank))
                    optimizer.step()
                    schedule.step()
                self.assertAlmostEqual(optimizer.param_groups[0]["lr"], 0.01 * (1 + steps))
                return ddp.checkpoint()
        saved = self.together(lambda rank: train(rank, 2))[0]
        self.together(lambda rank: train(rank, 6, None if rank else saved))

    def test_synchronize_at_one_peer_alone_is_refused(self):
        def train(rank):
            net = small_net()
            optimizer = adam(net)
            with self.ddp(net, rank, optimizer, count=3, config=DILOCO) as ddp:
                for step in range(4):
                    if (rank, step) == (2, 2):
                        with self.assertLogs("gossamer", "WARNING") as logs:
                            ddp.checkpoint()
                        self.assertIn("holds a model of its own", logs.output[0])
                        ddp.synchronize()
                    backward(ddp, optimizer, batch(step, rank))
                    optimizer.step()
            return state_of(net)
        peers = [self.fork(train, rank) for rank in range(3)]
        self.assertRegex(peers[2].outcome()[1], "all-reduce = 2 here, 4 at peer 0; .* at the same step at all peers")
        self.assert_same_bits(peers[0].result(), peers[1].result())

    def test_each_peer_resumes_from_its_own_checkpoint(self):
        self.together(lambda rank: self.trained(rank, DILOCO, 4))
        resumed = self.together(lambda rank: self.trained(rank, DILOCO, 9, saved=torch.load(self.top / f"{rank}.4"))[1])
        self.assert_same_bits(*resumed, *self.together(lambda rank: self.trained(rank, DILOCO, 9)[1]))

    def test_a_loader_keeps_the_steps_of_a_restarted_peer_equal(self):
        def train(rank, config, dies_at=None):
            net = small_net()
            optimizer = adam(net)
            with self.ddp(net, rank, optimizer, config=config) as ddp:
                loader = gossamer.torch.DistributedLoader(data.DataLoader(data.TensorDataset(*batch(0, 0, 28)), 2), ddp)
                for _ in loader.epochs(3):
                    for examples in loader:
                        if ddp.steps == dies_at:
                            die()
                        backward(ddp, optimizer, examples)
                        optimizer.step()
            return ddp.steps, state_of(net)

        for config, dies_at in (DILOCO, 5), (DILOCO, 9), (STREAMING, 3), (STREAMING, 6):
            with self.subTest(config=config, dies_at=dies_at):
                first, survivor = self.fork(train, 0, config, dies_at), self.fork(train, 1, config)
                self.assertEqual(first.outcome()[0], "killed")
                (steps, model), (others, other) = self.fork(train, 0, config).result(), survivor.result()
                self.assertEqual(steps, others)
                self.assertGreaterEqual(steps, 21)
                self.assert_same_bits(model, other)


if __name__ == "__main__":
    unittest.main()
