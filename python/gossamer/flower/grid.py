"""Flower's Grid over simulated nodes or real sites."""

import collections
import copy
import math
import sys
import threading
import time
import uuid
from collections.abc import Iterable, Sequence
from concurrent.futures import Future, wait
from typing import Any

from flwr.common import Message, RecordDict
from flwr.server import Grid

from ..errors import RunError, UsageError
from ..log import logger, warn_once
from . import nodes
from .apps import Project

_LONG_WAIT_S = 3600  # the default timeout of Flower's strategies


def _expiry_time(message: Message) -> float:
    return float(message.metadata.created_at + message.metadata.ttl)


def _reply_to(header: Message, answer: nodes.Answer) -> Message:
    reply = Message(answer.content, reply_to=header)
    vars(reply.metadata).update({f"_{name}": value for name, value in answer.metadata.items()},
                                _message_id=str(uuid.uuid4()))
    return reply


def _reply_or_timeout(header: Message, answer: nodes.Answer | None, pulled_at: float) -> Message | None:
    if pulled_at >= _expiry_time(header):
        return _reply_to(header, nodes.error_answer("the message's ttl has passed", nodes.MESSAGE_UNAVAILABLE))
    reply = None if answer is None else _reply_to(header, answer)
    if reply is not None and pulled_at > _expiry_time(reply):
        return _reply_to(header, nodes.error_answer("the reply's ttl has passed", nodes.REPLY_UNAVAILABLE))
    return reply


class NodesGrid(Grid):  # type: ignore[misc, unused-ignore]
    """Implements Flower's Grid on top of `Nodes`. Thread-safe."""

    def __init__(self, reached: nodes.Nodes, project: Project) -> None:
        self._nodes, self._overrides = reached, project.overrides
        self._lock = threading.Lock()  # guards the attributes below
        self._pushed: dict[str, tuple[Message, Future[nodes.Answer]]] = {}  # open messages, without content
        self._failures, self._replies = collections.Counter[str](), collections.Counter[str]()  # by message type
        self._error: BaseException | None = None

    def close(self) -> None:
        """Closes the nodes. Raises a fatal error that the app has caught, or RunError if all messages of a type failed.

        Flower's servers go on after any failure, so the app itself may not raise."""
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
        warn_once("Grid.set_run() is ignored, since there is one run")

    @property
    def run(self) -> Any:
        run = sys.modules[Grid.__module__].Run.create_empty(nodes.RUN_ID)  # Run's module varies by version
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
        return self._pull(message_ids, has_waited=False)

    def _pull(self, message_ids: Iterable[str], has_waited: bool) -> list[Message]:
        replies = []
        with self._lock:
            for key in message_ids:
                if key not in self._pushed:
                    warn_once("pull_messages() leaves out ids that are unknown or answered; Flower gives an error each")
                    continue
                (header, future), answer, now = self._pushed[key], None, time.time()
                if future.done():
                    self._error = self._error or future.exception()
                    answer = future.result()
                    if has_waited:  # dates the answer by its creation, when Flower would have pulled it
                        now = min(now, answer.metadata.get("created_at", now))
                if (reply := _reply_or_timeout(header, answer, now)) is not None:
                    replies.append(reply)
                    self._count_reply(self._pushed.pop(key)[0], reply.has_error())
        return replies

    def send_and_receive(self, messages: Iterable[Message], *, timeout: float | None = None) -> list[Message]:
        if timeout is not None and timeout <= 0:
            self.push_messages(messages)
            return []
        pushed = self._push(messages, timeout, False)
        end = math.inf if timeout is None else time.time() + timeout
        for header, answer in pushed.values():
            # No limit for real sites: they answer as one batch, so a timely answer may arrive after its ttl.
            last = math.inf if self._nodes.enforce_timeouts else min(end, _expiry_time(header))
            while not answer.done() and (left := last - time.time()) > 0:
                wait([answer], min(left, _LONG_WAIT_S))
        replies = self._pull(pushed, has_waited=True)
        with self._lock:
            for late in pushed.keys() & self._pushed.keys():
                self._count_reply(self._pushed.pop(late)[0], True)
        return replies

    def _count_reply(self, header: Message, has_failed: bool) -> None:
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
              is_urgent: bool) -> dict[str, tuple[Message, Future[nodes.Answer]]]:
        pushed, sent = {}, []
        # Encodes a generator's messages one by one, since it may change a shared content between them.
        for group in [messages] if isinstance(messages, Sequence) else ([message] for message in messages):
            for header, encoded in zip(list(map(self._header_of, group)), self._nodes.encode(group)):
                own = header.metadata
                patience = min(timeout or own.ttl, own.ttl)
                sent.append(nodes.PendingMessage(own.dst_node_id - nodes.FIRST_NODE, encoded, patience,
                                                 is_urgent or patience < _LONG_WAIT_S, Future()))
                pushed[own.message_id] = header, sent[-1].answer
        with self._lock:
            self._pushed |= pushed
        self._nodes.send(sent)
        return pushed
