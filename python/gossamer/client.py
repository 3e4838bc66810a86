"""join(): a training loop as one client of a run."""

import contextlib
import os
import sys
from collections.abc import Callable, Generator, Iterator, Mapping
from typing import Any, Self

from . import adapters, evaluation
from .config import Config
from .errors import Error, RunError, TensorError, UsageError
from .evaluation import Evaluate, EvaluateClient
from .handle import Handle
from .layout import Array, Layout
from .log import logger
from .requests import DECLARE, EVALUATE, FINISHED, TRAIN, Request, Result, checked_count
from .staying import SiteRunRepeater
from .work import Work


def _loop_exit_location() -> str:
    """Returns the line at which the caller of the calling generator has left its loop."""
    frame = sys._getframe(1).f_back
    return f" at {os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}" if frame else ""


class Client:
    """A client of a run, as returned by `join()`. Iterating over it yields one `Work` per round that it trains.

    It can be iterated once. The client leaves the run when the loop ends in any way, also by `break`, Ctrl-C or the
    interpreter's exit. The others go on, down to `cohort.min_size` clients, and the site can join again. As a
    context manager it also leaves if the loop is never reached.

    The loop raises `UsageError` if its body ends without `Work.submit()`, `Work.skip()` or `Work.fail()`. It raises
    `RunError` if the run has failed, if the server is silent for `client.server_timeout_s`, or at the end of a private
    run in which this client has failed in each of its rounds.
    """

    def __init__(self, open_handle: Callable[[], Handle], model: object, examples: int | None,
                 roles: Mapping[str, str] | None, evaluate: EvaluateClient | None,
                 finished: Callable[[Any], object] | None) -> None:
        self.model: Any = None
        """After the loop, the final model; `None` if the server was interrupted, or `model.send` is `none`."""
        self.stopped_by = ""
        """After the loop, the server's reason for the end of the run."""
        self._open_handle, self._stay, self._finished = open_handle, SiteRunRepeater(), finished
        self._handle, self._own, self._examples, self._evaluate = open_handle(), model, examples, evaluate
        self._layout = None if model is None else adapters.describe(model, roles, has_clients=True)
        self._personal: Mapping[str, Array] = {}  # the personal tensors as last submitted
        self._has_begun = False

    def __iter__(self) -> Iterator[Work]:
        if self._has_begun:
            raise UsageError("this client has left its run; call gossamer.join() again")
        self._has_begun = True
        return self._works_of_all_runs()

    def close(self) -> None:
        """Leaves the run. A loop that ends does this by itself."""
        self._stay.goes_on = False
        self._handle.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _works_of_all_runs(self) -> Generator[Work, None, None]:
        while True:
            with self._stay.run(), contextlib.closing(self._works_of_run()) as works:
                for work in works:
                    try:
                        yield work
                    except GeneratorExit:  # the loop was left early; Python does not tell an iterator why
                        self._fail_work(work, f"the loop was left{_loop_exit_location()} before work.submit()")
                        raise
            if not self._stay.goes_on:
                return
            self._handle, self._personal = self._open_handle(), {}

    def _works_of_run(self) -> Generator[Work, None, None]:
        failure, has_submitted = None, False
        with self._handle as handle:
            while (request := handle.next()).task != FINISHED:
                if request.task == DECLARE:
                    self._stay.read_stay_setting(handle)
                    self._declare_model(request)
                elif request.task == EVALUATE and self._evaluate is not None:
                    with Work(request, handle) as work:
                        work._evaluate(self._evaluate)
                elif request.task == TRAIN and self._examples == 0 and not request.lots:
                    handle.answer(request.id, Result(is_skip=True))
                elif request.task == TRAIN:
                    work = Work(request, handle)
                    yield work
                    if not work.is_answered and not work.called_off:
                        work.fail("the loop's body has ended without work.submit()")
                        raise UsageError(f"{work}: the loop's body has ended without work.submit(); "
                                         "call it, or work.skip(), in each round")
                    if work.failure is not None:
                        failure = f"{work}: {work.failure}"
                    elif work.is_answered:
                        has_submitted = True
                        self._personal = work._personal or self._personal
            self._finish_run(request)
        # In a private run a failed round raises nothing, so raise now if all have failed, or nobody would notice.
        if failure and not has_submitted:
            raise RunError(f"{failure}; this client has failed in each of its rounds")
        if self._finished is not None and self.model is not None:
            self._finished(self.model)

    def _declare_model(self, request: Request) -> None:
        shown, examples = self._handle.shown, self._examples or 0
        if self._layout is None:
            zeros = shown.empty()
            for array in zeros:
                array.fill(0)
            self._handle.declare(request.id, shown.named(zeros), Layout(shown.sent), examples)
            return
        # Adds the frozen tensors that the server does not list, since it knows most only by their hashes.
        hidden = [spec for spec in self._layout.specs if spec.role == "frozen" and spec.name not in shown.names]
        for spec, _ in self._layout.personal:
            if spec.name in shown.names:
                raise TensorError(f"tensor {spec.name}: personal here, and not in the run; give the server these roles")
        layout = Layout([*shown.specs, *hidden], self._layout.personal, self._layout.ties)
        self._handle.declare(request.id, self._own, layout, examples)

    def _fail_work(self, work: Work, reason: str) -> None:
        if work.is_answered or not self._handle.is_usable:
            return
        with contextlib.suppress(Error, SystemExit):  # the server or Python may be ending, and nobody could catch it
            if not work.called_off:
                logger.error("%s: %s", work, reason)
                # With site.stay no failure is sent, so that the server awaits the site's restart, as after a signal.
                if not self._stay.goes_on:
                    work.fail(reason)

    def _finish_run(self, request: Request) -> None:
        self.stopped_by, self.model = request.text, None
        handle = self._handle
        if not request.has_model and not (self._personal and not handle.layout.sent):
            logger.warning("the run has ended (%s), and the server has sent no final model", request.text)
        elif self._own is None:
            arrays = handle.layout.empty()
            handle.load(request.id, arrays)
            self.model = handle.layout.named(arrays)
        else:
            layout = handle.layout

            def fill(arrays: list[Array]) -> None:
                if layout.sent:
                    handle.load(request.id, arrays[:len(layout.sent)])
                for target, (spec, _) in zip(arrays[len(layout.sent):], layout.personal):
                    target[...] = self._personal[spec.name]
            self.model = adapters.write(self._own, layout.whole if self._personal else layout, fill)


