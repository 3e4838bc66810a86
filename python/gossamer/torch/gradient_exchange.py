"""All-reduces of the gradients, during each backward pass."""

from ..errors import RunError, UsageError
from ..run_kind import is_compressor
from .exchange import Exchange
from .member import Member
from .progress import Progress

_MOST_TURNS_TO_FIND = 3
_PASSES_TO_WATCH = 100
_MOST_PERTURBED = 16  # the most all-reduces of one step that go without a checksum, as a step's end may be unknown


class GradientExchange(Exchange):
    def __init__(self, member: Member, progress: Progress) -> None:
        super().__init__(member, progress)
        self._share = (1.0, 1.0)  # this pass's weight and loss scale
        self._is_averaged = self._syncs = True
        self._is_compressed = is_compressor(member.setting("compression.up"))
        # The parameters' checksum at the step's first backward pass, if that pass had no all-reduce.
        self._checksum: int | None = None

    def join(self) -> None:
        if (state := self.wait().state) is not None:
            self._align_phase_with_group(0, False)
            for position in self.progress.loaders.positions.values():
                # Rewinds the rows since the last all-reduce, which may span epochs; if the loop counts its batches,
                # only those of this epoch.
                is_counted = position is self.progress.position and "position" in state["asked"]
                position.move(-min(position.rows, position.taken) if is_counted else -position.rows)

    def begin_backward(self, syncs: bool) -> bool:
        super().begin_backward(syncs)
        progress = self.progress
        scale = progress.record_backward_start()
        self._share = (self.checked_weight(), scale)
        if not syncs and self._is_averaged:
            self._checksum = self.member.checksum(progress.steps)
        self._is_averaged, self._syncs = False, syncs
        if syncs and self._is_compressed and progress.phase and not progress.has_stepped:
            progress.warn("a step has several all-reduces, which share the compressor's residual; accumulate "
                          "gradients within no_sync()")
        return syncs or not self.weight

    def all_reduce(self, weight: float) -> None:
        """All-reduces gradients that are already complete, outside a backward pass."""
        self._send_all_buckets(weight)
        self._finish_or_repeat_all_reduce(weight, False)

    def send(self, bucket: int) -> None:
        if self._syncs:
            self.member.add(bucket, *self._share)

    def end_backward(self, is_void: bool) -> None:
        if not self._syncs:
            return super().end_backward(is_void)
        progress = self.progress
        self._finish_or_repeat_all_reduce(self._share[0], is_void)
        self._is_averaged, self._checksum = True, None
        progress.phase += 1
        if not progress.optimizers:
            progress.end_step()

    def after_step(self) -> None:
        if not self._is_averaged:
            raise UsageError("the optimizer has stepped with gradients that were not averaged; make the last forward "
                             "and backward pass of a step outside no_sync()")

    def _finish_or_repeat_all_reduce(self, weight: float, is_void: bool) -> None:
        """Finishes the all-reduce after all buckets were sent, and repeats it if it was void or missed."""
        phase, is_in_tail = self.progress.phase, self.progress.is_in_tail
        while True:
            self._end_all_reduce(is_void)
            outcome = self.wait()
            if outcome.state is not None:  # this peer has missed steps, so its gradients are stale
                self._checksum, weight = None, 0
                self._align_phase_with_group(phase, is_in_tail)
            elif not outcome.is_void:
                return
            self._send_all_buckets(weight)
            is_void = False

    def _send_all_buckets(self, weight: float) -> None:
        for bucket in range(len(self.member.buckets)):
            self.member.add(bucket, weight, self.progress.scale())

    def _end_all_reduce(self, is_void: bool) -> None:
        """Ends the all-reduce. Parameters are compared only as of a step's first pass; later ones may perturb them."""
        progress, checksum = self.progress, self._checksum
        if 0 < progress.phase < _MOST_PERTURBED and not progress.has_stepped:
            checksum = 0
        elif checksum is None:
            checksum = self.member.checksum(progress.steps)
        elif progress.passes < _PASSES_TO_WATCH and checksum != self.member.checksum(progress.steps):
            progress.warn_of_restart("newcomers would get perturbed parameters; make a step's first backward pass "
                                     "outside no_sync()")
        self.member.end("\n".join(progress.terms() + self.member.comparison_terms(checksum)), is_void)

    def _align_phase_with_group(self, phase: int, is_in_tail: bool) -> None:
        """Joins all-reduces with weight 0 until the group is at the same point of a step as this peer's loop."""
        progress, turns = self.progress, 0
        while progress.phase != phase or (progress.is_in_tail and not is_in_tail):
            turns += not (progress.phase or progress.is_in_tail)
            if turns > _MOST_TURNS_TO_FIND:
                raise RunError("the group's steps have fewer backward passes than this peer's")
            self._send_all_buckets(0)
            self._end_all_reduce(False)
            if self.wait().state is None:
                self.member.refresh()
                if self.wait().state is None:
                    raise RunError("the other peers were lost in the middle of a step")
            if not self.has_trained:
                for tensor in self.member.parameters:
                    tensor.grad = None
