"""Tracks which batches a group has trained, and which rank trains which next. Equal at all members."""

import dataclasses
import itertools
from collections.abc import Iterator

from ..peer import ABSENT, COUNTED

_MOST_AHEAD = 16


@dataclasses.dataclass
class Position:
    """A group's position in its data. Batches are numbered through all epochs; a *row* has one batch per member."""

    members: list[int]
    epoch: int = 0
    taken: int = 0  # rows taken in this epoch
    rows: int = 0  # rows since the last all-reduce; below 0 for a newcomer that repeats a local step
    fresh: int = 0  # the first batch that no rank has had
    returned: list[int] = dataclasses.field(default_factory=list)  # batches of lost peers, which are dealt first
    end: int | None = None  # the first batch of the next epoch, unless epochs have a fixed length
    division: list[int] | None = None
    in_step: int = 0  # rows since the last step
    ahead: int = 0  # rows that a prefetcher has taken, and that the loop has yet to train
    # Rows taken for the epoch's first backward pass; 0 once the second step has shown how many were prefetched.
    first: int = 0
    past: list[dict[int, int | None]] = dataclasses.field(default_factory=list)  # earlier rows, by rank
    is_over: bool = False  # a prefetcher has found the epoch's end, which comes after the next step

    def batch(self, row: int, rank: int) -> int | None:
        if row < 0:
            return self.past[row].get(rank) if -row <= min(self.ahead, len(self.past)) else None
        if rank not in self.members:
            return None
        slot = row * len(self.members) + self.members.index(rank)
        number = self.returned[slot] if slot < len(self.returned) else self.fresh + slot - len(self.returned)
        return number if self.end is None or number < self.end else None

    def has_row(self, row: int, length: int) -> bool:
        """Returns whether the epoch has this row. `length` is an epoch's fixed number of rows, if `end` is None."""
        if self.end is None:
            return self.taken + row - self.rows < length
        return row < 0 or self.batch(row, self.members[0]) is not None

    def plan(self, rank: int, length: int) -> Iterator[int | None]:
        """Yields the rank's batches to the end of the epoch, as long as the members stay."""
        for row in itertools.takewhile(lambda row: self.has_row(row, length), itertools.count(self.rows)):
            yield self.batch(row, rank)

    def move(self, rows: int) -> None:
        self.rows, self.taken, self.in_step = self.rows + rows, self.taken + rows, self.in_step + rows
        self.is_over = False

    def take(self, rows: int, length: int, begins_step: bool) -> None:
        """Takes rows at a backward pass, and detects a prefetcher, whose first step takes more rows than its second.

        An epoch's last rows may be a short step, so they count only if the first step took its rows pass by pass.
        """
        self.move(rows)
        if self.taken == rows > 0:
            self.first, self.ahead = rows, min(self.ahead, rows - 1)
        elif self.first and (begins_step if self.has_row(self.rows, length) else 0 < rows < self.taken - self.first):
            self.first, self.ahead = 0, self.first - rows if 0 < self.first - rows <= _MOST_AHEAD else 0

    def settle(self, ranks: bytes) -> None:
        """Ends an all-reduce: updates the members by `ranks`, and queues lost peers' batches to be dealt again."""
        dealt = [{rank: self.batch(row, rank) for rank in self.members} for row in range(self.rows)]
        rows = [row.copy() for row in self.past] + dealt
        lost = [rows[-age].pop(rank, None) for age in range(1, min(len(rows), len(dealt) + self.ahead) + 1)
                for rank in self.members if ranks[rank] == ABSENT or (ranks[rank] != COUNTED and age > self.ahead)]
        self.past = rows[-max(self.ahead, min(self.first, _MOST_AHEAD), 1):]
        used = max(0, self.rows) * len(self.members)
        self.fresh += max(0, used - len(self.returned))
        self.returned = sorted([*self.returned[used:], *(number for number in lost if number is not None)])
        self.members = [rank for rank, part in enumerate(ranks) if part != ABSENT]
        self.rows = 0

    def reset_members(self, ranks: int) -> None:
        """Resets the members for a new group of `ranks` peers, which may resume from a checkpoint."""
        if self.is_over:
            self.end_epoch()
        if self.rows:  # local steps have already trained these rows
            self.settle(bytes(COUNTED if rank in self.members else ABSENT for rank in range(max(self.members) + 1)))
        self.members = list(range(ranks))

    def divide(self, ranks: int, length: int) -> None:
        """Restarts the epoch if the number of ranks or of rows per epoch has changed."""
        if self.division != [ranks, length]:
            self.begin(self.epoch, 0, ranks, length)

    def begin(self, epoch: int, taken: int, ranks: int, length: int) -> None:
        """Sets the position that a group without lost peers has after `taken` rows of `epoch`."""
        self.epoch, self.taken, self.division = epoch, taken, [ranks, length]
        self.fresh, self.returned, self.past = (epoch * length + taken) * ranks, [], []
        self.rows, self.in_step, self.is_over = 0, 0, False

    def end_epoch(self) -> None:
        if self.end is not None:
            self.fresh, self.returned, self.rows = self.end, [], 0
        self.epoch, self.taken, self.in_step, self.past, self.is_over = self.epoch + 1, 0, 0, [], False
