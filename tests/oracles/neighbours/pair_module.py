"""Writes a TorchScript module that has dropout and fails on the planted row. A process of its own, since the oracle
loads another libtorch.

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


torch.manual_seed(1)
torch.jit.script(Picky(int(sys.argv[2]), int(sys.argv[3]))).save(sys.argv[1])
