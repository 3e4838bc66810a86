"""Modules for 28 x 28 digits, each with something that stays behind when only its parameters move to a GPU."""

import warnings
import zipfile

import torch
from torch import nn
from torch.jit._script import script
from torch.jit._trace import trace
from torch.nn.utils.rnn import pack_padded_sequence, pad_packed_sequence


def cnn():
    return nn.Sequential(nn.Conv2d(1, 3, 5), nn.BatchNorm2d(3), nn.ReLU(), nn.MaxPool2d(4), nn.Flatten(),
                         nn.Linear(108, 10))


def unrepeatable():
    """A GPU adds the gradient of this pooling in any order."""
    return nn.Sequential(nn.Conv2d(1, 2, 3), nn.AdaptiveAvgPool2d(3), nn.Flatten(), nn.Linear(18, 10))


def with_dropout():
    return nn.Sequential(nn.Flatten(), nn.Dropout(0.5), nn.Linear(784, 10))


class Lstm(nn.Module):
    def __init__(self):
        super().__init__()
        self.lstm, self.out = nn.LSTM(196, 7, batch_first=True), nn.Linear(7, 10)

    def forward(self, x):
        return self.out(self.lstm(x.view(-1, 4, 196))[0][:, -1])


class Packed(nn.Module):
    def __init__(self):
        super().__init__()
        self.gru, self.out = nn.GRU(196, 7, batch_first=True), nn.Linear(7, 10)

    def forward(self, x):
        rows = x.view(-1, 4, 196)
        lengths = ((rows.sum(2) > 20).sum(1)).clamp(min=1).to("cpu")
        states, lengths = pad_packed_sequence(self.gru(pack_padded_sequence(rows, lengths, True, False))[0], True)
        return self.out(states.sum(1) / lengths.unsqueeze(1))


class Transformer(nn.Module):
    def __init__(self):
        super().__init__()
        self.rows, self.places, self.out = nn.Linear(196, 8), nn.Embedding(4, 8), nn.Linear(8, 10)
        self.layer = nn.TransformerEncoderLayer(8, 2, 16, dropout=0.0, activation="gelu", batch_first=True)
        self.register_buffer("future", torch.full((4, 4), float("-inf")).triu(1))
        self.scale = torch.linspace(0.5, 1.5, 8)

    def forward(self, x):
        x = self.rows(x.view(-1, 4, 196)) * self.scale + self.places(torch.arange(4))
        return self.out(self.layer(x, self.future).mean(1))


class Restless(nn.Module):
    """Its pass changes two parameters and assigns a buffer, and it has a loss and an unused layer."""

    def __init__(self):
        super().__init__()
        self.shift, self.out, self.unused = nn.Embedding(2, 10, max_norm=0.5), nn.Linear(784, 10), nn.Linear(2, 2)
        self.register_buffer("mean", torch.zeros(10))

    def forward(self, x):
        self.out.weight.data.clamp_(-0.02, 0.02)
        y = self.out(x.flatten(1)) + self.shift(torch.zeros(x.size(0), dtype=torch.long, device="cpu"))
        if self.training:
            self.mean = 0.5 * self.mean + 0.5 * y.detach().mean(0)
        return y - self.mean

    @torch.jit.export
    def loss(self, output, target):
        return nn.functional.cross_entropy(output, target, torch.linspace(1, 2, 10))


class Travelling(nn.Module):
    def __init__(self):
        super().__init__()
        self.out, self.scale = nn.Linear(784, 10), (torch.full((784,), 0.1), torch.full((784,), 0.5))

    def forward(self, x):
        return self.out((x.flatten(1).cuda() - self.scale[0]) / self.scale[1]).cpu()


class OnTheCpu(nn.Linear):
    def __init__(self):
        super().__init__(784, 10)

    def forward(self, x):
        assert not x.is_cuda, "no GPUs here"
        return x.flatten(1) @ self.weight.t()


def save(make, way, path):
    """`way`: scripted, traced, or traced_on_a_gpu, which only names one."""
    module = make()
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        saved = script(module) if way == "scripted" else trace(module, torch.rand(3, 1, 28, 28), check_trace=False)
        saved.save(str(path))
    if way == "traced_on_a_gpu":
        with zipfile.ZipFile(path) as archive:
            records = {name: archive.read(name) for name in archive.namelist()}
        assert any(b'device("cpu")' in content for content in records.values())
        with zipfile.ZipFile(path, "w") as archive:
            for name, content in records.items():
                is_code = name.endswith(".py")
                archive.writestr(name, content.replace(b'device("cpu")', b'device("cuda:7")') if is_code else content)
    return path
