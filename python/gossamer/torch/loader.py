"""A DataLoader whose batches follow the group's steps."""

import itertools
import threading
from collections.abc import Iterator
from typing import Any

import torch
from torch.utils import data

from ..errors import UsageError
from .ddp import DistributedDataParallel
from .loaders import MAIN, Iteration
from .position import Position

_ORDERS = (data.SequentialSampler, data.RandomSampler, data.DistributedSampler)
_LOADER_ARGS = ("num_workers", "collate_fn", "pin_memory", "timeout", "worker_init_fn", "multiprocessing_context",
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
            yield self._batch_examples(self.position.epoch * self.length * self._ranks if number is None else number)

    def _batch_examples(self, number: int) -> list[int]:
        """Returns the examples of batch `number`, which is counted through all passes over the data.

        Batch n of a pass is DistributedSampler's batch n // ranks at rank n % ranks, or at that machine's ranks."""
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
    what workers have fetched ahead. An iteration without a backward pass uses up no batches.

    Among several loaders, the one whose `epochs()` runs counts the group's epochs, or else the first that is iterated.
    The others keep their length, and leave out a lost peer's batches.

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
        if type(loader).__iter__ is not data.DataLoader.__iter__:
            ddp._progress.warn(f"DistributedLoader does not call {type(loader).__name__}.__iter__(); if that changes "
                               "the batches, do so in collate_fn or in the loop")
        self._given, self._progress, self._rank, self._ranks = loader, ddp._progress, ddp.rank, ddp.world_size
        self._sampler = _Sampler(loader, ddp.rank, ddp.world_size, seed, ddp._member.local_rank, ddp._member.local_size)
        if not self._sampler.length:
            raise UsageError(f"{len(loader.dataset)} examples make no batch for each of {ddp.world_size} ranks")
        self._loader = data.DataLoader(loader.dataset, batch_sampler=self._sampler,
                                       **{name: getattr(loader, name) for name in _LOADER_ARGS})
        self._fixed_length = fixed_length
        self._loaders = self._progress.loaders
        self._epoch_of_loop = 0
        self._ends = 0  # the passes trained to their end in this iteration of epochs()
        self._progress.has_loader = True

    @property
    def epoch(self) -> int:
        """The group's epoch, from 0."""
        self._progress.ask("epoch")
        return self._progress.position.epoch + self._progress.position.is_over

    @property
    def position(self) -> int:
        """The number of batches that each peer has taken in this epoch. Begin `enumerate()` here."""
        self._progress.asked.add("position")
        own = [one for one in self._loaders.live if one.loader is self and one.has_trained]
        own = own or [one for one in self._loaders.live if one.loader is self]
        return self._next_position(own[-1] if own else self._begin_iteration()).taken

    def epochs(self, start: int, stop: int | None = None, /) -> Iterator[int]:
        """Yields the group's epochs, in place of `range(stop)` or `range(start, stop)`.

        A script that resumes from a checkpoint of its own gives `start`. A group that is further on stays where it is.

        Raises:
            UsageError: The wrapper has `steps=`, and there is no `start`; or an earlier loop has trained these epochs.
        """
        progress, loaders, position = self._progress, self._loaders, self._progress.position
        if stop is None:
            if progress.steps and not (progress.all_reduces or progress.passes or position.epoch or position.taken):
                raise UsageError(f"the group resumes at step {progress.steps}, and the loader does not know its epoch; "
                                 f"write `loader.epochs(start, {start})`, or resume from ddp.checkpoint()")
            start, stop = 0, start
        if start < min(stop, done := loaders.last_stop):
            text = f"epochs count through the whole run, and {done} are over; for {stop - start} more, write " \
                   f"`loader.epochs({done}, {done + stop - start})`"
            if stop <= done:
                raise UsageError(text)
            progress.warn(text)
        if position.epoch < start:
            position.begin(start, 0, self._ranks, len(self))
        loaders.in_epochs, loaders.awaits_epochs = self, False
        for one in loaders.live:
            one.name, one.is_lost = loaders.position_name_for(one.loader), False
        loaders.live = [one for one in loaders.live if one.name != MAIN]
        try:
            while (epoch := self.epoch) < stop:
                self._epoch_of_loop, self._ends, loaders.has_turned, loaders.left_with = epoch, 0, True, None
                yield epoch
                if self._ends > 1:
                    raise UsageError("the loop has trained on its loader twice in one epoch, and each pass counts as "
                                     "one; make one pass per turn of loader.epochs()")
                if not self._ends:  # the loop has left the epoch early
                    if progress.position.taken and progress.asked == {"epoch"} and len(loaders.positions) == 1:
                        progress.warn_of_restart("it ends an epoch by its own count; begin that at `loader.position`")
                    self._end_epoch()
                # Starts other used-up loaders on their next epoch: a resumed zip() may end before it reaches them.
                for name, other in loaders.positions.items():
                    is_idle = name != MAIN and all(one.name != name for one in loaders.live)
                    if is_idle and other.division and other.taken >= min(other.division[1], len(self)):
                        other.begin(other.epoch + 1, 0, *other.division)
            loaders.last_stop = stop
        finally:
            loaders.in_epochs = None

    def __len__(self) -> int:
        """Returns the number of batches per epoch while all ranks are present."""
        return self._sampler.length

    def __getattr__(self, name: str) -> Any:
        if name not in ("dataset", "sampler", "batch_sampler", "batch_size", "drop_last", *_LOADER_ARGS):
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
        return getattr(self._given, name)

    def __iter__(self) -> Iterator[Any]:
        loaders = self._loaders
        self._progress.end_step_if_skipped()
        for one in [one for one in loaders.live if one.loader is self and one.name != MAIN]:
            self._abort_iteration(one)
        start = self._next_position(iteration := self._begin_iteration())
        try:
            yield from self._batches(iteration)
        except BaseException:
            self._abort_iteration(iteration)
            raise
        loaders.live = [one for one in loaders.live if one is not iteration]
        if loaders.awaits_epochs:  # a pass before epochs() also yields the batches that the group has trained
            self._sampler.position = Position(list(range(self._ranks)))
            self._sampler.position.begin(start.epoch, 0, self._ranks, len(self))
            for batch in itertools.islice(self._loader, max(0, start.taken)):
                yield batch
                if not loaders.awaits_epochs and loaders.in_epochs is None:  # it was a loop without epochs()
                    break
            else:
                return
        is_nested = any(one.name == iteration.name and one.has_trained for one in loaders.live)
        if iteration.has_trained or not (iteration.rows > 0 or is_nested):
            self._finish_iteration(iteration)

    def _begin_iteration(self) -> Iteration:
        iteration = Iteration(self, self._loaders.position_name_for(self))
        position = self._next_position(iteration)
        iteration.rows = -min(position.ahead, max(0, position.taken))
        if iteration.name == MAIN:
            iteration.is_lost = self._progress.has_jumped and position.epoch != self._epoch_of_loop
        return iteration

    def _next_position(self, iteration: Iteration) -> Position:
        """Returns the position of the iteration's next batch."""
        position = self._loaders.position_of(iteration, is_copy=True)
        position.move(iteration.rows)
        return position

    def _batches(self, iteration: Iteration) -> Iterator[Any]:
        planned, plan = None, Position([]).plan(0, 0)
        while (position := self._next_position(iteration)).has_row(position.rows, len(self)):
            if position.taken >= len(self):
                self._progress.warn(f"an epoch outgrows len(loader) = {len(self)}, since a peer was missing; if the "
                                    "loop or a schedule counts on that length, pass fixed_length=True")
            number = position.batch(position.rows, self._rank)
            if planned is not self._sampler.position or next(plan, -1) != number:
                planned = self._sampler.position = position
                plan, batches = planned.plan(self._rank, len(self)), iter(self._loader)
                next(plan)
            batch = next(batches)
            iteration.rows, iteration.is_fresh, iteration.thread = iteration.rows + 1, True, threading.get_ident()
            if iteration not in self._loaders.live:
                self._loaders.live.append(iteration)
            yield batch
            self._progress.end_step_if_skipped()

    def _abort_iteration(self, iteration: Iteration) -> None:
        """Ends an iteration early. The main loader resumes there; others restart, as a DataLoader does after zip()."""
        if iteration in self._loaders.live:
            self._loaders.live.remove(iteration)
            if iteration.has_trained and iteration.name == MAIN:
                self._loaders.left_with = self._progress.scheduler_epochs()
            elif iteration.has_trained:
                position = self._loaders.position_of(iteration)
                position.begin(position.epoch + 1, 0, self._ranks, len(self))

    def _finish_iteration(self, iteration: Iteration, may_hold_batches: bool = True) -> None:
        loaders, position = self._loaders, self._loaders.position_of(iteration)
        loaders.last_end = self._progress.position.taken
        position.move(iteration.rows)
        position.is_over = may_hold_batches and position.ahead > 0 and not iteration.rows
        if iteration.name == MAIN:
            rows = range(position.rows - position.ahead, position.rows) if position.is_over else ()
            loaders.held = [position.batch(row, self._rank) is not None for row in rows] + [True]
            loaders.has_batch = loaders.held.pop(0) or position.in_step > 0
            loaders.has_turned |= position.is_over
            loaders.live = [one for one in loaders.live if one.name != MAIN]
            self._epoch_of_loop, self._ends = self._epoch_of_loop + 1, self._ends + 1
        if not position.is_over:
            position.end_epoch()

    def _end_epoch(self) -> None:
        self._finish_iteration(Iteration(self, MAIN), may_hold_batches=False)
