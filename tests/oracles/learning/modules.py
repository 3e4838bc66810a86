"""Writes a user's modules into a folder. A process of its own, since the oracle loads another libtorch."""
import sys

import torch
from federations import CLASSES, FEATURES
from torch import nn

for classes in CLASSES:
    torch.manual_seed(classes)
    rows = nn.Sequential(nn.Linear(FEATURES, 32), nn.LayerNorm(32), nn.ReLU(), nn.Linear(32, 16), nn.ReLU(),
                         nn.Linear(16, classes))
    images = nn.Sequential(nn.Conv2d(1, 4, 4, stride=4), nn.ReLU(), nn.Flatten(), nn.Linear(64, classes))
    for name, module in (("rows", rows), ("images", images)):
        torch.jit.script(module).save(f"{sys.argv[1]}/{name}{classes}.pt")
