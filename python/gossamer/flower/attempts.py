"""Handles an app's errors as Flower does: the site skips that round."""

from collections.abc import Callable
from typing import Any

from ..errors import RunError, UsageError
from ..log import logger
from ..run_kind import is_private_run
from ..work import Work


class Attempts:
    """Calls `function`, and skips the work if it raises. The last of `cohort.max_failures` in a row is raised."""

    def __init__(self, function: Callable[[Work], Any]) -> None:
        self._function = function
        self._failures = 0
        self._run: object = None
        self._last: Exception | None = None
        self._has_succeeded = False

    def __call__(self, work: Work) -> Any:
        if work._source is not self._run:  # a persistent site has begun another run
            self._run, self._failures = work._source, 0
        try:
            result = self._function(work)
        except (RunError, UsageError):
            raise
        except Exception as error:
            self._failures += 1
            # A private client always raises, since the caller's `with work:` keeps it in the run.
            if is_private_run(work.config) or self._failures >= work.config["cohort.max_failures"]:
                raise
            logger.error("%s has failed, and is skipped", work, exc_info=error)
            self._last = error
            return work.skip()
        self._failures, self._last, self._has_succeeded = 0, None, True
        return result

    def raise_if_all_failed(self) -> None:
        if self._last is not None and not self._has_succeeded:
            raise self._last
