"""A project's ClientApp at a node, and what a Grid needs of its nodes."""

import importlib
from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple, Protocol

from flwr.common import Context, Error, Message, RecordDict
from flwr.common.constant import ErrorCode

from .apps import Project

RUN_ID = 1
SERVER_NODE, FIRST_NODE = 1, 1000  # Flower reserves the lowest ids
MESSAGE_UNAVAILABLE, REPLY_UNAVAILABLE = 3, 4  # error codes for which Flower 1.47 has no names


class Answer(NamedTuple):
    """The parts of a reply that the client chooses. The other parts follow from the message."""

    content: RecordDict | Error
    metadata: Mapping[str, Any] = {}


class PendingMessage(NamedTuple):
    client: int
    encoded: Any
    timeout_s: float
    is_urgent: bool  # the app may continue without waiting for other messages
    answer: Future[Answer]  # an exception here ends all nodes


class Nodes(Protocol):
    """The nodes behind a Grid, each of which handles one message at a time. Thread-safe."""

    count: int
    enforce_timeouts: bool  # whether the nodes themselves turn a late answer into an error

    def connected(self) -> Sequence[int]: ...

    def encode(self, messages: Sequence[Message]) -> list[Any]:
        """Returns a snapshot of each message, since the app may change the messages afterwards."""

    def send(self, messages: Sequence[PendingMessage]) -> None: ...

    def close(self) -> None: ...


def to_answer(reply: Message) -> Answer:
    return Answer(reply.error if reply.has_error() else reply.content,
                  {name: getattr(reply.metadata, name) for name in ("created_at", "ttl", "group_id")})


def error_answer(reason: str, code: int = ErrorCode.CLIENT_APP_RAISED_EXCEPTION) -> Answer:
    return Answer(Error(code, reason))


def set_global_sender(node: int) -> None:
    """Sets the globals from which a new Message takes its sender in newer versions of Flower."""
    try:
        identity = importlib.import_module("flwr.supercore.task_identity").TaskIdentity
    except ImportError:
        return
    identity.task_id, identity.run_id, identity.node_id = RUN_ID, RUN_ID, node


class Node:
    def __init__(self, project: Project, node_config: Mapping[str, Any]) -> None:
        set_global_sender(SERVER_NODE)
        self._project, self._node_config = project, dict(node_config)
        self._app = project.component("clientapp")

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickles only the project and the config, since a worker imports the app itself."""
        return Node, (self._project, self._node_config)

    def call(self, message: Message, state: RecordDict, run_config: Mapping[str, Any],
             nodes: int) -> tuple[Message, RecordDict]:
        """Calls the ClientApp with a message, and returns its reply and the node's next state."""
        node = message.metadata.dst_node_id
        partition = {"partition-id": node - FIRST_NODE, "num-partitions": nodes}
        context = Context(run_id=RUN_ID, node_id=node, node_config=partition | self._node_config, state=state,
                          run_config=dict(run_config))
        reply = self._app(message, context)
        if not isinstance(reply, Message):
            raise TypeError(f"the ClientApp has returned a {type(reply).__name__}; expected a Message")
        return reply, context.state
