"""A DataLoader whose batches follow the group's steps."""

import copy
from collections.abc import Iterator
from typing import Any

import torch
from torch.utils import data

from ..errors import RunError, UsageError
from .ddp import DistributedDataParallel
from .position import Position

_ORDERS = (data.SequentialSampler, data.RandomSampler, data.DistributedSampler)
_KEPT = ("num_workers", "collate_fn", "pin_memory", "timeout", "worker_init_fn", "multiprocessing_context",
         "generator", "prefetch_factor", "persistent_workers")


class _Sampler:
    """Yields the examples of the batches that a position plans for one rank."""

    def __init__(self, loader: Any, rank: int, ranks: int, seed: int, local_rank: int, local_size: int) -> None:
        sampler = loader.sampler
        self._local_rank, self._local_size, processes = local_rank, local_size, ranks * local_size
        self._rank, self._ranks, self._size, self._examples = rank, ranks, loader.batch_size, len(loader.dataset)
        self._shuffles = getattr(sampler, "shuffle", isinstance(sampler, data.RandomSampler))
        self._seed = getattr(sampler, "seed", seed)
        self._share = (self._examples + (0 if getattr(sampler, "drop_last", False) else processes - 1)) // processes
        self.length: int = (self._share + (0 if loader.drop_last else self._size - 1)) // self._size
        self.position = Position([])
        self._orders: dict[int, Any] = {}

    def __iter__(self) -> Iterator[list[int]]:
        for number in self.position.plan(self._rank, self.length):
            yield self._examples_of(self.position.epoch * self.length * self._ranks if number is None else number)

    def _examples_of(self, number: int) -> list[int]:
        """Batch n of a pass is DistributedSampler's batch n // ranks at rank n % ranks, or at that machine's ranks."""
        rounds, rank = divmod(number, self._ranks)
        data_pass, batch = divmod(rounds, self.length)
        places = torch.arange(batch * self._size, min((batch + 1) * self._size, self._share), device="cpu")
        places = ((places * self._ranks + rank) * self._local_size + self._local_rank) % self._examples
        if self._shuffles and data_pass not in self._orders:
            generator = torch.Generator().manual_seed(self._seed + data_pass)
            self._orders = {data_pass: torch.randperm(self._examples, generator=generator, device="cpu")}
        return list((self._orders[data_pass][places] if self._shuffles else places).tolist())


