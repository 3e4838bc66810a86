"""All-reduces of the gradients, during each backward pass."""

from ..errors import RunError, UsageError
from ..log import logger
from .exchange import Exchange
from .member import Member
from .progress import Progress

_MOST_STEPS_TO_FIND = 3


class GradientExchange(Exchange):
    def __init__(self, member: Member, progress: Progress) -> None:
        super().__init__(member, progress)
        self._share = (1.0, 1.0)  # the weight and the scale of this pass
        self._is_averaged = True
        self._warns = member.setting("compression.up") != "none"

    def join(self) -> None:
        if self.wait().state is not None:
            self._find_phase(0)
            self.progress.rewind(self.progress.position.rows)

    def share(self) -> None:
        if self.has_adopted and self.first_state is not None and not self.progress.has_all(self.first_state):
            self.member.refresh()  # the state was given before the others had shared these too
            self.join()
        super().share()

    def begin_backward(self, syncs: bool) -> bool:
        super().begin_backward(syncs)
        self._share = (self.checked_weight(), self.progress.open_step())
        self._is_averaged = False
        if syncs and self._warns and self.progress.phase:
            self._warns = False
            logger.warning("a step has several all-reduces, which share the compressor's residual; accumulate "
                           "gradients within no_sync()")
        return syncs

    def send(self, bucket: int) -> None:
        self.member.add(bucket, *self._share)

    def end_backward(self, is_void: bool) -> None:
        progress = self.progress
        self._complete(self._share[0], is_void)
        self._is_averaged = True
        progress.phase += 1
        if not progress.optimizers:
            progress.end_step()

    def after_step(self) -> None:
        if not self._is_averaged:
            raise UsageError("the optimizer has stepped with gradients that were not averaged; make the last forward "
                             "and backward pass of a step outside no_sync()")

    def _complete(self, weight: float, is_void: bool) -> None:
        """After all buckets were sent."""
        phase = self.progress.phase
        while True:
            self._end(is_void)
            outcome = self.wait()
            if outcome.state is not None:  # the gradients are those of an older model
                self._find_phase(phase)
                weight = 0
            elif not outcome.is_void:
                return
            self._send_all(weight)
            is_void = False

    def _send_all(self, weight: float) -> None:
        for bucket in range(len(self.member.buckets)):
            self.member.add(bucket, weight, self.progress.scale())

    def _end(self, is_void: bool) -> None:
        checksum = self.member.checksum(self.progress.all_reduces)
        self.member.end("\n".join([*self.progress.terms(), f"the checksum of the parameters = {checksum:x}"]), is_void)

    def _find_phase(self, phase: int) -> None:
        """If a step has several all-reduces, lets them pass until the group is at the one of this peer's loop."""
        progress, last_step = self.progress, self.progress.steps + _MOST_STEPS_TO_FIND
        while progress.phase != phase:
            if progress.steps > last_step:
                raise RunError("the group's steps have fewer backward passes than this peer's")
            self._send_all(0)
            self._end(False)
            if self.wait().state is None:
                self.member.refresh()
                if self.wait().state is None:
                    raise RunError("the other peers were lost in the middle of a step")
            if not self.has_trained:
                for tensor in self.member.parameters:
                    tensor.grad = None
