"""Machines of several ranks as peers, with PyTorch's DDP or FSDP2 inside."""

import contextlib
import io
import itertools
import os
import unittest
from multiprocessing import connection
from unittest import mock

import torch
from torch import distributed, nn
from torch.utils import data

import gossamer
from federations import LIMIT_S
from forked_peers import ForkedPeers, die
from groups import batch, free_address, joint, small_net

HAS_FSDP2 = torch.__version__ >= "2.6"
if HAS_FSDP2:
    from torch.distributed.fsdp import fully_shard
    from torch.distributed.tensor import Shard, distribute_tensor, init_device_mesh

EXAMPLES = data.TensorDataset(*batch(0, 0, size=44))  # three batches of 4 per rank, the last of 3
DILOCO = {"algorithm.name": "diloco", "client.local_steps": 4, "algorithm.diloco.fragments": 2,
          "algorithm.diloco.overlap_steps": 1}


def with_ddp(net):
    return nn.parallel.DistributedDataParallel(net)


def with_fsdp2(net):
    """The last layer has one row, so the second rank's shard of it is empty."""
    mesh = init_device_mesh("cpu", (distributed.get_world_size(),))
    fully_shard(net[0], mesh=mesh)
    return fully_shard(net, mesh=mesh)


def loss_of(net, examples):
    return nn.functional.mse_loss(net(examples[0]), examples[1])


def whole(net):
    return [(tensor.full_tensor() if hasattr(tensor, "full_tensor") else tensor).detach()
            for tensor in net.state_dict().values()]


def adam(net):
    optimizer = torch.optim.Adam(net.parameters(), lr=0.01)
    return optimizer, torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9)


def step(net, optimizer, schedule, examples):
    optimizer.zero_grad(set_to_none=True)
    loss_of(net, examples).backward()
    assert nn.utils.clip_grad_norm_(net.parameters(), 0.1) > 0.1
    optimizer.step()
    schedule.step()


def one_process(_):
    net = small_net()
    objects = adam(net)
    for epoch in range(2):
        samplers = [data.DistributedSampler(EXAMPLES, 4, rank) for rank in range(4)]
        for sampler in samplers:
            sampler.set_epoch(epoch)
        for batches in zip(*(data.DataLoader(EXAMPLES, 4, sampler=sampler) for sampler in samplers)):
            step(net, *objects, joint(batches))
    return whole(net)


class Machines(ForkedPeers):
    stores = itertools.count()

    def machine(self, function, number, *arguments, size=2):
        store = f"file://{self.top}/store{next(self.stores)}"

        def run(rank):
            os.environ.update(RANK=str(rank), WORLD_SIZE=str(size))  # as torchrun does
            distributed.init_process_group("gloo", store, rank=rank, world_size=size)
            distributed.barrier()
            return function(number, rank, *arguments)
        return [self.fork(run, rank) for rank in range(size)]

    def two_machines(self, function, *arguments):
        self.address = free_address()
        return [one.result() for one in self.machine(function, 0, *arguments) + self.machine(function, 1, *arguments)]

    def assert_refused(self, ranks, kind, text):
        for found, message in [one.outcome() for one in ranks]:
            self.assertEqual(found, kind, message)
            self.assertIn(text, message.partition("\n")[0])


