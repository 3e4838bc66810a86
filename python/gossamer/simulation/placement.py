"""Checks the arguments of simulate() that say where clients train, and opens the pool for them."""

import os
import re
import sys
from concurrent.futures import Executor
from typing import Any

import numpy as np

from .. import devices
from ..errors import UsageError
from ..handle import Handle
from ..layout import Layout
from ..requests import checked_count
from .caller import Terms, slot_size
from .executor import ExecutorPool
from .pool import RequestSource, Pool, ProcessPool, slot_count
from .process import Launch

_MOST_DEFAULT_WORKERS = 8  # each has its own copy of the framework
# Limits on open requests, each of which may hold a model. In a tree, batches fill only if many requests are open.
_OPEN_BATCHES, _OPEN_BYTES = 16, 250_000_000


def default_workers(threads: int) -> int:
    if devices.has_accelerator():  # each worker would take its own memory on the same GPU
        return 1
    return min(max(len(os.sched_getaffinity(0)) // threads, 1), _MOST_DEFAULT_WORKERS)


def _gpu_ids(given: Any) -> list[str]:
    """Returns each device's value of CUDA_VISIBLE_DEVICES. A batch system may have set that variable already."""
    names = [] if isinstance(given, str) or not np.iterable(given) else [str(device) for device in given]
    if not names or not all(re.fullmatch("(cuda:)?[0-9]+", name) for name in names):
        raise UsageError(f"devices = {given!r}; expected a list of GPUs, such as [0, 1] or ['cuda:0', 'cuda:1']")
    indices, visible = [int(name.removeprefix("cuda:")) for name in names], devices.visible_gpus()
    if max(indices) >= len(visible):  # a worker without its GPU would train on the CPU
        raise UsageError(f"devices has cuda:{max(indices)}, but "
                         + (f"the last visible GPU is cuda:{len(visible) - 1}" if visible else "no GPU is visible"))
    return [visible[index] for index in indices]


def _executor_size(executor: Executor) -> int:
    if size := getattr(executor, "num_workers", None) or getattr(executor, "_max_workers", None):
        return int(size)
    raise UsageError(f"a {type(executor).__name__} does not say how many tasks it runs at once; pass that as workers=, "
                     "or --workers")


class Placement:
    def __init__(self, workers: int | None, threads: int, batch: int | None, gpus: Any,
                 executor: Executor | None) -> None:
        self.workers = None if workers is None else checked_count("workers", workers, 0)
        if batch is True:
            raise UsageError("batch = True; expected the most clients per call, such as 100")
        self.batch = 0 if batch is None else checked_count("batch", batch)
        self._threads, self._executor = checked_count("threads", threads), executor
        for name, value in (("devices", gpus), ("executor", executor)):
            if value is not None and self.workers == 0:
                raise UsageError(f"{name}= needs workers, but workers = 0; expected 1 or more")
        if executor is not None:
            if not isinstance(executor, Executor):
                raise UsageError(f"executor has type {type(executor).__name__}; expected a "
                                 "concurrent.futures.Executor, such as Dask's client.get_executor()")
            if gpus is not None:
                raise UsageError("devices= is for this machine's workers; with executor=, let the cluster set "
                                 "CUDA_VISIBLE_DEVICES for each of its processes")
            self.workers = self.workers or _executor_size(executor)
        self._gpus = [] if gpus is None else _gpu_ids(gpus)
        if self._gpus:
            self.workers = self.workers or len(self._gpus)

    def settings(self) -> dict[str, int]:
        return {} if self.workers is None or self._executor else {"run.threads": max(self.workers, 1)}

    def resolve(self, handle: Handle, layout: Layout, examples: list[int]) -> None:
        """Resolves the number of workers and sets up batches. Call it before the model is declared."""
        if self.workers is None:
            self.workers = int(handle.config["run.threads"]) or default_workers(self._threads)
        if self.batch and layout.personal:
            raise UsageError("batch= loads one model for all its clients, so it takes no personal tensors; keep them "
                             "in each work.state")
        self.batch = min(self.batch, len(examples))
        if self.batch or self._executor:
            slots = slot_count(layout, self.batch)
            batches = max(self.workers + 1, min(_OPEN_BATCHES, _OPEN_BYTES // (slots * slot_size(layout))))
            # Allows one more open request per client without examples, which counts as open but joins no batch.
            handle.batch(self.batch, batches * slots + examples.count(0))

    def pool(self, handle: RequestSource, terms: Terms, shipment: int) -> Pool:
        assert self.workers
        launch = Launch(terms, slot_count(terms.layout, self.batch), self._threads, sys.argv,
                        [os.fspath(folder) for folder in sys.path])
        if self._executor:
            return ExecutorPool(handle, launch, shipment, self.workers, self._executor)
        return ProcessPool(handle, launch, shipment, self.workers, self._gpus)
