"""Partial updates: masked tensors, and smaller tensors that stand for leading slices."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from . import adapters
from .errors import TensorError, UsageError
from .layout import Array, Layout


def leading_slice(full: Array, shape: Sequence[int]) -> Array:
    """Returns a view of the leading slice."""
    index: Any = (*map(slice, shape), ...)
    view: Array = full[index]
    return view


def _pad_to_shape(part: Array, shape: Sequence[int]) -> Array:
    if part.shape == tuple(shape):
        return part
    full = np.zeros(shape, part.dtype)
    leading_slice(full, part.shape)[...] = part
    return full


def _checked_mask(name: str, given: Any, shape: tuple[int, ...]) -> Array:
    flags = adapters.numpy_of(given, f"mask {name}")
    if flags.dtype != bool and not np.isin(flags, (0, 1)).all():
        raise TensorError(f"mask {name}: expected only True and False, or 1 and 0")
    if flags.shape not in (shape, ()):
        raise TensorError(f"mask {name}: shape {list(flags.shape)}; expected {list(shape)}, or one bool for all")
    return np.array(np.broadcast_to(flags, shape), bool, order="C")


def read(model: object, layout: Layout, mask: Any) -> tuple[list[Array], dict[str, Array]]:
    """Returns the model's host arrays in the run's shapes, and the masks of those that are not sent whole."""
    try:
        arrays = adapters.read(model, layout)
    except TensorError:
        if (smaller := adapters.layout_of_smaller_model(model, layout)) is None:
            raise
        arrays = adapters.read(model, smaller)
    else:
        if mask is None:
            return arrays, {}
    if not isinstance(mask, Mapping | None):
        raise UsageError(f"mask has type {type(mask).__name__}; expected a dict of bool arrays by tensor name")
    ties = {**layout.ties, **adapters.ties_of(model)} if mask else {}
    given = {ties.get(name, name): flags for name, flags in (mask or {}).items()}
    for name in given.keys() - layout.names:
        raise TensorError(f"mask {name}: the run has no tensor of this name")
    masks = {spec.name: _pad_to_shape(_checked_mask(spec.name, given.get(spec.name, True), array.shape), spec.shape)
             for spec, array in zip(layout.sent, arrays)
             if spec.role != "personal" and (spec.name in given or array.shape != spec.shape)}
    return [_pad_to_shape(array, spec.shape) for spec, array in zip(layout.sent, arrays)], masks
