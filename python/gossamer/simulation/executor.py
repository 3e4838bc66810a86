"""A pool of workers behind a concurrent.futures.Executor.

An executor does not let its caller choose a process. So there is one task per process at a time: when a task ends, its
process is the likely one for the next. A process that lacks the functions or the model says so, and the task is sent
again with them.
"""

import concurrent.futures
import contextlib
import itertools
import math
import os
import pickle
import select
import socket
import sys
import sysconfig
import time
import uuid
from collections.abc import Callable
from concurrent.futures import Executor, Future
from typing import Any

from ..handle import WAIT_MS
from ..log import logger
from ..requests import Request
from . import remote
from .failures import WorkerError
from .pool import Done, RequestSource
from .process import EXIT_S, Launch

_TASK_S = 0.5  # target length of a task; short calls share one, since a task costs some milliseconds
_ATTEMPTS = 3
# A warning comes after this many seconds without an answer, or this many times the longest task if that is more.
_SILENCE_S, _SILENT_TASKS = 60, 3


def _user_folders(path: list[str]) -> list[str]:
    """Returns the entries of sys.path outside Python's installation, since each machine uses its own."""
    return [os.path.abspath(folder) for folder in path
            if not folder.startswith(sysconfig.get_path("stdlib")) and not folder.endswith("-packages")]


class _TaskSender:
    """Runs one task at a time, and remembers the functions and models that its last task's process holds."""

    def __init__(self) -> None:
        self.models: set[int] = set()
        # How many of the next tasks carry the user's functions; reset to 0 once `lacking_host` has received them.
        self.sends_functions, self.lacking_host = 1, ""
        self.requests: list[Request] = []
        self.began = 0.0
        self.failures = 0


class ExecutorPool:
    def __init__(self, handle: RequestSource, launch: Launch, shipment: int, size: int, executor: Executor) -> None:
        self._handle, self._shipment, self._size, self._executor = handle, shipment, size, executor
        self._launch = launch._replace(path=_user_folders(launch.path), folder=os.getcwd())
        self._name, self._numbers = uuid.uuid4().hex, itertools.count()
        self._idle = [_TaskSender() for _ in range(size)]
        self._tasks: dict[Future[bytes], _TaskSender] = {}
        self._hosts: set[str] = set()
        self._functions = b""
        self._models: tuple[set[int], bytes] = set(), b""
        self._call_s = _TASK_S
        self._patience_s, self._warning_time = float(_SILENCE_S), math.inf
        self._owner = os.getpid()
        self._ended, self._announcer = socket.socketpair()
        self._announcer.setblocking(False)
        self._poll = select.poll()
        self._poll.register(handle.fileno(), select.POLLIN)
        self._poll.register(self._ended, select.POLLIN)

    def room(self, waiting: int) -> int:
        if not self._idle:
            return 0
        share = -(-(waiting + sum(len(sender.requests) for sender in self._tasks.values())) // self._size)
        return max(1, min(share, self._launch.slots, int(_TASK_S / self._call_s)))

    def start(self, requests: list[Request]) -> None:
        sender = self._idle.pop()
        sender.requests, sender.failures = requests, 0
        self._send(sender)

    def _send(self, sender: _TaskSender) -> None:
        setup, functions, models = None, b"", b""
        if sender.sends_functions:
            sender.sends_functions -= 1
            setup, functions = (sys.implementation.cache_tag, self._launch), self._read_functions()
        needed = {request.model_checksum: request for request in sender.requests}
        if functions or not sender.models.issuperset(needed):
            sender.models, models = self._pickled_models(needed)
        sender.began, self._warning_time = time.perf_counter(), time.monotonic() + self._patience_s
        task = self._submit(remote.work, pickle.dumps((sender.requests, setup), protocol=5), functions, models)
        self._tasks[task] = sender
        task.add_done_callback(self._wake_up)

    def _read_functions(self) -> bytes:
        if not self._functions:
            with open(self._shipment, "rb", closefd=False) as file:
                file.seek(0)
                self._functions = file.read()
        return self._functions

    def _pickled_models(self, needed: dict[int, Request]) -> tuple[set[int], bytes]:
        if self._models[0] != needed.keys():
            models = {checksum: self._handle.layout.empty() for checksum in needed}
            for checksum, request in needed.items():
                self._handle.load(request.id, models[checksum])
            self._models = set(needed), pickle.dumps(models, protocol=5)
        return self._models

    def _submit(self, function: Callable[..., Any], *arguments: bytes) -> Future[Any]:
        try:
            return self._executor.submit(function, self._name, next(self._numbers), *arguments)
        except Exception as error:  # the executor is broken or shut down
            failed: Future[Any] = Future()
            failed.set_exception(error)
            return failed

    def _wake_up(self, _: object) -> None:
        with contextlib.suppress(OSError):  # the run is over, or the socket is full and wakes wait() anyway
            self._announcer.send(b".")

    def wait(self) -> list[Done]:
        if self._ended.fileno() in dict(self._poll.poll(WAIT_MS)):
            self._ended.recv(4096)
        done: list[Done] = []
        for task in [task for task in self._tasks if task.done()]:
            sender = self._tasks.pop(task)
            if answers := self._task_answers(task, sender):
                self._call_s = (time.perf_counter() - sender.began) / len(answers)
                self._patience_s = max(self._patience_s, _SILENT_TASKS * self._call_s * len(answers))
                self._warning_time = time.monotonic() + self._patience_s
                done += [(request, *answer) for request, answer in zip(sender.requests, answers)]
                self._idle.append(sender)
            else:
                sender.models = set()
                self._send(sender)
        if self._tasks and time.monotonic() > self._warning_time:
            self._warning_time = math.inf
            logger.warning("the executor has completed no task in %d s; unless a client trains that long, check that "
                           "it has workers", self._patience_s)
        return done

    def _task_answers(self, task: Future[bytes], sender: _TaskSender) -> remote.Answers:
        """Returns a finished task's answers; empty if the task must be sent again."""
        if error := concurrent.futures.CancelledError() if task.cancelled() else task.exception():
            sender.failures += 1
            reason = ": ".join([type(error).__name__, *str(error).splitlines()[:1]]).removeprefix("WorkerError: ")
            if sender.failures == _ATTEMPTS:
                raise WorkerError(f"a task of the executor has failed {_ATTEMPTS} times: {reason}") from error
            logger.warning("a task of the executor has failed, and is sent again: %s", reason)
            return []
        reply: remote.Reply = pickle.loads(task.result())
        self._hosts.add(reply.host)
        if not reply.has_functions:
            sender.sends_functions, sender.lacking_host = len(self._hosts), reply.host
        elif reply.host == sender.lacking_host:
            sender.sends_functions = 0
        return reply.answers

    def forward_cancellations(self) -> None:
        """Does nothing, since an executor cannot reach a task that has begun."""

    def close(self) -> None:
        if os.getpid() != self._owner:
            return
        with self._ended, self._announcer:
            for task in self._tasks:
                task.cancel()
            count = max(self._size, len(self._hosts))
            for _ in range(_ATTEMPTS):
                ended, late = concurrent.futures.wait([self._submit(remote.release) for _ in range(count)], EXIT_S)
                self._hosts -= {task.result() for task in ended if not task.cancelled() and not task.exception()}
                if late or not self._hosts:
                    break
