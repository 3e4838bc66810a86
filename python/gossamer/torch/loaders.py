"""The positions of a loop's loaders, and the iterations over them that are under way."""

import copy
import dataclasses
import itertools
import threading
from collections.abc import Callable
from typing import Any

from ..errors import RunError, UsageError
from .position import Position

MAIN = ""  # names the position of the main loader, which counts the group's epochs and takes over lost peers' batches


@dataclasses.dataclass(eq=False)
class Iteration:
    """One iteration over a loader. Its batches count only at the next backward pass, so a peek leaves no trace."""

    loader: Any
    name: str
    # Batches since the last backward pass; below 0 while a new prefetcher refetches those that an earlier one held.
    rows: int = 0
    is_fresh: bool = False  # whether it has yielded a batch since the last backward pass
    has_trained: bool = False
    is_lost: bool = False  # whether its loop is in another epoch than the group
    thread: int = 0


class LoaderPositions:
    def __init__(self, warn: Callable[[str], None]) -> None:
        self.positions = {MAIN: Position([])}
        self.live: list[Iteration] = []
        self.in_epochs: Any = None  # the loader whose epochs() is running
        self.awaits_epochs = False  # whether the loop resumes within epochs(), and has not come there yet
        self.last_stop = 0  # the `stop` of the last epochs() that has ended
        self.has_turned = False  # whether the loop has begun or ended an epoch since the last backward pass
        # The schedulers' last_epoch values, if the loop has left the main loader early since the last backward pass.
        self.left_with: object = None
        self.last_end = 0  # the main loader's position when any loader's epoch last ended
        self.has_batch = True  # False while this peer joins all-reduces without a batch of its own
        self.held: list[bool] = []  # has_batch of the next steps, once a prefetcher has found the epoch's end
        self._warn = warn

    def position_name_for(self, loader: Any) -> str:
        """Names a loader's position by its size, not by order of creation, which may differ by rank and epoch."""
        taken = {one.name for one in self.live if one.loader is not loader}
        if self.in_epochs is loader or (self.in_epochs is None and MAIN not in taken):
            return MAIN
        names = (f"{len(loader.dataset)} examples in {len(loader)} batches, {number}" for number in itertools.count())
        return next(name for name in names if name not in taken)

    def position_of(self, iteration: Iteration, is_copy: bool = False) -> Position:
        loader, ranks = iteration.loader, iteration.loader._ranks
        position = self.positions.setdefault(iteration.name, Position(list(range(ranks))))
        position = copy.copy(position) if is_copy else position
        if position.is_over:
            position.end_epoch()
        position.divide(ranks, len(loader))
        is_fixed = loader._fixed_length or iteration.name != MAIN
        position.end = None if is_fixed else (position.epoch + 1) * len(loader) * ranks
        return position

    def check_loop_thread(self) -> None:
        if any(one.is_fresh and one.thread != threading.get_ident() for one in self.live):
            raise UsageError("another thread takes the batches of a DistributedLoader, so each peer is at another one; "
                             "prefetch in the loop's thread, or with num_workers")

    def take(self, has_stepped: bool) -> bool:
        """Counts the new batches at a backward pass. Returns False if a loop over a loader repeats its batch."""
        fresh, main = [one for one in self.live if one.is_fresh], self.positions[MAIN]
        for one in {one.name: one for one in sorted(fresh, key=lambda one: one.rows)}.values():
            if one.is_lost:
                raise RunError(f"the group is in epoch {main.epoch}, and this peer's loop has not asked for it; write "
                               "`for epoch in loader.epochs(N)`")
            position = self.position_of(one)
            ahead, had_batch = position.ahead, self.has_batch and min(position.rows, position.in_step) > 0
            position.take(one.rows, len(one.loader), has_stepped)
            if position is main:
                rows = range(main.rows - main.ahead - max(1, one.rows), main.rows - main.ahead)
                self.has_batch = had_batch or any(main.batch(row, one.loader._rank) is not None for row in rows)
                self.held = []
                if main.ahead < ahead:
                    self._warn("it skips batches, or prefetches across epochs; give each epoch its own prefetcher")
            elif not main.ahead and all(other.name != MAIN for other in self.live):
                self._warn("it trains on one loader after another; zip() them, or use a ConcatDataset")
        for one in fresh:
            one.rows, one.is_fresh, one.has_trained = 0, False, True
        has_turned, self.has_turned, self.left_with = self.has_turned, False, None
        self.awaits_epochs = False
        return bool(fresh) or has_turned or not (self.in_epochs or main.ahead or main.taken and self.live)

    def is_in_tail(self) -> bool:
        main = self.positions[MAIN]
        has_ended = self.in_epochs is not None and self.in_epochs._ends > 0 and not main.taken
        return (has_ended or bool(self.held)) and not main.is_over

    def end_step(self) -> None:
        if self.held:
            self.has_batch = self.held.pop(0)
        for position in self.positions.values():
            position.in_step = 0
            if position.is_over:
                position.end_epoch()
