"""Gradients that are not finite, with compression in DistributedDataParallel."""

import math
import unittest

import torch
from torch import nn

from forked_peers import ForkedPeers
from groups import free_address

SHAPE = (16, 16)
TOP_K = {"compression.up": "top_k", "compression.top_k.density": 0.2}


class Given(nn.Module):
    """Its arguments become its gradients."""

    def __init__(self):
        super().__init__()
        self.a, self.b = nn.Parameter(torch.zeros(SHAPE)), nn.Parameter(torch.zeros(SHAPE))

    def forward(self, a, b):
        return (self.a * a).sum() + (self.b * b).sum()


def drawn(step, rank):
    return torch.randn(2, *SHAPE, generator=torch.Generator().manual_seed(10 * step + rank))


def overflowing(gradients):
    gradients[0, 3, 3] = math.inf
    return gradients


class Overflows(ForkedPeers):
    compressors = ["int8", "powersgd"]

    def means(self, configs, steps, count=2):
        """Returns per configuration the mean gradients [step, tensor, ...] of steps(rank), equal at all peers."""
        def train(rank, address, config):
            self.address, net, found = address, Given(), []
            with self.ddp(net, rank, count=count, config={"compression.min_size": 0} | config) as ddp:
                for gradients in steps(rank):
                    net.zero_grad(set_to_none=True)
                    ddp(*gradients).backward()
                    found.append(torch.stack([net.a.grad, net.b.grad]))
            return torch.stack(found)
        groups = [[self.fork(train, rank, address, config) for rank in range(count)]
                  for config in configs for address in [free_address()]]
        results = [[peer.result() for peer in group] for group in groups]
        for group in results:
            torch.testing.assert_close(group[0], group[-1], rtol=0, atol=0, equal_nan=True)
        return [group[0] for group in results]

    def test_a_lasting_overflow_counts_as_zeros_for_the_other_tensors(self):
        def steps(rank, overflows):
            for step in range(7):
                gradients = drawn(step, rank) * (step > 0)  # so the first overflow has no residual to keep
                if step < 5:
                    gradients[0] = 0
                yield overflowing(gradients) if overflows and rank and step < 5 else gradients

        configs = [{"compression.up": name} for name in self.compressors]
        found, expected = (self.means(configs, lambda rank: steps(rank, overflows)) for overflows in (True, False))
        for config, means, clean in zip(configs, found, expected):
            with self.subTest(config):
                self.assertTrue(means[:5, 0].isnan().all())
                self.assert_same_bits(means[:, 1], clean[:, 1])
                self.assert_same_bits(means[5:], clean[5:])
                self.assertTrue(means[:5, 1].any() and means[5:, 0].any())

    def test_residuals_deliver_each_gradient_once_beside_a_lasting_overflow(self):
        def steps(rank):
            return [overflowing(drawn(step, rank) * (1 <= step <= 3)) for step in range(20)]
        configs = [TOP_K | {"compression.all_reduce": form} for form in ("gather", "reduce_scatter")]
        for means in self.means(configs, steps, 3):
            self.assert_near(means[:, 1].sum(0), sum(sum(steps(rank))[1] for rank in range(3)) / 3)

    def test_a_single_overflow_leaves_no_trace_of_its_large_gradients(self):
        def steps(rank):
            return [drawn(0, rank), overflowing(drawn(1, rank) * 1e30) if rank else drawn(1, rank), drawn(2, rank)]
        configs = [TOP_K, *({"compression.up": name} for name in self.compressors)]
        found = self.means(configs, steps)
        self.assert_same_bits(found[0][::2], self.means([TOP_K], lambda rank: steps(rank)[::2])[0])
        for config, means in zip(configs, found):
            self.assertLess(means[2].abs().max(), 1e4, config)


if __name__ == "__main__":
    unittest.main()
