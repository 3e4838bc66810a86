"""site.stay: a site that takes part in one run after another."""

import contextlib
import time
from collections.abc import Iterator

from .errors import ConfigError, RunError, TensorError
from .handle import Handle
from .log import logger

_FIRST_PAUSE_S, _LONGEST_PAUSE_S = 0.2, 30


class SiteRunRepeater:
    """Repeats a site's runs under site.stay, each with a new handle, which waits for a run that the policy allows."""

    def __init__(self) -> None:
        self.goes_on = False
        self._pause_s, self._failure = _FIRST_PAUSE_S, ""

    def read_stay_setting(self, handle: Handle) -> None:
        """Reads site.stay at DECLARE. An earlier error is the site's own, so run() raises it instead of retrying."""
        self.goes_on = bool(handle.config.get("site.stay"))

    @contextlib.contextmanager
    def run(self) -> Iterator[None]:
        self.goes_on = False
        try:
            yield
            self._pause_s, self._failure = _FIRST_PAUSE_S, ""
        except (ConfigError, RunError, TensorError) as error:
            if not self.goes_on:
                raise
            if str(error) != self._failure:
                logger.error("%s", error)
            self._failure = str(error)
            time.sleep(self._pause_s)
            self._pause_s = min(2 * self._pause_s, _LONGEST_PAUSE_S)
