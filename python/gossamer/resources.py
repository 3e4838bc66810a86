"""Frees the library's objects once, and never while a thread uses them."""

import atexit
import ctypes
import os
import threading
import weakref
from typing import Any, ClassVar

from . import log
from .errors import ForkError, UsageError


class Resource:
    """Owns a pointer to an object of the library. Only the process that has made it uses or frees it."""

    _open: ClassVar[set["Resource"]] = set()
    _is_exiting: ClassVar[bool] = False

    def __init__(self, owner: object, pointer: ctypes.c_void_p, free: Any) -> None:
        """Takes ownership of `pointer`, which is freed at the latest when `owner` is collected, or at exit."""
        self._pointer, self._free = pointer, free
        self._process = os.getpid()
        self._lock = threading.RLock()
        self._is_closed = False
        self._open.add(self)
        weakref.finalize(owner, self.close).atexit = False

    @property
    def is_usable(self) -> bool:
        return not self._is_closed and os.getpid() == self._process

    def call(self, function: Any, *arguments: object) -> None:
        with self.locked():
            try:
                if self._is_closed:
                    raise UsageError("the run is closed; start another one")
                function(self._pointer, *arguments)
            finally:
                if self._is_exiting and threading.current_thread().daemon:
                    raise SystemExit  # silently: a daemon that prints a traceback during the exit can abort Python

    def locked(self) -> Any:
        """Returns the lock. Hold it while reading memory that belongs to the pointer."""
        if os.getpid() != self._process:
            raise ForkError(f"process {os.getpid()} is a fork of process {self._process}, which owns the run; "
                            "use the run only there")
        return self._lock

    def close(self) -> None:
        if os.getpid() != self._process or self not in self._open:
            return
        self._is_closed = True  # set before locking, so that a thread in a wait loop releases the lock
        with self._lock:
            # A thread that closes at the same time then frees only a null pointer.
            pointer, self._pointer = self._pointer, ctypes.c_void_p()
            self._free(pointer)
        self._open.discard(self)
        log.forward_lines()

    @classmethod
    def close_all(cls) -> None:
        cls._is_exiting = True
        for resource in list(cls._open):
            resource.close()


atexit.register(Resource.close_all)
