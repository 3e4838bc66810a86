#!/usr/bin/python3
"""The oracle of neighbours for gossamer.torch.dp_sgd(): drawn modules and losses, on data that differ in one example.

Without noise a step equals plain autograd, clipped example by example. One more example, however odd, moves the sum by
at most the clip norm, and changes nothing else that the server records. With Opacus, lots go through one pass.
It also draws the caller's modes, large lots of similar examples, texts of unequal length, and kinds of parameter.
With weight decay the step is a plain loop's, except that a parameter without a gradient gets one of zeros, and noise.

Usage: loops.py FIRST_SEED [LAST_SEED]
"""
import contextlib
import copy
import importlib.util
import logging
import random
import sys
import tempfile
import types
import warnings
from unittest import mock

import torch
from torch import nn
from torch.nn.functional import cross_entropy, linear
from torch.nn.utils import parameters_to_vector
from torch.utils.checkpoint import checkpoint

import gossamer
import gossamer.torch

WIDTH = 7  # also the size of the first batch, so that a wrong axis fits
LARGE = 400
MARGIN = 1 + 1e-5  # dp_sgd() clips so much more, which adds up in a large lot


class Wired(nn.Module):
    def __init__(self, function, *layers):
        super().__init__()
        self.function, self.layers = function, nn.ModuleList(layers)

    def forward(self, x):
        return self.function(x, *self.layers)


def dense():
    return nn.Linear(WIDTH, WIDTH)


def spread(x):
    return x[:, :, None] * torch.linspace(-1, 2, WIDTH, dtype=torch.float32, device=x.device).to(x.dtype)


def last_state(x, lstm):
    with torch.backends.mkldnn.flags(enabled=False):  # on some processors its LSTM lacks bfloat16
        return lstm(spread(x))[0][:, -1]


def fitted(x, norm):
    return x.to(norm.weight.dtype)  # PyTorch 1's autocast does not


ONE_PASS = {
    "dense": lambda: nn.Sequential(dense(), nn.LeakyReLU(0.2, inplace=True)),
    "twice": lambda: Wired(lambda x, f: f(f(x).tanh()), dense()),
    "unused": lambda: Wired(lambda x, f, _: f(x), dense(), dense()),
    "frozen": lambda: nn.Sequential(dense(), nn.BatchNorm1d(WIDTH).eval()).requires_grad_(False),
    "sequence": lambda: Wired(lambda x, f, g: g(fitted(f(spread(x)), g)).mean(1), dense(), nn.LayerNorm(WIDTH)),
    "convolution": lambda: Wired(lambda x, f, g: g(fitted(f(spread(x)[:, None]), g)).mean((1, 2)),
                                 nn.Conv2d(1, 4, 3, padding=1), nn.GroupNorm(2, 4)),
    "embedding": lambda: Wired(lambda x, f: x + f((x > 0).long()).mean(1), nn.Embedding(2, WIDTH)),
    "padding": lambda: Wired(lambda x, f: x + f((x > 1.5).long()).mean(1), nn.Embedding(2, WIDTH, padding_idx=1)),
}
BLOCKS = ONE_PASS | {
    "outside": lambda: Wired(lambda x, f: f(x) + linear(x, f.weight.T), dense()),
    "mixing": lambda: Wired(lambda x, f: f(x + x.mean(0).detach()), dense()),
    "rare mixing": lambda: Wired(lambda x, f: f(x / 255 if x.abs().max() > 100 else x), dense()),
    "time first": lambda: Wired(lambda x, f: f(spread(x).transpose(0, 1)).mean(0), dense()),
    "recurrent": lambda: Wired(last_state, nn.LSTM(WIDTH, WIDTH, batch_first=True)),
}


def by_rows(x, f):
    return f(x.flatten(0, -2)).view_as(x)


def if_large(x, f):
    large = x.abs().amax(-1, keepdim=True) > 100
    return x + large * f(x / 1e4) if large.any() else x


def reentrant(x, f):
    return checkpoint(f, x if x.requires_grad else x.detach().requires_grad_(), use_reentrant=True)


