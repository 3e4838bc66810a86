"""Simulated sites, in the script's process or in workers. The module is also the workers' program."""

import contextlib
import os
import pickle
import random
import sys
import time
from collections.abc import Mapping, Sequence
from typing import TypeAlias

from ..errors import UsageError
from ..log import logger
from ..simulation import isolation, worker
from ..simulation.failures import WorkerError
from ..simulation.process import EXIT_S, Process
from ..simulation.shipment import pack
from .site import Functions, checked, reply_to

_Asked: TypeAlias = list[tuple[int, int, bytes]]  # client, seed, question


def _answers(sites: Sequence[Functions], asked: _Asked, timeout_s: float) -> dict[int, bytes]:
    answers = {}
    for client, seed, question in asked:
        isolation.seed_generators(seed, ())
        began = time.monotonic()
        try:
            answer = reply_to(question, sites[client], client)
        except SystemExit as end:  # a real site would be lost
            logger.error("client %d has exited: %s", client, end.code)
            continue
        if not timeout_s or time.monotonic() - began <= timeout_s:
            answers[client] = answer
    return answers


def main(channel: int, lifeline: int, shipment: int) -> None:
    connection, sites = worker.begin(lambda sites, _: sites, channel, shipment, lifeline)
    while message := pickle.loads(connection.recv_bytes()):
        answers = _answers(sites, *message)
        if connection.closed:  # a fork has returned from the user's function
            os._exit(0)
        sys.stdout.flush()
        sys.stderr.flush()
        connection.send_bytes(pickle.dumps(answers, protocol=5))


class Simulated:
    """A site stays with one worker, which has its state. Its global random generators are apart from the script's."""

    def __init__(self, sites: Sequence[Functions], workers: int) -> None:
        if worker.IMPORTING in os.environ:
            raise UsageError("a worker has imported a module that calls sites(); guard it by __name__ == '__main__'")
        self._sites = [checked(functions) for functions in sites]
        self.count, self.present = len(sites), list(range(len(sites)))
        self._seeds = random.Random(repr(isolation.generator_states()))  # reproducible if the script has seeded all
        self._workers: list[Process] = []
        self._busy: list[Process] = []  # after an interrupted call, their answers are for nobody
        self._parts = contextlib.ExitStack()
        if workers := min(workers, self.count):
            shipment = pack(self._sites)
            self._parts.callback(os.close, shipment)
            threads = max(1, len(os.sched_getaffinity(0)) // workers)
            for _ in range(workers):
                self._workers.append(Process(__name__, [shipment], [os.fspath(one) for one in sys.path], threads, {}))
                self._workers[-1].send((sys.argv, None))

    def exchange(self, questions: Mapping[int, bytes], timeout_s: float) -> dict[int, bytes]:
        asked = [(client, self._seeds.getrandbits(31), question) for client, question in questions.items()]
        if not self._workers:
            with isolation.kept_generators():
                return _answers(self._sites, asked, timeout_s)
        self._receive()
        for index, process in enumerate(self._workers):
            if own := [one for one in asked if one[0] % len(self._workers) == index]:
                process.send((own, timeout_s))
                self._busy.append(process)
        return self._receive()

    def _receive(self) -> dict[int, bytes]:
        answers: dict[int, bytes] = {}
        while self._busy:
            if isinstance(received := self._busy[-1].receive(), WorkerError):
                raise received  # the states of its sites are lost
            answers |= received
            self._busy.pop()
        return answers

    def close(self, failure: str | None) -> None:
        with self._parts:
            for process in self._workers:
                self._parts.callback(process.end, 0 if process in self._busy else EXIT_S)
                if process not in self._busy:
                    process.send(None)
