"""Carries encoded questions to real sites, and their answers back."""

import contextlib
import json
import tempfile
import threading
from collections.abc import Callable, Mapping
from typing import Protocol

from ..config import Config
from ..errors import Error, RunError
from ..handle import Handle
from ..layout import Layout
from ..requests import ASK, DECLARE, FINISHED, LISTENING

_IDLE_S, _LINK_TEST_S = 0.2, 1


class Link(Protocol):
    count: int  # all sites, connected or not
    present: list[int]

    def exchange(self, questions: Mapping[int, bytes], timeout_s: float) -> dict[int, bytes]: ...
    def close(self, failure: str | None) -> None: ...


class NetworkLink:
    def __init__(self, config: Config, listening: Callable[[str], object] | None) -> None:
        """Starts the server, and waits until the sites have connected."""
        self.present: list[int] = []
        self._open: int | None = None  # the library's request for the next questions
        with contextlib.ExitStack() as parts:
            folder = parts.enter_context(tempfile.TemporaryDirectory(prefix="gossamer-"))  # a throwaway run folder
            self._handle = parts.enter_context(Handle("serve", [{"run.out": f"{folder}/run"}, config], False))
            self._handle.use_questions()
            self._wait_for_answers(listening)
            self.count = int(self._handle.config["data.clients"])
            self._parts = parts.pop_all()
        self._turn, self._is_closing = threading.Lock(), threading.Event()
        self._responsive = self.present
        threading.Thread(target=self._keep_listening, daemon=True).start()

    def _keep_listening(self) -> None:
        """Sends empty questions while idle: the library notices joins and losses only while it awaits an answer."""
        with contextlib.suppress(Error):  # the next call raises the error again
            while not self._is_closing.wait(_IDLE_S):
                known = [client for client in self._responsive if client in self.present] or self.present
                self.exchange(dict.fromkeys(known[:1], b""), _LINK_TEST_S)

    def _wait_for_answers(self, listening: Callable[[str], object] | None = None) -> dict[int, bytes]:
        while (request := self._handle.next()).task != ASK:
            if request.task == DECLARE:
                self._handle.declare(request.id, {}, Layout(()))
            elif request.task == LISTENING and listening is not None:
                listening(request.text)
            elif request.task == FINISHED:
                raise RunError(f"the run has ended ({request.text})")
        told, answers, begin = json.loads(request.text), {}, 0
        self._open, self.present = request.id, told["clients"]
        for client, length in told["answers"]:
            answers[client], begin = request.settings[begin:begin + length], begin + length
        return answers

    def exchange(self, questions: Mapping[int, bytes], timeout_s: float) -> dict[int, bytes]:
        with self._turn:
            if self._is_closing.is_set():
                raise RunError("the run of questions has ended")
            if self._open is None:  # the last call was interrupted, so finish its wait first
                self._wait_for_answers()
            assert self._open is not None
            if not (orders := {client: questions[client] for client in self.present if client in questions}):
                return {}
            self._handle.decide(self._open, orders, timeout_s=timeout_s)
            self._open = None
            answers = self._wait_for_answers()
            self._responsive = [client for client in self.present if client in answers or client not in orders]
            return answers

    def close(self, failure: str | None) -> None:
        self._is_closing.set()
        with self._parts:
            if not self._turn.acquire(timeout=2 * _LINK_TEST_S):
                return
            self._turn.release()
            if self._open is None:
                return
            if failure is None:
                self._handle.decide(self._open)
            else:
                self._handle.fail(self._open, failure)
            with contextlib.suppress(RunError):
                while self._handle.next().task != FINISHED:
                    pass
