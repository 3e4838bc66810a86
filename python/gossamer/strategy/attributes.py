"""Converts a strategy's attributes to bytes and back."""

import inspect
from typing import Any

from .. import states
from ..errors import UsageError
from ..log import logger
from . import Strategy


def _functions_of(strategy: Strategy) -> dict[str, str]:
    """Pickles cannot hold all functions, so a checkpoint has only their names."""
    return {name: getattr(value, "__name__", "") for name, value in vars(strategy).items() if inspect.isroutine(value)}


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
        except UsageError:
            try:
                for name, value in state.items() if isinstance(state, dict) else ():
                    states.dumps({name: value}, f"strategy.{name}")
            except UsageError as error:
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
            for part in state if isinstance(state, tuple) else [state]:  # the second part has __slots__
                for name, value in (part or {}).items():
                    object.__setattr__(strategy, name, value)
        for name, function in stored["functions"].items() - _functions_of(strategy).items():
            if inspect.ismethod(method := getattr(strategy, function, None)):
                object.__setattr__(strategy, name, method)
            else:
                logger.warning("strategy.%s was the function %s, which a checkpoint cannot restore", name, function)
