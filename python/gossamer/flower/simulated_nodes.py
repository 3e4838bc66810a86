"""Nodes on the workers of a simulation. A node's state travels with its message, so any worker can take it."""

import collections
import contextlib
import functools
import json
import os
import pickle
import random
import time
from collections.abc import Mapping, Sequence
from typing import Any

from flwr.common import Message, Metadata, RecordDict

from ..layout import Array, Layout
from ..log import logger
from ..requests import QUESTION, Request, Result
from ..run import Failure
from ..simulation import isolation, shipment
from ..simulation.caller import Functions, Outcome, Terms
from ..simulation.failures import WorkerError
from ..simulation.placement import Placement
from ..simulation.pool import Done, InProcess, Pool
from .nodes import Answer, Node, answer_in, failed


def _answer(node: Node, run_config: Mapping[str, Any], nodes: int, request: Request) -> Result:
    began, metadata = time.monotonic(), Metadata.__new__(Metadata)  # its arguments differ between versions
    vars(metadata).update(json.loads(request.text))
    reply, state = node.call(Message(content=pickle.loads(request.settings), metadata=metadata),
                             pickle.loads(request.state) if request.state else RecordDict(), run_config, nodes)
    return Result(reply=pickle.dumps(answer_in(reply)), state=pickle.dumps(state) if state else b"",
                  metrics={"seconds": time.monotonic() - began})


class _NoModels:
    """The messages have all arrays, and none is called off."""

    layout = Layout(())

    def __init__(self) -> None:
        self.pipe = os.pipe()  # nothing is written

    def fileno(self) -> int:
        return self.pipe[0]

    def load(self, request: int, arrays: Sequence[Array]) -> None:
        pass

    def called_off(self, request: int) -> bool:
        return False


class SimulatedNodes(contextlib.ExitStack):
    are_simulated = True

    def __init__(self, node: Node, run_config: Mapping[str, Any], count: int, placement: Placement) -> None:
        super().__init__()
        self.count = count
        self._states, self._calls = dict[int, bytes](), collections.Counter[int]()
        self._seed = random.Random(repr(isolation.generator_states())).getrandbits(31)  # the app may have seeded all
        self._logged: set[str] = set()
        self._end: BaseException | None = None
        self._is_in_process = not placement.workers
        source, functions = _NoModels(), Functions(functools.partial(_answer, node, run_config, count), None)
        for end in source.pipe:
            self.callback(os.close, end)
        terms = Terms(source.layout, {}, {})
        if self._is_in_process:
            self._pool: Pool = InProcess(source, terms, functions, None, 1)
        else:
            self.callback(os.close, packed := shipment.pack(functions))
            self._pool = placement.pool(source, terms, packed)
        self.callback(self._pool.close)

    def connected(self) -> Sequence[int]:
        return range(self.count)

    def encode(self, messages: Sequence[Message]) -> list[Any]:
        """Most strategies give all messages one content, which then goes to a worker once per list."""
        contents = {id(message.content): message.content for message in messages}
        pickled = {key: pickle.dumps(content) for key, content in contents.items()}
        return [(json.dumps(vars(message.metadata)), pickled[id(message.content)]) for message in messages]

    def exchange(self, encoded: Mapping[int, Any], timeout_s: float) -> dict[int, Answer]:
        if self._end:
            raise self._end
        waiting = collections.deque(self._request(client, *message) for client, message in encoded.items())
        try:
            with isolation.kept_generators() if self._is_in_process else contextlib.nullcontext():
                return self._answers(waiting, timeout_s)
        except BaseException as error:
            self._end = error  # the workers' next answers would be for these messages
            raise

    def _request(self, client: int, metadata: str, content: bytes) -> Request:
        self._calls[client] += 1
        seed = hash((self._seed, client, self._calls[client])) % 2 ** 31
        return Request(id=client, task=QUESTION, client=client, round=0, lr=0, steps=0, seed=seed,
                       state=self._states.get(client, b""), text=metadata, last_round=0, folder="", has_model=False,
                       settings=content)

    def _answers(self, waiting: collections.deque[Request], timeout_s: float) -> dict[int, Answer]:
        count, answers, done = len(waiting), dict[int, Answer](), list[Done]()
        while True:
            while waiting and (room := min(self._pool.room(len(waiting)), len(waiting))):
                self._pool.start([waiting.popleft() for _ in range(room)])
            for request, outcome, _ in done:  # while the workers are busy again
                answers[request.client] = self._answer_in(outcome, request.client, timeout_s)
            if len(answers) == count:
                return answers
            done = self._pool.wait()

    def _answer_in(self, outcome: Outcome | WorkerError, client: int, timeout_s: float) -> Answer:
        if isinstance(outcome, WorkerError):  # otherwise the result would depend on the machine's free memory
            raise outcome
        if isinstance(outcome, Failure):
            is_new = outcome.traceback not in self._logged
            self._logged.add(outcome.traceback)
            logger.error("client %d has failed: %s", client, outcome.traceback if is_new else outcome.reason)
            return failed(outcome.reason)
        self._states[client] = outcome.state or b""
        if outcome.metrics["seconds"] > timeout_s:
            return failed("it has not answered in time")
        return pickle.loads(outcome.reply)
