"""Federated and distributed training for your own training loop.

`simulate()` runs a federation on one machine. `serve()` and `join()` run it on several.

The log goes to the logger `gossamer`. Python shows its warnings by default; `logging.basicConfig(level=logging.INFO)`
adds the server's address, the privacy guarantee and more.
"""

import importlib
from typing import TYPE_CHECKING, Any

from .client import Client, join
from .compression import Compressor
from .config import catalogue as _catalogue
from .config import Config, methods
from .data_files import save_data
from .errors import ConfigError, Error, FileError, ForkError, NumberError, RunError, TensorError, UsageError
from .experiment import Examples, ExperimentRun, experiment_run
from .keys import Keys, keygen
from .privacy import Account, account
from .questions import Answers, Sites, answer, sites
from .run import Failure, Run
from .server import serve
from .simulation import Batch, ClientError, WorkerError, simulate
from .strategy import Mean, Reply, Strategy
from .work import Work

if TYPE_CHECKING:
    from . import flower, torch  # noqa: F401

    __version__: str

__all__ = [
    "Account", "Answers", "Batch", "Client", "ClientError", "Compressor", "Config", "ConfigError", "Error", "Examples",
    "ExperimentRun", "Failure", "FileError", "ForkError", "Keys", "Mean", "NumberError", "Reply", "Run", "RunError",
    "Sites", "Strategy", "TensorError", "UsageError", "Work", "WorkerError", "account", "answer", "experiment_run",
    "join", "keygen", "methods", "save_data", "serve", "simulate", "sites",
]

if not TYPE_CHECKING:  # with __getattr__, a type checker would accept every name
    def __getattr__(name: str) -> Any:
        if name in ("flower", "torch"):
            return importlib.import_module(f".{name}", __name__)
        if name == "__version__":
            return _catalogue()["version"]
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
