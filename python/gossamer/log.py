"""Moves the library's log into `logging`, under the name "gossamer"."""

import ctypes
import functools
import logging

from .library import decoded, library

logger = logging.getLogger("gossamer")

_LEVELS = (logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR)


@functools.cache
def warn_once(line: str) -> None:
    logger.warning("%s", line)


def start_buffering() -> None:
    """Makes the library buffer its log for forward_lines(). A callback from its threads could deadlock at exit."""
    library().gossamer_keep_log(0 if logger.isEnabledFor(logging.DEBUG) else 1)


def forward_lines() -> None:
    level = ctypes.c_int32()
    while (line := library().gossamer_next_log(ctypes.byref(level))) is not None:
        logger.log(_LEVELS[level.value], "%s", decoded(line))
