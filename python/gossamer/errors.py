"""The package's exceptions. Each message is one line."""


class Error(Exception):
    """The base of all exceptions of Gossamer."""


class UsageError(Error, RuntimeError):
    """A call is out of order, or has an invalid argument."""


class ForkError(UsageError):
    """A forked process has used its parent's run."""


class ConfigError(Error, ValueError):
    """A key or its value is refused, here or by the server."""


class FileError(Error, OSError):
    """A file is missing or invalid."""


class TensorError(Error, ValueError):
    """A tensor's name, shape, type or role differs from the run's."""


class NumberError(Error, ValueError):
    """A tensor or metric holds NaN, an infinity, or another number that is out of range."""


class RunError(Error, RuntimeError):
    """The run cannot go on for this process; for instance, the server is gone."""