ONE_PASS_KINDS = {
    "dropout in eval()": lambda: nn.Sequential(dense(), nn.Dropout().eval()),
    "frozen": lambda: dense().requires_grad_(False),
    "detached": lambda: Wired(lambda x, f: x + f(x).detach(), dense()),
    "sparse": lambda: Wired(lambda x, f: x + f((x > 0).long()).mean(-2), nn.Embedding(3, WIDTH, sparse=True)),
}
KINDS = ONE_PASS_KINDS | {
    "norm in eval()": lambda: Wired(lambda x, f: by_rows(fitted(x, f), f), nn.BatchNorm1d(WIDTH).eval()),
    "sparse bag": lambda: Wired(lambda x, f: x + by_rows((x > 0).long(), f), nn.EmbeddingBag(3, WIDTH, sparse=True)),
    "rare": lambda: Wired(if_large, dense()),
    "checkpoint": lambda: Wired(reentrant, dense()),
    "rare checkpoint": lambda: Wired(lambda x, f: if_large(x, lambda x: reentrant(x, f)), dense()),
}
PLAIN_LOSSES = {"function": cross_entropy, "module": nn.CrossEntropyLoss(label_smoothing=0.1),
                "squares": lambda out, y: (out - y[:, None]) ** 2}
LOSSES = PLAIN_LOSSES | {"mean": lambda out, y: cross_entropy(out, y),
                         "broadcast": lambda out, y: (out[:, :1] - y) ** 2,
                         "by size": lambda out, y: cross_entropy(out, y, reduction="none") / len(y)}
ODD = [(1, 0), (1e4, 1), (1e30, 2), (float("nan"), 0), (float("inf"), 1), (1, 99)]  # a factor and a label
ODD_TEXTS = [[1], [2] * 50, [0] * 4, [2] * 4, [0, 0, 0, 2], [1, 99]]


class Writer(nn.Module):
    """A language model that sees its padding, and whose loss is a mean over the tokens of the whole batch."""

    def __init__(self, body, shift, smoothing):
        super().__init__()
        self.embedding, self.body, self.shift, self.smoothing = nn.Embedding(3, WIDTH), body, shift, smoothing

    def forward(self, tokens, labels):
        x = self.embedding(tokens)
        logits = self.body(x + x.mean(1, keepdim=True))
        return types.SimpleNamespace(logits=logits, loss=cross_entropy(
            logits[:, :tokens.shape[1] - self.shift].flatten(0, 1).float(), labels[:, self.shift:].flatten(),
            label_smoothing=self.smoothing))


def padded(texts):
    tokens = nn.utils.rnn.pad_sequence(texts, batch_first=True)
    return {"tokens": tokens, "labels": tokens.masked_fill(tokens == 0, -100)}


@contextlib.contextmanager
def switched(switch, value, usual):
    switch(value)
    try:
        yield
    finally:
        switch(usual)


MODES = {
    "plain": contextlib.nullcontext,
    "autocast": lambda: torch.autocast("cpu", torch.bfloat16),
    "16-bit weights": contextlib.nullcontext,
    "short products": lambda: switched(torch.set_float32_matmul_precision, "medium", "highest"),
    "default bfloat16": lambda: switched(torch.set_default_dtype, torch.bfloat16, torch.float32),
    "default float64": lambda: switched(torch.set_default_dtype, torch.float64, torch.float32),
    "no_grad": torch.no_grad,
    "inference": torch.inference_mode,
} | ({"default device": lambda: torch.device("meta")} if hasattr(torch, "set_default_device") else {})
HALVES = ["autocast", "16-bit weights"]


def stepped(case, net):
    return [parameter for name, parameter in net.named_parameters() if name not in case.lacking]


def trained(case, net):
    return [parameter for parameter in stepped(case, net) if parameter.requires_grad]


def fixed_parts(case, net):
    moving = set(trained(case, net))
    return [one.tolist() for one in net.parameters() if one not in moving], [one.training for one in net.modules()]


