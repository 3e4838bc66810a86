"""Converts between the flat vectors of a strategy's requests and arrays by name."""

import math
from collections.abc import Mapping

import numpy as np

from .. import adapters
from ..errors import TensorError, UsageError
from ..layout import Array, Layout

EXTRA_PREFIX = "gossamer.extra/"


class FlatVectorLayout:
    def __init__(self, layout: Layout) -> None:
        """Computes each tensor's place in the flat vector. `layout` includes the extras."""
        self.size = 0
        self._parts: list[tuple[str, str, slice, tuple[int, ...]]] = []
        for name, _, role, shape in layout.specs:
            place = slice(self.size, self.size + math.prod(shape))
            self._parts.append((name.removeprefix(EXTRA_PREFIX), "extra" if name.startswith(EXTRA_PREFIX) else role,
                                place, shape))
            self.size = place.stop

    def named(self, vector: Array, *roles: str) -> dict[str, Array]:
        """Returns views into `vector` of the tensors with these roles; "extra" counts as a role."""
        return {name: vector[place].reshape(shape) for name, role, place, shape in self._parts if role in roles}

    def flat(self, returned: object, *roles: str) -> Array:
        """Returns the flat vector of a dict of arrays with these roles, and with zeros for the other roles."""
        vector = np.zeros(self.size, np.float32)
        targets = self.named(vector, *roles)
        if not isinstance(returned, Mapping):
            raise UsageError(f"the result has type {type(returned).__name__}; expected a dict with the model's names")
        for name in returned:
            if name not in targets:
                raise TensorError(f"tensor {name}: not in the model that was passed; leave it out")
        for name, target in targets.items():
            if name not in returned:
                raise TensorError(f"tensor {name}: missing in the result")
            values = adapters.numpy_of(returned[name], f"tensor {name}")
            if values.shape != target.shape:
                raise TensorError(f"tensor {name}: shape {list(values.shape)} here, {list(target.shape)} in the run")
            with np.errstate(over="ignore"):  # the library refuses the infinity
                target[...] = values
        return vector
