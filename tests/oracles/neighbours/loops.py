#!/usr/bin/python3
"""The oracle of neighbours for gossamer.torch.dp_sgd(): drawn modules and losses, on data that differ in one example.

Without noise a step equals plain autograd, clipped example by example. One more example, however odd, moves the sum by
at most the clip norm, and changes nothing else that the server records. With Opacus, lots go through one pass.

Usage: loops.py FIRST_SEED [LAST_SEED]
"""
import copy
import importlib.util
import logging
import random
import sys
import tempfile
import warnings
from unittest import mock

import torch
from torch import nn
from torch.nn.functional import cross_entropy, linear
from torch.nn.utils import parameters_to_vector

import gossamer
import gossamer.torch

WIDTH = 7  # also the size of the first batch, so that a wrong axis fits


class Wired(nn.Module):
    def __init__(self, function, *layers):
        super().__init__()
        self.function, self.layers = function, nn.ModuleList(layers)

    def forward(self, x):
        return self.function(x, *self.layers)


def dense():
    return nn.Linear(WIDTH, WIDTH)


def spread(x):
    return x[:, :, None] * torch.linspace(-1, 2, WIDTH)


ONE_PASS = {
    "dense": lambda: nn.Sequential(dense(), nn.LeakyReLU(0.2, inplace=True)),
    "twice": lambda: Wired(lambda x, f: f(f(x).tanh()), dense()),
    "unused": lambda: Wired(lambda x, f, _: f(x), dense(), dense()),
    "frozen": lambda: nn.Sequential(dense(), nn.BatchNorm1d(WIDTH).eval()).requires_grad_(False),
    "sequence": lambda: Wired(lambda x, f, g: g(f(spread(x))).mean(1), dense(), nn.LayerNorm(WIDTH)),
    "convolution": lambda: Wired(lambda x, f, g: g(f(spread(x)[:, None])).mean((1, 2)), nn.Conv2d(1, 4, 3, padding=1),
                                 nn.GroupNorm(2, 4)),
    "embedding": lambda: Wired(lambda x, f: x + f((x > 0).long()).mean(1), nn.Embedding(2, WIDTH)),
    "padding": lambda: Wired(lambda x, f: x + f((x > 1.5).long()).mean(1), nn.Embedding(2, WIDTH, padding_idx=1)),
}
BLOCKS = ONE_PASS | {
    "outside": lambda: Wired(lambda x, f: f(x) + linear(x, f.weight.T), dense()),
    "mixing": lambda: Wired(lambda x, f: f(x + x.mean(0).detach()), dense()),
    "rare mixing": lambda: Wired(lambda x, f: f(x / 255 if x.abs().max() > 100 else x), dense()),
    "time first": lambda: Wired(lambda x, f: f(spread(x).transpose(0, 1)).mean(0), dense()),
    "recurrent": lambda: Wired(lambda x, f: f(spread(x))[0][:, -1], nn.LSTM(WIDTH, WIDTH, batch_first=True)),
}
PLAIN_LOSSES = {"function": cross_entropy, "module": nn.CrossEntropyLoss(label_smoothing=0.1),
                "squares": lambda out, y: (out - y[:, None]) ** 2}
LOSSES = PLAIN_LOSSES | {"mean": lambda out, y: cross_entropy(out, y),
                         "broadcast": lambda out, y: (out[:, :1] - y) ** 2,
                         "by size": lambda out, y: cross_entropy(out, y, reduction="none") / len(y)}
ODD = [(1, 0), (1e4, 1), (1e30, 2), (float("nan"), 0), (float("inf"), 1), (1, 99)]  # a factor and a label


def trained(net):
    return [parameter for parameter in net.parameters() if parameter.requires_grad]


def by_autograd(net, loss, rows, clip):
    total = torch.zeros_like(parameters_to_vector(trained(net)))
    for x, y in rows:
        parts = torch.autograd.grad(loss(net(x[None]), y[None]).mean(), trained(net), allow_unused=True)
        gradient = torch.cat([(0 * one if part is None else part).flatten() for one, part in zip(trained(net), parts)])
        total += gradient * (clip / gradient.norm()).clamp(max=1)
    return total


def released(first, loss, rows, clip):
    """Returns the lot's sum as the server gets it, and all else that it gets."""
    def train(work):
        work.load(net)
        gossamer.torch.dp_sgd(work, net, torch.optim.SGD(trained(net), 1), rows, loss)
        net.count += len(rows)
        work.submit(net, len(rows), {"loss": sum(x.sum() for x, _ in rows), "rows": len(rows)})

    net = copy.deepcopy(first)
    with tempfile.TemporaryDirectory() as folder:
        run = gossamer.simulate(train, net, examples=[1], workers=0, progress=False, config={
            "run": {"out": f"{folder}/run", "rounds": 1},
            "privacy": {"mechanism": "gaussian", "placement": "example", "clip_norm": clip, "noise_multiplier": 0,
                        "sampling_rate": 1, "lot_size": 4}})
        rest = [run.records[0].get(field) for field in ("train_loss", "samples", "metrics", "bytes_up")]
    return (4 * (parameters_to_vector(trained(first)) - parameters_to_vector(trained(run.model))),
            [*rest, run.model.count.item(), run.failures])


def check(seed):
    rng = random.Random(seed)
    torch.manual_seed(seed)
    blocks, loss = [list(BLOCKS)[seed % len(BLOCKS)], rng.choice(list(ONE_PASS))], rng.choice([*LOSSES, *PLAIN_LOSSES])
    rng.shuffle(blocks)
    net = nn.Sequential(*(BLOCKS[name]() for name in blocks), nn.Linear(WIDTH, 3))
    net.register_buffer("count", torch.zeros(1))
    clip, size = rng.choice([0.1, 1, 5]), rng.choice([0, 1, 7, 8, 30, 30, 30])
    rows = list(zip(torch.randn(size, WIDTH), torch.randint(3, (size,)).sort()[0]))
    case = f"seed {seed}: {blocks}, loss {loss}, {size} examples"
    with mock.patch.object(gossamer.log, "warn_once") as slowed:
        base, rest = released(net, LOSSES[loss], rows, clip)
    if importlib.util.find_spec("opacus") and set(blocks) <= set(ONE_PASS) and loss in PLAIN_LOSSES:
        assert not slowed.called, f"{case}: {slowed.call_args}"
    error = torch.dist(base, by_autograd(net, LOSSES[loss], rows, clip)) / clip
    assert error < 1e-3, f"{case}: the sum differs from autograd's by {error} clip norms"
    for (factor, label), place in zip(rng.sample(ODD, 2), [0, rng.randint(0, size)]):
        more = [*rows[:place], (factor * torch.randn(WIDTH), torch.tensor(label)), *rows[place:]]
        other, other_rest = released(net, LOSSES[loss], more, clip)
        moved = torch.dist(base, other) / clip
        assert moved < 1 + 1e-4, f"{case}: the example {factor, label} moves the sum by {moved} clip norms"
        assert rest == other_rest, f"{case}: the server gets {other_rest} in place of {rest}"


if __name__ == "__main__":
    logging.disable()
    warnings.simplefilter("ignore")
    torch.set_num_threads(1)
    seeds = range(int(sys.argv[1]), int(sys.argv[-1]) + 1)
    for one in seeds:
        check(one)
    print(2 * len(seeds), "pairs, no finding")
