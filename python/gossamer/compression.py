"""The methods of compression.up, outside a run."""

import ctypes
import math
from collections.abc import Mapping

import numpy as np

from . import adapters, log
from .config import Config, settings_of
from .errors import UsageError
from .layout import Array
from .library import TensorTable, copied, library, texts
from .requests import count_of
from .resources import Resource


class Compressor:
    """Encodes one sender's series of updates, which have the names, shapes and types of `model`.

    `config` takes the compression.* keys and run.seed. A receiver decodes with a Compressor of the same arguments.
    """

    def __init__(self, method: str, model: object, config: Config = None, *,
                 roles: Mapping[str, str] | None = None) -> None:
        self._c = library()
        log.keep()
        self._layout = adapters.describe(model, roles)
        self._table = TensorTable(self._layout.sent)
        self._round = 0
        settings, pointer = texts(settings_of([config, {"compression.up": method}])), ctypes.c_void_p()
        self._c.gossamer_compressor_open(settings, len(settings), self._table.at(None), len(self._layout.sent),
                                         ctypes.byref(pointer))
        self._resource = Resource(self, pointer, self._c.gossamer_compressor_close)
        log.pull()

    def encode(self, update: object, round: int | None = None, loss: float = math.nan) -> bytes:
        """Returns the payload, and updates the residual.

        `round` selects the random draws, and is the next one by default. Only esgd needs the training `loss`.
        """
        arrays = adapters.read(update, self._layout)
        payload, size = ctypes.c_void_p(), ctypes.c_size_t()
        with self._resource.locked():
            number = self._round + 1 if round is None else count_of("round", round)
            self._resource.call(self._c.gossamer_encode, self._table.at(arrays), len(arrays), number,
                                float(loss), ctypes.byref(payload), ctypes.byref(size))
            self._round = number
            return copied(payload.value, size.value)

    def decode(self, payload: bytes) -> dict[str, Array]:
        """Returns the update as the receiver sees it. An invalid payload raises NumberError."""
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
