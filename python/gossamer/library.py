"""gossamer.h through ctypes. The library is loaded at its first use."""

import ctypes
import functools
import os
import pathlib
from collections.abc import Sequence
from ctypes import POINTER, c_char_p, c_double, c_int32, c_int64, c_size_t, c_uint32, c_uint64, c_void_p
from typing import Any

from . import errors
from .layout import ROLES, TYPES, Array, Spec

MAJOR, MINOR = 1, 7


class CTensor(ctypes.Structure):
    _fields_ = [("name", c_char_p), ("type", c_int32), ("role", c_int32), ("rank", c_size_t),
                ("shape", POINTER(c_int64)), ("data", c_void_p)]


class CLots(ctypes.Structure):
    _fields_ = [("steps", c_int64), ("steps_done", c_int64), ("clip_norm", c_double), ("sampling_rate", c_double),
                ("lot_size", c_double), ("noise_multiplier", c_double), ("id", c_uint64), ("is_seeded", c_int64),
                ("drawn", c_int64), ("values", c_int64)]


class CRequest(ctypes.Structure):
    _fields_ = [("id", c_uint64), ("task", c_int32), ("client", c_int64), ("round", c_int64),
                ("tensors", POINTER(CTensor)), ("tensor_count", c_size_t), ("text", c_char_p),
                ("learning_rate", c_double), ("steps", c_int64), ("seed", c_uint64), ("state", c_void_p),
                ("state_size", c_size_t), ("last_round", c_int64), ("folder", c_char_p), ("mask", c_void_p),
                ("model_checksum", c_uint64), ("batch", c_uint64), ("settings", c_void_p),
                ("settings_size", c_size_t), ("lots", c_void_p)]


class CMetric(ctypes.Structure):
    _fields_ = [("name", c_char_p), ("value", c_double), ("weight", c_double)]


class CResult(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("tensors", POINTER(CTensor)), ("tensor_count", c_size_t), ("examples", c_int64),
                ("samples", c_int64), ("loss", c_double), ("accuracy", c_double), ("metrics", POINTER(CMetric)),
                ("metric_count", c_size_t), ("state", c_char_p), ("state_size", c_size_t), ("missing", c_uint32),
                ("weight", c_double), ("masks", POINTER(CTensor)), ("mask_count", c_size_t),
                ("extras", POINTER(CTensor)), ("extra_count", c_size_t), ("lots", POINTER(CLots))]


class COrder(ctypes.Structure):
    _fields_ = [("client", c_int64), ("settings", c_char_p), ("settings_size", c_size_t)]


class CDecision(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("orders", POINTER(COrder)), ("order_count", c_size_t), ("values", c_void_p),
                ("value_count", c_size_t), ("state", c_char_p), ("state_size", c_size_t), ("ends_run", c_int32),
                ("timeout_s", c_double)]


class CNews(ctypes.Structure):
    _fields_ = [("event", c_int32), ("state", c_void_p), ("state_size", c_size_t), ("members", c_int64),
                ("has_gradient", c_void_p), ("ranks", c_void_p), ("is_void", c_int32)]


class CBucket(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("index", c_int64), ("tensors", POINTER(c_void_p)), ("weight", c_double),
                ("loss", c_double), ("scale", c_double), ("is_overlapped", c_int32)]


class CStep(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("model", POINTER(c_void_p)), ("gradients", POINTER(c_void_p)),
                ("weight", c_double), ("loss", c_double), ("terms", c_char_p), ("is_void", c_int32)]


