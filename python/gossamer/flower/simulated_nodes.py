"""Nodes on the workers of a simulation. A node's state travels with its message, so any worker can take it."""

import collections
import contextlib
import functools
import itertools
import json
import os
import pickle
import random
import socket
import threading
from collections.abc import Mapping, Sequence
from typing import Any

from flwr.common import Message, Metadata, RecordDict

from ..errors import RunError
from ..layout import Array, Layout
from ..log import logger
from ..requests import QUESTION, Request, Result
from ..run import Failure
from ..simulation import isolation, shipment
from ..simulation.caller import Functions, Outcome, Terms
from ..simulation.failures import WorkerError
from ..simulation.placement import Placement
from ..simulation.pool import Done, InProcessPool, Pool
from .nodes import Answer, Node, PendingMessage, error_answer, to_answer


def _answer(node: Node, run_config: Mapping[str, Any], nodes: int, request: Request) -> Result:
    metadata = Metadata.__new__(Metadata)  # skips __init__, whose arguments differ between versions
    vars(metadata).update(json.loads(request.text))
    reply, state = node.call(Message(content=pickle.loads(request.settings), metadata=metadata),
                             pickle.loads(request.state) if request.state else RecordDict(), run_config, nodes)
    return Result(reply=pickle.dumps(to_answer(reply)), state=pickle.dumps(state) if state else b"")


class _ModelFreeSource:
    """A RequestSource without models: the messages carry all arrays, and none is ever cancelled."""

    layout = Layout(())

    def __init__(self, news: socket.socket) -> None:
        self._news = news

    def fileno(self) -> int:
        return self._news.fileno()

    def load(self, request: int, arrays: Sequence[Array]) -> None:
        pass

    def called_off(self, request: int) -> bool:
        return False


class SimulatedNodes(contextlib.ExitStack):
    """Nodes on workers that a thread serves. Without workers they run in send(), as they swap global generators."""

    enforce_timeouts = False

    def __init__(self, node: Node, run_config: Mapping[str, Any], count: int, placement: Placement) -> None:
        super().__init__()
        self.count = count
        self._states, self._calls = dict[int, bytes](), collections.Counter[int]()
        self._seed = random.Random(repr(isolation.generator_states())).getrandbits(31)  # follows the app's seeds
        self._logged: set[str] = set()
        self._open: dict[int, collections.deque[PendingMessage]] = {}  # per client; the first is ready or running
        self._ready: collections.deque[int] = collections.deque()
        self._lock = threading.RLock()  # guards the next two attributes
        self._new: list[PendingMessage] = []
        self._end: BaseException | None = None
        self._news, self._announcer = (self.enter_context(end) for end in socket.socketpair())
        origin = _ModelFreeSource(self._news)
        functions = Functions(functools.partial(_answer, node, run_config, count), None)
        terms = Terms(origin.layout, {}, {})
        self._has_workers = bool(placement.workers)
        if not self._has_workers:
            self._pool: Pool = InProcessPool(origin, terms, functions, None, 1)
            return
        self.callback(os.close, packed := shipment.pack(functions))
        self._pool = placement.pool(origin, terms, packed)
        self.callback(self._pool.close)
        thread = threading.Thread(target=self._serve, daemon=True)
        thread.start()
        self.callback(thread.join)
        self.callback(self.stop)

    def stop(self) -> None:
        """Fails all open messages, without waiting."""
        with contextlib.suppress(OSError):  # the socket is already closed
            self._announcer.shutdown(socket.SHUT_WR)  # close() would not do: a fork may hold it open

    def connected(self) -> Sequence[int]:
        return range(self.count)

    def encode(self, messages: Sequence[Message]) -> list[Any]:
        """Pickles each distinct content once, so a content that all messages share goes to a worker once per list."""
        contents = {id(message.content): message.content for message in messages}
        pickled = {key: pickle.dumps(content) for key, content in contents.items()}
        return [(json.dumps(vars(message.metadata)), pickled[id(message.content)]) for message in messages]

    def send(self, messages: Sequence[PendingMessage]) -> None:
        with self._lock:
            if self._end:
                for sent in messages:
                    sent.answer.set_exception(self._end)
                return
            if messages and not self._new:
                self._announcer.send(b".")
            self._new += messages
            if not self._has_workers:
                with isolation.preserve_generators():
                    self._serve()

    def _serve(self) -> None:
        done: list[Done] = []
        try:
            while self._has_workers or self._new or self._open:
                self._queue_new_messages()
                while self._ready and (room := min(self._pool.room(len(self._ready)), len(self._ready))):
                    # Sends an urgent message alone, since a worker answers a list only when all of it is done.
                    room = 1 if self._open[self._ready[0]][0].is_urgent else room
                    self._pool.start([self._make_request(self._ready.popleft()) for _ in range(room)])
                for request, outcome, _ in done:  # completed only now, so that the workers get new work first
                    self._complete_message(request.client, self._to_answer(outcome, request.client))
                done = [] if done else self._pool.wait()
        except BaseException as error:
            with self._lock:
                self._end = error
                for sent in itertools.chain(self._new, *self._open.values()):
                    sent.answer.set_exception(error)

    def _queue_new_messages(self) -> None:
        with self._lock:
            with contextlib.suppress(BlockingIOError):
                if not self._news.recv(1, socket.MSG_DONTWAIT):
                    raise RunError("the simulation has ended")
            new, self._new = self._new, []
        for sent in new:
            if sent.client not in self._open:
                self._ready.append(sent.client)
            self._open.setdefault(sent.client, collections.deque()).append(sent)

    def _complete_message(self, client: int, answer: Answer) -> None:
        self._open[client].popleft().answer.set_result(answer)
        if self._open[client]:
            self._ready.append(client)
        else:
            del self._open[client]

    def _make_request(self, client: int) -> Request:
        metadata, content = self._open[client][0].encoded
        self._calls[client] += 1
        seed = hash((self._seed, client, self._calls[client])) % 2 ** 31
        return Request(id=client, task=QUESTION, client=client, round=0, lr=0, steps=0, seed=seed,
                       state=self._states.get(client, b""), text=metadata, last_round=0, folder="", has_model=False,
                       settings=content)

    def _to_answer(self, outcome: Outcome | WorkerError, client: int) -> Answer:
        if isinstance(outcome, WorkerError):  # fatal, or the result would depend on the machine's free memory
            raise outcome
        if isinstance(outcome, Failure):
            is_new = outcome.traceback not in self._logged
            self._logged.add(outcome.traceback)
            logger.error("client %d has failed: %s", client, outcome.traceback if is_new else outcome.reason)
            return error_answer(outcome.reason)
        self._states[client] = outcome.state or b""
        return pickle.loads(outcome.reply)
