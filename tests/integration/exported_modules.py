"""The modules in exported/, which has a folder per version of PyTorch. Running this file writes its version's folder.

Debian's PyTorch cannot export, but it builds the same modules as references.
"""
import contextlib
import importlib
from pathlib import Path

import numpy as np
import torch
from torch import nn

FOLDER = Path(__file__).resolve().parent / "exported"
CLASSES = 3


class Digits(nn.Sequential):
    def __init__(self):
        super().__init__(nn.AvgPool2d(7), nn.Flatten(), nn.Linear(16, 8), nn.ReLU(), nn.Linear(8, 10))

    @staticmethod
    def inputs(rng, count):
        return {"input": rng.rand(count, 1, 28, 28).astype(np.float32)}


class Images(nn.Module):
    def __init__(self):
        super().__init__()
        self.body = nn.Sequential(nn.AvgPool2d(4), nn.Conv2d(1, 4, 3), nn.BatchNorm2d(4), nn.ReLU(True),
                                  nn.MaxPool2d(2), nn.BatchNorm2d(4).requires_grad_(False).eval())
        self.parts = nn.ModuleDict({"1st part": nn.Linear(4, 4), "tied": nn.Linear(4, 4)})
        self.parts["tied"].weight = self.parts["1st part"].weight
        self.head = nn.Linear(4, 10)
        self.register_buffer("gain", torch.linspace(1, 2, 4), persistent=False)

    def forward(self, x):
        x = self.body(x).view(x.size(0) * 4, -1).mean(1).view(-1, 4) * self.gain + torch.tensor([0.1, 0, 0, 0.2])
        with torch.no_grad():
            gate = x.sigmoid()
        for part in self.parts.values():
            x = part(x * gate).tanh()
        return {"halves": x.chunk(2, 1), "logits": self.head(x)}

    @staticmethod
    def inputs(rng, count):
        return {"x": rng.randn(count, 1, 28, 28).astype(np.float32)}


class Text(nn.Module):
    def __init__(self):
        super().__init__()
        self.table = nn.Embedding(9, 4)
        self.lstm = nn.LSTM(4, 4, batch_first=True)
        self.attention = nn.MultiheadAttention(4, 2, batch_first=True)
        self.head = nn.Sequential(nn.BatchNorm1d(4).requires_grad_(False).eval(), nn.Linear(4, CLASSES))

    def forward(self, ids, mask):
        x = self.lstm(self.table(ids))[0]
        x = x + self.attention(x, x, x, key_padding_mask=mask == 0, need_weights=False)[0]
        return self.head(x.sum(1) / x.size(1)), x

    @staticmethod
    def inputs(rng, count, length=5):
        return {"ids": rng.randint(9, size=(count, length)),
                "mask": (np.arange(length) <= rng.randint(length, size=(count, 1))).astype(np.int64)}


class Noisy(nn.Module):
    """Dropout, also in attention, stochastic depth, and two ways to update a buffer."""

    def __init__(self):
        super().__init__()
        self.attention = nn.MultiheadAttention(4, 1, 0.5, batch_first=True)
        self.head = nn.Sequential(nn.Flatten(), nn.Dropout(), nn.Linear(8, CLASSES))
        self.register_buffer("assigned", torch.ones(4))
        self.register_buffer("written", torch.ones(4))

    def forward(self, x):
        y = self.attention(x, x, x, need_weights=False)[0] * self.assigned + self.written
        if self.training:
            y = y * y.new_empty(y.size(0), 1, 1).bernoulli_(0.6).div_(0.6)
            self.assigned = self.assigned + x.mean((0, 1))
            self.written[:2] += 1
        return self.head(x + y)

    @staticmethod
    def inputs(rng, count):
        return {"x": rng.randn(count, 2, 4).astype(np.float32)}


class Grouped(nn.Sequential):
    """A plain export with a guard, and with stochastic depth by floor() in three forms."""

    def __init__(self):
        super().__init__(nn.Linear(4, 4), nn.BatchNorm1d(4), nn.Linear(4, CLASSES))

    def forward(self, x):
        y = torch.cat([self[1](group) for group in self[0](x).split(4)])
        if self.training:
            y = y.div(0.9) * torch.floor(torch.rand(x.size(0), 1) + 0.9)
            y = y * (0.8 + torch.rand_like(y)).floor_() / 0.8
            y = y * torch.rand(x.size(0), 1).add_(0.7).floor_().div_(0.7)
        return {"aux": y, "out": self[2](x + y)}

    @staticmethod
    def inputs(rng, count):
        return {"x": rng.randn(count, 4).astype(np.float32)}


class Modes(Digits):
    """For gossamer.torch.save(): each mode has a constant of its own, and evaluation has a guard."""

    def forward(self, input):
        if self.training:
            return super().forward(input * torch.tensor([2.0]))
        return torch.cat([Digits.forward(self, part + torch.tensor([0.5])) for part in input.split(4)])


def made(kind):
    """With the same weights in every version of PyTorch."""
    module, rng = kind(), np.random.RandomState(1)
    for parameter in module.parameters():
        parameter.data.copy_(torch.from_numpy(rng.uniform(-0.8, 0.8, parameter.shape)))
    return module


def export(kind):
    inputs = tuple(map(torch.from_numpy, kind.inputs(np.random.RandomState(1), 2).values()))
    if kind is Modes:
        return importlib.import_module("gossamer.torch").save(made(kind), *inputs, path="modes.pt2")
    program = torch.export.export(made(kind), inputs, dynamic_shapes=[{0: torch.export.Dim.DYNAMIC}] * len(inputs))
    for part in program.graph_module.modules():
        for node in part.graph.nodes:
            node.meta.pop("stack_trace", None)  # it has the paths of the exporting machine
    torch.export.save(program, f"{kind.__name__.lower()}.pt2")


if __name__ == "__main__":
    folder = FOLDER / ".".join(torch.__version__.split(".")[:2])
    folder.mkdir(parents=True, exist_ok=True)
    with contextlib.chdir(folder):
        for each in Digits, Images, Text, Noisy, Grouped, Modes:
            export(each)
