"""The processes that work on requests. They start when they are needed, and never outlive the simulation."""

import contextlib
import mmap
import os
import select
import time
from collections.abc import Sequence
from typing import Protocol, TypeAlias

from .. import devices
from ..handle import WAIT_MS
from ..layout import Array, Layout
from ..requests import Request
from .caller import CALLED_OFF, UserFunctionCaller, Functions, Outcome, Terms, fill_slots, slot_size, split_into_slots
from .failures import WorkerError
from .process import EXIT_S, Launch, Worker

# Limits on a list of short calls that a worker gets at once, since waking it takes as long as a small model's step.
_LIST_S, _LIST_BYTES, _LONGEST_LIST = 0.04, 4_000_000, 16

Done: TypeAlias = tuple[Request, Outcome | WorkerError, list[Array]]  # the arrays are those of an update


def slot_count(layout: Layout, batch: int) -> int:
    """Returns the most requests that a worker gets at once."""
    return max(1, batch, min(_LONGEST_LIST, _LIST_BYTES // slot_size(layout)))


class RequestSource(Protocol):
    """The source of a pool's requests and their models, such as a Handle."""

    @property
    def layout(self) -> Layout: ...
    def fileno(self) -> int: ...
    def load(self, request: int, arrays: Sequence[Array]) -> None: ...
    def called_off(self, request: int) -> bool: ...


class Pool(Protocol):
    def room(self, waiting: int) -> int:
        """Returns how many waiting requests the next start() may take. If that is not 0, it may take a whole batch."""

    def start(self, requests: list[Request]) -> None: ...

    def wait(self) -> list[Done]:
        """Waits briefly for completed work or for the library. The arrays are valid until the next start()."""

    def forward_cancellations(self) -> None: ...

    def close(self) -> None: ...


class ProcessPool:
    def __init__(self, handle: RequestSource, launch: Launch, shipment: int, size: int, gpus: list[str]) -> None:
        self._handle, self._launch, self._shipment, self._size = handle, launch, shipment, size
        self._variables = [{"CUDA_VISIBLE_DEVICES": gpu} for gpu in gpus] or [{}]
        self._workers: dict[int, Worker] = {}  # keyed by their connection's descriptor
        self._idle: list[Worker] = []
        self._call_s = _LIST_S  # seconds per call in the last list
        self._owner = os.getpid()
        self._poll = select.poll()
        self._poll.register(handle.fileno(), select.POLLIN)

    def room(self, waiting: int) -> int:
        if not self._idle and len(self._workers) >= self._size:
            return 0
        share = -(-(waiting + sum(len(worker.requests) for worker in self._workers.values())) // self._size)
        return max(1, min(share, self._launch.slots, int(_LIST_S / self._call_s)))

    def start(self, requests: list[Request]) -> None:
        self._start_requests(self._idle.pop() if self._idle else self._new_worker(), requests)

    def _new_worker(self) -> Worker:
        least_used = min(self._variables, key=lambda one: sum(w.variables is one for w in self._workers.values()))
        worker = Worker(self._shipment, self._launch, least_used)
        self._workers[worker.connection.fileno()] = worker
        self._poll.register(worker.connection, select.POLLIN)
        return worker

    def _remove_worker(self, descriptor: int) -> None:
        self._poll.unregister(descriptor)
        del self._workers[descriptor]

    def _start_requests(self, worker: Worker, requests: list[Request]) -> None:
        fill_slots(worker.slots, requests, lambda request, arrays: self._handle.load(request.id, arrays))
        worker.requests, worker.began = requests, time.perf_counter()
        worker.send(requests)

    def wait(self) -> list[Done]:
        done: list[Done] = []
        events = self._poll.poll(WAIT_MS)
        if not events:
            self.forward_cancellations()
        for descriptor, _ in events:
            if (worker := self._workers.get(descriptor)) is None:
                continue
            answer = worker.receive()
            if isinstance(answer, WorkerError):
                self._remove_worker(descriptor)
                if not worker.requests:  # the worker was idle, so no work is lost
                    self._idle.remove(worker)
                done += [(request, answer, []) for request in worker.requests]
                continue
            outcomes, is_broken = answer
            self._call_s = (time.perf_counter() - worker.began) / len(outcomes)
            done += zip(worker.requests, outcomes, (slot.arrays for slot in worker.slots))
            left, worker.requests = worker.requests[len(outcomes):], []
            if not is_broken:
                self._idle.append(worker)
                continue
            self._remove_worker(descriptor)
            worker.end(EXIT_S)
            if left:  # the rest goes to a new worker: an idle one's slots may still hold outcomes
                self._start_requests(self._new_worker(), left)
        return done

    def forward_cancellations(self) -> None:
        for worker in self._workers.values():
            for request, slot in zip(worker.requests, worker.slots):
                slot.flags[CALLED_OFF] = self._handle.called_off(request.id)

    def close(self) -> None:
        if os.getpid() != self._owner:
            return
        with contextlib.ExitStack() as ends:
            for worker in self._workers.values():
                ends.callback(worker.end, 0 if worker.requests else EXIT_S)
            for worker in self._idle:
                worker.send([])


class InProcessPool:
    """The Pool for workers=0, which calls the user's functions in this process."""

    def __init__(self, handle: RequestSource, terms: Terms, functions: Functions, model: object, slots: int) -> None:
        self._handle = handle
        self._slots = split_into_slots(mmap.mmap(-1, slots * slot_size(terms.layout)), terms.layout)
        self._caller = UserFunctionCaller(functions, terms, model)
        self._requests: list[Request] = []
        self._poll = select.poll()
        self._poll.register(handle.fileno(), select.POLLIN)

    def room(self, waiting: int) -> int:
        return 0 if self._requests else 1

    def start(self, requests: list[Request]) -> None:
        fill_slots(self._slots, requests, lambda request, arrays: self._handle.load(request.id, arrays))
        self._requests = requests

    def wait(self) -> list[Done]:
        requests, self._requests = self._requests, []
        if not requests:
            self._poll.poll(WAIT_MS)
            return []
        request, outcomes = requests[0], self._caller.call(requests, self._slots)
        if fault := devices.device_fault():
            raise WorkerError(f"client {request.client}, round {request.round}: a device of this process is broken: "
                              f"{fault}; with workers=1 a new process would take over")
        return list(zip(requests, outcomes, (slot.arrays for slot in self._slots)))

    def forward_cancellations(self) -> None:
        """Does nothing, since no call is running whenever this is called."""

    def close(self) -> None:
        pass
