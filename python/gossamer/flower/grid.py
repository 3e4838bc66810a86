"""Flower's Grid over simulated nodes or real sites."""

import collections
import concurrent.futures
import copy
import sys
import threading
import uuid
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple, TypeAlias

from flwr.common import Message, RecordDict
from flwr.server import Grid

from ..errors import UsageError
from . import nodes
from .apps import Project

# A strategy of the older API sends each message from a thread of its own. Those that come together leave together.
_GATHER_S = 0.02
_Reply: TypeAlias = concurrent.futures.Future[Message]


class _Pushed(NamedTuple):
    header: Message  # without its content
    encoded: Any
    timeout_s: float
    reply: _Reply


class NodesGrid(Grid):  # type: ignore[misc, unused-ignore]
    """Asks each site for one message at a time. Any thread may call the methods.

    Real sites are asked by a thread. Simulated ones run in the caller's, since they swap the global random generators.
    """

    def __init__(self, reached: nodes.Nodes, project: Project) -> None:
        self.failures, self.replies = collections.Counter[str](), collections.Counter[str]()  # by message type
        self.error: Exception | None = None  # Flower's older server would take it for one client's failure
        self._overrides = project.overrides
        self._nodes, self._is_simulated = reached, reached.are_simulated
        self._turn = threading.Lock()  # its holder simulates the waiting messages of all threads
        self._changed = threading.Condition()  # guards the following three
        self._waiting: dict[int, collections.deque[_Pushed]] = {}
        self._replies: dict[str, _Reply] = {}
        self._is_closed = False
        self._thread = threading.Thread(target=self._deliver, daemon=True)
        if not self._is_simulated:
            self._thread.start()

    def close(self) -> None:
        """Waits for the messages that the sites have."""
        with self._changed:
            self._is_closed = True
            self._changed.notify()
        if not self._is_simulated:
            self._thread.join()

    def set_run(self, run: Any) -> None:
        pass

    @property
    def run(self) -> Any:
        run = sys.modules[Grid.__module__].Run.create_empty(nodes.RUN_ID)  # its own module differs between versions
        run.override_config = dict(self._overrides)
        return run

    def create_message(self, content: RecordDict, message_type: str, dst_node_id: int, group_id: str,
                       ttl: float | None = None) -> Message:
        return Message(content, dst_node_id, message_type, ttl=ttl, group_id=group_id)

    def get_node_ids(self) -> list[int]:
        return [nodes.FIRST_NODE + client for client in self._nodes.connected()]

    def push_messages(self, messages: Iterable[Message]) -> list[str]:
        return list(self._push(messages, None))

    def pull_messages(self, message_ids: Iterable[str]) -> list[Message]:
        with self._changed:
            return [self._replies.pop(one).result() for one in dict.fromkeys(message_ids)
                    if one in self._replies and self._replies[one].done()]

    def send_and_receive(self, messages: Iterable[Message], *, timeout: float | None = None) -> list[Message]:
        pushed = self._push(messages, timeout)
        concurrent.futures.wait(pushed.values())  # a late site's reply is an error, and the others' come with it
        return self.pull_messages(pushed)

    def _header_of(self, message: Message) -> Message:
        if not 0 <= message.metadata.dst_node_id - nodes.FIRST_NODE < self._nodes.count:
            raise UsageError(f"a message for node {message.metadata.dst_node_id}; expected one of get_node_ids()")
        vars(message.metadata).update(_message_id=str(uuid.uuid4()), _run_id=nodes.RUN_ID,
                                      _src_node_id=nodes.SERVER_NODE)
        header = copy.copy(message)
        vars(header).update(_content=None, _metadata=copy.copy(message.metadata))  # faster than the constructor
        return header

    def _push(self, messages: Iterable[Message], timeout: float | None) -> dict[str, _Reply]:
        pushed = {}
        # A generator may change a content between two messages.
        for group in [messages] if isinstance(messages, Sequence) else ([message] for message in messages):
            for header, encoded in zip(list(map(self._header_of, group)), self._nodes.encode(group)):
                pushed[header.metadata.message_id] = _Pushed(header, encoded, timeout or header.metadata.ttl,
                                                             concurrent.futures.Future())
        with self._changed:
            for key, one in pushed.items():
                client = one.header.metadata.dst_node_id - nodes.FIRST_NODE
                self._waiting.setdefault(client, collections.deque()).append(one)
                self._replies[key] = one.reply
            self._changed.notify()
        if self._is_simulated:
            with self._turn:
                while taken := self._next_messages():
                    self._exchange(taken)
        return {key: one.reply for key, one in pushed.items()}

    def _next_messages(self) -> dict[int, _Pushed]:
        with self._changed:
            taken = {client: queue.popleft() for client, queue in self._waiting.items()}
            self._waiting = {client: queue for client, queue in self._waiting.items() if queue}
        return taken

    def _take(self) -> dict[int, _Pushed] | None:
        """Waits for messages. None: the grid is closed."""
        with self._changed:
            self._changed.wait_for(lambda: self._waiting or self._is_closed)
            while self._changed.wait(_GATHER_S):
                pass
            return None if self._is_closed else self._next_messages()

    def _deliver(self) -> None:
        while (taken := self._take()) is not None:
            self._exchange(taken)

    def _exchange(self, taken: dict[int, _Pushed]) -> None:
        try:
            answers = self._nodes.exchange({client: one.encoded for client, one in taken.items()},
                                           max(one.timeout_s for one in taken.values()))
            replies = [Message(answers[client], reply_to=one.header) for client, one in taken.items()]
        except Exception as error:  # the callers raise it
            self.error = error
            for one in taken.values():
                one.reply.set_exception(error)
            return
        for one, reply in zip(taken.values(), replies):
            self.replies[one.header.metadata.message_type] += 1
            self.failures[one.header.metadata.message_type] += reply.has_error()
            one.reply.set_result(reply)
