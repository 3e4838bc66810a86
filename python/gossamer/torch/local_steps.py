"""All-reduces of the model's changes, every few steps: local SGD and DiLoCo, whole or in fragments."""

from typing import Any

import torch

from ..errors import NumberError, RunError, UsageError
from .exchange import Exchange
from .member import Member
from .progress import Progress


class LocalSteps(Exchange):
    """Averages the peers' models every few steps. All-reduce n covers fragment n modulo the number of fragments."""

    def __init__(self, member: Member, progress: Progress, module: Any) -> None:
        super().__init__(member, progress)
        self._module = module
        self._adopted: list[Any] = []  # a newcomer's tensors, while it repeats a step that was already averaged
        self._fragments = len(member.buckets)
        self._period = int(member.setting("client.local_steps"))
        self._overlap = int(member.setting("algorithm.diloco.overlap_steps"))
        self._weights = [0.0] * self._fragments  # per fragment: the steps' weights since its last all-reduce
        self._steps = self._begun = 0  # steps and all-reduces since the models were equal
        self._ends_at: int | None = None  # the value of _steps at which a running all-reduce ends
        self._begun_at = 0  # the group's step at which the last all-reduce began
        self._left = 0  # the all-reduces that synchronize() has yet to make
        self._waits_in = ""  # the call that waits for an all-reduce: "step" or "synchronize"

    def join(self) -> None:
        state = self.wait().state
        if state is not None and state["local"]["waits_in"]:
            self._join_pending_all_reduces(state)
            if self._waits_in == "step":
                if self.progress.has_stepped or self.progress.is_in_tail:
                    raise RunError("the group's last local step has taken no new batch, so a loop cannot begin there; "
                                   "start this peer again")
                # Repeats that step, since the others' loops have yet to finish it, for instance with their schedulers.
                self.progress.steps, self._steps = self.progress.steps - 1, self._steps - 1
                for position in self.progress.loaders.positions.values():
                    position.move(-position.in_step)
                self._adopted = [tensor.detach().clone() for tensor in self._tensors()]
        self._waits_in = ""

    def begin_backward(self, syncs: bool) -> bool:
        if not self.progress.optimizers:
            raise UsageError("local steps follow the optimizer; pass it in `optimizers`, or to share()")
        super().begin_backward(syncs)
        self.progress.record_backward_start()
        return not self.weight

    def after_step(self) -> None:
        self.count_step(self.checked_weight())

    def count_step(self, weight: float) -> bool:
        """Counts a local step, and averages if due. Returns False if this peer rejoined between two steps."""
        if self._adopted:
            with torch.no_grad():
                for tensor, adopted in zip(self._tensors(), self._adopted):
                    tensor.copy_(adopted)
            self._adopted = []
        self._weights = [one + weight for one in self._weights]
        self._steps += 1
        if self._ends_at is not None and self._steps >= self._ends_at:
            self._finish_averaging("step")
        if self._steps >= (self._begun + 1) * self._period // self._fragments:
            try:
                self._begin_averaging(self._overlap)
            except NumberError:  # the model is reset to the last all-reduce's, and the loop may repeat its step
                self.progress.steps, self._steps = self.progress.steps - 1, self._steps - 1
                raise
            self._begun += 1
            if not self._overlap:
                return self._finish_averaging("step") == "step"
        return True

    def is_synchronized(self) -> bool:
        is_streamed = self._fragments > 1 or self._overlap
        return not self._left and self._steps == (0 if is_streamed else self._begun * self._period)

    def synchronize(self) -> None:
        if not self.is_synchronized():
            self._steps, self._begun, self._left = 0, 0, self._fragments
        if self._ends_at is not None:
            self._finish_averaging("synchronize")
        while self._left:
            self._begin_averaging(0)
            self._left -= 1
            self._finish_averaging("synchronize")

    def save(self) -> dict[str, Any]:
        return super().save() | {"local": {
            "steps": self._steps, "begun": self._begun, "left": self._left, "waits_in": self._waits_in,
            "begun_at": self._begun_at}}

    def _tensors(self) -> list[Any]:
        return [*self.member.parameters, *self._module.buffers()]

    def _begin_averaging(self, overlap: int, at: int | None = None) -> None:
        self._begun_at = self.progress.steps if at is None else at
        fragment = self.progress.all_reduces % self._fragments
        weight, self._weights[fragment] = self._weights[fragment], 0
        self.member.add(fragment, weight, is_overlapped=overlap > 0)
        self.member.end(f"the step of this all-reduce = {self._begun_at}")
        self._ends_at = self._steps + overlap

    def _finish_averaging(self, call: str) -> str:
        """Waits for the running all-reduce. Returns the call that the group waited in: "step" or "synchronize"."""
        self._waits_in = call
        # After an overlap the group's buffers are older than this peer's own, and are not taken.
        state = self.wait(takes_buffers=not self._overlap or call == "synchronize").state
        if state is not None:
            self._join_pending_all_reduces(state)
        self._ends_at, self._waits_in, call = None, "", self._waits_in
        return call

    def _join_pending_all_reduces(self, state: Any) -> None:
        """Joins, with weight 0, the all-reduces for which the peer that sent `state` is waiting."""
        self._weights = [0.0] * self._fragments
        while state is not None or self._left:
            if state is not None:
                self._steps, self._begun, self._left, self._waits_in = (
                    state["local"][key] for key in ("steps", "begun", "left", "waits_in"))
            else:
                self._left -= 1
            self._begin_averaging(0, state and state["local"]["begun_at"])
            state = self.wait().state
        self._ends_at = None
