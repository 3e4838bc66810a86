"""Moves requests from the library to a pool, and their outcomes back."""

import collections
import functools
import json
import select
from collections.abc import Iterator

from .. import evaluation, log
from ..errors import RunError
from ..handle import Handle
from ..interruption import Interruption
from ..progress import Progress
from ..requests import EVALUATE, FINISHED, RECORDED, TRAIN, Request, Result
from ..run import Failure
from ..run_kind import is_private_run
from ..strategy.runner import Runner
from .caller import Outcome
from .failures import Failures, WorkerError
from .pool import Done, Pool


class Dispatcher:
    def __init__(self, handle: Handle, pool: Pool, evaluate: evaluation.EvaluateClient, runner: Runner,
                 failures: Failures, interruption: Interruption, progress: Progress) -> None:
        self._handle, self._pool, self._evaluate, self._failures = handle, pool, evaluate, failures
        self._runner, self._interruption, self._progress = runner, interruption, progress
        self._waiting: collections.deque[Request] = collections.deque()
        self._repeated: set[int] = set()
        self._in_batches: set[int] = set()  # the ids of running requests that share their call
        self._newest = self._fresh_from = 0  # request ids; those from _fresh_from on are too new to be cancelled
        self._death: WorkerError | None = None
        self._folder = ""
        self._news = select.poll()
        self._news.register(handle.fileno(), select.POLLIN)

    def run(self) -> Request:
        """Serves the library's requests until the run ends, and returns the FINISHED request."""
        while True:
            self._interruption.check(self._handle.stop)
            try:
                completed = self._pool.wait()
            except WorkerError:
                # Reports the signal instead, if there was one: it ends an executor's processes too.
                self._interruption.raise_if_requested(self._folder)
                raise
            self._complete_all(completed)
            if finished := self._take_requests():
                return finished
            self._start_waiting_requests()

    def _take_requests(self) -> Request | None:
        of_server = None
        self._fresh_from = self._newest + 1
        for request in self._new_requests():
            self._newest, self._folder = request.id, request.folder
            if request.task == FINISHED:
                if self._death:
                    raise self._add_resume_hint(self._death)
                self._failures.end_round(is_last=not self._interruption.is_requested)
                return request
            if request.task == RECORDED:
                self._progress.show(json.loads(request.text))
                self._failures.end_round()
                self._pool.forward_cancellations()
            elif request.task == EVALUATE and request.client < 0:
                of_server = request
            elif request.task in (TRAIN, EVALUATE):
                self._waiting.append(request)
            else:
                self._runner.answer(request)
        if of_server:
            # Starts the clients before the evaluation, but only now that all batches are complete.
            self._start_waiting_requests()
            evaluation.evaluate_at_server(of_server, self._handle, self._evaluate, self._interruption)
        log.forward_lines()
        return None

    def _new_requests(self) -> Iterator[Request]:
        # Polls first, since a next() that finds nothing sleeps for the system's timer slack, 50 microseconds or more.
        has_news = functools.partial(self._news.poll, 0)
        while has_news():
            try:
                requests = self._handle.next_requests_while(has_news)
            except RunError as error:
                self._failures.raise_with_client_cause(error)
                raise
            yield from requests

    def _start_waiting_requests(self) -> None:
        while self._waiting and (room := self._pool.room(len(self._waiting))):
            if needed := [request for request in self._pop_waiting_requests(room)
                          if request.id >= self._fresh_from or not self._release_if_called_off(request)]:
                if needed[0].batch and len(needed) > 1:
                    self._in_batches.update(request.id for request in needed)
                self._pool.start(needed)

    def _pop_waiting_requests(self, room: int) -> list[Request]:
        """Returns the first waiting batch, or else up to `room` requests outside batches."""
        taken = [self._waiting.popleft()]
        if batch := taken[0].batch:
            taken += [request for request in self._waiting if request.batch == batch]
            self._waiting = collections.deque(request for request in self._waiting if request.batch != batch)
            return sorted(taken, key=lambda request: request.client)
        while self._waiting and len(taken) < room and not self._waiting[0].batch:
            taken.append(self._waiting.popleft())
        return taken

    def _release_if_called_off(self, request: Request) -> bool:
        if is_called_off := self._handle.called_off(request.id):
            self._handle.fail(request.id, "cancelled")  # frees the request; the client stays in the run
        return is_called_off

    def _complete_all(self, completed: list[Done]) -> None:
        results = {request.id: Result(arrays if request.task == TRAIN else (), *outcome[1:])
                   for request, outcome, arrays in completed
                   if isinstance(outcome, Result) and outcome.failure is None and not outcome.is_skip}
        errors = self._handle.answer_all(results)
        for request, outcome, _ in completed:
            if error := errors.get(request.id):
                self._fail(request, Failure(request.client, request.round, f"{type(error).__name__}: {error}"))
            elif request.id in results:
                self._failures.add_success(request.task)
            else:
                self._complete_without_result(request, outcome)
            self._in_batches.discard(request.id)

    def _complete_without_result(self, request: Request, outcome: Outcome | WorkerError) -> None:
        if isinstance(outcome, WorkerError):
            # A worker's death is not the client's failure, or the model would depend on the machine's free memory. A
            # new worker may complete the round for a checkpoint.
            if self._death and self._death is not outcome:
                raise self._add_resume_hint(self._death)
            self._death = outcome
            self._handle.stop()
            self._waiting.appendleft(request)
        elif isinstance(outcome, Failure) and request.id in self._in_batches:
            # Retries the client alone: its data must not cost the others their updates, least of all in a private run.
            self._failures.log_batch_failure(outcome)
            self._waiting.appendleft(request._replace(batch=-request.id))
        elif isinstance(outcome, Failure):
            self._fail(request, outcome)
        elif outcome.failure is not None:
            self._fail(request, Failure(request.client, request.round, outcome.failure), gives_up=True)
        else:
            self._handle.answer(request.id, outcome)

    def _fail(self, request: Request, failure: Failure, gives_up: bool = False) -> None:
        if self._release_if_called_off(request):
            return
        if self._interruption.is_requested and request.id not in self._repeated:
            # Retries once: the signal may have ended a data loader, which must not count as the client's failure.
            self._repeated.add(request.id)
            self._waiting.appendleft(request)
            return
        is_private = is_private_run(self._handle.config)
        self._failures.add(request.task, failure, is_private)
        report = self._handle.fail if gives_up else self._handle.report_missed_request
        report(request.id, "its function has failed" if is_private else failure.reason)

    def _add_resume_hint(self, death: WorkerError) -> WorkerError:
        return WorkerError(f'{death}; resume the run in {self._folder} with "run.out" and "run.resume": True')
