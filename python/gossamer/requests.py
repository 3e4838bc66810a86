"""The library's requests and the loop's results, as plain values that can be pickled."""

import math
import operator
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .errors import UsageError
from .layout import Array

IDLE, DECLARE, TRAIN, EVALUATE, FINISHED, LISTENING, RECORDED = range(7)
RESTORED, PLAN, AGGREGATE, UPDATE, AFTER_ROUND, ASK, QUESTION, PLAN_EVALUATION = range(7, 15)

_MOST_EXAMPLES = 2 ** 32 - 1


class Request(NamedTuple):
    """A request of the library: a copy of a gossamer_request."""

    id: int
    task: int
    client: int
    round: int
    lr: float
    steps: int
    seed: int
    state: bytes
    text: str
    last_round: int
    folder: str
    has_model: bool
    mask: Mapping[str, Array] = {}
    model_checksum: int = 0
    batch: int = 0
    settings: bytes = b""
    lots: bytes = b""


class Result(NamedTuple):
    """The answer to a request, as a gossamer_result. "loss" and an evaluation's "accuracy" have fields of their own."""

    arrays: Sequence[Array] = ()  # host arrays; empty after an evaluation
    examples: int = 0
    samples: int = 0
    loss: float | None = None
    accuracy: float | None = None
    metrics: Mapping[str, float] = {}
    state: bytes | None = None  # None: unchanged
    is_skip: bool = False  # answer with gossamer_skip() and the state
    failure: str | None = None  # answer with gossamer_fail() and this reason
    weight: float = 0.0
    masks: Mapping[str, Array] = {}  # contiguous bool arrays
    extras: Mapping[str, Array] = {}  # contiguous float32 arrays
    reply: bytes = b""  # the answer to a QUESTION
    lots: bytes = b""


def checked_count(name: str, value: Any, least: int = 1) -> int:
    """Returns a count as an int after a range check, since ctypes would wrap it. A whole float is accepted."""
    number = value.item() if getattr(value, "shape", None) == () and hasattr(value, "item") else value
    try:
        count = int(number) if isinstance(number, float) and number.is_integer() else operator.index(number)
        if least <= count <= _MOST_EXAMPLES:
            return count
    except TypeError:
        pass
    raise UsageError(f"{name} = {value!r}; expected an integer from {least} to 2^32 - 1")


def metrics_as_floats(metrics: Mapping[str, Any]) -> dict[str, float]:
    """Converts metrics, which may be scalars of any framework, to floats. `None` means not measured."""
    if not isinstance(metrics, Mapping):
        raise UsageError(f"the metrics have type {type(metrics).__name__}; expected a dict such as {{'loss': 0.3}}")
    numbers = {}
    for name, value in metrics.items():
        if not isinstance(name, str):
            raise UsageError(f"metric {name!r}: expected a text as its name")
        if value is None:
            continue
        try:  # a RuntimeError is not caught: it is a device's report of an earlier error
            if isinstance(value, (str, bytes)) or math.prod(getattr(value, "shape", ())) != 1:
                raise TypeError
            numbers[name] = float(value.item() if hasattr(value, "item") else value)
        except (TypeError, ValueError):
            raise UsageError(f"metric {name!r} has type {type(value).__name__}; expected one number") from None
    return numbers