def by_autograd(case, mode, clip):
    parameters = trained(case, case.net)
    total = torch.zeros_like(parameters_to_vector(parameters), dtype=torch.float64)
    for row in case.rows:
        with torch.autocast("cpu", torch.bfloat16, enabled=mode == "autocast"):
            loss = case.loss_of(row)
        case.net.zero_grad(set_to_none=True)
        loss.mean().backward()
        gradient = torch.cat([(0 * one if one.grad is None else one.grad.to_dense()).flatten() for one in parameters])
        total += gradient.double() * (clip / gradient.double().norm()).clamp(max=1)
    return total


def released(case, mode, rows, clip, noise=0):
    """Returns the lot's sum as the server gets it, less the weight decay, and all else that it gets."""
    def train(work):
        work.load(net)
        optimizer = torch.optim.SGD(stepped(case, net), 1, weight_decay=case.decay)
        for parameter in net.parameters() if case.has_old_gradients else ():
            parameter.grad = torch.ones_like(parameter)
        with mock.patch.object(work, "add_noise", wraps=work.add_noise) as add_noise, MODES[mode]():
            gossamer.torch.dp_sgd(work, net, optimizer, rows, **case.arguments)
        assert fixed_parts(case, net) == fixed_parts(case, case.net), f"{case.name}: a fixed part or a mode has changed"
        assert all(one.grad is None for one in net.parameters()), f"{case.name}: a gradient is left"
        sums.extend(part.double().flatten() for part in add_noise.call_args.args[0])
        net.count += len(rows)
        work.submit(net, len(rows), {"loss": sum(row[0].sum().item() for row in rows), "rows": len(rows)})

    net, sums = copy.deepcopy(case.net), []
    with tempfile.TemporaryDirectory() as folder:
        run = gossamer.simulate(train, net, examples=[1], workers=0, progress=False, config={
            "run": {"out": f"{folder}/run", "rounds": 1},
            "privacy": {"mechanism": "gaussian", "placement": "example", "clip_norm": clip, "noise_multiplier": noise,
                        "sampling_rate": 1, "lot_size": 4, "insecure_seed": 1}})
        rest = [run.records[0].get(field) for field in ("train_loss", "samples", "metrics", "bytes_up")]
    first, last = (parameters_to_vector(trained(case, one)).double() for one in (case.net, run.model))
    step = (1 - case.decay) * first - last
    # Weights of 16 bits round the step, but after the noise.
    return torch.cat(sums) if mode == "16-bit weights" else 4 * step, [*rest, run.model.count.item(), run.failures]


def table(rng, block, size, dtype):
    blocks, loss = [block, rng.choice(list(ONE_PASS))], rng.choice([*LOSSES, *PLAIN_LOSSES])
    rng.shuffle(blocks)
    net = nn.Sequential(*(BLOCKS[name]() for name in blocks), nn.Linear(WIDTH, 3))
    x, y = torch.randn(size, WIDTH), torch.randint(3, (size,)).sort()[0]
    if size == LARGE:
        x, y = x[0] + rng.choice([0, 0.1]) * x, 0 * y
    return types.SimpleNamespace(
        name=f"{blocks}, loss {loss}", net=net.to(dtype), rows=list(zip(x.to(dtype), y)),
        odd=[((factor * torch.randn(WIDTH)).to(dtype), torch.tensor(label)) for factor, label in rng.sample(ODD, 2)],
        arguments={"loss": LOSSES[loss]}, loss_of=lambda row: LOSSES[loss](net(row[0][None]), row[1][None]),
        is_fast=set(blocks) <= set(ONE_PASS) and loss in PLAIN_LOSSES)


def texts(rng, size, dtype):
    block, shift, smoothing = rng.choice(["dense", "twice", "mixing"]), rng.choice([0, 1]), rng.choice([0, 0, 0.1])
    net = Writer(nn.Sequential(BLOCKS[block](), nn.Linear(WIDTH, 3)), shift, smoothing)
    return types.SimpleNamespace(
        name=f"texts, {block}, shift {shift}, smoothing {smoothing}", net=net.to(dtype),
        rows=[torch.tensor([*rng.choices(range(3), k=rng.choice([1, 3, 6])), 1]) for _ in range(size)],
        odd=map(torch.tensor, rng.sample(ODD_TEXTS, 2)),
        arguments={"loss": rng.choice([None, "model"]), "collate_fn": padded},
        loss_of=lambda row: net(**padded([row])).loss, is_fast=block != "mixing" and not smoothing)


