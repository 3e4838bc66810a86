"""gossamer.torch.pipeline() under a caller's autocast and default type."""

import copy
import unittest

import torch
from torch import nn

import gossamer.torch
from federations import Federations


class Widened(nn.Linear):
    def forward(self, x):
        return super().forward(x).float()


class Modes(Federations):
    def test_neither_the_cache_of_autocast_nor_the_default_type_changes_the_model(self):
        def trained(**autocast):
            with torch.autocast("cpu", **autocast):
                return gossamer.torch.pipeline(copy.deepcopy(stages), (x, x[:, :2].argmax(1)), progress=False, config={
                    "run": {"out": self.folder, "rounds": 2, "overwrite": True}}).model.state_dict()

        x, stages = torch.randn(40, 4), [Widened(4, 8), Widened(8, 2)]
        expected = trained(cache_enabled=False)
        torch.testing.assert_close(trained(), expected)
        self.addCleanup(torch.set_default_dtype, torch.float32)
        torch.set_default_dtype(torch.float64)
        torch.testing.assert_close(trained(), expected)


if __name__ == "__main__":
    unittest.main()
