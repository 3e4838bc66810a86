"""DistributedDataParallel on a device: the values, and the transfers between it and the host."""

import collections
import unittest

import torch
from torch import nn

from forked_peers import ForkedPeers
from groups import batch, free_address, small_net

STEPS = 4  # that are counted, after as many others


@unittest.skipUnless(hasattr(torch._C, "_acc"), "the stand-in for a GPU needs a current PyTorch")
class Transfers(ForkedPeers):
    def train(self, rank, on_device, config):
        """Returns the model, and the transfers per step, with their bytes in models."""
        import stand_in_device  # it changes PyTorch for its whole process, so only forks import it
        device = stand_in_device.DEVICE if on_device else "cpu"
        torch.manual_seed(rank)
        net = nn.Sequential(nn.BatchNorm1d(16), nn.Linear(16, 128), *(nn.Linear(128, 128) for _ in range(6)),
                            nn.Linear(128, 16), small_net(rank)).to(device)
        batches = [[part.to(device) for part in batch(step, rank)] for step in range(2 * STEPS)]
        optimizer = torch.optim.Adam(net.parameters(), foreach=False)
        with self.ddp(net, rank, optimizer, config=config, bucket_cap_mb=0.25) as ddp:
            for inputs, targets in batches:
                if ddp.steps == STEPS:
                    before = stand_in_device.counts.copy()
                optimizer.zero_grad()
                nn.functional.mse_loss(ddp(inputs), targets).backward()
                nn.utils.clip_grad_norm_(net.parameters(), 0.1, foreach=False)
                optimizer.step()
            counts = stand_in_device.counts - before
        size = sum(4 * tensor.numel() for tensor in net.parameters())
        per_step = {key: count / STEPS / (size if key.endswith("bytes") else 1) for key, count in counts.items()}
        return {name: tensor.cpu() for name, tensor in net.state_dict().items()}, collections.Counter(per_step)

    def assert_transfers(self, config, to_host, to_device):
        """The model must be that of the CPU. Returns the transfers of rank 1, which also takes the buffers."""
        found = []
        for on_device in (False, True):
            self.address = free_address()
            found += self.together(lambda rank: self.train(rank, on_device, config))
        self.assert_same_bits(*(model for model, _ in found))
        for _, counts in found[2:]:
            self.assertAlmostEqual(counts["to_host_bytes"], to_host, delta=0.02)
            self.assertAlmostEqual(counts["to_device_bytes"], to_device, delta=0.02)
        return found[-1][1]

    def test_gradients_go_to_the_host_once_and_back_once_in_buckets(self):
        for config in ({}, {"compression.up": "int8"}):
            with self.subTest(config):
                counts = self.assert_transfers(config, 1, 1)
                # 22 parameters in two buckets, and buffers of two types. A sample for the checksum goes to the host.
                self.assertEqual((counts["to_host"], counts["to_device"]), (2 + 2 + 1, 2 + 2))

    def test_local_steps_move_the_model_once_per_all_reduce(self):
        self.assert_transfers({"algorithm.name": "diloco", "client.local_steps": STEPS}, 1 / STEPS, 1 / STEPS)

    def test_an_overlapped_fragment_is_read_again_when_its_sum_arrives(self):
        self.assert_transfers({"algorithm.name": "diloco", "client.local_steps": STEPS, "algorithm.diloco.fragments": 2,
                               "algorithm.diloco.overlap_steps": 1}, 2 / STEPS, 1 / STEPS)


if __name__ == "__main__":
    unittest.main()
