"""Collects the failures of simulated clients, and tells a bad client from a bad function."""

from ..errors import NumberError, RunError
from ..log import logger
from ..run import Failure

_MOST_KEPT = 1000
_MOST_TRACEBACKS = 5  # the most tracebacks to log
_CLIENTS_IN_A_ROW = 10


class ClientError(RunError):
    """Simulated clients have failed, and the run cannot go on without them.

    Attributes:
        client (int): The id of a client that failed.
        round (int): The round in which it failed.
        reason (str): The error, in one line.
        traceback (str): The traceback, which is also a note of this exception.
    """

    def __init__(self, message: str, failure: Failure) -> None:
        super().__init__(message, failure)
        self.client, self.round, self.reason, self.traceback = failure
        if failure.traceback:
            self.add_note(failure.traceback)

    def __str__(self) -> str:
        return f"client {self.client}, round {self.round}: {self.reason}; {self.args[0]}"


class WorkerError(RunError):
    """A worker process could not start or has died, for instance because memory ran out."""


class _FailureStreak:
    """The clients that have failed at a task (training or evaluation) since the last round in which any succeeded."""

    def __init__(self) -> None:
        self.clients: set[int] = set()
        self.first: Failure | None = None
        self.has_new_success = self.has_success = False


class Failures:
    def __init__(self, clients: int, forgives_errors: bool = True) -> None:
        """Without `forgives_errors`, any failure other than a divergence ends the run."""
        self._forgives_errors = forgives_errors
        self.kept: list[Failure] = []
        self._limit = min(clients, _CLIENTS_IN_A_ROW)
        self._streaks: dict[int, _FailureStreak] = {}
        self._logged: set[str] = set()
        self._logged_batches: set[str] = set()

    def _streak(self, task: int) -> _FailureStreak:
        return self._streaks.get(task) or self._streaks.setdefault(task, _FailureStreak())

    def add_success(self, task: int) -> None:
        streak = self._streak(task)
        streak.has_new_success = streak.has_success = True

    def add(self, task: int, failure: Failure, is_private: bool) -> None:
        if not self._forgives_errors and not failure.reason.startswith(NumberError.__name__):
            raise ClientError("an experiment does not go on without a client", failure)
        streak = self._streak(task)
        streak.clients.add(failure.client)
        streak.first = streak.first or failure
        if len(self.kept) < _MOST_KEPT:
            self.kept.append(failure)
        details = ""
        if failure.traceback and failure.traceback not in self._logged and len(self._logged) < _MOST_TRACEBACKS:
            self._logged.add(failure.traceback)
            details = f"\n{failure.traceback}"
        if details or is_private:  # otherwise the library's log line says it all
            logger.warning("client %d, round %d: %s%s", failure.client, failure.round, failure.reason, details)

    def log_batch_failure(self, failure: Failure) -> None:
        if failure.reason not in self._logged_batches and len(self._logged_batches) < _MOST_TRACEBACKS:
            self._logged_batches.add(failure.reason)
            logger.warning("round %d: a batch has failed, and its clients train one by one: %s", failure.round,
                           failure.traceback or failure.reason)

    def end_round(self, is_last: bool = False) -> None:
        """Raises ClientError if no client succeeds any more. A private run would otherwise go on with pure noise."""
        for streak in self._streaks.values():
            if streak.has_new_success:
                streak.clients, streak.first, streak.has_new_success = set(), None, False
            elif streak.first and (len(streak.clients) >= self._limit or (is_last and not streak.has_success)):
                raise ClientError(f"all clients that were asked have failed ({len(streak.clients)})", streak.first)

    def raise_with_client_cause(self, error: RunError) -> None:
        """Raises ClientError with a client's failure as the cause of `error`, if no round has succeeded since."""
        for streak in self._streaks.values():
            if streak.first:
                raise ClientError(f"the run has ended: {error}", streak.first) from None
