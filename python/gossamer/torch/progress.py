"""The state of a training loop beside its module: steps, optimizers, shared objects, and the data's position."""

import dataclasses
import functools
import numbers
import types
from collections.abc import Callable, Mapping
from typing import Any

import torch

from ..errors import RunError, UsageError
from ..log import logger
from ..peer import COUNTED
from . import states
from .loaders import MAIN, LoaderPositions
from .position import Position

_EXTRA_PASS = "make the same backward passes at all peers; put one that is a peer's own within no_sync()"
_BY_POSITION = "count batches with `enumerate(loader, loader.position)`"


def hyperparameter_terms(optimizer: Any, prefix: str = "") -> list[str]:
    """Returns one text line per numeric hyperparameter of the optimizer's groups, for peers to compare."""
    lines = []
    for index, group in enumerate(optimizer.param_groups):
        for key, value in sorted(group.items()):
            if key in ("initial_lr", "params"):
                continue
            values = value if isinstance(value, tuple) else [value.tolist() if torch.is_tensor(value) else value]
            if all(isinstance(one, numbers.Real) for one in values):
                lines.append(f"{prefix}param_groups[{index}][{key!r}] = {', '.join(str(float(one)) for one in values)}")
    return lines


def check_shareable(one: Any) -> None:
    if not hasattr(one, "state_dict") or not hasattr(one, "load_state_dict"):
        raise UsageError(f"got {type(one).__name__}; expected an object with state_dict() and load_state_dict()")


def find_scaler(one: Any) -> Any:
    """Returns the GradScaler that `one` is or holds, as scripts often wrap theirs; None if there is none."""
    held = [part for part in getattr(one, "__dict__", {}).values() if type(part).__name__.endswith("GradScaler")]
    return one if hasattr(one, "get_scale") else next(iter(held), None)


def _add_step_hook(optimizer: Any, hook: Callable[[], None]) -> None:
    if hasattr(optimizer, "register_step_post_hook"):
        optimizer.register_step_post_hook(lambda *_: hook())
        return
    inner = optimizer.step  # PyTorch 1 has no step hooks

    @functools.wraps(inner)
    def step(_: object, *arguments: Any, **named: Any) -> Any:
        result = inner(*arguments, **named)
        hook()
        return result
    optimizer.step = types.MethodType(step, optimizer)