_P = c_void_p
# The argument types of the C functions that return a status.
_CHECKED: dict[str, list[Any]] = {
    "join": [_P, c_size_t, c_uint32, _P],
    "serve": [_P, c_size_t, c_uint32, _P],
    "simulate": [_P, c_size_t, c_uint32, _P, c_size_t, _P],
    "batch": [_P, c_size_t, c_size_t],
    "strategy": [_P, c_uint32, _P, c_size_t],
    "vector": [_P, c_uint64, c_int64, _P, c_size_t],
    "decide": [_P, c_uint64, _P],
    "questions": [_P],
    "reply": [_P, c_uint64, c_char_p, c_size_t],
    "next": [_P, c_int32, _P],
    "load": [_P, c_uint64, _P, c_size_t],
    "draw_lot": [_P, c_size_t, _P, _P],
    "add_noise": [_P, _P, c_size_t],
    "answer": [_P, c_uint64, _P],
    "answer_all": [_P, _P, _P, c_size_t, _P],
    "fail": [_P, c_uint64, c_char_p],
    "skip": [_P, c_uint64, c_char_p, c_char_p, c_size_t],
    "next_state": [_P, _P, _P, _P],
    "called_off": [_P, c_uint64, _P],
    "setting": [_P, c_char_p, _P],
    "descriptor": [_P, _P],
    "stop": [_P],
    "compressor_open": [_P, c_size_t, _P, c_size_t, _P],
    "encode": [_P, _P, c_size_t, c_int64, c_double, _P, _P],
    "decode": [_P, c_char_p, c_size_t, _P, c_size_t],
    "compressor_state": [_P, _P, _P],
    "account": [_P, c_size_t, _P],
    "keygen": [c_char_p, c_int64, _P],
    "list": [_P],
    "command": [c_char_p, _P, c_size_t, _P, c_size_t, _P],
    "peer_open": [_P, c_size_t, _P, c_size_t, c_char_p, _P],
    "peer_open_buckets": [_P, c_size_t, _P, c_size_t, c_char_p, c_size_t, c_int64, _P],
    "peer_buckets": [_P, _P],
    "peer_add": [_P, _P],
    "peer_end": [_P, c_char_p, c_size_t, c_int32, c_char_p],
    "peer_refresh": [_P],
    "peer_wait": [_P, c_int32, _P],
    "peer_start": [_P, _P],
    "peer_give": [_P, _P, c_char_p, c_size_t],
    "peer_load": [_P, _P, _P],
    "peer_save": [_P, _P, _P],
    "peer_restore": [_P, _P, c_size_t],
    "peer_setting": [_P, c_char_p, _P],
    "peer_leave": [_P],
    "pipeline": [_P, c_size_t, c_int32, _P, _P],
    "meeting_open": [_P, c_size_t, _P],
}
_OTHERS: dict[str, tuple[Any, list[Any]]] = {
    "last_error": (c_char_p, []),
    "last_error_code": (c_char_p, []),
    "last_error_subject": (c_char_p, []),
    "close": (None, [_P]),
    "keep_log": (None, [c_int32]),
    "next_log": (c_char_p, [_P]),
    "compressor_close": (None, [_P]),
    "peer_close": (None, [_P]),
    "meeting_close": (None, [_P]),
}
_ERRORS: dict[int, type[Exception]] = {
    1: errors.UsageError, 2: errors.ConfigError, 3: errors.RunError, 4: errors.FileError, 5: errors.TensorError,
    6: errors.NumberError, 7: MemoryError}


def _last_error(status: int) -> Exception:
    c = library()
    error = _ERRORS.get(status, errors.Error)(decoded(c.gossamer_last_error()))
    vars(error).update(_code=decoded(c.gossamer_last_error_code()), _subject=decoded(c.gossamer_last_error_subject()))
    return error


def _check_status(status: Any, function: object, arguments: object) -> Any:
    if status:
        raise _last_error(status)


@functools.cache
def library() -> ctypes.CDLL:
    """Loads and returns the library. Its functions raise an exception for a failure status."""
    path = os.environ.get("GOSSAMER_LIBRARY") or str(pathlib.Path(__file__).with_name("libgossamer.so"))
    try:
        loaded = ctypes.CDLL(path)
        major, minor = divmod(loaded.gossamer_interface_version(), 1000)
    except (OSError, AttributeError) as error:
        raise errors.FileError(f"{error}; install the package with pip, or set GOSSAMER_LIBRARY") from None
    if major != MAJOR or minor < MINOR:
        raise errors.FileError(f"{path} has interface {major}.{minor}; expected {MAJOR}.{MINOR} or a later {MAJOR}.x")
    for name, arguments in _CHECKED.items():
        function = getattr(loaded, f"gossamer_{name}")
        function.restype, function.argtypes, function.errcheck = c_int32, arguments, _check_status
    for name, (result, arguments) in _OTHERS.items():
        function = getattr(loaded, f"gossamer_{name}")
        function.restype, function.argtypes = result, arguments
    return loaded


def encoded(text: str) -> bytes:
    if "\0" in text:
        raise errors.UsageError(f"{text!r} has a null character; leave it out")
    return text.encode(errors="surrogateescape")


def decoded(text: bytes) -> str:
    return text.decode(errors="replace")


def c_string_array(items: Sequence[str]) -> Any:
    return (c_char_p * len(items))(*map(encoded, items))


def copied(address: int | None, size: int) -> bytes:
    """Returns a copy of `size` bytes at `address`. ctypes.string_at() is limited to 2 GiB."""
    return (ctypes.c_char * size).from_address(address).raw if address and size else b""


class TensorTable:
    """An array of gossamer_tensor that is built once. Only its data pointers change."""

    def __init__(self, specs: Sequence[Spec]) -> None:
        self._table = (CTensor * len(specs))(*(
            CTensor(encoded(spec.name), TYPES.index(spec.type), ROLES.index(spec.role), len(spec.shape),
                    (c_int64 * len(spec.shape))(*spec.shape)) for spec in specs))
        self._entries = list(self._table)

    def at(self, arrays: Sequence[Array] | None) -> Any:
        """Points the table at host arrays, which the caller keeps alive, and returns it."""
        if arrays is not None:
            for entry, array in zip(self._entries, arrays, strict=True):
                entry.data = array.ctypes.data
        return self._table


class FixedArrays(list[Array]):
    """Host arrays that never move in memory, so that their gossamer_tensor table is built only once."""

    table: Any = None
