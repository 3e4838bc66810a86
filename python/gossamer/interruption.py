"""Lets Ctrl-C and SIGTERM end a server or simulation with a checkpoint."""

import os
import signal
import threading
from collections.abc import Callable
from typing import Any

from .log import logger

STOPPING = "stopping with a checkpoint; a second signal stops at once"

_DEFAULTS: dict[int, Any] = {signal.SIGINT: signal.default_int_handler, signal.SIGTERM: signal.SIG_DFL}


class Interruption:
    """In this context the first signal is only noted, and a second one acts as usual.

    The user's own handlers are left alone, and so are all handlers outside the main thread.
    """

    def __init__(self) -> None:
        self._signal = 0
        self._has_stopped = False
        self._taken: list[int] = []
        self._process = os.getpid()

    def __enter__(self) -> "Interruption":
        if threading.current_thread() is threading.main_thread():
            self._taken = [number for number, default in _DEFAULTS.items() if signal.getsignal(number) == default]
        for number in self._taken:
            signal.signal(number, self._record_signal)
        return self

    def __exit__(self, *_: object) -> None:
        while self._taken:
            number = self._taken.pop()
            if signal.getsignal(number) == self._record_signal:
                signal.signal(number, _DEFAULTS[number])

    def _record_signal(self, number: int, frame: object) -> None:
        self._signal = number
        self.__exit__()
        if os.getpid() != self._process:  # a fork inherits the handler, but never reads the flag
            signal.raise_signal(number)

    @property
    def is_requested(self) -> bool:
        return self._signal != 0

    def check(self, stop: Callable[[], None]) -> None:
        """Calls `stop` once after a signal."""
        if self._signal and not self._has_stopped:
            self._has_stopped = True
            logger.warning(STOPPING)
            stop()

    def raise_if_requested(self, folder: object) -> None:
        """Raises KeyboardInterrupt after Ctrl-C, and SystemExit after SIGTERM."""
        keys = {"run.out": str(folder), "run.resume": True}
        advice = f"the run is stopped; resume it with {keys}" if folder else "the run is stopped before its start"
        if self._signal == signal.SIGINT:
            raise KeyboardInterrupt(advice)
        if self._signal:
            logger.warning("%s", advice)
            raise SystemExit(128 + self._signal)
