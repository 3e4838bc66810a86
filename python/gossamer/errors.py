"""The package's exceptions. Each message is one line."""

import sys
from typing import NoReturn


class Error(Exception):
    """The base class of Gossamer's exceptions. Each has a message of one line."""

    _code = _subject = ""  # from gossamer_last_error_code() and gossamer_last_error_subject()


class UsageError(Error, RuntimeError):
    """A call has an invalid argument or is out of order, such as `submit()` before `load()`."""


class ForkError(UsageError):
    """A forked process has used its parent's run. The parent is unharmed.

    A fork that leaves the run alone, such as a worker of a `DataLoader`, needs no care.
    """


class ConfigError(Error, ValueError):
    """A setting or its value is refused, by this process or by the server."""


class FileError(Error, OSError):
    """A file is missing or invalid."""


class TensorError(Error, ValueError):
    """A tensor's name, shape, type or role differs from the run's, or a frozen tensor has other values."""


class NumberError(Error, ValueError):
    """A tensor or metric holds NaN, an infinity, or another number that is out of range."""


class RunError(Error, RuntimeError):
    """The run cannot go on for this process, for instance because the server is gone. Join again, or resume."""


def exit_with(error: Error) -> NoReturn:
    """Prints the error and exits, with the same line and exit code as the `gossamer` program."""
    print(f"gossamer: {error}", file=sys.stderr, flush=True)
    sys.exit(3 if isinstance(error, RunError) else 4 if isinstance(error, FileError) else 2)