class Progress:
    """Counts a loop's steps. A step ends with the step() of the last optimizer, or when the scaler skips that.

    A *turn* of the loop begins with the first new batch after a step. Newcomers enter at its first all-reduce.
    """

    # Advice for an error message, by the term (without indices) in which a peer differs from its group.
    advice = {
        "steps": _EXTRA_PASS,
        "the all-reduces within this step": _EXTRA_PASS,
        "the checksum of the parameters": "pass all optimizers, schedulers and scalers to the wrapper, and change "
                                          "parameters alike at all peers",
        "optimizers": f"pass each scheduler in `state`, let none depend on a peer's own loss, and {_BY_POSITION}",
        "the loader's epoch and position": f"{_BY_POSITION}, train each at all peers (`ddp.weight = 0` leaves one "
                                           "out), and put other backward passes within no_sync()",
        "the step of this all-reduce": "with local steps, call synchronize() and close() at the same step at all peers",
    }

    def __init__(self, after_step: Callable[[], None], device: Any) -> None:
        self.optimizers: list[Any] = []
        self.objects: list[Any] = []
        self.steps = self.all_reduces = 0
        self.passes = 0  # backward passes of this process
        self.phase = 0  # the all-reduces of this turn so far
        self.last_phases = 0  # the all-reduces of the previous turn
        self.is_in_tail = False  # whether the loader's epoch has ended, and the loop still has batches of it
        self.has_stepped = False  # whether a step has ended in this turn
        self.loaders = LoaderPositions(self.warn_of_restart)
        self.asked: set[str] = set()  # what the loop has read: "steps", "epoch" or "position"
        self.order: list[Any] = []  # the optimizers in the order of their first steps at this loss scale
        self._warnings: set[str] = set()
        self.has_jumped = False  # whether this peer has adopted another step, which the loop has not read yet
        self.has_loader = False
        self._after_step, self._device = after_step, device
        self._scaler: Any = None
        self._last_scale = 0.0
        self._open_scale: float | None = None  # the loss scale, from a backward pass until its step ends

    @property
    def position(self) -> Position:
        return self.loaders.positions[MAIN]

    def ask(self, what: str) -> None:
        self.asked.add(what)
        self.has_jumped = False

    def warn(self, text: str) -> None:
        if text not in self._warnings:
            self._warnings.add(text)
            logger.warning("%s", text)

    def warn_of_restart(self, reason: str) -> None:
        self.warn(f"this loop cannot be restarted: {reason}")

    def add(self, one: Any) -> None:
        check_shareable(one)
        if any(one is known for known in (*self.optimizers, *self.objects)):
            return
        if isinstance(one, torch.optim.LBFGS):
            raise UsageError("LBFGS decides by each peer's own loss; expected another optimizer")
        if isinstance(one, torch.optim.Optimizer):
            self.optimizers.append(one)
            _add_step_hook(one, lambda: self._on_step(one))
        else:
            self.objects.append(one)
        self._scaler = find_scaler(one) or self._scaler

    def scale(self) -> float:
        return 1.0 if self._scaler is None else float(self._scaler.get_scale())

    def scaler_skipped_step(self) -> bool:
        return self._open_scale is not None and self.scale() < self._open_scale

    def end_step_if_skipped(self) -> None:
        if self.scaler_skipped_step():
            self.end_step()

    def record_backward_start(self) -> float:
        """Records the start of a backward pass, and returns the loss scale."""
        self.passes, scale = self.passes + 1, self.scale()
        is_new = self.loaders.take(self.has_stepped)
        self.is_in_tail = self.loaders.is_in_tail()
        if self.loaders.in_epochs and not (self.position.taken or self.steps):
            self.warn_of_restart("it takes the whole epoch before its first step; take fewer batches at once")
        if self.has_stepped and (is_new or self.is_in_tail and self.phase == self.last_phases):
            self.last_phases, self.phase, self.has_stepped = self.phase or self.last_phases, 0, False
        if scale < self._last_scale:
            self.order.clear()
        # A pass for another optimizer after the last one's step belongs to that step, also if the scaler skips it.
        self._open_scale = None if self.has_stepped and len(self.optimizers) > 1 else scale
        self._last_scale = scale
        return scale

    def end_step(self) -> None:
        self.steps, self._open_scale = self.steps + 1, None
        self._after_step()
        self.has_stepped = True
        self.loaders.end_step()

    def count(self, ranks: bytes) -> None:
        """Records a completed all-reduce with these ranks in the counter and the loaders' positions."""
        self.all_reduces += 1
        for name, position in self.loaders.positions.items():
            position.settle(ranks if name == MAIN else bytes([COUNTED]) * len(ranks))

    def terms(self) -> list[str]:
        position = self.position
        lines = [f"steps = {self.steps}", f"the all-reduces within this step = {self.phase}",
                 f"the loader's epoch and position = {position.epoch}, {position.taken}"]
        for index, optimizer in enumerate(self.optimizers):
            lines += hyperparameter_terms(optimizer, f"optimizers[{index}].")
        return lines

    def save(self) -> dict[str, Any]:
        positions = {name: dataclasses.asdict(one) for name, one in self.loaders.positions.items()}
        return {"steps": self.steps, "all_reduces": self.all_reduces, "phase": self.phase,
                "has_stepped": self.has_stepped, "position": positions.pop(MAIN), "other_positions": positions,
                "last_phases": self.last_phases, "is_in_tail": self.is_in_tail,
                "is_in_epochs": self.loaders.in_epochs is not None or self.loaders.awaits_epochs,
                "optimizers": [(type(one).__name__, one.state_dict()) for one in self.optimizers],
                "objects": [(type(one).__name__, one.state_dict()) for one in self.objects]}

    def scheduler_epochs(self) -> list[int]:
        return [getattr(one, "last_epoch", 0) for one in self.objects]

    def checkpoint(self) -> dict[str, Any]:
        """Returns the state for a loop that begins with a new turn, and with a new epoch if this one was short."""
        state, loaders = self.save(), self.loaders
        is_left = bool(loaders.left_with is not None and loaders.in_epochs and self.position.taken)
        if is_left and self.position.taken != loaders.last_end and loaders.left_with == self.scheduler_epochs():
            is_left = False  # the loop may have been interrupted only for this checkpoint
            self.warn("this checkpoint goes on within the epoch that the loop has left; to go on with the next one, "
                      "save it when that begins")
        state["position"]["is_over"] |= is_left
        is_between = self.has_stepped or is_left or (self.position.epoch and not self.position.taken)
        return state | {"phase": 0 if is_between else self.phase, "is_in_tail": False}

    def load(self, state: Mapping[str, Any]) -> None:
        self.steps, self.all_reduces, self.phase = state["steps"], state["all_reduces"], state["phase"]
        self.has_stepped = state.get("has_stepped", False)
        self.last_phases, self.is_in_tail = state.get("last_phases", 0), state.get("is_in_tail", False)
        self.loaders.awaits_epochs = state.get("is_in_epochs", False) and self.loaders.in_epochs is None
        positions = {MAIN: state["position"], **state.get("other_positions", {})}
        self.loaders.positions = {name: Position(**fields) for name, fields in positions.items()}

    def is_resumed(self) -> bool:
        return self.steps > 0

    def has_all_objects(self, state: Mapping[str, Any]) -> bool:
        return len(state["optimizers"]) >= len(self.optimizers) and len(state["objects"]) >= len(self.objects)

    def load_objects(self, state: Mapping[str, Any]) -> None:
        """Loads the optimizers' and shared objects' states; optimizers first, since a scheduler may set their rates."""
        for one, (kind, theirs) in [*zip(self.optimizers, state["optimizers"]), *zip(self.objects, state["objects"])]:
            if kind != type(one).__name__:
                raise RunError(f"this peer shares a {type(one).__name__}, and the group or the checkpoint a {kind}; "
                               "give the same optimizers and state in the same order")
            if isinstance(one, torch.optim.Optimizer) and len(one.param_groups) < len(theirs.get("param_groups", ())):
                raise RunError(f"the group's or the checkpoint's {kind} has more param_groups than this peer's; call "
                               "add_param_group() before the loop, with lr=0 until they are to train")
            states.load(one, states.fill_omitted_values(theirs, one.state_dict(), self._device))
        if self._open_scale is not None:
            self._open_scale = self.scale()

    def _on_step(self, optimizer: Any) -> None:
        self.order += [optimizer][:len(self.optimizers) - len(self.order)]
        if optimizer is self.optimizers[-1]:
            self.end_step()
