"""Nodes at real sites, which answer one question: a message in Flower's wire format."""

import copy
from collections.abc import Mapping, Sequence
from typing import Any

from flwr.common import Message, RecordDict
from flwr.common.serde import message_from_proto, message_to_proto
from flwr.proto.message_pb2 import Message as WireMessage
from google.protobuf.message import DecodeError  # type: ignore[import, unused-ignore]

from ..questions import Sites
from ..questions.site import Functions
from .nodes import Answer, Node, answer_in, failed

_QUESTION = "flower.message"


def _encoded(message: Message) -> bytes:
    data: bytes = message_to_proto(message).SerializeToString()
    return data


def _decoded(data: bytes) -> Message:
    return message_from_proto(WireMessage.FromString(data))


def functions_of(node: Node) -> Functions:
    state = RecordDict()

    def answer(question: dict[str, Any]) -> bytes:
        nonlocal state  # a call that fails leaves it unchanged
        reply, state = node.call(_decoded(question["message"]), copy.deepcopy(state), question["run_config"],
                                 question["nodes"])
        return _encoded(reply)

    return {_QUESTION: answer}


class RealNodes:
    are_simulated = False

    def __init__(self, sites: Sites, run_config: Mapping[str, Any]) -> None:
        self.count = len(sites)
        self._sites, self._common = sites, {"run_config": run_config, "nodes": self.count}

    def connected(self) -> Sequence[int]:
        return self._sites.connected()

    def encode(self, messages: Sequence[Message]) -> list[Any]:
        return [self._common | {"message": _encoded(message)} for message in messages]

    def exchange(self, encoded: Mapping[int, Any], timeout_s: float) -> dict[int, Answer]:
        received = self._sites.ask_each(_QUESTION, encoded, timeout=timeout_s, partial=True)
        answers = {client: failed(reason) for client, reason in received.missing.items()}
        for client in list(received):
            try:
                answers[client] = answer_in(_decoded(received.pop(client)))
            except (DecodeError, TypeError, ValueError):
                answers[client] = failed("an invalid reply")
        return answers
