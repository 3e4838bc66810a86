"""The base class of GradientExchange and LocalSteps."""

from collections.abc import Mapping, Sequence
from typing import Any

from ..errors import RunError, UsageError
from ..log import logger
from .member import LEFT_OUT, Member, Outcome
from .progress import Progress


def _count_shared_objects(state: Mapping[str, Any]) -> int:
    return len(state["optimizers"]) + len(state["objects"])


class Exchange:
    """Runs a loop's all-reduces, and keeps its progress equal to the group's. It is the listener of BackwardHooks."""

    def __init__(self, member: Member, progress: Progress) -> None:
        self.member, self.progress = member, progress
        self.weight = 1.0
        self.first_state: Mapping[str, Any] | None = None  # the group's state, for share() before the first pass
        self.has_trained = False
        self._is_early = False  # whether first_state was given before the others could share their objects
        self._has_lacked_checkpoint = False

    def start(self) -> None:
        """Joins the group, and waits until it has formed."""
        def summary() -> object:
            return self.progress.terms(), [len(one.state) for one in self.progress.optimizers]
        for position in self.progress.loaders.positions.values():
            position.reset_members(self.member.world_size)
        own = summary()
        self.join()
        self._has_lacked_checkpoint = summary() != own

    def join(self) -> None:
        raise NotImplementedError

    def share(self, objects: Sequence[Any], waits: bool = True) -> None:
        progress, state = self.progress, self.first_state
        before = {"optimizers": len(progress.optimizers), "objects": len(progress.objects)}
        for one in objects:
            progress.add(one)
        # Loads only a state that has one of the new objects: an older one would undo a new scheduler's first rate.
        if state is not None and any(count < min(len(state[kind]), len(getattr(progress, kind)))
                                     for kind, count in before.items()):
            progress.load_objects(state)
        if self._has_lacked_checkpoint if self.member.is_local else waits:
            self.fetch_shared_objects()

    def fetch_shared_objects(self) -> None:
        """Requests the group's state again if it was given before the other peers had called share()."""
        while self._is_early and self.first_state is not None and not self.progress.has_all_objects(self.first_state):
            self._is_early = False
            self.member.refresh()
            self.join()

    def begin_backward(self, syncs: bool) -> bool:
        progress = self.progress
        if progress.has_jumped and not progress.has_loader:
            self.member.peer.close()
            raise RunError(f"peer {self.member.rank} has taken the group's step {progress.steps}, and its loop has not "
                           "asked for it; write `while ddp.steps < N`, or use DistributedLoader")
        self.has_trained, self.first_state = True, None
        progress.end_step_if_skipped()
        return not self.weight

    def send(self, bucket: int) -> None:
        pass

    def end_backward(self, is_void: bool) -> None:
        """Zeroes the gradients of a skipped batch, which has no all-reduce."""
        for tensor in self.member.parameters:
            if tensor.grad is not None:
                tensor.grad.zero_()

    def after_step(self) -> None:
        raise NotImplementedError

    def is_synchronized(self) -> bool:
        return True

    def synchronize(self) -> None:
        """Makes the members' parameters equal."""

    def save(self) -> dict[str, Any]:
        return self.progress.save() | {"is_early": not self.has_trained, "asked": self.progress.asked}

    def checked_weight(self) -> float:
        """Returns this pass's weight: 0 only for a peer without a batch, and otherwise at least LEFT_OUT."""
        if not 0 <= self.weight <= 1e9:
            raise UsageError(f"weight = {self.weight}; expected a number from 0 to 1e9")
        return max(float(self.weight), LEFT_OUT) if self.progress.loaders.has_batch else 0

    def wait(self, takes_buffers: bool = True) -> Outcome:
        """Waits for the all-reduce and counts it, or adopts the group's state if that came instead."""
        progress = self.progress
        try:
            outcome = self.member.wait(self.save, takes_buffers)
        except RunError as error:
            if error._code == "differs" and (advice := progress.advice.get(error._subject.partition("[")[0])):
                error.args = (f"{error}; {advice}",)
            raise
        if (state := outcome.state) is not None:
            if self.has_trained:
                logger.warning("peer %d has missed an all-reduce; it takes the state of step %d", self.member.rank,
                               state["steps"])
            is_own_step = state["steps"] == progress.steps
            progress.has_jumped |= not is_own_step
            progress.load(state)
            # Local steps keep this peer's own optimizers if a checkpoint of this step has restored them.
            if not (is_own_step and progress.is_resumed() and self.member.is_local):
                progress.load_objects(state)
                # A checkpoint of this step may have objects that the others have not shared yet.
                own = self.first_state if is_own_step else None
                self.first_state = None if self.has_trained else max(state, own or state, key=_count_shared_objects)
            self._is_early = state["is_early"]
        elif outcome.ranks and not outcome.is_void:
            before = progress.position.members
            progress.count(outcome.ranks)
            if len(progress.position.members) < len(before):
                logger.warning("step %d has %d of %d peers", progress.steps + 1, len(progress.position.members),
                               self.member.world_size)
        return outcome
