"""Reads a safetensors file that a run has written."""

import json
import math
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import numpy as np

from . import adapters
from .errors import TensorError
from .layout import STORAGE, TYPES, Array, Layout, Spec

_TYPE_OF = dict(zip(("F32", "BF16", "F16", "F64", "I8", "I16", "I32", "I64", "U8", "U16", "U32", "U64", "BOOL"), TYPES))


def read_model(file: Path, like: Any, personal: Iterable[tuple[Spec, Array]] = ()) -> Any:
    """Returns a copy of `like` with the file's tensors, or a dict of arrays if `like` is None."""
    with file.open("rb") as stream:
        header = json.loads(stream.read(int.from_bytes(stream.read(8), "little")))
        begin = stream.tell()
    header.pop("__metadata__", None)
    stored = Layout(Spec(name, _TYPE_OF[entry["dtype"]], "buffer", tuple(entry["shape"]))
                    for name, entry in header.items())

    def values_of(spec: Spec) -> Array:
        offset = begin + header[spec.name]["data_offsets"][0]
        return np.fromfile(file, STORAGE[spec.type], math.prod(spec.shape), offset=offset).reshape(spec.shape)

    def fill(arrays: list[Array]) -> None:
        for spec, array in zip(stored.sent, arrays):
            np.copyto(array, values_of(spec))

    if like is None:
        return stored.named(map(values_of, stored.sent))
    own = adapters.describe(like)
    if unknown := stored.names - own.names:
        raise TensorError(f"tensor {min(unknown)}: is in {file}, and no longer in the run's model")
    known = Layout(stored.specs, personal)
    frozen = (spec._replace(role="frozen") for spec in own.specs if spec.name not in known.names)
    layout = Layout([*stored.specs, *frozen], known.personal)
    return adapters.write(adapters.copied(like, layout), layout, fill)
