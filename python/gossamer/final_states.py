"""The states of a simulation's clients after its end."""

import contextlib
import tempfile
import threading
import weakref
from collections.abc import Iterable
from typing import Any

from . import states
from .errors import FileError, UsageError
from .requests import checked_count

_IN_MEMORY_BYTES = 2 ** 25


class FinalStates:
    """Holds the clients' final states. They may exceed the memory, so large ones go to an unnamed temporary file."""

    def __init__(self, clients: int, stored: Iterable[tuple[int, bytes]], folder: str | None = None) -> None:
        self._clients, self._failure, self._lock = clients, "", threading.Lock()
        self._places: dict[int, tuple[int, int]] = {}
        self._file = tempfile.SpooledTemporaryFile(_IN_MEMORY_BYTES, dir=folder)
        weakref.finalize(self, self._file.close)
        try:
            for client, state in stored:
                self._places[client] = self._file.tell(), self._file.write(state)
            self._file.flush()
        except OSError as error:  # the run's other results are still good
            self._failure = f"{folder}: the clients' states could not be kept: {error.strerror or error}"
            with contextlib.suppress(OSError):
                self._file.close()

    def __bool__(self) -> bool:
        return bool(self._places or self._failure)

    def __reduce__(self) -> tuple[Any, ...]:
        return FinalStates, (self._clients, [(client, self._read(client)) for client in self._places])

    def of(self, client: int) -> dict[str, Any]:
        if (index := checked_count("client", client, 0)) >= self._clients:
            raise UsageError(f"client = {client}; expected 0 to {self._clients - 1}")
        return states.loads(self._read(index))

    def _read(self, client: int) -> bytes:
        if self._failure:
            raise FileError(self._failure)
        offset, size = self._places.get(client, (0, 0))
        with self._lock:
            self._file.seek(offset)
            return self._file.read(size)
