"""Writes a TorchScript module that has dropout and fails on the planted row, and FILE.mixing, which would mix the
examples of a batch. A process of its own, since the oracle loads another libtorch.

    pair_module.py FILE FEATURES CLASSES
"""
import sys

import torch
from torch import nn


class Picky(nn.Module):
    def __init__(self, features, classes):
        super().__init__()
        self.sizes = nn.Embedding(50, classes)
        self.drop = nn.Dropout(0.3)
        self.dense = nn.Linear(features, classes)

    def forward(self, x):
        x = x.flatten(1)
        return self.dense(self.drop(x)) + self.sizes(x[:, 3].abs().long())


class Mixing(nn.Module):
    def __init__(self, features, classes):
        super().__init__()
        self.first = nn.Sequential(nn.Conv1d(1, 2, 3, padding=1), nn.ReLU(inplace=True), nn.Flatten())
        self.last = nn.Sequential(nn.LayerNorm(2 * features), nn.Linear(2 * features, classes))

    def forward(self, x):
        x = self.first(x.flatten(1).unsqueeze(1))
        return self.last(x + x.mean(0) + x.roll(1, 0)) * x.size(0)


torch.manual_seed(1)
torch.jit._script.script(Picky(int(sys.argv[2]), int(sys.argv[3]))).save(sys.argv[1])
torch.jit._script.script(Mixing(int(sys.argv[2]), int(sys.argv[3]))).save(sys.argv[1] + ".mixing")
