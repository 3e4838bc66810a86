"""The tasks that run in an executor's processes, which may be on other machines.

Such a process passes requests on to workers of its own. So the user's functions have the same threads, generators and
modules as on the script's machine, also if the executor runs its tasks in threads. The process keeps the workers, the
functions and the latest models between tasks.
"""

import contextlib
import os
import pickle
import socket
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from ..layout import Array
from ..requests import TRAIN, Request, Result
from .caller import Outcome, copy_arrays, fill_slots
from .failures import WorkerError
from .process import EXIT_S, Launch, Worker
from .shipment import memory_file

_IDLE_S = 600  # an idle run is released after this time, since a killed script releases nothing

Models = dict[int, list[Array]]  # each model's arrays, by its checksum
Answers = list[tuple[Outcome, list[Array]]]


class Reply(NamedTuple):
    host: str  # names the executor's process
    has_functions: bool
    answers: Answers  # empty if the functions or a model are missing


class _SimulationWorkers:
    """The workers, functions and models that this process keeps for one simulation."""

    def __init__(self, launch: Launch, functions: bytes) -> None:
        own = [os.path.abspath(folder) for folder in sys.path]
        self._launch = launch._replace(path=[*launch.path, *own],
                                       folder=launch.folder if os.path.isdir(launch.folder or "") else None)
        self._functions = open(memory_file("gossamer-functions"), "wb")
        self._functions.write(functions)
        self._functions.flush()
        self.models: Models = {}
        self._idle: list[Worker] = []
        self._busy: list[Worker] = []
        self._last_use = time.monotonic()
        self.closed = threading.Event()

    def is_unused(self) -> bool:
        return not self._busy and time.monotonic() - self._last_use > _IDLE_S

    @contextlib.contextmanager
    def _borrow_worker(self) -> Iterator[Worker]:
        with _lock:
            if self.closed.is_set():
                raise WorkerError("the executor's process has released this run")
            worker = self._idle.pop() if self._idle else Worker(self._functions.fileno(), self._launch, {})
            self._busy.append(worker)
        try:
            yield worker
        except BaseException:
            worker.end(0)
            raise
        finally:
            with _lock:
                self._busy.remove(worker)
                self._last_use = time.monotonic()
                if self.closed.is_set():
                    worker.end(0)
                elif not worker.connection.closed:
                    self._idle.append(worker)

    def answers(self, requests: list[Request], models: Models) -> Answers:
        answers: Answers = []
        while left := requests[len(answers):]:
            with self._borrow_worker() as worker:
                fill_slots(worker.slots, left,
                           lambda request, arrays: copy_arrays(models[request.model_checksum], arrays))
                worker.requests = left
                worker.send(left)
                if isinstance(received := worker.receive(), WorkerError):
                    raise received
                outcomes, is_broken = received
                for request, outcome, slot in zip(left, outcomes, worker.slots):
                    is_update = request.task == TRAIN and isinstance(outcome, Result) and not outcome.is_skip
                    answers.append((outcome, [array.copy() for array in slot.arrays if is_update]))
                if is_broken:
                    worker.end(EXIT_S)
        return answers

    def close(self) -> None:
        with _lock:
            self.closed.set()
            for worker in self._busy:
                worker.kill()
        for worker in self._idle:
            worker.send([])
        for worker in self._idle:
            worker.end(EXIT_S)
        self._functions.close()


# The open runs by name. They are global, since an executor gives its tasks no other place for state.
_runs: dict[str, _SimulationWorkers] = {}
_lock = threading.Lock()


def _process_name() -> str:
    return f"process {os.getpid()} on {socket.gethostname()}"


def _release_when_unused(name: str, run: _SimulationWorkers) -> None:
    while not run.closed.wait(_IDLE_S / 10):
        if run.is_unused():
            release(name)


def _workers_of_simulation(name: str, setup: tuple[str, Any] | None, functions: bytes) -> _SimulationWorkers | None:
    with _lock:
        if setup and name not in _runs:
            python, launch = setup
            if python != sys.implementation.cache_tag:  # functions travel as bytecode
                raise WorkerError(f"{_process_name()} runs {sys.implementation.cache_tag}, and the script {python}; "
                                  "use one version of Python")
            _runs[name] = _SimulationWorkers(launch, functions)
            threading.Thread(target=_release_when_unused, args=(name, _runs[name]), daemon=True).start()
        return _runs.get(name)


def work(name: str, task: int, pickled: bytes, functions: bytes, new_models: bytes) -> bytes:
    """Returns a pickled Reply. `functions` and `new_models` are empty if the script expects them to be here.

    Dask looks into containers, and takes calls with equal arguments for one; hence the bytes, and the number `task`.
    """
    requests, setup = pickle.loads(pickled)
    answers: Answers = []
    if run := _workers_of_simulation(name, setup, functions):
        models = run.models
        if new_models:
            models = run.models = pickle.loads(new_models)
        if all(request.model_checksum in models for request in requests):
            answers = run.answers(requests, models)
    return pickle.dumps(Reply(_process_name(), run is not None, answers), protocol=5)


def release(name: str, task: int = 0) -> str:
    """Ends the run's workers in this process, and returns the process's name."""
    if run := _runs.pop(name, None):
        run.close()
    else:
        time.sleep(0.05)  # so that the executor gives the next of these tasks to another process
    return _process_name()
