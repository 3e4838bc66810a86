"""Converts a client's `work.state` to bytes and back."""

import io
import pickle
import re
import sys
from types import FunctionType
from typing import Any

import numpy as np

from . import devices
from .errors import UsageError

PERSONAL = "gossamer.personal"  # the key of the personal tensors in a client's stored state


def is_local_function(value: object) -> bool:
    """Returns whether the value is a function that pickle cannot find by its name, like a lambda."""
    return isinstance(value, FunctionType) and "<" in value.__qualname__


class Pickler(pickle.Pickler):
    def __init__(self, file: io.BytesIO) -> None:
        super().__init__(file, protocol=5)
        self.optimized: set[int] = set()  # the ids of the optimizers' parameters

    def reducer_override(self, value: Any) -> Any:
        if (torch := sys.modules.get("torch")) and isinstance(value, torch.optim.Optimizer):
            self.optimized.update(id(tensor) for group in value.param_groups for tensor in group["params"])
        elif torch and type(value) is torch.Tensor and value.layout is torch.strided and not value.is_nested:
            # Clones a view of a larger storage, or the pickle would hold all of that storage.
            if devices.storage_of(value).nbytes() > value.numel() * value.element_size():
                own = value.detach().clone().requires_grad_(value.requires_grad)
                vars(own).update(vars(value))
                return own.__reduce_ex__(5)
        return devices.reduce_jax_array(value)


class _NonOptimizerTensorFinder(pickle.Pickler):
    def __init__(self, state: dict[str, Any]) -> None:
        super().__init__(io.BytesIO(), protocol=5)
        self.ids: set[int] = set()
        self.dump(state)

    def reducer_override(self, value: Any) -> Any:
        torch = sys.modules["torch"]
        if is_local_function(value):
            return tuple, ()
        if not isinstance(value, (torch.Tensor, torch.optim.Optimizer)):
            return devices.reduce_jax_array(value)
        self.ids.add(id(value))
        return tuple, ()


class _Unpickler(pickle.Unpickler):
    """Opens a state on a machine with other devices or another NumPy."""

    def find_class(self, module: str, name: str) -> Any:
        if (module, name) == ("torch.storage", "_load_from_bytes"):
            return devices.torch_storage
        core = "numpy.core" if np.__version__.startswith("1.") else "numpy._core"
        return super().find_class(re.sub(r"^numpy\._?core\b", core, module), name)


def dumps(state: dict[str, Any], name: str = "work.state", kind: type[Pickler] = Pickler) -> bytes:
    if not state:
        return b""
    pickler = kind(stream := io.BytesIO())
    try:
        pickler.dump(state)
    except (pickle.PicklingError, TypeError, AttributeError) as error:
        raise UsageError(f"{name} cannot be pickled: {error}") from None
    if pickler.optimized and not pickler.optimized <= _NonOptimizerTensorFinder(state).ids:
        raise UsageError(f"{name} holds an optimizer, which would come back with copies of the parameters and train "
                         "nothing; keep optimizer.state_dict() there, and load it into a new optimizer")
    return stream.getvalue()


def loads(data: bytes) -> dict[str, Any]:
    return _Unpickler(io.BytesIO(data)).load() if data else {}
