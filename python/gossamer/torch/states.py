"""The state dicts of optimizers and schedulers as bytes for another peer. Reading them runs no code."""

import collections
import ctypes
import io
import math
import pickle
from typing import Any

import numpy as np
import torch

from ..errors import RunError
from ..library import copied

_CLASSES = {"OrderedDict": collections.OrderedDict, "Counter": collections.Counter}
_PLAIN = (type(None), bool, int, float, str, bytes, list, tuple, dict, set, *_CLASSES.values())
_TYPES = {str(value): value for value in vars(torch).values() if isinstance(value, torch.dtype)}
_OWN = object()  # in place of a value that cannot travel, such as a function


class _Writer(pickle.Pickler):
    def persistent_id(self, value: Any) -> Any:
        if type(value) in _PLAIN or any(value is known for known in _CLASSES.values()):
            return None
        if isinstance(value, torch.Tensor) and value.layout is torch.strided:
            host = value.detach().cpu().contiguous()
            data = copied(host.data_ptr(), host.numel() * host.element_size())
            return "tensor", str(host.dtype), tuple(host.shape), data
        if isinstance(value, np.generic):
            return "plain", value.item()
        return ("plain", dict(value)) if isinstance(value, dict) else ("own",)


class _Reader(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        if module != "collections" or name not in _CLASSES:
            raise pickle.UnpicklingError(f"it names {module}.{name}")
        return _CLASSES[name]

    def persistent_load(self, fields: Any) -> Any:
        if fields[0] != "tensor":
            return fields[1] if fields[0] == "plain" else _OWN
        _, name, shape, data = fields
        if type(data) is not bytes or math.prod(shape) * torch.empty(0, dtype=_TYPES[name]).element_size() != len(data):
            raise pickle.UnpicklingError("a tensor has another length than its shape")
        tensor = torch.empty(shape, dtype=_TYPES[name], device="cpu")
        ctypes.memmove(tensor.data_ptr(), data, len(data))
        return tensor


def dumps(state: object) -> bytes:
    """Values other than tensors, numbers, texts and their containers are left out."""
    stream = io.BytesIO()
    _Writer(stream, protocol=4).dump(state)
    return stream.getvalue()


def loads(data: bytes) -> Any:
    """Pass the parts of the result through completed()."""
    try:
        return _Reader(io.BytesIO(data)).load()
    except Exception as error:
        raise RunError(f"a member has sent an invalid state: {error}") from None


def completed(theirs: Any, own: Any) -> Any:
    """Returns their state, with this peer's own values in place of those that were left out."""
    if isinstance(theirs, dict):
        result = theirs.copy()
        for key, value in theirs.items():
            result[key] = completed(value, own.get(key) if isinstance(own, dict) else None)
        return result
    if type(theirs) in (list, tuple):
        is_alike = isinstance(own, (list, tuple)) and len(own) == len(theirs)
        return type(theirs)(completed(value, own[i] if is_alike else None) for i, value in enumerate(theirs))
    return own if theirs is _OWN else theirs
