"""A gossamer_lots: the steps of DP-SGD that one round grants a loop."""

import ctypes
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

from . import adapters
from .errors import TensorError
from .layout import Array
from .library import CLots, library


def _map_arrays(function: Callable[[Any], Any], tree: Any) -> Any:
    if isinstance(tree, Mapping):
        return {name: _map_arrays(function, branch) for name, branch in tree.items()}
    if isinstance(tree, (list, tuple)):
        return getattr(tree, "_make", type(tree))(_map_arrays(function, branch) for branch in tree)
    return function(tree)


def _sum_as_array(part: Any) -> Array:
    if "float16" in str(getattr(part, "dtype", "")):
        raise TensorError("the lot's sum has 16 bits, so one example can move it by more than privacy.clip_norm; clip "
                          "and add in float32, without autocast")
    return adapters.numpy_of(part, "the lot's sum")


class Lots:
    def __init__(self, granted: bytes) -> None:
        self.c = CLots.from_buffer_copy(granted)

    def draw(self, examples: int) -> Array:
        indices, count = np.empty(examples, np.int64), ctypes.c_size_t()
        library().gossamer_draw_lot(ctypes.byref(self.c), examples, indices.ctypes.data, ctypes.byref(count))
        return indices[:count.value].copy()

    def add_noise(self, sums: Any) -> Any:
        arrays: list[Array] = []
        _map_arrays(lambda leaf: arrays.append(_sum_as_array(leaf)), sums)
        flat = np.concatenate([array.reshape(-1) for array in arrays] or [np.empty(0)], dtype=np.float32)
        library().gossamer_add_noise(ctypes.byref(self.c), flat.ctypes.data, flat.size)
        parts = np.split(flat, np.cumsum([array.size for array in arrays]))
        noisy = (part.reshape(array.shape) for part, array in zip(parts, arrays))
        return _map_arrays(lambda _: next(noisy), sums)
