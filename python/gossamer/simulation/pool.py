"""The processes that work on requests. They start when they are needed, and never outlive the simulation."""

import contextlib
import fcntl
import os
import pickle
import select
import signal
import subprocess
import sys
from collections.abc import Iterator
from multiprocessing.connection import Pipe
from typing import Protocol

from ..handle import WAIT_MS, Handle
from ..requests import Request
from .caller import Caller, Functions, Outcome, Slot, Terms
from .failures import WorkerError

# Unlike multiprocessing, this does not run the user's script again, so the script needs no __main__ guard.
_START = ("import sys; sys.path[:] = sys.argv[5:]; "
          f"from {__package__}.worker import main; main(*map(int, sys.argv[1:5]))")
_THREADS = ("OMP_NUM_THREADS", "MKL_NUM_THREADS", "OPENBLAS_NUM_THREADS", "BLIS_NUM_THREADS", "NUMEXPR_NUM_THREADS")
# Sets of texts have one order in all workers, and freed tensors are used again without page faults.
_DEFAULTS = {"PYTHONHASHSEED": "0", "MALLOC_MMAP_THRESHOLD_": str(1 << 30), "MALLOC_TRIM_THRESHOLD_": str(1 << 30)}
_EXIT_S = 5  # for the user's atexit functions

Done = tuple[Request, "Outcome | WorkerError", Slot]


class Pool(Protocol):
    @property
    def has_room(self) -> bool: ...

    def start(self, request: Request) -> None: ...

    def wait(self) -> Iterator[Done | None]:
        """Waits briefly, and yields completed work, and None if the library may have a request."""

    def pass_on_call_offs(self) -> None: ...

    def close(self) -> None: ...


class _Worker:
    def __init__(self, shipment: int, terms: Terms, environment: dict[str, str]) -> None:
        self.request: Request | None = None
        with contextlib.ExitStack() as passed:
            memory = os.memfd_create("gossamer-model")
            passed.callback(os.close, memory)
            os.ftruncate(memory, Slot.offsets(terms.layout)[-1])
            self.slot = Slot(terms.layout, memory)
            self.connection, other_end = Pipe()
            passed.callback(other_end.close)
            lifeline, held = os.pipe()
            passed.callback(os.close, lifeline)
            self._lifeline = open(held, "wb")
            descriptors = (other_end.fileno(), shipment, memory, lifeline)
            flags = subprocess._args_from_interpreter_flags()  # type: ignore[attr-defined]
            self._process = subprocess.Popen(
                [sys.executable, *flags, "-c", _START, *map(str, descriptors), *map(os.fspath, sys.path)],
                stdin=subprocess.DEVNULL, pass_fds=descriptors, env=environment, start_new_session=True)
            # When this process closes the pipe or dies, the kernel kills the worker's group, data loaders included.
            fcntl.fcntl(lifeline, fcntl.F_SETOWN, -self._process.pid)
            fcntl.fcntl(lifeline, fcntl.F_SETSIG, signal.SIGKILL)
            fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC)
        self.send((sys.argv, terms))

    def send(self, message: object) -> None:
        with contextlib.suppress(ConnectionError):  # receive() reports the death
            self.connection.send_bytes(pickle.dumps(message, protocol=5))

    def receive(self) -> Outcome | WorkerError:
        try:
            outcome = pickle.loads(self.connection.recv_bytes())
        except (EOFError, OSError):
            return self._death()
        if isinstance(outcome, str):
            error = WorkerError(f"a worker cannot load the clients' functions: {outcome.splitlines()[-1]}")
            error.add_note(outcome)
            raise error
        return outcome

    def _death(self) -> WorkerError:
        code = self.end(_EXIT_S)
        cause = f"exit code {code}" if code >= 0 else f"signal {-code} ({signal.strsignal(-code)})"
        if code == -signal.SIGKILL:
            cause += ", as when memory runs out"
        place = f"client {self.request.client}, round {self.request.round}: its" if self.request else "an idle"
        return WorkerError(f"{place} worker has died with {cause}")

    def end(self, patience_s: float) -> int:
        """Returns the exit code."""
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(patience_s)
        finally:
            self._lifeline.close()
            self._process.kill()
            self.connection.close()
        return self._process.wait()


class Processes:
    def __init__(self, handle: Handle, terms: Terms, shipment: int, size: int, threads: int) -> None:
        self._handle, self._terms, self._shipment, self._size = handle, terms, shipment, size
        self._environment = {**_DEFAULTS, **os.environ, **dict.fromkeys(_THREADS, str(threads))}
        self._workers: dict[int, _Worker] = {}  # by the descriptor of their connection
        self._idle: list[_Worker] = []
        self._owner = os.getpid()
        self._poll = select.poll()
        self._poll.register(handle.fileno(), select.POLLIN)

    @property
    def has_room(self) -> bool:
        return bool(self._idle) or len(self._workers) < self._size

    def start(self, request: Request) -> None:
        if self._idle:
            worker = self._idle.pop()
        else:
            worker = _Worker(self._shipment, self._terms, self._environment)
            self._workers[worker.connection.fileno()] = worker
            self._poll.register(worker.connection, select.POLLIN)
        worker.request, worker.slot.called_off = request, False
        self._handle.load(request.id, worker.slot.arrays)
        worker.send(request)

    def wait(self) -> Iterator[Done | None]:
        events = self._poll.poll(WAIT_MS)
        for descriptor, _ in events:
            worker = self._workers.get(descriptor)
            if worker is None:
                continue
            outcome = worker.receive()
            request, worker.request = worker.request, None
            if isinstance(outcome, WorkerError):
                self._poll.unregister(descriptor)
                del self._workers[descriptor]
            else:
                self._idle.append(worker)
            if request is not None:
                yield request, outcome, worker.slot
            elif isinstance(outcome, WorkerError):  # no work is lost
                self._idle.remove(worker)
        if not events:
            self.pass_on_call_offs()
        if not events or any(descriptor not in self._workers for descriptor, _ in events):
            yield None

    def pass_on_call_offs(self) -> None:
        for worker in self._workers.values():
            if worker.request is not None:
                worker.slot.called_off = self._handle.called_off(worker.request.id)

    def close(self) -> None:
        if os.getpid() != self._owner:
            return
        with contextlib.ExitStack() as ends:
            for worker in self._workers.values():
                ends.callback(worker.end, 0 if worker.request else _EXIT_S)
            for worker in self._idle:
                worker.send(None)


class InProcess:
    """workers=0."""

    def __init__(self, handle: Handle, terms: Terms, functions: Functions) -> None:
        self._handle = handle
        self._slot = Slot(terms.layout)
        self._caller = Caller(functions, terms, self._slot)
        self._request: Request | None = None
        self._poll = select.poll()
        self._poll.register(handle.fileno(), select.POLLIN)

    @property
    def has_room(self) -> bool:
        return self._request is None

    def start(self, request: Request) -> None:
        self._handle.load(request.id, self._slot.arrays)
        self._request = request

    def wait(self) -> Iterator[Done | None]:
        request, self._request = self._request, None
        if request is None:
            self._poll.poll(WAIT_MS)
        else:
            yield request, self._caller.call(request), self._slot
        yield None

    def pass_on_call_offs(self) -> None:
        """The caller has returned whenever this is called."""

    def close(self) -> None:
        pass
