"""simulate(): a server and all its clients on this machine, in virtual time."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..config import Config
from ..evaluation import Evaluate, EvaluateClient
from ..layout import Array
from ..run import Run
from ..work import Work
from .failures import ClientError, WorkerError

__all__ = ["ClientError", "WorkerError", "simulate"]


def simulate(train_client: Callable[[Work], object], model: Any, *, examples: Sequence[int] | Array,
             config: Config = None, workers: int | None = None, threads: int = 1,
             evaluate: Evaluate | None = None, evaluate_client: EvaluateClient | None = None,
             roles: Mapping[str, str] | None = None, progress: bool | None = None) -> Run:
    """Runs a federation whose client k has examples[k] examples. `model` is the initial model, and stays unchanged.

    train_client(work) loads, trains and submits. It and evaluate_client(work) run in `workers` processes with
    `threads` threads each; with workers=0 in this one. The default is run.threads, or else one per core up to 8.
    evaluate(model) runs in this process. The result does not depend on the number of worker processes.

    An exception in a client's function puts that client out, and is logged and kept in Run.failures. ClientError is
    raised if all clients fail, WorkerError if a worker dies, and KeyboardInterrupt after Ctrl-C and its checkpoint.
    """
    from .session import run_simulation  # cloudpickle and subprocess would slow down `import gossamer`
    return run_simulation(train_client, model, examples, config, workers, threads, evaluate, evaluate_client, roles,
                          progress)
