"""Flower's Grid over simulated nodes or real sites."""

import collections
import copy
import sys
import threading
import uuid
from collections.abc import Iterable, Sequence
from concurrent.futures import Future, wait
from typing import Any

from flwr.common import Message, RecordDict
from flwr.server import Grid

from ..errors import RunError, UsageError
from ..log import logger
from . import nodes
from .apps import Project

_PATIENT_S = 3600  # the default timeout of Flower's strategies


class NodesGrid(Grid):  # type: ignore[misc, unused-ignore]
    """Any thread may call the methods."""

    def __init__(self, reached: nodes.Nodes, project: Project) -> None:
        self._nodes, self._overrides = reached, project.overrides
        self._lock = threading.Lock()  # guards the rest
        self._pushed: dict[str, tuple[Message, Future[nodes.Answer]]] = {}  # without their content
        self._failures, self._replies = collections.Counter[str](), collections.Counter[str]()  # by message type
        self._error: BaseException | None = None

    def close(self) -> None:
        """Raises what the app has passed over: Flower's servers go on after any failure."""
        unanswered = sum(not answer.done() for _, answer in self._pushed.values())
        self._nodes.close()
        if self._error:
            raise self._error
        for kind, failures in (+self._failures).items():
            if failures == self._replies[kind]:
                raise RunError(f"all {failures} messages to the clients have failed, of the type {kind}")
        if failures := self._failures.total():
            logger.warning("%d of %d messages to the clients have failed or were late", failures, self._replies.total())
        if unanswered:
            logger.warning("the app has ended before %d of its messages were answered", unanswered)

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
        return list(self._push(messages, None, True))

    def pull_messages(self, message_ids: Iterable[str]) -> list[Message]:
        replies = []
        with self._lock:
            for key in message_ids:
                if key in self._pushed and self._pushed[key][1].done():
                    header, answer = self._pushed.pop(key)
                    self._error = self._error or answer.exception()
                    replies.append(Message(answer.result(), reply_to=header))
                    self._count(header, replies[-1].has_error())
        return replies

    def send_and_receive(self, messages: Iterable[Message], *, timeout: float | None = None) -> list[Message]:
        pushed = self._push(messages, timeout, timeout is not None and timeout < _PATIENT_S)
        wait(pushed.values(), None if self._nodes.enforce_timeouts else timeout)
        replies = self.pull_messages(pushed)
        with self._lock:
            for late in pushed.keys() & self._pushed.keys():
                self._count(self._pushed.pop(late)[0], True)
        return replies

    def _count(self, header: Message, has_failed: bool) -> None:
        self._replies[header.metadata.message_type] += 1
        self._failures[header.metadata.message_type] += has_failed

    def _header_of(self, message: Message) -> Message:
        if not 0 <= message.metadata.dst_node_id - nodes.FIRST_NODE < self._nodes.count:
            raise UsageError(f"a message for node {message.metadata.dst_node_id}; expected one of get_node_ids()")
        vars(message.metadata).update(_message_id=str(uuid.uuid4()), _run_id=nodes.RUN_ID,
                                      _src_node_id=nodes.SERVER_NODE)
        header = copy.copy(message)
        vars(header).update(_content=None, _metadata=copy.copy(message.metadata))  # faster than the constructor
        return header

    def _push(self, messages: Iterable[Message], timeout: float | None,
              is_urgent: bool) -> dict[str, Future[nodes.Answer]]:
        pushed, sent = {}, []
        # A generator may change a content between two messages.
        for group in [messages] if isinstance(messages, Sequence) else ([message] for message in messages):
            for header, encoded in zip(list(map(self._header_of, group)), self._nodes.encode(group)):
                own = header.metadata
                sent.append(nodes.Sent(own.dst_node_id - nodes.FIRST_NODE, encoded, timeout or own.ttl, is_urgent,
                                       Future()))
                pushed[own.message_id] = header, sent[-1].answer
        with self._lock:
            self._pushed |= pushed
        self._nodes.send(sent)
        return {key: answer for key, (_, answer) in pushed.items()}
