"""Data-parallel peers on threads and in processes."""

import concurrent.futures
import copy
import itertools
import os
import socket

import torch
from torch import nn

import gossamer
from federations import LIMIT_S, Federations

torch.set_num_threads(1)

PATIENT = {"server.client_timeout_s": 200}
_hosts = itertools.count(1)


def free_address():
    """On a loopback address of this process, and below the ports that the system gives out."""
    host = f"127.{1 + os.getpid() // 256 % 250}.{os.getpid() % 256}.{next(_hosts) % 250 + 2}"
    for port in range(15555, 15655):
        with socket.socket() as probe:
            try:
                probe.bind((host, port))
                return f"tcp://{host}:{port}"
            except OSError:
                continue
    raise OSError(f"no free port at {host}")


def small_net(seed=0):
    """Its weights need no global generator, which threads would share."""
    net = nn.Sequential(nn.Linear(16, 32), nn.Tanh(), nn.Linear(32, 1))
    generator = torch.Generator().manual_seed(seed)
    for parameter in net.parameters():
        parameter.data = torch.randn(parameter.shape, generator=generator) / 4
    return net


def batch(step, rank, size=8):
    inputs = torch.randn(size, 16, generator=torch.Generator().manual_seed(100 * step + rank))
    return inputs, inputs[:, :4].sum(1, keepdim=True) / 2


def joint(batches):
    return tuple(torch.cat(parts) for parts in zip(*batches))


def backward(net, optimizer, examples):
    optimizer.zero_grad(set_to_none=True)
    dtype = next(net.parameters()).dtype
    loss = nn.functional.mse_loss(net(examples[0].to(dtype)).float(), examples[1])
    loss.backward()
    return loss


def state_of(net):
    return copy.deepcopy(net.state_dict())


class Groups(Federations):
    def setUp(self):
        super().setUp()
        self.address = free_address()

    def wrap(self, net, optimizer, rank, world_size=2, config=None, **named):
        return gossamer.torch.data_parallel(net, optimizer, self.address, [PATIENT, config], rank=rank,
                                            world_size=world_size, **named)

    def futures(self, train, ranks=2):
        """Runs train(rank) on a thread per rank, to the end."""
        futures = [self.in_thread(train, rank) for rank in range(ranks)]
        self.assertFalse(concurrent.futures.wait(futures, LIMIT_S).not_done)
        self.address = free_address()
        return futures

    def results(self, train, ranks=2):
        return [future.result() for future in self.futures(train, ranks)]

    def assert_same_bits(self, *states):
        for other in states[1:]:
            torch.testing.assert_close(other, states[0], rtol=0, atol=0)

    def assert_near(self, state, expected):
        torch.testing.assert_close(state, expected, rtol=0, atol=2e-6)

    def assert_compress(self, configs):
        """With each configuration three peers agree, and go roughly the way of exact sums."""
        def train(rank, config):
            net = small_net()
            with self.wrap(net, torch.optim.SGD(net.parameters(), lr=0.02), rank, 3, config) as optimizer:
                for step in range(4):
                    optimizer.step(loss=backward(net, optimizer, batch(step, rank)))
            return state_of(net)

        def change_with(config):
            found = self.results(lambda rank: train(rank, config | {"compression.min_size": 64}), 3)
            self.assert_same_bits(*found)
            return (found[0]["0.weight"] - small_net()[0].weight.data).flatten()

        exact = change_with({})
        for config in configs:
            with self.subTest(config):
                change = change_with(config)
                self.assertGreater((change - exact).abs().max(), 1e-7)
                self.assertGreater(nn.functional.cosine_similarity(change, exact, 0), 0.1)
