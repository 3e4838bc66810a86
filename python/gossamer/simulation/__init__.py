"""simulate(): a server and all its clients, in virtual time."""

from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Executor

from ..adapters import Model
from ..config import Config
from ..evaluation import Evaluate, EvaluateClient
from ..experiment import within_experiment
from ..layout import Array
from ..run import Run
from ..strategy import Strategy
from ..work import Work
from .batch import Batch
from .failures import ClientError, WorkerError

__all__ = ["Batch", "ClientError", "WorkerError", "simulate"]


def simulate(train_client: Callable[[Work], object] | Callable[[Batch], object], model: Model, *,
             examples: Sequence[int] | Array, config: Config = None, workers: int | None = None, threads: int = 1,
             evaluate: Evaluate | None = None, evaluate_client: EvaluateClient | None = None,
             roles: Mapping[str, str] | None = None, progress: bool | None = None, batch: int | None = None,
             devices: Sequence[int | str] | None = None, executor: Executor | None = None,
             strategy: Strategy | None = None) -> Run[Model]:
    """Simulates a server and all its clients in virtual time.

    Before each call of a client's function, `random` and `numpy.random` are seeded with `work.seed`, and so are
    PyTorch, Keras and TensorFlow if they are imported by then. The result does not depend on the number of workers, if
    that function depends only on the client's data, the loaded model, `work.seed` and `work.state`. Opacus's lots and
    noise are secret instead, unless it has generators of its own.

    If the function raises, also after `submit()`, or submits nothing, a wrong tensor or NaN, the client misses that
    round. After `cohort.max_failures` failures in a row it is excluded. Each failure is logged and kept in
    `Run.failures`. In a private run the client sends zeros with noise and stays, and no reason reaches the run folder.

    Ctrl-C completes the open round if the checkpoint needs it (with `workers=0` the running call in any case), writes
    the checkpoint and raises `KeyboardInterrupt`. SIGTERM does so too, with `SystemExit`. After a second signal, or an
    exception in `evaluate`, the run ends at once and the last regular checkpoint stays. Local workers and their
    children end with this process, even if it is killed, and no shared memory remains.

    Args:
        train_client: Called with a `Work`, or a `Batch`, in a worker process. It loads, trains and submits the model.
        model: The initial model, as in `serve()`. It keeps its weights, so several runs can start from it.
        examples: Each client's number of examples. It sets the default weight of its updates, and its virtual time
            unless these report `samples`. A client with 0 skips its rounds without a call, except under DP-SGD. The
            length is `data.clients`.
        config: The run's settings, as in `serve()`. In an experiment's script, they lie over those of the experiment.
        workers: The most worker processes; by default `run.threads`, or else one per core up to 8, and one if a
            framework sees a GPU. With 0 everything runs in this process and with its threads, which suits a debugger.
        threads: The number of OpenMP and BLAS threads in each worker.
        evaluate: Tests the global model in this process, as in `serve()`.
        evaluate_client: Tests it on one client's data in a worker. It gets a `Work`, loads its model, and returns
            metrics with `examples`. If both functions are given, `server.evaluate` chooses.
        roles: The roles of tensors, as in `serve()`.
        progress: Whether to show progress, as in `serve()`.
        batch: The most clients that one call trains. `train_client` then gets a `Batch`, and the global generators the
            seed of its first work. If the call raises, each of its clients is tried again in a batch of its own.
        devices: GPUs for the workers, such as `[0, 1]`; by default there is one worker per entry. Each worker sees
            only its own, as `cuda:0`.
        executor: Starts the workers in its processes, which may be on other machines. `workers` is the number of tasks
            that it runs at once; mpi4py's and Python's own executors state it themselves. It is not shut down.
        strategy: The server's own method, which runs in this process.

    Returns:
        The finished run. Its `model` is a copy.

    Raises:
        ClientError: No client has succeeded in a round and all (or ten) have failed, or too few clients remain.
        WorkerError: A worker has died. A checkpoint is written first if a new worker can complete the round. With
            `workers=0`, a device is broken. With an executor, a task has failed three times.
        ConfigError: A setting is refused.
        UsageError: An argument is invalid, or a function uses a variable that cannot be pickled.
    """
    # cloudpickle and subprocess would slow down `import gossamer`.
    from .placement import Placement
    from .session import run_simulation
    placement = Placement(workers, threads, batch, devices, executor)
    with within_experiment(config) as settings:
        return run_simulation(train_client, model, examples, settings, placement, evaluate, evaluate_client, roles,
                              progress, strategy)
