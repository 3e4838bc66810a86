"""Flower's Grid over Gossamer's questions."""

import collections
import concurrent.futures
import copy
import sys
import threading
import uuid
from collections.abc import Iterable
from typing import Any, NamedTuple, TypeAlias

from flwr.common import Error, Message, RecordDict
from flwr.common.constant import ErrorCode
from flwr.server import Grid
from google.protobuf.message import DecodeError  # type: ignore[import, unused-ignore]

from ..errors import UsageError
from ..questions import Sites
from . import nodes
from .apps import Project

# A strategy of the older API sends each message from a thread of its own. Those that come together leave together.
_GATHER_S = 0.02
_Reply: TypeAlias = concurrent.futures.Future[Message]


class _Pushed(NamedTuple):
    header: Message  # without its content
    data: bytes
    timeout_s: float
    reply: _Reply


class SitesGrid(Grid):  # type: ignore[misc, unused-ignore]
    """Asks each site for one message at a time. Any thread may call the methods.

    Real sites are asked by a thread. Simulated ones run in the caller's, since they swap the global random generators.
    """

    def __init__(self, sites: Sites, project: Project, is_simulated: bool) -> None:
        self.failures, self.replies = collections.Counter[str](), collections.Counter[str]()  # by message type
        self._overrides = project.overrides
        self._sites, self._is_simulated, self._codec = sites, is_simulated, nodes.codec_for(is_simulated)
        self._common = {"run_config": dict(project.run_config), "nodes": len(sites)}
        self._changed = threading.Condition()  # guards the following three
        self._waiting: dict[int, collections.deque[_Pushed]] = {}
        self._replies: dict[str, _Reply] = {}
        self._is_closed = False
        self._thread = threading.Thread(target=self._deliver, daemon=True)
        if not is_simulated:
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
        return [nodes.FIRST_NODE + client for client in self._sites.connected()]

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

    def _push(self, messages: Iterable[Message], timeout: float | None) -> dict[str, _Reply]:
        pushed = {}
        for message in messages:
            if not 0 <= message.metadata.dst_node_id - nodes.FIRST_NODE < len(self._sites):
                raise UsageError(f"a message for node {message.metadata.dst_node_id}; expected one of get_node_ids()")
            key = str(uuid.uuid4())
            vars(message.metadata).update(_message_id=key, _run_id=nodes.RUN_ID, _src_node_id=nodes.SERVER_NODE)
            header = copy.copy(message)
            header.content = RecordDict()
            pushed[key] = _Pushed(header, self._codec.encode(message), timeout or message.metadata.ttl,
                                  concurrent.futures.Future())
        with self._changed:
            for key, one in pushed.items():
                client = one.header.metadata.dst_node_id - nodes.FIRST_NODE
                self._waiting.setdefault(client, collections.deque()).append(one)
                self._replies[key] = one.reply
            self._changed.notify()
            while self._is_simulated and self._waiting:
                self._exchange(self._next_messages())
        return {key: one.reply for key, one in pushed.items()}

    def _next_messages(self) -> dict[int, _Pushed]:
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
            try:
                self._exchange(taken)
            except Exception as error:  # the callers raise it
                for one in taken.values():
                    if not one.reply.done():
                        one.reply.set_exception(error)

    def _exchange(self, taken: dict[int, _Pushed]) -> None:
        timeout = max(one.timeout_s for one in taken.values())
        questions = {client: self._common | {"message": one.data} for client, one in taken.items()}
        answers = self._sites.ask_each(nodes.QUESTION, questions, timeout=timeout, partial=True)
        for client, one in taken.items():
            reply = self._reply(one.header, answers.pop(client, None), answers.missing.get(client, "an invalid reply"))
            self.replies[one.header.metadata.message_type] += 1
            self.failures[one.header.metadata.message_type] += reply.has_error()
            one.reply.set_result(reply)

    def _reply(self, header: Message, data: Any, reason: str) -> Message:
        """A site's metadata are not trusted."""
        try:
            sent = self._codec.decode(data)
            return Message(sent.error if sent.has_error() else sent.content, reply_to=header)
        except (DecodeError, TypeError, ValueError):
            return Message(Error(ErrorCode.CLIENT_APP_RAISED_EXCEPTION, reason), reply_to=header)