def join(address: str | None, model: object = None, *, examples: int | None = None, config: Config = None,
         roles: Mapping[str, str] | None = None, evaluate: Evaluate | None = None,
         evaluate_client: EvaluateClient | None = None, finished: Callable[[Any], object] | None = None) -> Client:
    """Joins a run as one client.

    The client gets the run's settings from the server. A thread of the library keeps the connection alive, so training
    may take any time. Unlike `simulate()`, this seeds no random generator.

    Args:
        address: The server, such as `"tcp://127.0.0.1:5555"` or `"wss://study.example.org"`. `None` takes
            `server.connect` from `config`.
        model: A model as in `serve()`, which is checked against the run's tensors. Unless it is a JAX tree or a list,
            it holds the final model after the loop. Without a model, use `Work.arrays()`.
        examples: The number of training examples, which is the default weight of this client's updates. With 0 the
            client skips all its rounds, and only evaluates; under DP-SGD it makes their steps.
        config: This site's own settings, such as `client.id` and its key files, in any form that `serve()` takes.
        roles: As in `serve()`. A site adopts the server's parameters and buffers, so it needs `roles` only to name
            frozen and personal tensors.
        evaluate: Tests the global model on this site's data if `server.evaluate` is `clients`. It is a function as in
            `serve()`, and must also return `examples`, by which the server weights the sites.
        evaluate_client: The same, but called with a `Work` in place of the model. Give at most one of the two.
        finished: Called with the final model. With `site.stay` the loop goes on to the next run, so save it here.

    Returns:
        The client. Iterate over it to train.

    Raises:
        ConfigError: A setting is refused. If the server refuses it, the loop raises this.
        FileError: A configuration or key file is missing or invalid.
        UsageError: An argument is invalid.
    """
    if not isinstance(address, str | None):
        raise UsageError(f"the address has type {type(address).__name__}; expected one like 'tcp://127.0.0.1:5555'")
    if model is None and "personal" in (roles or {}).values():
        raise UsageError("personal tensors begin with the values of a model; pass one with the server's shapes")
    if evaluate is not None:
        if evaluate_client is not None:
            raise UsageError("both evaluate and evaluate_client are given; leave one out")
        evaluate_client = evaluation.model_evaluator(evaluate, model)
    count = None if examples is None else checked_count("examples", examples, 0)
    script = getattr(sys.modules.get("__main__"), "__file__", os.curdir)  # a notebook has none
    settings: Config = [{"site.script": script}, config, None if address is None else {"server.connect": address}]
    return Client(lambda: Handle("join", settings, evaluate_client is not None), model, count, roles, evaluate_client,
                  finished)
