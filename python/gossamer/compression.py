"""Compressor: the methods of compression.up, for use outside a run."""

import ctypes
import math
from collections.abc import Mapping

import numpy as np

from . import adapters, log
from .config import Config, settings_of
from .errors import UsageError
from .layout import Array
from .library import TensorTable, copied, library, c_string_array
from .requests import checked_count
from .resources import Resource


class Compressor:
    """Compresses one sender's series of updates outside a run, and keeps the residual of error feedback.

    A receiver decodes with a `Compressor` that has the same arguments, apart from `run.seed`. Give each sender
    a seed of its own, so that their random errors cancel.

    Args:
        method: Any method of `compression.up` but `auto`, such as `"eden"`.
        model: A module, dict or tree with the names, shapes and types of the updates.
        config: The `compression.*` settings and `run.seed`.
        roles: The roles of tensors, as in `serve()`.

    Raises:
        ConfigError: The method or a setting is refused.

    Examples:
        >>> update = {"w": np.ones(100_000, np.float32)}
        >>> compressor = gossamer.Compressor("one_bit", update)
        >>> received = compressor.decode(compressor.encode(update))
    """

    def __init__(self, method: str, model: object, config: Config = None, *,
                 roles: Mapping[str, str] | None = None) -> None:
        self._c = library()
        log.start_buffering()
        self._layout = adapters.describe(model, roles)
        self._table = TensorTable(self._layout.sent)
        self._round = 0
        settings, pointer = c_string_array(settings_of([config, {"compression.up": method}])), ctypes.c_void_p()
        self._c.gossamer_compressor_open(settings, len(settings), self._table.at(None), len(self._layout.sent),
                                         ctypes.byref(pointer))
        self._resource = Resource(self, pointer, self._c.gossamer_compressor_close)
        log.forward_lines()

    def encode(self, update: object, round: int | None = None, loss: float = math.nan) -> bytes:
        """Compresses an update, and updates the residual.

        Args:
            update: Tensors with the names, shapes and types of the model.
            round: Selects the random draws and the step of a schedule, from 1. By default it is the next round.
            loss: The training loss, which only `esgd` needs.

        Returns:
            The payload.

        Raises:
            TensorError: A tensor differs from the model's.
            NumberError: The update has NaN or an infinity.
        """
        arrays = adapters.read(update, self._layout)
        payload, size = ctypes.c_void_p(), ctypes.c_size_t()
        with self._resource.locked():
            number = self._round + 1 if round is None else checked_count("round", round)
            self._resource.call(self._c.gossamer_encode, self._table.at(arrays), len(arrays), number,
                                float(loss), ctypes.byref(payload), ctypes.byref(size))
            self._round = number
            return copied(payload.value, size.value)

    def decode(self, payload: bytes) -> dict[str, Array]:
        """Decompresses a payload.

        Args:
            payload: The result of `encode()`.

        Returns:
            The update as the receiver sees it, as arrays by name.

        Raises:
            NumberError: The payload is invalid.
        """
        data, arrays = bytes(memoryview(payload)), self._layout.empty()
        with self._resource.locked():
            self._resource.call(self._c.gossamer_decode, data, len(data), self._table.at(arrays), len(arrays))
        return self._layout.named(arrays)

    @property
    def state(self) -> Array:
        """A copy of the residual and the method's other state, as flat float32. Assign it to restore a sender."""
        with self._resource.locked():
            return self._state().copy()

    @state.setter
    def state(self, values: Array) -> None:
        with self._resource.locked():
            state = self._state()
            if np.shape(values) != state.shape or not np.isfinite(values).all():
                raise UsageError(f"state: shape {list(np.shape(values))}; expected {state.size} finite numbers")
            state[:] = values

    def _state(self) -> Array:
        floats, count = ctypes.POINTER(ctypes.c_float)(), ctypes.c_size_t()
        self._resource.call(self._c.gossamer_compressor_state, ctypes.byref(floats), ctypes.byref(count))
        return np.ctypeslib.as_array(floats, (count.value,)) if count.value else np.empty(0, np.float32)
