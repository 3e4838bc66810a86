"""Plain data as bytes: a length, a JSON header, and the arrays' values. Reading it runs no code."""

import itertools
import json
import math
from collections.abc import Mapping
from typing import Any

import numpy as np

from . import adapters
from .errors import RunError, TensorError, UsageError
from .layout import STORAGE, Array

_MOST_BYTES = 2 ** 30
_MOST_HEADER_BYTES = 2 ** 24  # a parsed header takes many times as much memory
_LENGTH_BYTES = 4
_TYPES = {name: dtype for name, dtype in STORAGE.items() if name != "bfloat16"}


def _is_allowed_dict_key(key: object) -> bool:
    """Returns whether a value may be a dict key. Larger integers could be chosen so that their hashes collide."""
    return isinstance(key, str) or (isinstance(key, (int, np.integer)) and abs(int(key)) < 2 ** 64)


def _encode_value(value: Any, place: str, parts: list[Array]) -> Any:
    """Returns a value's JSON header, and appends its arrays to `parts`. An object's only key names its kind."""
    if isinstance(value, (np.bool_, np.number)) and value.dtype.name in _TYPES:
        return value.item()
    if value is None or isinstance(value, (bool, int, float, str)):
        return value
    if isinstance(value, (list, tuple)):
        return [_encode_value(item, f"{place}[{index}]", parts) for index, item in enumerate(value)]
    if isinstance(value, Mapping) and all(isinstance(key, str) for key in value):
        return {"dict": {key: _encode_value(item, f"{place}[{key!r}]", parts) for key, item in value.items()}}
    if isinstance(value, Mapping):
        for key in itertools.filterfalse(_is_allowed_dict_key, value):
            raise UsageError(f"{place} has the key {key!r:.80}; expected strings or integers as keys")
        return {"pairs": [[_encode_value(key, place, parts), _encode_value(item, f"{place}[{key!r}]", parts)]
                          for key, item in value.items()]}
    if isinstance(value, bytes):
        parts.append(np.frombuffer(value, np.uint8))
        return {"bytes": len(value)}
    try:
        if hasattr(value, "shape") and hasattr(value, "dtype"):
            parts.append(array := adapters.numpy_of(value))
            return {"array": [array.dtype.name, array.shape]}
    except TensorError:
        pass
    raise UsageError(f"{place} has type {type(value).__name__}; expected numbers, strings, bytes or arrays of numbers, "
                     "or lists or dicts of these")


def dumps(value: Any, name: str) -> bytes:
    """Encodes a value; `name` is for messages. Tuples come back as lists, and tensors as NumPy arrays."""
    parts: list[Array] = []
    try:
        header = json.dumps(_encode_value(value, name, parts)).encode()
    except RecursionError:
        raise UsageError(f"{name} contains itself, or is nested too deeply") from None
    if len(header) > _MOST_HEADER_BYTES:
        raise UsageError(f"{name} has more than 16 MiB of strings and single numbers; use arrays or bytes")
    if _LENGTH_BYTES + len(header) + sum(part.nbytes for part in parts) > _MOST_BYTES:
        raise UsageError(f"{name} has more than 1 GiB")
    return b"".join([len(header).to_bytes(_LENGTH_BYTES, "little"), header, *(part.tobytes() for part in parts)])


class _Reader:
    def __init__(self, data: bytes) -> None:
        self.rest = memoryview(data)

    def consume(self, size: int) -> memoryview:
        if not 0 <= size <= len(self.rest):
            raise ValueError("it ends too early")
        part, self.rest = self.rest[:size], self.rest[size:]
        return part

    def decode_value(self, header: Any) -> Any:
        if isinstance(header, list):
            return [self.decode_value(item) for item in header]
        if not isinstance(header, dict):
            return header
        (kind, content), = header.items()
        if kind == "dict":
            return {key: self.decode_value(item) for key, item in content.items()}
        if kind == "pairs" and all(_is_allowed_dict_key(key) for key, _ in content):
            return {key: self.decode_value(item) for key, item in content}
        if kind == "bytes":
            return bytes(self.consume(content))
        name, shape = content
        if kind != "array" or len(shape) > 32 or not all(isinstance(extent, int) and extent >= 0 for extent in shape):
            raise ValueError("it has an invalid array")
        return np.frombuffer(self.consume(math.prod(shape) * _TYPES[name].itemsize), _TYPES[name]).reshape(shape).copy()


def loads(data: bytes, name: str) -> Any:
    """Decodes untrusted bytes of dumps(). Raises RunError if they are invalid."""
    reader = _Reader(data)
    try:
        if (length := int.from_bytes(reader.consume(_LENGTH_BYTES), "little")) > _MOST_HEADER_BYTES:
            raise ValueError("its header is too long")
        value = reader.decode_value(json.loads(bytes(reader.consume(length))))
        if reader.rest:
            raise ValueError("it has bytes beyond its end")
    except (ValueError, TypeError, KeyError, AttributeError, OverflowError, RecursionError):
        raise RunError(f"{name} cannot be read") from None
    return value
