"""One client's work in one round."""

import functools
import opcode
import os
import pickle
import sys
import traceback
from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType, TracebackType
from typing import Any, Protocol

from . import adapters
from .adapters import Model
from .config import Value
from .errors import Error, ForkError, RunError, UsageError
from .layout import Array, Layout
from .log import logger
from .requests import EVALUATE, Request, Result, count_of, numbers_of


class Source(Protocol):
    """The other side of a Work: a Handle, or a worker's shared memory."""

    @property
    def layout(self) -> Layout: ...
    @property
    def config(self) -> Mapping[str, Value]: ...
    def load(self, request: int, arrays: Sequence[Array]) -> None: ...
    def answer(self, request: int, result: Result) -> None: ...
    def fail(self, request: int, reason: str) -> None: ...
    def called_off(self, request: int) -> bool: ...


def reason_of(error: BaseException) -> str:
    """Returns an exception and its traceback in one line, innermost frame first, since long lines are cut."""
    frames = [f"{os.path.basename(frame.f_code.co_filename)}:{line} in {frame.f_code.co_name}"
              for frame, line in traceback.walk_tb(error.__traceback__)]
    return f"{type(error).__name__}: {error} (at {', from '.join(reversed(frames))})"


def _is_result_dropped() -> bool:
    """Returns whether the call of load() is a whole statement. Such a loop would never train the global model."""
    frame = sys._getframe(1)
    while frame.f_back and frame.f_code.co_name == "load" and frame.f_globals["__name__"].startswith("gossamer."):
        frame = frame.f_back
    following = (opcode.opname[code] for code in frame.f_code.co_code[frame.f_lasti + 2::2])
    return next((name for name in following if name != "CACHE"), "") == "POP_TOP"


