"""A ClientApp as a site that answers one question: a Flower message."""

import copy
import importlib
import pickle
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from flwr.common import Context, Message, RecordDict
from flwr.common.serde import message_from_proto, message_to_proto
from flwr.proto.message_pb2 import Message as WireMessage

from .apps import Project

QUESTION = "flower.message"
RUN_ID = 1
SERVER_NODE, FIRST_NODE = 1, 1000  # Flower reserves the lowest ids


class Codec(NamedTuple):
    encode: Callable[[Message], bytes]
    decode: Callable[[bytes], Message]


def _encoded(message: Message) -> bytes:
    data: bytes = message_to_proto(message).SerializeToString()
    return data


def _decoded(data: bytes) -> Message:
    return message_from_proto(WireMessage.FromString(data))


def codec_for(is_simulated: bool) -> Codec:
    """Pickles are much faster, but only for processes of one owner."""
    return Codec(pickle.dumps, pickle.loads) if is_simulated else Codec(_encoded, _decoded)


def take_identity(node: int) -> None:
    """In newer versions of Flower, a new Message takes its sender from these globals."""
    try:
        identity = importlib.import_module("flwr.supercore.task_identity").TaskIdentity
    except ImportError:
        return
    identity.task_id, identity.run_id, identity.node_id = RUN_ID, RUN_ID, node


class Node:
    def __init__(self, project: Project, node_config: Mapping[str, Any], codec: Codec) -> None:
        take_identity(SERVER_NODE)
        self._project, self._node_config, self._codec = project, node_config, codec
        self._app, self._state = project.component("clientapp"), RecordDict()

    def __reduce__(self) -> tuple[Any, ...]:
        """A worker imports the app itself."""
        return Node, (self._project, self._node_config, self._codec)

    def __call__(self, question: dict[str, Any]) -> bytes:
        message = self._codec.decode(question["message"])
        node = message.metadata.dst_node_id
        partition = {"partition-id": node - FIRST_NODE, "num-partitions": question["nodes"]}
        context = Context(run_id=RUN_ID, node_id=node, node_config=partition | dict(self._node_config),
                          state=copy.deepcopy(self._state) if self._state else RecordDict(),
                          run_config=question["run_config"])
        reply = self._app(message, context)
        if not isinstance(reply, Message):
            raise TypeError(f"the ClientApp has returned a {type(reply).__name__}; expected a Message")
        self._state = context.state  # not after an exception
        return self._codec.encode(reply)
