"""Writes the oracle's TorchScript files into a folder. A process of its own, since the oracle loads another libtorch.

    modules.py FOLDER FEATURES CLASSES
"""
import sys
from collections import OrderedDict

import torch
from torch import nn

folder, features, classes = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
torch.manual_seed(3)
for name, row_norm, image_norm in (("plain", nn.Identity, nn.Identity), ("norm", nn.BatchNorm1d, nn.BatchNorm2d)):
    rows = OrderedDict(fc1=nn.Linear(features, 12), norm=row_norm(12), act=nn.Tanh(),
                       drop=nn.Dropout(0.2), fc2=nn.Linear(12, classes))
    images = OrderedDict(conv=nn.Conv2d(1, 3, 5, stride=4), norm=image_norm(3), act=nn.ReLU(),
                         flat=nn.Flatten(), drop=nn.Dropout(0.2), fc2=nn.Linear(108, 10))
    for kind, layers in (("rows", rows), ("images", images)):
        torch.jit._script.script(nn.Sequential(layers)).save(f"{folder}/{kind}_{name}.pt")
tokens = OrderedDict(fc1=nn.Embedding(10, 6), drop=nn.Dropout(0.2), fc2=nn.Linear(6, 10))
torch.jit._script.script(nn.Sequential(tokens)).save(f"{folder}/tokens.pt")
