"""Converts a strategy's attributes to bytes and back."""

import inspect
import itertools
from typing import Any

import numpy as np

from .. import states
from ..errors import UsageError
from ..layout import Array
from ..log import logger
from . import Strategy


def _functions_of(strategy: Strategy) -> dict[str, str]:
    """Pickles cannot hold all functions, so a checkpoint has only their names. An attribute's method goes with it."""
    owners = {id(value) for value in vars(strategy).values() if value is not None and not inspect.ismodule(value)}
    return {name: getattr(value, "__name__", "") for name, value in vars(strategy).items()
            if inspect.isroutine(value) and id(getattr(value, "__self__", None)) not in owners}


def _arrays_in(value: object, depth: int = 3) -> list[Array]:
    if isinstance(value, (list, tuple, dict)) and depth:
        parts = itertools.islice(value.values() if isinstance(value, dict) else value, 8)  # a longer one is sampled
        return [array for part in parts for array in _arrays_in(part, depth - 1)]
    return [value] if isinstance(value, np.ndarray) else []


def _warn_of_views(strategy: Strategy) -> None:
    arrays = {name: _arrays_in(value) for name, value in vars(strategy).items()}
    for first, second in itertools.combinations(arrays, 2):
        if any(a is not b and np.may_share_memory(a, b) for a in arrays[first] for b in arrays[second]):
            logger.warning("strategy.%s and strategy.%s share memory, but are restored as copies", first, second)


def _warn_of_class_attributes(strategy: Strategy) -> None:
    for name, value in inspect.getmembers_static(type(strategy)):
        if isinstance(value, (list, dict, set, np.ndarray, np.random.Generator)) and not (
                name in vars(strategy) or name == "extra" or name.startswith("__")):
            logger.warning("strategy.%s is the class's, and is not restored; if it changes, set it in __init__()", name)


class Attributes:
    def __init__(self, strategy: Strategy) -> None:
        """Before the run."""
        self._strategy = strategy
        self._first = {name: value for name, value in vars(strategy).items() if type(value) in (bool, int, float, str)}
        self._first["__class__"] = type(strategy).__name__

    def dumps(self) -> bytes:
        state: Any = getattr(self._strategy, "__getstate__")()
        functions = _functions_of(self._strategy)
        if isinstance(state, dict):
            state = {name: value for name, value in state.items() if name not in functions}
        try:
            return states.dumps({"state": state, "first": self._first, "functions": functions}, "the strategy")
        except UsageError as whole:
            for name, value in state.items() if isinstance(state, dict) else ():
                try:
                    states.dumps({name: value}, f"strategy.{name}")
                except UsageError as error:  # an optimizer by itself has another fault
                    if str(error).endswith(str(whole).removeprefix("the strategy")):
                        raise UsageError(f"{error}; or leave it out in __getstate__()") from None
            raise

    def restore(self, data: bytes) -> None:
        strategy, stored = self._strategy, states.loads(data)
        for name, before in stored["first"].items():
            if repr(self._first.get(name, before)) != repr(before):
                logger.warning("this run began with strategy.%s = %r, not %r; it goes on with the attributes in its "
                               "checkpoint", name, before, self._first[name])
        self._first, state = stored["first"], stored["state"]
        if state is not None and hasattr(strategy, "__setstate__"):
            strategy.__setstate__(state)
        else:
            _warn_of_views(strategy)
            for part in state if isinstance(state, tuple) else [state]:  # the second part has __slots__
                for name, value in (part or {}).items():
                    object.__setattr__(strategy, name, value)
        _warn_of_class_attributes(strategy)
        for name, function in stored["functions"].items() - _functions_of(strategy).items():
            if inspect.ismethod(method := getattr(strategy, function, None)):
                object.__setattr__(strategy, name, method)
            else:
                logger.warning("strategy.%s was the function %s, which a checkpoint cannot restore", name, function)
