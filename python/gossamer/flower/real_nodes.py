"""Nodes at real sites, which answer one question: a message in Flower's wire format."""

import collections
import copy
import threading
from collections.abc import Mapping, Sequence
from typing import Any

from flwr.common import Message, RecordDict
from flwr.common.constant import ErrorCode
from flwr.common.serde import message_from_proto, message_to_proto
from flwr.proto.message_pb2 import Message as WireMessage
from google.protobuf.message import DecodeError  # type: ignore[import, unused-ignore]

from ..questions import Sites
from ..questions.asking import SILENT
from ..questions.site import Functions
from .nodes import REPLY_UNAVAILABLE, Answer, Node, PendingMessage, error_answer, to_answer

_QUESTION = "flower.message"
# How long to collect messages into one batch: a strategy of the older API sends each from a thread of its own.
_GATHER_S = 0.02


def _encode_message(message: Message) -> bytes:
    data: bytes = message_to_proto(message).SerializeToString()
    return data


def _decode_message(data: bytes) -> Message:
    return message_from_proto(WireMessage.FromString(data))


def site_functions(node: Node) -> Functions:
    state = RecordDict()

    def answer(question: dict[str, Any]) -> bytes:
        nonlocal state  # a call that fails leaves it unchanged
        reply, state = node.call(_decode_message(question["message"]), copy.deepcopy(state), question["run_config"],
                                 question["nodes"])
        return _encode_message(reply)

    return {_QUESTION: answer}


class RealNodes:
    enforce_timeouts = True

    def __init__(self, sites: Sites, run_config: Mapping[str, Any]) -> None:
        self.count = len(sites)
        self._sites, self._common = sites, {"run_config": run_config, "nodes": self.count}
        self._changed = threading.Condition()  # guards the next two attributes
        self._waiting: dict[int, collections.deque[PendingMessage]] = {}
        self._is_closed = False
        self._thread = threading.Thread(target=self._deliver_batches, daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stops sending, and waits for the answers to the messages that the sites already have."""
        with self._changed:
            self._is_closed = True
            self._changed.notify()
        self._thread.join()

    def connected(self) -> Sequence[int]:
        return self._sites.connected()

    def encode(self, messages: Sequence[Message]) -> list[Any]:
        return [self._common | {"message": _encode_message(message)} for message in messages]

    def send(self, messages: Sequence[PendingMessage]) -> None:
        with self._changed:
            for sent in messages:
                self._waiting.setdefault(sent.client, collections.deque()).append(sent)
            self._changed.notify()

    def _next_batch(self) -> list[PendingMessage]:
        """Waits for messages, and returns the next one of each site; an empty list after close()."""
        with self._changed:
            self._changed.wait_for(lambda: self._waiting or self._is_closed)
            while self._changed.wait(_GATHER_S):
                pass
            taken = [queue.popleft() for queue in self._waiting.values() if not self._is_closed]
            self._waiting = {client: queue for client, queue in self._waiting.items() if queue}
        return taken

    def _deliver_batches(self) -> None:
        while taken := self._next_batch():
            try:
                answers = self._exchange(taken)
            except Exception as error:
                for sent in taken:
                    sent.answer.set_exception(error)
            else:
                for sent in taken:
                    sent.answer.set_result(answers.pop(sent.client))

    def _failure_answer(self, client: int, reason: str) -> Answer:
        if reason != SILENT:
            return error_answer(reason)
        is_late = client in self.connected()
        return error_answer(reason, REPLY_UNAVAILABLE if is_late else ErrorCode.NODE_UNAVAILABLE)

    def _exchange(self, taken: list[PendingMessage]) -> dict[int, Answer]:
        received = self._sites.ask_each(_QUESTION, {sent.client: sent.encoded for sent in taken},
                                        timeout=max(sent.timeout_s for sent in taken), partial=True)
        answers = {client: self._failure_answer(client, reason) for client, reason in received.missing.items()}
        for client in list(received):
            try:
                answers[client] = to_answer(_decode_message(received.pop(client)))
            except (DecodeError, TypeError, ValueError):
                answers[client] = error_answer("an invalid reply")
        return answers
