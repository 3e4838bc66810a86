"""Simulated sites, in the script's process."""

import random
import time
from collections.abc import Mapping, Sequence

from ..log import logger
from ..simulation import isolation
from .site import Functions, checked_functions, reply_to


class SimulatedLink:
    """A Link to sites in this process. Their global random generators are separate from the script's."""

    def __init__(self, sites: Sequence[Functions]) -> None:
        self._sites = [checked_functions(functions) for functions in sites]
        self.count, self.present = len(sites), list(range(len(sites)))
        self._seeds = random.Random(repr(isolation.generator_states()))  # follows the script's seeds

    def exchange(self, questions: Mapping[int, bytes], timeout_s: float) -> dict[int, bytes]:
        answers = {}
        with isolation.preserve_generators():
            for client, question in questions.items():
                isolation.seed_generators(self._seeds.getrandbits(31), ())
                began = time.monotonic()
                try:
                    answer = reply_to(question, self._sites[client], client, is_simulated=True)
                except SystemExit as end:  # gives no answer, like a real site that exits
                    logger.error("client %d has exited: %s", client, end.code)
                    continue
                if not timeout_s or time.monotonic() - began <= timeout_s:
                    answers[client] = answer
        return answers

    def close(self, failure: str | None) -> None:
        pass