class Inside:
    def train(self, machine, rank, dies_at=None, config=None, checkpoints=None, saves_at=None):
        net = self.inner(small_net(machine))
        objects = adam(net)
        saved = checkpoints and torch.load(io.BytesIO(checkpoints[2 * machine + rank]))
        with self.ddp(net, machine, *objects, config=config, checkpoint=saved, bucket_cap_mb=1e-4) as ddp:
            loader = gossamer.torch.DistributedLoader(data.DataLoader(EXAMPLES, 4, shuffle=True), ddp)
            for _ in loader.epochs(2):
                for examples in loader:
                    if ddp.steps == dies_at:
                        die()
                    step(ddp, *objects, examples)
                    if ddp.steps == saves_at:
                        torch.save(ddp.checkpoint(), stream := io.BytesIO())
                        return stream.getvalue()
        return whole(net)

    def test_two_machines_equal_one_process_also_after_a_kill_or_from_checkpoints(self):
        unbroken = self.two_machines(self.train)
        torch.testing.assert_close(unbroken[0], self.together(one_process, 1)[0], rtol=0, atol=1e-6)

        killed, survivors = self.machine(self.train, 0, 4), self.machine(self.train, 1)
        self.assertIn("killed", [one.outcome()[0] for one in killed])  # the slower rank may notice it first
        restarted = [one.result() for one in self.machine(self.train, 0) + survivors]

        checkpoints = self.two_machines(self.train, None, None, None, 2)
        self.assert_same_bits(*unbroken, *restarted, *self.two_machines(self.train, None, None, checkpoints))

    def test_a_machine_that_restarts_before_the_last_all_reduce_of_local_steps_has_the_same_model(self):
        config = {"algorithm.name": "diloco", "client.local_steps": 3}
        killed, survivors = self.machine(self.train, 0, 5, config), self.machine(self.train, 1, None, config)
        self.assertIn("killed", [one.outcome()[0] for one in killed])
        self.assert_same_bits(*(one.result() for one in self.machine(self.train, 0, None, config) + survivors))

    def test_machines_of_different_sizes_are_refused(self):
        machines = [self.machine(self.train, number, size=2 - number) for number in range(2)]
        ended = connection.wait([ranks[0].pipe for ranks in machines], LIMIT_S)  # the other waits for a fitting peer
        self.assert_refused(machines[machines[0][0].pipe not in ended], "ConfigError", "ranks per machine")

    def test_streaming_diloco_equals_peers_with_each_machines_batch(self):
        def train(machine, rank):
            net = small_net(machine) if rank is None else self.inner(small_net(machine))
            objects = adam(net)
            with self.ddp(net, machine, *objects, config=DILOCO | {"algorithm.diloco.fragments": 1}) as ddp:
                for number in range(7):
                    batches = [batch(number, 2 * machine + one) for one in range(2)]
                    step(ddp, *objects, joint(batches) if rank is None else batches[rank])
            return whole(net)
        found = self.two_machines(train)
        self.assert_same_bits(*found)
        self.assert_near(found[0], self.together(lambda machine: train(machine, None))[0])
        self.assert_same_bits(*self.two_machines(self.train, None, DILOCO))

    @unittest.skipUnless(hasattr(torch.amp, "GradScaler"), "GradScaler on the CPU needs PyTorch 2.3")
    def test_accumulation_and_an_overflow_at_one_rank(self):
        def train(machine, rank):
            net = small_net() if rank is None else self.inner(small_net())
            optimizer, scaler = adam(net)[0], torch.amp.GradScaler("cpu", init_scale=256)
            with contextlib.nullcontext(net) if rank is None else self.ddp(net, machine, optimizer, scaler) as ddp:
                for number in range(3):
                    optimizer.zero_grad()
                    for part in range(2):
                        batches = [batch(2 * number + part, one) for one in range(4)]
                        with contextlib.nullcontext() if part or rank is None else ddp.no_sync():
                            loss = loss_of(ddp, joint(batches) if rank is None else batches[2 * machine + rank])
                            scaler.scale(loss * (1e38 if number == machine == 1 and rank != 0 else 1)).backward()
                    scaler.step(optimizer)
                    scaler.update()
            self.assertEqual(scaler.get_scale(), 128)
            return whole(net)
        found = self.two_machines(train)
        self.assert_same_bits(*found)
        self.assert_near(found[0], self.fork(train, 1, None).result())


