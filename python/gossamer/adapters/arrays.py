"""The adapter for NumPy arrays. Each adapter has these three functions for the tensors of its framework."""

from typing import Any

import numpy as np

from ..layout import STORAGE, Array

_NAMES = {dtype: name for name, dtype in STORAGE.items() if name != "bfloat16"}


def type_of(tensor: Any) -> str:
    """Returns one of layout.TYPES, or a description of an unsupported type."""
    return _NAMES.get(tensor.dtype) or str(tensor.dtype)


def to_host(tensor: Any) -> tuple[Array, bool]:
    """Returns the values in the storage type, with any strides, and whether writing to them changes the tensor."""
    array = np.asarray(tensor)
    is_shared = isinstance(tensor, np.ndarray) and array.flags.writeable
    return array if array.dtype in _NAMES else array.view(np.uint16), is_shared


def assign(tensor: Any, values: Array) -> Any:
    """Returns the tensor with these values, or a new one if it is immutable. It may keep `values`."""
    return values.view(tensor.dtype)
