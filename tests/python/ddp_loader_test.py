"""DistributedLoader: the batches of DistributedSampler, and each of them once whoever is lost."""

import copy
import itertools
import random
import unittest

import torch
from torch import nn
from torch.utils import data

import gossamer
from ddp_loop_shapes import prefetched
from forked_peers import FORK, ForkedPeers, die
from gossamer.peer import ABSENT, COUNTED, WITHOUT_WEIGHT
from gossamer.torch.position import Position
from groups import free_address


class Counts(nn.Module):
    """The gradient of each example is a 1 at its own place."""

    def __init__(self, examples):
        super().__init__()
        self.values = nn.Parameter(torch.zeros(examples))

    def forward(self, indices):
        return self.values[indices].sum()


class Batches(ForkedPeers):
    def test_with_all_ranks_they_are_those_of_distributed_sampler(self):
        def loader_of(rank, shuffle, drops):
            sampler = data.DistributedSampler(range(17), 3, rank, shuffle, seed=5, drop_last=drops)
            return data.DataLoader(range(17), 2, sampler=sampler, drop_last=drops)

        def train(rank, *case):
            with self.ddp(Counts(17), rank, count=3) as ddp:
                loader, found = gossamer.torch.DistributedLoader(loader_of(rank, *case), ddp), []
                next(iter(loader))  # a look at a batch changes nothing
                for epoch in loader.epochs(2):
                    for indices in loader:
                        ddp(indices).backward()
                        found.append((epoch, len(loader), indices.tolist()))
                        if rank == 1:
                            next(iter(loader), None)
                    if rank == 0:  # nor does a whole pass without training
                        self.assertEqual(len(list(loader)), len(loader))
            return found

        for case in (True, False), (False, True):
            for rank, found in enumerate(self.together(lambda rank: train(rank, *case), 3)):
                loader, expected = loader_of(rank, *case), []
                for epoch in range(2):
                    loader.sampler.set_epoch(epoch)
                    expected += [(epoch, len(loader), indices.tolist()) for indices in loader]
                self.assertEqual(found, expected)

    def trained(self, rank, dies_at=None, before=lambda ddp: None, ahead=0, **named):
        net = Counts(36)
        with self.ddp(net, rank, count=3) as ddp:
            loader = gossamer.torch.DistributedLoader(data.DataLoader(range(36), 2, shuffle=True), ddp, **named)
            found = []
            for epoch in loader.epochs(3):
                for indices in prefetched(loader, ahead):
                    if ddp.steps == dies_at:
                        die()
                    before(ddp)
                    net.zero_grad()
                    ddp(indices).backward()
                    found.append((epoch, net.values.grad.nonzero().flatten().tolist()))
        return found

    def test_the_share_of_a_lost_peer_goes_to_the_others_until_it_is_back(self):
        missed, is_back = FORK.Event(), FORK.Event()

        def wait_for_restart(ddp):
            if ddp.steps == 9:
                missed.set()
                is_back.wait()

        def restart():
            missed.wait()
            wait = gossamer.peer.Peer.wait

            def announcing(peer):  # once it has had time to ask for its admission
                news = wait(peer, 0.3)
                is_back.set()
                return news if news.event != gossamer.peer.WAITS else wait(peer)
            gossamer.peer.Peer.wait = announcing
            return self.trained(1)

        peers = [self.fork(self.trained, 0, None, wait_for_restart), self.fork(self.trained, 1, 2),
                 self.fork(self.trained, 2), self.fork(restart)]
        steps, later = peers[0].result(), peers[3].result()
        for epoch in range(3):
            self.assertEqual(sorted(index for at, indices in steps if at == epoch for index in indices), [*range(36)])
        self.assertEqual(sum(at == 0 for at, _ in steps), 8)
        self.assertEqual(later, steps[-len(later):])
        self.assertEqual(len(later[1][1]), 6)

    def test_what_a_lost_peer_has_prefetched_goes_to_the_others_who_warn_of_the_longer_epoch(self):
        def train(rank, ahead, dies_at):
            with self.assertLogs("gossamer", "WARNING") as logs:
                steps = self.trained(rank, dies_at if rank == 1 else None, ahead=ahead)
            self.assertEqual(sum("fixed_length=True" in line for line in logs.output), 1)
            return steps

        for case in (1, 0), (1, 2), (2, 1):
            self.address = free_address()
            steps = [self.fork(train, rank, *case) for rank in range(3)][0].result()
            for epoch in range(3):
                self.assertEqual(sorted(index for at, some in steps if at == epoch for index in some), [*range(36)])

    def test_with_local_steps_a_prefetching_newcomer_finds_its_batches_and_the_end_of_the_epoch(self):
        def train(rank, dies_at=None):
            net, found = Counts(12), []
            optimizer = torch.optim.SGD(net.parameters(), 1)
            schedule = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)
            config = {"algorithm.name": "local_sgd", "client.local_steps": 3}
            with self.ddp(net, rank, optimizer, schedule, config=config) as ddp:
                loader = gossamer.torch.DistributedLoader(data.DataLoader(range(12)), ddp, fixed_length=True)
                for epoch in loader.epochs(2):
                    for indices in prefetched(loader, 1):
                        if ddp.steps == dies_at:
                            die()
                        found.append((ddp.steps, epoch, schedule.get_last_lr(), indices.item()))
                        ddp(indices).backward()
                        optimizer.step()
                    schedule.step()
            return found

        for dies_at in 1, 4:
            first, survivor = self.fork(train, 0, dies_at), self.fork(train, 1)
            self.assertEqual(first.outcome()[0], "killed")
            own, other = self.fork(train, 0).result(), survivor.result()[dies_at + 1:]
            self.assertEqual([one[:3] for one in own], [one[:3] for one in other])
            self.assertEqual([one for one in own[1:] if one in other], [])

    def test_a_restart_in_the_short_last_step_of_an_epoch(self):
        def by_pass(loader, period):
            for index, indices in enumerate(prefetched(loader, 1), loader.position):
                yield index, indices, (index + 1) % period == 0 or index == 5

        def by_chunk(loader, period):
            batches = enumerate(loader, loader.position)
            while chunk := list(itertools.islice(batches, period)):
                yield from ((*one, one is chunk[-1]) for one in chunk)

        def train(rank, passes, period, dies_at=None):
            net = Counts(12)
            with self.ddp(net, rank, optimizer := torch.optim.SGD(net.parameters(), 1)) as ddp:
                loader = gossamer.torch.DistributedLoader(data.DataLoader(range(12)), ddp, fixed_length=True)
                for epoch in loader.epochs(3):
                    for index, indices, steps in passes(loader, period):
                        if (epoch, index) == dies_at:
                            die()
                        ddp.require_backward_grad_sync = steps
                        ddp(indices).backward()
                        if steps:
                            optimizer.step()
                            optimizer.zero_grad()
            return net.values.tolist()

        # After a lost chunk, 9 and 11 count alone. 8 and 10 move into the last epoch, which drops 10 and 11.
        for *case, last in (by_pass, 4, [-1.5] * 4), (by_pass, 6, [-1.5] * 4), (by_chunk, 4, [-1.5, -2, -1, -1.5]):
            self.address = free_address()
            first, survivor = self.fork(train, 0, *case, (1, 5)), self.fork(train, 1, *case)
            self.assertEqual(first.outcome()[0], "killed")
            self.assertEqual([self.fork(train, 0, *case).result(), survivor.result()], [[-1.5] * 8 + last] * 2, case)

    def test_checkpoints_at_the_end_of_an_epoch_with_a_shorter_or_longer_second_loader(self):
        def train(other, period, checkpoint=None):
            net, found, saved = Counts(6), [], []
            with self.ddp(net, 0, optimizer := torch.optim.SGD(net.parameters(), 1), count=1,
                          checkpoint=checkpoint) as ddp:
                first, second = (gossamer.torch.DistributedLoader(data.DataLoader(range(size), shuffle=True), ddp)
                                 for size in (4, other))
                for epoch in first.epochs(2):
                    for index, pair in enumerate(zip(first, second), first.position):
                        ddp(torch.cat(pair)).backward()
                        if index % period == 0:
                            optimizer.step()
                        found.append(torch.cat(pair).tolist())
                        if period == 1 and index == min(4, other) - 1:
                            saved.append((len(found), copy.deepcopy(ddp.checkpoint())))
                    found.append(epoch)
                    saved.append((len(found), copy.deepcopy(ddp.checkpoint())))
            return found, saved

        def check():
            for case in (3, 1), (6, 1), (4, 2):
                found, saved = train(*case)
                for done, checkpoint in saved[:2]:
                    self.address = free_address()
                    self.assertEqual(train(*case, checkpoint)[0], found[done:], (case, done))
        self.fork(check).result()

    def test_a_look_before_the_epochs_gets_all_data_wherever_the_loop_resumes(self):
        def train(ahead, fixed_length, checkpoint=None):
            self.address, found, saved = free_address(), [], []
            with self.ddp(Counts(4), 0, count=1, checkpoint=checkpoint) as ddp:
                loader = gossamer.torch.DistributedLoader(data.DataLoader(range(4), shuffle=True), ddp, 0, fixed_length)
                next(iter(loader))
                self.assertEqual(sorted(map(int, loader)), [0, 1, 2, 3], ddp.steps)
                for epoch in loader.epochs(2):
                    for indices in prefetched(loader, ahead):
                        ddp(indices).backward()
                        found.append(indices.tolist())
                        saved.append((len(found), copy.deepcopy(ddp.checkpoint())))
                    found.append(epoch)
            return found, saved

        def check():
            for case in (0, False), (0, True), (1, False):
                found, saved = train(*case)
                for done, checkpoint in saved[4:7] if case[0] else saved:
                    self.assertEqual(train(*case, checkpoint)[0], found[done:], (case, done))
        self.fork(check).result()

    def test_a_newcomer_counts_from_its_epoch_though_gradients_were_carried_into_it(self):
        def train(rank, dies_in=None):
            with self.ddp(Counts(6), rank) as ddp:
                loader = gossamer.torch.DistributedLoader(data.DataLoader(range(6)), ddp, fixed_length=True)
                for epoch in loader.epochs(3):
                    if epoch == dies_in:
                        die()
                    for index, indices in enumerate(loader, loader.position):
                        ddp.require_backward_grad_sync = index % 2 == 1
                        ddp(indices).backward()
                return ddp.steps, ddp.members
        first, survivor = self.fork(train, 0, 1), self.fork(train, 1)
        self.assertEqual(first.outcome()[0], "killed")
        self.assertEqual([self.fork(train, 0).result(), survivor.result()], [(3, [0, 1])] * 2)

    def test_a_new_loader_for_each_epoch_goes_on_with_the_groups_epochs(self):
        def train():
            with self.ddp(Counts(8), 0, count=1) as ddp:
                for epoch, size in enumerate([2, 2, 4]):
                    plain = data.DataLoader(range(8), size, sampler=data.DistributedSampler(range(8), 1, 0))
                    loader = gossamer.torch.DistributedLoader(plain, ddp)
                    loader.batch_sampler.sampler.set_epoch(epoch)
                    self.assertEqual(loader.epoch, epoch)
                    for indices, expected in zip(loader, plain, strict=True):
                        self.assertEqual(indices.tolist(), expected.tolist())
                        ddp(indices).backward()
        self.fork(train).result()

    def test_with_a_fixed_length_the_data_run_on(self):
        peers = [self.fork(lambda r: self.trained(r, 2 if r == 1 else None, fixed_length=True), r) for r in range(3)]
        steps = peers[0].result()
        self.assertEqual([epoch for epoch, _ in steps], [0] * 6 + [1] * 6 + [2] * 6)
        for first, last in (0, 8), (8, 17):
            self.assertEqual(sorted(index for _, indices in steps[first:last] for index in indices), [*range(36)])

    def test_a_restarted_loop_that_begins_at_the_first_epoch_is_refused(self):
        def train(rank, dies_in):
            with self.ddp(Counts(4), rank) as ddp:
                loader = gossamer.torch.DistributedLoader(data.DataLoader(range(4), num_workers=rank), ddp)
                for epoch in range(3):
                    for indices in loader:
                        if epoch == dies_in:
                            die()
                        ddp(indices).backward()
        first, survivor = self.fork(train, 0, 1), self.fork(train, 1, None)
        self.assertEqual(first.outcome()[0], "killed")
        self.assertIn("the group is in epoch 1, and this peer's loop has not", self.fork(train, 0, None).outcome()[1])
        survivor.result()

    def test_a_loop_that_resumes_by_itself_gets_the_batches_of_the_remaining_epochs(self):
        def train(rank, epochs, skipped=0, steps=0, fixed_length=False, dies_in=None):
            with self.ddp(Counts(8), rank, steps=steps) as ddp:
                loader = gossamer.torch.DistributedLoader(data.DataLoader(range(8), 2, shuffle=True), ddp,
                                                          fixed_length=fixed_length)
                found = []
                for epoch in loader.epochs(*epochs):
                    if epoch == dies_in:
                        die()
                    for indices in loader if epoch >= skipped else []:
                        ddp(indices).backward()
                        found.append((epoch, indices.tolist()))
            return found

        def results(*arguments):
            self.address = free_address()
            return self.together(lambda rank: train(rank, *arguments))

        expected = [found[4:] for found in results([4])]
        for case in ([2, 4],), ([2, 4], 0, 4), ([2, 4], 0, 4, True), ([4], 2):
            self.assertEqual(results(*case), expected, case)
        with self.assertRaisesRegex(AssertionError, r"UsageError: the group resumes at step 4.*epochs\(start, 4\)"):
            results([4], 0, 4)

        self.address = free_address()
        first, survivor = self.fork(train, 0, [2, 4], 0, 4, False, 3), self.fork(train, 1, [2, 4], 0, 4)
        self.assertEqual(first.outcome()[0], "killed")
        self.assertEqual({epoch for epoch, _ in self.fork(train, 0, [2, 4], 0, 4).result()}, {3})
        survivor.result()

    def test_other_samplers_are_refused(self):
        def train():
            with self.ddp(Counts(4), 0, count=1) as ddp:
                for named in ({"sampler": data.WeightedRandomSampler([1] * 4, 4)}, {"batch_sampler": [[0]]}):
                    with self.assertRaisesRegex(gossamer.UsageError, "expected batch_size"):
                        gossamer.torch.DistributedLoader(data.DataLoader(range(4), **named), ddp)
        self.fork(train).result()


class Positions(unittest.TestCase):
    def test_each_batch_counts_once_whoever_is_lost_or_joins(self):
        for seed in range(300):
            draw = random.Random(seed)
            ranks, length = draw.randint(1, 5), draw.randint(1, 6)
            position, counted = Position(list(range(ranks)), end=ranks * length), []
            while position.has_row(0, length):
                while position.has_row(position.rows, length) and (not position.rows or draw.random() < 0.4):
                    position.rows += 1
                parts = [draw.choice([ABSENT, WITHOUT_WEIGHT, COUNTED, COUNTED]) for _ in range(ranks)]
                parts[draw.randrange(ranks)] = COUNTED
                counted += [position.batch(row, rank) for row in range(position.rows) for rank in range(ranks)
                            if parts[rank] == COUNTED]
                position.settle(bytes(parts))
            self.assertEqual(sorted(number for number in counted if number is not None), [*range(ranks * length)])


if __name__ == "__main__":
    unittest.main()
