"""The state dicts of optimizers and schedulers as bytes for another peer. Reading them runs no code."""

import collections
import io
import math
import pickle
import struct
from typing import Any, NamedTuple

import numpy as np
import torch

from ..errors import RunError

_CLASSES = {"OrderedDict": collections.OrderedDict, "Counter": collections.Counter}
_PLAIN = (type(None), bool, int, float, str, bytes, list, tuple, dict, set, *_CLASSES.values())
_TYPES = {str(value): value for value in vars(torch).values() if isinstance(value, torch.dtype)}
_NOT_SENT = object()  # the placeholder of a value that cannot be sent, such as a function
_LENGTH = struct.Struct("<Q")  # the pickle's length; the tensors' bytes follow the pickle


class _FromDevice(NamedTuple):
    """A tensor that the sender had on a device, not in host memory."""

    host: torch.Tensor


def _bytes_of(contiguous: torch.Tensor) -> Any:
    return contiguous.as_strided([contiguous.numel()], [1]).view(torch.uint8).numpy()


class _Writer(pickle.Pickler):
    def __init__(self, stream: io.BytesIO) -> None:
        super().__init__(stream, protocol=4)
        self.parts: list[Any] = []

    def persistent_id(self, value: Any) -> Any:
        if type(value) in _PLAIN or any(value is known for known in _CLASSES.values()):
            return None
        if isinstance(value, torch.Tensor) and value.layout is torch.strided and not value.is_quantized:
            # Sends a tensor in its memory order: a fused optimizer takes its moments to have the parameter's strides.
            order = sorted(range(value.dim()), key=value.stride, reverse=True)
            host = value.detach().permute(order).cpu().resolve_conj().resolve_neg().contiguous()
            self.parts.append(_bytes_of(host))
            return "tensor", str(host.dtype), tuple(host.shape), order, value.is_cpu
        if isinstance(value, np.generic):
            return "plain", value.item()
        return ("plain", dict(value)) if isinstance(value, dict) else ("own",)


class _Reader(pickle.Unpickler):
    def __init__(self, data: bytes) -> None:
        end = _LENGTH.size + _LENGTH.unpack_from(data)[0]
        super().__init__(io.BytesIO(data[_LENGTH.size:end]))
        self._rest = np.frombuffer(data, np.uint8)[end:]

    def find_class(self, module: str, name: str) -> Any:
        if module != "collections" or name not in _CLASSES:
            raise pickle.UnpicklingError(f"it names {module}.{name}")
        return _CLASSES[name]

    def persistent_load(self, fields: Any) -> Any:
        if fields[0] != "tensor":
            return fields[1] if fields[0] == "plain" else _NOT_SENT
        _, name, shape, order, is_cpu = fields
        size = math.prod(map(int, shape)) * torch.empty(0, dtype=_TYPES[name], device="cpu").element_size()
        if not 0 <= size <= len(self._rest):
            raise pickle.UnpicklingError("a tensor has another length than its shape")
        host = torch.empty(shape, dtype=_TYPES[name], device="cpu")
        _bytes_of(host)[:], self._rest = self._rest[:size], self._rest[size:]
        host = host.permute([order.index(axis) for axis in range(host.dim())])
        return host if is_cpu else _FromDevice(host)


def dumps(state: object) -> bytes:
    """Encodes a state. Values other than dense tensors, numbers, strings and their containers are left out."""
    stream = io.BytesIO()
    writer = _Writer(stream)
    writer.dump(state)
    return b"".join([_LENGTH.pack(stream.tell()), stream.getvalue(), *writer.parts])


def loads(data: bytes) -> Any:
    """Decodes a peer's state. Pass its parts through fill_omitted_values(), which fills the placeholders."""
    try:
        return _Reader(data).load()
    except Exception as error:
        raise RunError(f"a member has sent an invalid state: {error}") from None


def fill_omitted_values(theirs: Any, own: Any, device: Any = "cpu") -> Any:
    """Returns their state, with this peer's own values in place of those that were left out.

    A tensor gets the device and strides of its counterpart in `own`. Without one it keeps the giver's strides, and goes
    to `device` if the giver had it on a device.
    """
    if isinstance(theirs, (torch.Tensor, _FromDevice)):
        host, place = (theirs.host, device) if isinstance(theirs, _FromDevice) else (theirs, theirs.device)
        if not isinstance(own, torch.Tensor):
            return host.to(place)
        if own.shape != host.shape or own.stride() == host.stride():
            return host.to(own.device)
        return torch.empty_like(own, dtype=host.dtype).copy_(host)
    if isinstance(theirs, dict):
        result = theirs.copy()
        for key, value in theirs.items():
            result[key] = fill_omitted_values(value, own.get(key) if isinstance(own, dict) else None, device)
        return result
    if type(theirs) in (list, tuple):
        owns = own if isinstance(own, (list, tuple)) and len(own) == len(theirs) else [None] * len(theirs)
        return type(theirs)(fill_omitted_values(value, one, device) for value, one in zip(theirs, owns))
    return own if theirs is _NOT_SENT else theirs


def load(one: Any, state: Any) -> None:
    """Calls load_state_dict(). Moments get their parameter's strides, which a fused optimizer assumes unchecked."""
    one.load_state_dict(state)
    for parameter, moments in getattr(one, "state", {}).items() if isinstance(one, torch.optim.Optimizer) else ():
        for name, value in moments.items() if torch.is_tensor(parameter) and isinstance(moments, dict) else ():
            if (type(value) is torch.Tensor and value.layout is torch.strided and value.shape == parameter.shape
                    and value.stride() != parameter.stride()):
                moments[name] = torch.empty_like(parameter, dtype=value.dtype, device=value.device).copy_(value)
