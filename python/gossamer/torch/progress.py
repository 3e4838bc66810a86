"""The state of a training loop beside its module: steps, optimizers, shared objects, and the data's position."""

import dataclasses
import functools
import numbers
import types
from collections.abc import Callable, Mapping
from typing import Any

import torch

from ..errors import RunError, UsageError
from . import states
from .position import Position


def terms_of_rates(optimizer: Any, prefix: str = "") -> list[str]:
    """Returns a line for each number in the optimizer's groups."""
    lines = []
    for index, group in enumerate(optimizer.param_groups):
        for key, value in sorted(group.items()):
            if key in ("initial_lr", "params"):
                continue
            values = value if isinstance(value, tuple) else [value.tolist() if torch.is_tensor(value) else value]
            if all(isinstance(one, numbers.Real) for one in values):
                lines.append(f"{prefix}param_groups[{index}][{key!r}] = {', '.join(str(float(one)) for one in values)}")
    return lines


def _after_step(optimizer: Any, hook: Callable[[], None]) -> None:
    if hasattr(optimizer, "register_step_post_hook"):
        optimizer.register_step_post_hook(lambda *_: hook())
        return
    inner = optimizer.step  # PyTorch 1

    @functools.wraps(inner)
    def step(_: object, *arguments: Any, **named: Any) -> Any:
        result = inner(*arguments, **named)
        hook()
        return result
    optimizer.step = types.MethodType(step, optimizer)


class Progress:
    """A step ends with the step() of the last optimizer, or when the scaler skips that."""

    def __init__(self, after_step: Callable[[], None], device: Any) -> None:
        self.optimizers: list[Any] = []
        self.objects: list[Any] = []
        self.steps = self.all_reduces = 0
        self.passes = 0  # backward passes of this process
        self.phase = 0  # the all-reduces of this step so far
        self.position = Position([])
        self.has_jumped = False  # to another step, which the loop has not asked for yet
        self.has_loader = False
        self.has_batch = True  # False while this peer only keeps step with the others
        self.trained_rows = self.rows_before_step = 0  # position.rows at the last backward pass, and the last step
        self._after_step, self._device = after_step, device
        self._scaler: Any = None
        self._open_scale: float | None = None  # set from a backward pass until its step ends

    def add(self, one: Any) -> None:
        if not hasattr(one, "state_dict") or not hasattr(one, "load_state_dict"):
            raise UsageError(f"got {type(one).__name__}; expected an object with state_dict() and load_state_dict()")
        if any(one is known for known in (*self.optimizers, *self.objects)):
            return
        if isinstance(one, torch.optim.LBFGS):
            raise UsageError("LBFGS decides by each peer's own loss; expected another optimizer")
        if isinstance(one, torch.optim.Optimizer):
            self.optimizers.append(one)
            _after_step(one, lambda: self.end_step() if one is self.optimizers[-1] else None)
        else:
            self.objects.append(one)
        if hasattr(one, "get_scale"):
            self._scaler = one

    def scale(self) -> float:
        return 1.0 if self._scaler is None else float(self._scaler.get_scale())

    def was_skipped(self) -> bool:
        return self._open_scale is not None and self.scale() < self._open_scale

    def notice_skip(self) -> None:
        if self.was_skipped():
            self.end_step()

    def open_step(self) -> float:
        """At a backward pass. Returns the scale."""
        self.passes, self._open_scale = self.passes + 1, self.scale()
        self.trained_rows = self.position.rows
        return self._open_scale

    def end_step(self) -> None:
        self.steps, self.phase, self._open_scale = self.steps + 1, 0, None
        self._after_step()
        self.rows_before_step = self.position.rows

    def count(self, ranks: bytes) -> None:
        """After an all-reduce."""
        self.all_reduces += 1
        self.position.settle(ranks)
        self.trained_rows = self.rows_before_step = 0

    def terms(self) -> list[str]:
        position = self.position
        lines = [f"steps = {self.steps}", f"the all-reduces within this step = {self.phase}",
                 f"the loader's epoch and position = {position.epoch}, {position.taken}"]
        for index, optimizer in enumerate(self.optimizers):
            lines += terms_of_rates(optimizer, f"optimizers[{index}].")
        return lines

    def save(self) -> dict[str, Any]:
        return {"steps": self.steps, "all_reduces": self.all_reduces, "phase": self.phase,
                "position": dataclasses.asdict(self.position),
                "optimizers": [(type(one).__name__, one.state_dict()) for one in self.optimizers],
                "objects": [(type(one).__name__, one.state_dict()) for one in self.objects]}

    def load(self, state: Mapping[str, Any]) -> None:
        self.steps, self.all_reduces, self.phase = state["steps"], state["all_reduces"], state["phase"]
        self.position = Position(**state["position"])
        self.trained_rows = self.position.rows

    def has_all(self, state: Mapping[str, Any]) -> bool:
        return len(state["optimizers"]) >= len(self.optimizers) and len(state["objects"]) >= len(self.objects)

    def load_objects(self, state: Mapping[str, Any]) -> None:
        """Optimizers come first, since a scheduler may set their rates."""
        for one, (kind, theirs) in [*zip(self.optimizers, state["optimizers"]), *zip(self.objects, state["objects"])]:
            if kind != type(one).__name__:
                raise RunError(f"this peer shares a {type(one).__name__}, and the group or the checkpoint a {kind}; "
                               "give the same optimizers and state in the same order")
            one.load_state_dict(states.completed(theirs, one.state_dict(), self._device))
        if self._open_scale is not None:
            self._open_scale = self.scale()

    def rewind(self, rows: int) -> None:
        """Takes back rows that this peer has not trained."""
        self.position.rows -= rows
        self.position.taken -= rows
        self.trained_rows = self.position.rows
