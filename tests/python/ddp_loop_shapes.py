"""One training loop of a drawn shape, which runs under Gossamer's wrapper and under PyTorch's."""

import collections
import contextlib
import copy
import itertools
from typing import NamedTuple

import torch
from torch import nn
from torch.utils import data

import gossamer
from forked_peers import die
from groups import batch, small_net, state_of

EPOCHS = 3


class Shape(NamedTuple):
    steps: int  # per epoch
    second: str  # the use of a second loader
    optimizers: str
    passes: str
    ahead: int  # the batches that a prefetcher holds
    fixed_length: bool
    looks: bool  # whether rank 0 keeps an iterator from which it has taken a batch
    overflow: int | None  # this and the next are steps
    left_out: int | None
    compressor: str

    def is_in_tail(self, step):
        """Whether the prefetcher had fetched the whole epoch before that step began."""
        return self.ahead > 1 and self.passes != "accumulated" and step % self.steps == self.steps - 1


def drawn_shape(rng):
    steps, optimizers = rng.randint(5, 6), rng.choice(["one", "one", "head", "two", "reversed"])
    passes = rng.choice(["one", "twice", "accumulated", "sharp"] if optimizers == "one" else ["one"])
    overflow, left_out = rng.sample(range(2 * steps), 2)
    return Shape(steps, rng.choice(["", "zip", "endless", "validation"]), optimizers, passes,
                 rng.choice([0, 0, 1, 1, 2]), rng.random() < 0.5, rng.random() < 0.3, rng.choice([None, overflow]),
                 rng.choice([None, left_out]) if passes in ("one", "accumulated") else None,
                 rng.choice(["none", "none", "none", "fp16", "int8"]))


class Scaler:
    """GradScaler's rule, for a PyTorch that has none on the CPU."""

    def __init__(self, _, init_scale):
        self.factor, self.has_overflow = init_scale, False

    def get_scale(self):
        return self.factor

    def scale(self, loss):
        return loss * self.factor

    def step(self, optimizer):
        if all(tensor.grad.div_(self.factor).isfinite().all() for tensor in optimizer.param_groups[0]["params"]):
            optimizer.step()
        else:
            self.has_overflow = True

    def update(self):
        self.factor, self.has_overflow = self.factor / (1 + self.has_overflow), False

    def state_dict(self):
        return dict(vars(self))

    def load_state_dict(self, state):
        vars(self).update(state)


def prefetched(batches, ahead):
    held = collections.deque()
    for one in batches:
        held.append(one)
        if len(held) > ahead:
            yield held.popleft()
    yield from held


class Loop:
    """With `wrap(net, *objects)` it is Gossamer's, and else PyTorch's."""

    def __init__(self, shape, rank, wrap=None):
        self.shape, self.rank, self.is_ours, self.net = shape, rank, wrap is not None, small_net(rank)
        parts = {"one": [self.net], "head": [self.net[2]]}.get(shape.optimizers, [self.net[0], self.net[2]])
        self.optimizers = [torch.optim.SGD(part.parameters(), 0.02, 0.5) for part in parts]
        self.schedule = torch.optim.lr_scheduler.ExponentialLR(self.optimizers[0], 0.8)
        self.scaler = getattr(torch.amp, "GradScaler", Scaler)("cpu", init_scale=16.0)
        listed = self.optimizers[::-1 if shape.optimizers == "reversed" else 1]
        self.ddp = (wrap(self.net, *listed, self.schedule, self.scaler) if wrap
                    else nn.parallel.DistributedDataParallel(self.net))
        self.overflows = False
        self.net[2].bias.register_hook(lambda gradient: gradient * (torch.inf if self.overflows else 1))

    def loader(self, seed, batches):
        examples = data.TensorDataset(*batch(seed, 0, 8 * batches))
        plain = data.DataLoader(examples, 4, sampler=data.DistributedSampler(examples, 2, self.rank, seed=seed))
        return gossamer.torch.DistributedLoader(plain, self.ddp, 0, self.shape.fixed_length) if self.is_ours else plain

    def run(self, saves_after=None, dies_at=None):
        """Returns the model with the scale and the number of steps, and a checkpoint."""
        shape, saved = self.shape, None
        per_step = 2 if shape.passes == "accumulated" else 1
        main = self.loader(1, shape.steps * per_step)
        second = shape.second and self.loader(2, len(main) + shape.steps % 2 if shape.second == "zip" else 4)
        endless = (one for epoch in itertools.count() for one in second.sampler.set_epoch(epoch) or second)
        if shape.looks and self.rank == 0:
            self.look = iter(main)
            next(self.look)
        for epoch in main.epochs(EPOCHS) if self.is_ours else range(EPOCHS):
            for loader in [main, second] if shape.second == "zip" else [main]:
                loader.sampler.set_epoch(epoch)
            batches = prefetched(main, shape.ahead)
            pairs = zip(batches, {"zip": second, "endless": endless}.get(shape.second, itertools.repeat(None)))
            for index, pair in enumerate(pairs, main.position if self.is_ours else 0):
                step = epoch * shape.steps + index // per_step
                if step == dies_at:
                    die()
                self.train([one for one in pair if one], step, index % per_step, per_step)
                if shape.second == "validation" and self.rank == 0 and index % 3 == 0:
                    assert len(list(second)) == len(second)
                if (step, index % per_step) == (saves_after, per_step - 1):
                    saved = copy.deepcopy(self.ddp.checkpoint())
            del pairs
            self.schedule.step()
            if shape.ahead and saves_after == (epoch + 1) * shape.steps - 1:  # a prefetcher's epoch is over by then
                saved = copy.deepcopy(self.ddp.checkpoint())
        steps = self.ddp.steps if self.is_ours else EPOCHS * shape.steps
        self.ddp.close() if self.is_ours else torch.distributed.barrier()
        return state_of(self.net) | {"scale": self.scaler.get_scale(), "steps": steps}, saved

    def backward(self, batches, factor, syncs=True):
        inputs, targets = (torch.cat(parts) for parts in zip(*batches))
        with contextlib.nullcontext() if syncs else self.ddp.no_sync():
            self.scaler.scale(nn.functional.mse_loss(self.ddp(inputs), targets) * factor).backward()

    def train(self, batches, step, part, parts):
        shape, factor = self.shape, 1
        if step == shape.left_out:
            factor = ((1, torch.nan) if self.is_ours else (2, 0))[self.rank]
        self.ddp.weight = 0 if factor is torch.nan else 1
        for optimizer in self.optimizers:
            if part == 0:
                optimizer.zero_grad()
            kept, self.overflows = state_of(self.net), False
            if perturbs := shape.passes in ("twice", "sharp"):  # each rank in its own way
                self.backward(batches, factor, syncs=shape.passes == "twice")
                for tensor in self.net.parameters():
                    tensor.data += 1e-3 * (1 + self.rank) * tensor.grad
                optimizer.zero_grad()
            self.overflows = (step, self.rank) == (shape.overflow, 1)
            self.backward(batches, factor, syncs=part == parts - 1)
            if perturbs:
                self.net.load_state_dict(kept)
            if part < parts - 1:
                return
            self.scaler.step(optimizer)
        self.scaler.update()
