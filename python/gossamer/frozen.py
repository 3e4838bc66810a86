"""Notices if a loop changes a frozen tensor. Such a change is never sent, so the run's model would lack it."""

import math
import sys
import weakref
import zlib
from typing import Any

import numpy as np

from . import adapters
from .errors import TensorError
from .layout import Layout

# About this many evenly spaced values of a large tensor are compared, so that the check is cheap on any device.
_MOST_VALUES = 4096

# Per run, the frozen tensors' checksums at this process's first load. Later loads could include a client's change.
_first: weakref.WeakKeyDictionary[Layout, dict[str, int]] = weakref.WeakKeyDictionary()


def checksum_of(tensor: Any) -> int:
    if (step := math.prod(tensor.shape) // _MOST_VALUES | 1) > 1:  # an odd step visits all columns
        tensor = (tensor.reshape(-1) if hasattr(tensor, "reshape") else sys.modules["keras"].ops.ravel(tensor))[::step]
    return zlib.crc32((adapters.host_array(tensor) if hasattr(tensor, "is_cpu") else np.asarray(tensor)).tobytes())


def _checksums(model: object, layout: Layout) -> dict[str, int]:
    return {name: checksum_of(tensor) for name, tensor in adapters.named_tensors(model).items()
            if name in layout.frozen}


def store_checksums(model: object, layout: Layout) -> None:
    if layout.frozen and layout not in _first:
        _first[layout] = _checksums(model, layout)


def check_unchanged(model: object, layout: Layout) -> None:
    if not (first := _first.get(layout)):
        return
    for name, checksum in _checksums(model, layout).items():
        if first.get(name, checksum) != checksum:
            raise TensorError(f"tensor {name}: frozen in the run, and changed here; to average it, start the run with "
                              f"roles={{{name!r}: 'buffer'}}, or else keep its layer in evaluation mode and out of "
                              "your training step")