def draw_parameters(case, seed, dtype):
    """Puts a block of some kind first, where the odd example is still large, and draws the optimizer."""
    rng, layers = random.Random(f"{seed} parameters"), getattr(case.net, "body", case.net)
    kind, is_whole = rng.choice([*KINDS, None, None]), rng.random() < 0.1
    if kind:
        layers[0] = nn.Sequential(KINDS[kind]().to(dtype), layers[0])
    if is_whole:
        for place, layer in enumerate(layers):
            layers[place] = Wired(reentrant, layer)
    share, names = rng.choice([0, 0, 0.4]), [name for name, _ in case.net.named_parameters()]
    case.lacking = [name for name in names[:-1] if rng.random() < share]
    case.decay, case.has_old_gradients = rng.choice([0, 0.1, 0.5]), rng.random() < 0.3
    case.has_rare_part = "rare" in str(kind) and layers is case.net
    if case.has_rare_part:
        case.odd[-1] = (1e4 * torch.randn(WIDTH)).to(dtype), torch.tensor(1)
    case.is_fast &= kind in (*ONE_PASS_KINDS, None) and not is_whole
    case.name += f", first {kind}{', all in checkpoints' * is_whole}, decay {case.decay}, without {case.lacking}"


def check(seed):
    rng = random.Random(seed)
    torch.manual_seed(seed)
    clip, size = rng.choice([0.1, 1, 5]), rng.choice([0, 1, 7, 8, 30, 30, 30, LARGE])
    block, mode = [*BLOCKS, None, None, None][(seed - 1) % (len(BLOCKS) + 3)], rng.choice([*MODES, "autocast"])
    dtype = torch.bfloat16 if mode == "16-bit weights" else torch.float32
    case = table(rng, block, size, dtype) if block else texts(rng, size, dtype)
    case.net.register_buffer("count", torch.zeros(1))
    draw_parameters(case, seed, dtype)
    name = case.name = f"seed {seed}: {case.name}, {mode}, {size} examples"
    with mock.patch.object(gossamer.log, "warn_once") as slowed:
        base, rest = released(case, mode, case.rows, clip)
    if importlib.util.find_spec("opacus") and case.is_fast and mode not in HALVES:
        assert not slowed.called, f"{name}: {slowed.call_args}"
    for odd, place in zip(case.odd, [0, rng.randint(0, size)]):
        rows = [*case.rows[:place], odd, *case.rows[place:]]
        other, other_rest = released(case, mode, rows, clip)
        moved = torch.dist(base, other) / clip
        assert moved < 1 + 1e-4, f"{name}: the sum moves by {moved} clip norms with the example {odd}"
        assert rest == other_rest, f"{name}: the server gets {other_rest} in place of {rest}"
    if case.has_rare_part and mode != "16-bit weights":
        noises = released(case, mode, case.rows, clip, 1)[0] - base, released(case, mode, rows, clip, 1)[0] - other
        assert torch.dist(*noises) < 1e-3 * clip, f"{name}: the noise shows which parameters the last example reaches"
    expected = by_autograd(case, mode, clip / MARGIN)
    assert len(base) == len(expected), f"{name}: the sum has {len(base)} values in place of {len(expected)}"
    error = torch.dist(base, expected) / clip
    assert error < 1e-3, f"{name}: the sum differs from autograd's by {error} clip norms"


if __name__ == "__main__":
    logging.disable()
    warnings.simplefilter("ignore")
    torch.set_num_threads(1)
    seeds = range(int(sys.argv[1]), int(sys.argv[-1]) + 1)
    for one in seeds:
        check(one)
    print(2 * len(seeds), "pairs, no finding")