class Work:
    """A request to train: load the model, train it, and submit it once.

    Inside `with work:` an exception is reported to the server, with its traceback. In a private run it is logged at
    the site instead, the client sends noise, and the loop goes on.
    """

    def __init__(self, request: Request, source: Source) -> None:
        self.client = request.client
        self.round = request.round
        self.seed = request.seed
        """Depends on run.seed, client and round alone; below 2^31. The server knows it: draw no noise from it."""
        self.lr = request.lr
        """client.lr by its schedule."""
        self.steps = request.steps
        """The advised number of local steps; 0 means client.local_epochs passes."""
        self.is_answered = False
        self.failure: str | None = None
        """The reason that was given to fail()."""
        self._request, self._source = request, source
        self._process = os.getpid()
        self._state: dict[str, Any] | None = None
        self._is_loaded = False

    def __str__(self) -> str:
        return f"client {self.client}, round {self.round}"

    def __repr__(self) -> str:
        return f"<Work: {self}>"

    @property
    def config(self) -> Mapping[str, Value]:
        """The run's keys, such as work.config["client.batch_size"]."""
        return MappingProxyType(self._source.config)

    @property
    def layout(self) -> Layout:
        """The run's tensors: each of layout.specs has a name, type, role and shape."""
        return self._source.layout

    @functools.cached_property
    def mask(self) -> dict[str, Array]:
        """With a pruning.method: by tensor, a bool array of the values to train. Changes of the others are dropped.

        Tensors that are trained as a whole are left out.
        """
        return {name: kept.copy() for name, kept in self._request.mask.items()}

    @property
    def state(self) -> dict[str, Any]:
        """A dict that stays with this client from round to round. submit() pickles it. It is never sent."""
        self._require_open("state")
        if self._state is None:
            self._state = pickle.loads(self._request.state) if self._request.state else {}
        return self._state

    @property
    def called_off(self) -> bool:
        """Whether the server has stopped waiting. If so, the loop need not submit."""
        self._require_open("called_off")
        return self._source.called_off(self._request.id)

    def load(self, model: Model) -> Model:
        """Writes the round's model into a module or dict, and returns it. For a JAX tree it returns a new tree."""
        self._require_open("load()")
        try:
            loaded = adapters.write(model, self._source.layout, self._fill)
            if loaded is not model and _is_result_dropped():
                self._is_loaded = False
                raise UsageError("a JAX tree is immutable; write params = work.load(params)")
            return loaded
        except Error as error:
            raise self._located(error) from None

    def arrays(self) -> dict[str, Array]:
        """Returns the round's model as new NumPy arrays, without frozen tensors. bfloat16 comes as float32."""
        self._require_open("arrays()")
        arrays = self._source.layout.empty()
        self._fill(arrays)
        return self._source.layout.named(arrays)

    def submit(self, model: object, examples: int | None = None, metrics: Mapping[str, Any] | None = None, *,
               samples: int | None = None) -> None:
        """Sends the trained model. After an exception nothing is sent, and the call may be repeated.

        `examples` is the update's weight; by default as given to join() or simulate(). `samples` counts the examples
        processed, with repeats. The server records each metric's weighted mean, "loss" as train_loss.
        """
        self._require_open("submit()")
        try:
            if self._request.task == EVALUATE:
                raise UsageError("work.submit() in an evaluation; return the metrics instead")
            self._require_loaded()
            named = {} if metrics is None else numbers_of(metrics)
            self._answer(Result(adapters.read(model, self._source.layout),
                                0 if examples is None else count_of("examples", examples),
                                0 if samples is None else count_of("samples", samples),
                                named.pop("loss", None), None, named, self._pickled_state()))
        except Error as error:
            raise self._located(error) from None

    def fail(self, reason: str) -> None:
        """Gives up. The server gets the reason and the client is out; a private client sends noise and stays."""
        self._require_open("fail()")
        self.is_answered, self.failure = True, reason
        self._source.fail(self._request.id, reason)

    def __enter__(self) -> "Work":
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: TracebackType | None) -> bool | None:
        if not isinstance(error, Exception) or isinstance(error, (RunError, ForkError)):
            return None
        if not str(error).startswith(str(self)):
            error.add_note(f"gossamer: in {self}")
        if self.is_answered or os.getpid() != self._process:
            return None
        if self.config["privacy.mechanism"] == "none":
            self.fail(reason_of(error))
            return None
        logger.error("%s has failed; the run is private, so the server is not told", self, exc_info=error)
        self.fail(type(error).__name__)
        return True

    def _evaluate(self, evaluate: Callable[["Work"], Mapping[str, Any]]) -> None:
        """Answers a request to evaluate with the metrics that the function returns."""
        metrics = evaluate(self)
        try:
            self._require_loaded()
            named = numbers_of(metrics)
            if self.client >= 0 and "examples" not in named:
                raise UsageError("a client's evaluation has returned no 'examples'; the server weights by them")
            examples = named.pop("examples", 0.0)
            self._answer(Result((), count_of("examples", int(examples) if examples.is_integer() else examples, 0), 0,
                                named.pop("loss", None), named.pop("accuracy", None), named, self._pickled_state()))
        except Error as error:
            raise self._located(error) from None

    def _fill(self, arrays: Sequence[Array]) -> None:
        self._source.load(self._request.id, arrays)
        self._is_loaded = True

    def _answer(self, result: Result) -> None:
        self._source.answer(self._request.id, result)
        self.is_answered = True

    def _pickled_state(self) -> bytes | None:
        if self._state is None:
            return None
        try:
            return pickle.dumps(self._state, protocol=5) if self._state else b""
        except (pickle.PicklingError, TypeError, AttributeError) as error:
            raise UsageError(f"work.state cannot be pickled: {error}") from None

    def _require_open(self, name: str) -> None:
        if os.getpid() != self._process:
            raise ForkError(f"{self}: work.{name} in a fork of process {self._process}; use the work only there")
        if self.is_answered:
            raise UsageError(f"{self}: work.{name} after the work was submitted or given up; submit once, and last")

    def _require_loaded(self) -> None:
        if not self._is_loaded:
            raise UsageError("the round's model was not loaded; call work.load() or work.arrays() first")

    def _located(self, error: Error) -> Error:
        return type(error)(f"{self}: {error}") if self.client >= 0 else error