class DistributedLoader:
    """Divides a DataLoader's batches among the peers, so that each is trained once per epoch.

    With all ranks present the batches are those of `DistributedSampler`. The batches of a lost peer go to the others,
    and a restarted peer continues where the group is. It replaces the whole loader, since a sampler cannot take back
    what workers have fetched ahead. Take a batch only when the step needs it. An iteration without a backward pass
    uses up no batches.

    Args:
        loader: A `DataLoader` of a data set with a length, shuffled or not, or with a `DistributedSampler`.
        ddp: The wrapper whose steps it follows.
        seed: The seed of the shuffling, unless a `DistributedSampler` has one.
        fixed_length: Whether each epoch keeps `len(loader)` batches, as schedules of a fixed length need. The data then
            run on into the next epoch. By default an epoch gets longer while peers are missing.
    """

    def __init__(self, loader: Any, ddp: DistributedDataParallel, seed: int = 0, fixed_length: bool = False) -> None:
        if not isinstance(loader, data.DataLoader) or not isinstance(ddp, DistributedDataParallel):
            raise UsageError(f"DistributedLoader got {type(loader).__name__} and {type(ddp).__name__}; expected a "
                             "DataLoader and a gossamer.torch.DistributedDataParallel")
        sampler = loader.sampler
        if (loader.batch_size is None or type(sampler) not in _ORDERS or getattr(sampler, "replacement", False)
                or getattr(sampler, "_num_samples", None) is not None):
            raise UsageError(f"the loader has a {type(loader.batch_sampler if loader.batch_size is None else sampler)}"
                             "; expected batch_size, a data set with a length, and shuffle or a DistributedSampler")
        self._given, self._progress, self._rank, self._ranks = loader, ddp._progress, ddp.rank, ddp.world_size
        self._sampler = _Sampler(loader, ddp.rank, ddp.world_size, seed, ddp._member.local_rank, ddp._member.local_size)
        if not self._sampler.length:
            raise UsageError(f"{len(loader.dataset)} examples make no batch for each of {ddp.world_size} ranks")
        self._loader = data.DataLoader(loader.dataset, batch_sampler=self._sampler,
                                       **{name: getattr(loader, name) for name in _KEPT})
        self._fixed_length = fixed_length
        self._epoch_of_loop = self._iterations = 0
        self._progress.position.divide(self._ranks, len(self))
        self._progress.has_loader = True

    @property
    def epoch(self) -> int:
        """The group's epoch, from 0."""
        self._progress.has_jumped = False
        return self._progress.position.epoch

    @property
    def position(self) -> int:
        """The number of batches that each peer has taken in this epoch."""
        return self._progress.position.taken

    def epochs(self, start: int, stop: int | None = None, /) -> Iterator[int]:
        """Yields the group's epochs, in place of `range(stop)` or `range(start, stop)`.

        A script that resumes from a checkpoint of its own gives `start`. A group that is further on stays where it is.

        Raises:
            UsageError: The wrapper has `steps=`, and there is no `start`.
        """
        progress, position = self._progress, self._progress.position
        if stop is None:
            if progress.steps and not (progress.all_reduces or progress.passes or position.epoch or position.taken):
                raise UsageError(f"the group resumes at step {progress.steps}, and the loader does not know its epoch; "
                                 f"write `loader.epochs(start, {start})`, or resume from ddp.checkpoint()")
            start, stop = 0, start
        if position.epoch < start:
            position.begin(start, 0, self._ranks, len(self))
            progress.trained_rows = progress.rows_before_step = position.rows = 0
        while (epoch := self.epoch) < stop:
            self._epoch_of_loop = epoch
            yield epoch
            if self._epoch_of_loop == epoch:  # the loop has left the epoch early
                self._end_epoch()

    def __len__(self) -> int:
        """Returns the number of batches per epoch while all ranks are present."""
        return self._sampler.length

    def __getattr__(self, name: str) -> Any:
        if name not in ("dataset", "sampler", "batch_size", "drop_last", *_KEPT):
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
        return getattr(self._given, name)

    def __iter__(self) -> Iterator[Any]:
        progress = self._progress
        if progress.has_jumped and progress.position.epoch != self._epoch_of_loop:
            raise RunError(f"the group is in epoch {progress.position.epoch}, and this peer's loop has not asked for "
                           "it; write `for epoch in loader.epochs(N)`")
        self._epoch_of_loop = progress.position.epoch
        progress.position.divide(self._ranks, len(self))  # a state from before the others' loaders has none
        progress.rewind(max(0, progress.position.rows - progress.trained_rows))  # after a look at a batch
        self._mark_end()
        passes, first_row, had_batch = progress.passes, progress.position.rows, progress.has_batch
        self._iterations += 1
        try:
            yield from self._batches()
        finally:
            self._iterations -= 1
            # A pass without training, such as for the training accuracy, uses up no batches.
            is_look = progress.passes == passes and (progress.position.rows > first_row or self._iterations > 0)
            if is_look:
                trained_rows = progress.trained_rows
                progress.rewind(progress.position.rows - first_row)
                progress.trained_rows, progress.has_batch = trained_rows, had_batch
        if not is_look:
            self._end_epoch()

    def _batches(self) -> Iterator[Any]:
        progress = self._progress
        planned, plan = None, Position([]).plan(0, 0)
        while True:
            progress.notice_skip()
            position = progress.position
            if not position.has_row(position.rows, len(self)):
                return
            number = position.batch(position.rows, self._rank)
            if planned is not self._sampler.position or next(plan, -1) != number:
                planned = self._sampler.position = copy.deepcopy(position)
                plan, batches = planned.plan(self._rank, len(self)), iter(self._loader)
                next(plan)
            batch = next(batches)
            is_first = position.rows <= progress.rows_before_step
            progress.has_batch = number is not None or (progress.has_batch and not is_first)
            position.rows, position.taken = position.rows + 1, position.taken + 1
            yield batch

    def _mark_end(self) -> None:
        position = self._progress.position
        position.end = None if self._fixed_length else (position.epoch + 1) * len(self) * self._ranks

    def _end_epoch(self) -> None:
        progress = self._progress
        self._mark_end()  # the loop may have skipped the whole epoch
        progress.position.end_epoch()
        progress.trained_rows = progress.rows_before_step = progress.position.rows
        progress.has_batch = True
        self._epoch_of_loop += 1
