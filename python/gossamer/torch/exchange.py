"""What the all-reduces of gradients and those of local steps have in common."""

from collections.abc import Mapping
from typing import Any

from ..errors import RunError, UsageError
from ..log import logger
from .member import Member, Outcome
from .progress import Progress

# By the term in which a peer differs from its group.
_ADVICE = {
    "the checksum of the parameters =": "pass all optimizers, schedulers and scalers to the wrapper, and change "
                                        "parameters alike at all peers",
    ".param_groups[": "pass each scheduler in `state`, and let none depend on a peer's own loss",
    "the loader's epoch and position =": "begin with the same epoch and train each batch at all peers; "
                                         "`ddp.weight = 0` leaves one out",
    "the step of this all-reduce =": "with local steps, call synchronize() and close() at the same step at all peers",
}


def _objects_in(state: Mapping[str, Any]) -> int:
    return len(state["optimizers"]) + len(state["objects"])


class Exchange:
    """Keeps a loop's progress equal to its group's. It is the listener of BackwardHooks."""

    def __init__(self, member: Member, progress: Progress) -> None:
        self.member, self.progress = member, progress
        self.weight = 1.0
        self.first_state: Mapping[str, Any] | None = None  # for objects that are shared later, until the first pass
        self.has_adopted = self.has_trained = False

    def join(self) -> None:
        raise NotImplementedError

    def share(self) -> None:
        """After objects were added."""
        if self.first_state is not None:
            self.progress.load_objects(self.first_state)

    def begin_backward(self, syncs: bool) -> bool:
        progress = self.progress
        if progress.has_jumped and not progress.has_loader:
            self.member.peer.close()
            raise RunError(f"peer {self.member.rank} has taken the group's step {progress.steps}, and its loop has not "
                           "asked for it; write `while ddp.steps < N`, or use DistributedLoader")
        self.has_trained, self.first_state = True, None
        progress.notice_skip()
        return False

    def send(self, bucket: int) -> None:
        raise NotImplementedError

    def end_backward(self, is_void: bool) -> None:
        raise NotImplementedError

    def after_step(self) -> None:
        raise NotImplementedError

    def is_synchronized(self) -> bool:
        return True

    def synchronize(self) -> None:
        """Makes the members' parameters equal."""

    def save(self) -> dict[str, Any]:
        return self.progress.save()

    def checked_weight(self) -> float:
        """The weight 0 is that of peers without a batch."""
        if not 0 <= self.weight <= 1e9:
            raise UsageError(f"weight = {self.weight}; expected a number from 0 to 1e9")
        return max(float(self.weight), 1e-9) if self.progress.has_batch else 0

    def wait(self, takes_buffers: bool = True) -> Outcome:
        """Counts the all-reduce, or takes the progress of the state that came in its place."""
        progress = self.progress
        try:
            outcome = self.member.wait(self.save, takes_buffers)
        except RunError as error:
            advice = next((advice for term, advice in _ADVICE.items() if term in str(error)), None)
            raise (RunError(f"{error}; {advice}") if advice else error) from None
        if (state := outcome.state) is not None:
            if self.has_trained:
                logger.warning("peer %d has missed an all-reduce; it takes the state of step %d", self.member.rank,
                               state["steps"])
            is_own_step = state["steps"] == progress.steps
            progress.has_jumped |= not is_own_step
            progress.load(state)
            # With local steps each peer has optimizers of its own, which a checkpoint of this step has restored.
            if not (is_own_step and progress.steps and self.member.is_local):
                progress.load_objects(state)
                # A checkpoint of this step may have objects that the others have not shared yet.
                own = self.first_state if is_own_step else None
                self.first_state = None if self.has_trained else max(state, own or state, key=_objects_in)
            self.has_adopted = True
        elif outcome.ranks and not outcome.is_void:
            before = progress.position.members
            progress.count(outcome.ranks)
            if len(progress.position.members) < len(before):
                logger.warning("step %d has %d of %d peers", progress.steps + 1, len(progress.position.members),
                               self.member.world_size)
        return outcome