class DdpInside(Inside, Machines):
    inner = staticmethod(with_ddp)

    def test_buffers_become_those_of_the_first_rank_of_the_lowest_machine(self):
        def train(machine, rank):
            net = nn.BatchNorm1d(1, momentum=1)
            with self.ddp(with_ddp(net), machine) as ddp:
                ddp(torch.full((2, 1), 1.0 + 2 * machine + rank)).sum().backward()
            return net.running_mean.item()
        self.assertEqual(self.two_machines(train), [1] * 4)

    def test_gradients_return_in_one_broadcast_whose_senders_death_ends_the_other_rank(self):
        def train(machine, rank):
            with self.ddp(with_ddp(small_net()), machine, count=1) as ddp:
                with mock.patch.object(distributed, "broadcast", wraps=distributed.broadcast) as broadcast:
                    loss_of(ddp, batch(0, rank)).backward()
                    self.assertEqual([call.kwargs["group"] for call in broadcast.call_args_list],
                                     [ddp.module.process_group])
                    broadcast.side_effect = None if rank else lambda *_, **__: die()
                    loss_of(ddp, batch(1, rank)).backward()
        first, second = self.machine(train, 0)
        self.assertEqual(first.outcome(), ("killed", None))
        self.assert_refused([second], "RunError", "another rank of this machine has failed")

    def test_mistakes_are_refused_at_all_ranks(self):
        def run(_, rank):
            net, found = with_ddp(small_net()), []

            def inner_no_sync():
                with self.ddp(net, 0, count=1) as ddp, net.no_sync():
                    loss_of(ddp, batch(0, rank)).backward()

            def own_weights():
                with self.ddp(net, 0, count=1) as ddp:
                    ddp.weight = 1 + rank
                    loss_of(ddp, batch(0, rank)).backward()

            for text, mistake in {
                "the number of machines": lambda: self.ddp(net, None), "count machines": lambda: self.ddp(net, rank),
                "tensor 1.weight": lambda: self.ddp(nn.Sequential(net, nn.Linear(1, 1)), 0),
                "no.such": lambda: self.ddp(net, 0, config={"no.such": 1}),
                "no_sync": inner_no_sync, "ddp.weight": own_weights,
            }.items():
                with self.assertRaisesRegex(gossamer.Error, text):
                    mistake()
                found.append(text)
            return len(found)
        self.assertEqual([one.result() for one in self.machine(run, 0)], [6, 6])

    def test_an_exception_at_one_rank_ends_the_wait_of_the_other(self):
        def train(machine, rank):
            with self.assertRaisesRegex(*[(gossamer.RunError, "another rank"), (KeyError, "own")][rank]):
                with self.ddp(net := with_ddp(small_net()), 0, *(objects := adam(net)), count=1, config=DILOCO) as ddp:
                    step(ddp, *objects, batch(0, rank))
                    if rank:
                        raise KeyError("own")
            distributed.barrier()  # both processes live
            return True
        self.assertEqual([one.result() for one in self.machine(train, 0)], [True] * 2)


@unittest.skipUnless(HAS_FSDP2, "fully_shard() needs PyTorch 2.6")
class Fsdp2Inside(Inside, Machines):
    inner = staticmethod(with_fsdp2)

    def test_other_dtensors_and_another_ranks_checkpoint_are_refused(self):
        def run(_, rank):
            net = small_net()
            mesh = init_device_mesh("cpu", (2,))
            net[0].weight = nn.Parameter(distribute_tensor(net[0].weight.data, mesh, [Shard(0)]))
            with self.assertRaisesRegex(gossamer.UsageError, "tensor 0.weight: .* no other DTensor"):
                self.ddp(net, 0)
            with self.ddp(net := with_fsdp2(small_net()), 0, count=1) as ddp:
                checkpoints = [None, None]
                distributed.all_gather_object(checkpoints, ddp.checkpoint())
            distributed.barrier()
            self.ddp(net, 0, count=1, checkpoint=checkpoints[1 - rank])
        self.assert_refused(self.machine(run, 0), "UsageError", "each rank saves and loads its own")


if __name__ == "__main__":
    unittest.main()
