"""Keeps signal handlers out of the library's callbacks."""

import queue
import threading
from collections.abc import Callable
from typing import Any


class LibraryThread:
    """Runs a function of the library on a thread of its own, and answers its callbacks on the calling thread.

    On the main thread a signal handler can raise at a callback's first instruction, before any `try`. ctypes would drop
    that exception, and return an undefined value to the library.
    """

    def __init__(self) -> None:
        self._calls: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._statuses: queue.SimpleQueue[int] = queue.SimpleQueue()
        self._is_given_up = False
        self._error: BaseException | None = None

    def callback(self, _: object, pointer: Any) -> int:
        """The callback to give to the library. Returns 0 only if the call was answered."""
        if self._is_given_up:
            return 1
        self._calls.put(pointer.contents)
        return self._statuses.get()

    def run(self, function: Callable[[], None], answer: Callable[[Any], int]) -> None:
        """Runs `function` on another thread, answers its callbacks on this one, and raises its exception.

        After an exception on this thread, all callbacks fail until `function` ends."""
        thread = threading.Thread(target=self._run_in_thread, args=(function,), name="gossamer library")
        try:
            thread.start()
            while (call := self._calls.get()) is not None:
                self._statuses.put(answer(call))
        finally:
            self._is_given_up = True
            self._statuses.put(1)
            if thread.is_alive():
                thread.join()
        if self._error is not None:
            raise self._error

    def _run_in_thread(self, function: Callable[[], None]) -> None:
        try:
            function()
        except BaseException as error:
            self._error = error
        finally:
            self._calls.put(None)
