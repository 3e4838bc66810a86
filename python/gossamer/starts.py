"""Updates of clients that have started from another model than the global one."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from . import adapters
from .errors import TensorError, UsageError
from .layout import Array, Layout, float32_to_bfloat16

_FEWEST_VALUES = 16  # a smaller array may be near the trained one by chance


def rebase_update(layout: Layout, trained: Sequence[Array], loaded: Sequence[Array], start: object) -> list[Array]:
    """Returns the host arrays of loaded + (trained - start), whose update is the change since `start`."""
    if isinstance(start, Mapping):  # a scalar, such as batch norm's counter, comes as a plain number in settings
        start = {name: np.asarray(value) if isinstance(value, (int, float)) else value for name, value in start.items()}
    given, ends, bases = adapters.tensors_by_run_name(start, layout), layout.named(trained), layout.named(loaded)
    for name in given.keys() - layout.names:
        raise TensorError(f"start: the run has no tensor {name}")
    results = list(trained)
    for index, (name, kind, _, shape) in enumerate(layout.sent):
        if name not in given or kind == "bool":
            continue
        first = adapters.numpy_of(given[name], f"start: tensor {name}")
        if first.shape != shape:
            raise TensorError(f"start: tensor {name} has the shape {list(first.shape)}; expected {list(shape)}")
        values = np.asarray(bases[name] + np.subtract(ends[name], first, dtype=np.result_type(first, np.float32)))
        if "int" in kind:
            values = np.rint(values).clip(np.iinfo(kind).min, np.iinfo(kind).max)
        values = np.asarray(values, bases[name].dtype, order="C")
        results[index] = float32_to_bfloat16(values) if kind == "bfloat16" else values
    shared = [np.may_share_memory(adapters.host_array(given[spec.name]), array)
              for spec, array in zip(layout.sent, trained) if spec.name in given and spec.role == "parameter"]
    if shared and all(shared):
        raise UsageError("start shares its memory with the trained model, so the update would be zero; copy it before "
                         "training")
    return results


def _arrays_with_shape(value: Any, shape: tuple[int, ...], depth: int = 4) -> Iterator[Array]:
    if isinstance(value, (Mapping, list, tuple)) and depth:
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from _arrays_with_shape(part, shape, depth - 1)
    elif isinstance(own := getattr(value, "shape", None), tuple) and shape in (own, own[1:]):
        with contextlib.suppress(Exception):  # a state may hold anything, such as a sparse tensor
            yield from adapters.numpy_of(value).astype(np.float32, copy=False).reshape(-1, *shape)


def seems_to_start_elsewhere(layout: Layout, trained: Sequence[Array], loaded: Sequence[Array], known: object) -> bool:
    """Returns whether `known` has a parameter that is much nearer to the trained one than the global one is."""
    ends, bases = layout.named(trained), layout.named(loaded)
    weights = [spec for spec in layout.sent if spec.role == "parameter" and ends[spec.name].size >= _FEWEST_VALUES]
    for name, _, _, shape in weights[:2] + weights[2:][-2:]:
        far = np.linalg.norm(np.subtract(ends[name], bases[name], dtype=np.float32))
        if any(0 < np.linalg.norm(ends[name] - other) < far / 2 for other in _arrays_with_shape(known, shape)):
            return True
    return False
