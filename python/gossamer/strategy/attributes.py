"""Converts a strategy's attributes to bytes and back."""

import inspect
import io
import itertools
import operator
import pickle
import sys
from types import ModuleType
from typing import Any

import numpy as np

from .. import states
from ..adapters import host_array, is_instance_of
from ..errors import UsageError
from ..layout import Array
from ..log import logger
from . import Strategy


def _function_in(python: str, pickled: bytes) -> Any:
    """Unpickles a lambda of the same Python version. Checkpoints refer to this function by its name."""
    if python != sys.implementation.cache_tag:
        raise UsageError(f"the strategy's checkpoint has a lambda as bytecode of {python}; resume with that Python")
    return pickle.loads(pickled)


class _Pickler(states.Pickler):
    """A pickler that keeps tensors' shared storages, and accepts lambdas that use no variable which could change."""

    def __init__(self, file: io.BytesIO) -> None:
        super().__init__(file)
        self._storages: dict[object, object] = {}

    def reducer_override(self, value: Any) -> Any:
        if is_instance_of(value, "torch", "TypedStorage"):
            memory = getattr(value, "_untyped_storage", value)
            first = self._storages.setdefault((memory.data_ptr(), memory.nbytes(), value.dtype), value)
            return NotImplemented if first is value else (operator.getitem, ([first], 0))
        if states.is_local_function(value):
            used = inspect.getclosurevars(value)
            if all(isinstance(one, (int, float, str, tuple, ModuleType)) or inspect.isbuiltin(one)
                   for one in [*used.nonlocals.values(), *used.globals.values(), *(value.__defaults__ or ())]):
                import cloudpickle  # type: ignore[import, unused-ignore]  # it would slow down `import gossamer`
                return _function_in, (sys.implementation.cache_tag, cloudpickle.dumps(value))
        return super().reducer_override(value)


def _function_names(strategy: Strategy) -> dict[str, str]:
    """Returns the names of function attributes, which a checkpoint stores instead. Attributes' methods are pickled."""
    owners = {id(value) for value in vars(strategy).values() if value is not None and not inspect.ismodule(value)}
    return {name: getattr(value, "__name__", "") for name, value in vars(strategy).items()
            if inspect.isroutine(value) and id(getattr(value, "__self__", None)) not in owners}


def _find_arrays(value: Any, depth: int = 3) -> list[Array]:
    if is_instance_of(value, "torch.nn", "Module"):
        value = value.state_dict()
    if is_instance_of(value, "torch", "Tensor") and value.is_cpu and str(value.layout) == "torch.strided":
        return [host_array(value)] if value.is_floating_point() else []
    if isinstance(value, (list, tuple, dict)) and depth:
        parts = itertools.islice(value.values() if isinstance(value, dict) else value, 8)  # samples the first 8
        return [array for part in parts for array in _find_arrays(part, depth - 1)]
    return [value] if isinstance(value, np.ndarray) else []


def _aliased_pairs(strategy: Strategy) -> set[tuple[str, str]]:
    arrays = {name: _find_arrays(value) for name, value in vars(strategy).items()}
    return {(first, second) for first, second in itertools.combinations(arrays, 2)
            if any(a is not b and np.may_share_memory(a, b) for a in arrays[first] for b in arrays[second])}


def _warn_of_class_attributes(strategy: Strategy) -> None:
    for name, value in inspect.getmembers_static(type(strategy)):
        if isinstance(value, (list, dict, set, np.ndarray, np.random.Generator)) and not (
                name in vars(strategy) or name == "extra" or name.startswith("__")):
            logger.warning("strategy.%s is the class's, and is not restored; if it changes, set it in __init__()", name)


class Attributes:
    def __init__(self, strategy: Strategy) -> None:
        """Records the strategy's class and scalar attributes. Call it before the run."""
        self._strategy = strategy
        self._first = {name: value for name, value in vars(strategy).items() if type(value) in (bool, int, float, str)}
        self._first["__class__"] = type(strategy).__name__

    def dumps(self) -> bytes:
        state: Any = getattr(self._strategy, "__getstate__")()
        functions = _function_names(self._strategy)
        if isinstance(state, dict):
            state = {name: value for name, value in state.items() if name not in functions}
        try:
            return states.dumps({"state": state, "first": self._first, "functions": functions}, "the strategy",
                                _Pickler)
        except UsageError as whole:
            for name, value in state.items() if isinstance(state, dict) else ():
                try:
                    states.dumps({name: value}, f"strategy.{name}", _Pickler)
                except UsageError as error:  # must be the same error: an optimizer alone fails for another reason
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
            sharing = _aliased_pairs(strategy)
            for part in state if isinstance(state, tuple) else [state]:  # a tuple's second part has the __slots__
                for name, value in (part or {}).items():
                    object.__setattr__(strategy, name, value)
            for names in sorted(sharing - _aliased_pairs(strategy)):
                logger.warning("strategy.%s and strategy.%s share memory, but are restored as copies", *names)
        _warn_of_class_attributes(strategy)
        for name, function in stored["functions"].items() - _function_names(strategy).items():
            if inspect.ismethod(method := getattr(strategy, function, None)):
                object.__setattr__(strategy, name, method)
            else:
                logger.warning("strategy.%s was the function %s, which a checkpoint cannot restore", name, function)
