"""Writes networks for images of 3x12x14 that can be cut, or not quite: script_sequences.py FOLDER"""

import sys
import zipfile

import torch
from torch import nn
from torch.nn import functional


class Residual(nn.Module):
    def __init__(self):
        super().__init__()
        self.conv, self.norm = nn.Conv2d(16, 16, 3, padding=1), nn.BatchNorm2d(16)

    def forward(self, x):
        return functional.relu(x + self.norm(self.conv(x)))


def nested():
    net = nn.Sequential(nn.Conv2d(3, 16, 3), nn.ReLU(inplace=True), nn.Sequential(Residual(), Residual()),
                        nn.Dropout(0.3), nn.Flatten(), nn.Linear(1920, 32), nn.Dropout(0.3), nn.Linear(32, 10))
    net[0].requires_grad_(False)
    return net


class Written(nn.Module):
    """Its parts are declared in another order than they run in, and one of them runs twice."""

    def __init__(self):
        super().__init__()
        self.last, self.first, self.relu = nn.Linear(64, 10), nn.Linear(42, 64), nn.ReLU()
        self.lstm, self.inner, self.outer = nn.LSTM(64, 64, batch_first=True), nn.Linear(64, 8), nn.Linear(8, 64)
        self.place = nn.Parameter(torch.randn(12, 64))

    def forward(self, x):
        x = self.relu(self.first(x.reshape(-1, 12, 42)) + self.place)
        x = self.lstm(x)[0][:, -1]
        x = x + self.outer(self.relu(self.inner(x)))
        return self.last(functional.dropout(x, 0.2, self.training))


class Turned(nn.Module):
    def forward(self, x):
        return x.t()


def tied():
    net = nn.Sequential(nn.Flatten(), nn.Linear(504, 80), nn.Linear(80, 80), nn.Tanh(), nn.Linear(80, 80), Turned(),
                        Turned(), nn.Linear(80, 10))
    net[4].weight = net[2].weight
    return net


class Parallel(nn.Module):
    def __init__(self):
        super().__init__()
        self.left, self.right = nn.Linear(504, 10), nn.Linear(504, 10)

    def forward(self, x):
        return self.left(x.flatten(1)) + self.right(x.flatten(1))


torch.manual_seed(0)
for name, make in (("nested", nested), ("written", Written), ("tied", tied), ("parallel", Parallel)):
    torch.jit._script.script(make()).save(f"{sys.argv[1]}/{name}.scripted")
    traced = torch.jit._trace.trace(make(), torch.rand(4, 3, 12, 14), check_trace=False)
    traced.save(f"{sys.argv[1]}/{name}.traced")

# One module in archives that PyTorch did not write so.
with zipfile.ZipFile(f"{sys.argv[1]}/tied.scripted") as archive:
    records = {name.partition("/")[2]: archive.read(name) for name in archive.namelist()}
with zipfile.ZipFile(f"{sys.argv[1]}/deflated", "w", zipfile.ZIP_DEFLATED) as archive:
    for name, content in records.items():
        archive.writestr(f"tied/{name}", content)
for file, changed, size in (("short", "data/0", 20000), ("empty", "data/2", 0), ("long", "data/1", 20000)):
    writer = torch._C.PyTorchFileWriter(f"{sys.argv[1]}/{file}")
    for name, content in {**records, changed: bytes(size)}.items():
        if name != "version":
            writer.write_record(name, content, len(content))
    writer.write_end_of_file()
