"""Answers the library's requests with a strategy's methods."""

import functools
import json
import operator
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, overload

import numpy as np

from .. import payloads
from ..errors import Error, UsageError
from ..handle import Handle
from ..layout import Array, Spec
from ..log import logger
from ..requests import AFTER_ROUND, AGGREGATE, PLAN, PLAN_EVALUATION, RESTORED, UPDATE, Request
from ..work import format_exception
from . import Arrays, Mean, Reply, Strategy
from .attributes import Attributes
from .vectors import FlatVectorLayout

_METHODS = {PLAN: "plan", AGGREGATE: "aggregate", UPDATE: "update", PLAN_EVALUATION: "plan_evaluation",
            AFTER_ROUND: "after_round"}
_MODEL = -1
# The strategies whose attributes a run has changed, by id().
_used: weakref.WeakValueDictionary[int, Strategy] = weakref.WeakValueDictionary()


def _overrides_method(strategy: Strategy, name: str) -> bool:
    method = getattr(strategy, name)
    return method is not None and getattr(method, "__func__", None) is not getattr(Strategy, name)


def _extra_specs(strategy: Strategy) -> list[Spec]:
    try:
        shapes = {name: getattr(shape, "shape", shape) for name, shape in strategy.extra.items()}
        return [Spec("" + name, "float32", "parameter",
                     tuple(map(operator.index, shape if isinstance(shape, Iterable) else [shape])))
                for name, shape in shapes.items()]
    except (TypeError, AttributeError):
        raise UsageError("strategy.extra: expected a dict from names to shapes, such as {'counts': (10,)}") from None


def _encode_plan(plan: object) -> dict[int, bytes]:
    if isinstance(plan, (str, bytes)) or not isinstance(plan, Iterable):
        raise UsageError(f"the result has type {type(plan).__name__}; expected a list of clients, or a dict from "
                         "clients to their settings")
    orders: dict[int, bytes] = {}
    encoded: dict[int, bytes] = {id(None): b""}
    distinct: dict[bytes, bytes] = {}
    for client, settings in list(plan.items() if isinstance(plan, Mapping) else ((one, None) for one in plan)):
        if isinstance(client, bool) or not hasattr(client, "__index__") or not 0 <= int(client) < 2 ** 63:
            raise UsageError(f"the result has {client!r}; expected the ids of clients")
        if not isinstance(settings, Mapping | None):
            raise UsageError(f"the settings of client {client} have type {type(settings).__name__}; expected a dict")
        if int(client) in orders:
            raise UsageError(f"client {client} comes twice")
        if id(settings) not in encoded:
            data = payloads.dumps(settings, "settings")
            encoded[id(settings)] = distinct.setdefault(data, data)
        orders[int(client)] = encoded[id(settings)]
    return orders


class _Replies(Sequence[Reply]):
    """A round's replies. Each access makes a new Reply, so that its arrays are freed when the caller drops it."""

    def __init__(self, described: list[dict[str, Any]], read: Callable[[int], tuple[Arrays, Arrays]]) -> None:
        self._described, self._read = described, read

    def __len__(self) -> int:
        return len(self._described)

    def __iter__(self) -> Iterator[Reply]:
        return (self[index] for index in range(len(self)))

    @overload
    def __getitem__(self, index: int) -> Reply: ...
    @overload
    def __getitem__(self, index: slice) -> list[Reply]: ...

    def __getitem__(self, index: int | slice) -> Reply | list[Reply]:
        chosen = range(len(self))[index]
        if isinstance(chosen, range):
            return [self[one] for one in chosen]
        return Reply(**self._described[chosen], read=functools.partial(self._read, chosen))


class Runner:
    def __init__(self, strategy: Strategy | None, handle: Handle) -> None:
        """Registers the strategy, if any, with the library. Call it before the model is declared."""
        self._handle = handle
        self._postponed: Exception | None = None
        if strategy is None:
            return
        if not isinstance(strategy, Strategy):
            found = f"is the class {strategy.__name__}" if isinstance(strategy, type) else (
                f"has type {type(strategy).__module__}.{type(strategy).__name__}")
            raise UsageError(f"strategy {found}; expected an instance of a class derived from gossamer.Strategy")
        self._defined = {name for name in _METHODS.values() if _overrides_method(strategy, name)}
        if not self._defined:
            raise UsageError(f"{type(strategy).__name__} has none of the methods {', '.join(_METHODS.values())}")
        self._strategy = strategy
        self._has_checkpoints = bool(handle.config["server.checkpoint_every"])
        self._attributes = Attributes(strategy)
        self._first_state = self._attributes.dumps() if self._has_checkpoints else b""
        self._is_stale = id(strategy) in _used
        handle.use_strategy(self._defined, _extra_specs(strategy))

    @functools.cached_property
    def _vectors(self) -> FlatVectorLayout:
        return FlatVectorLayout(self._handle.with_extras)

    def answer(self, request: Request) -> None:
        """Ignores the requests that are not a strategy's. A failure ends the run, and is raised."""
        if request.task == RESTORED:
            self._attributes.restore(request.state)
            self._is_stale = False
        if request.task not in _METHODS:
            return
        if self._is_stale:
            self._is_stale = False
            logger.warning("this run begins with the attributes that an earlier one has left in its strategy; make a "
                           "new %s for each run", type(self._strategy).__name__)
        method = _METHODS[request.task]
        try:
            getattr(self, f"_{method}")(request)
        except Exception as error:
            located = self._error_with_context(error, request)
            self._handle.fail(request.id, str(located) if isinstance(located, Error) else format_exception(located))
            self.raise_postponed_error()
            if located is error:
                raise
            raise located from None

    def raise_postponed_error(self) -> None:
        """Raises the exception of after_round(), which was postponed for the checkpoint. Call it after the run."""
        if self._postponed is not None:
            raise self._postponed

    def _error_with_context(self, error: Exception, request: Request) -> Exception:
        method = _METHODS[request.task]
        place = (f"strategy.{method}()" if method in self._defined else "the strategy") + f" in round {request.round}"
        if isinstance(error, Error):
            return type(error)(f"{place}: {error}")
        keys = {"run.out": request.folder, "run.resume": True}
        error.add_note(f"gossamer: in {place}; once it is mended, resume the run with {keys}")
        return error

    def _fetch_vector(self, request: Request, index: int) -> Array:
        vector = np.empty(self._vectors.size, np.float32)
        self._handle.copy_vector(request.id, index, vector)
        return vector

    def _fetch_model(self, request: Request, *roles: str) -> Arrays:
        return self._vectors.named(self._fetch_vector(request, _MODEL), *roles)

    def _plan(self, request: Request) -> None:
        plan = getattr(self._strategy, _METHODS[request.task])(request.round, json.loads(request.text))
        self._handle.decide(request.id, orders=_encode_plan(plan))

    _plan_evaluation = _plan

    def _aggregate(self, request: Request) -> None:
        def read(index: int) -> tuple[Arrays, Arrays]:
            vector = self._fetch_vector(request, index)
            vector.flags.writeable = False
            return self._vectors.named(vector, "parameter", "buffer"), self._vectors.named(vector, "extra")

        update = self._strategy.aggregate(request.round, self._fetch_model(request, "parameter", "buffer"),
                                          _Replies(json.loads(request.text), read))
        self._handle.decide(request.id, values=self._vectors.flat(update, "parameter", "buffer"))

    def _update(self, request: Request) -> None:
        vector, totals = self._fetch_vector(request, 0), json.loads(request.text)
        extra = {} if "aggregate" in self._defined else self._vectors.named(vector, "extra")
        mean = Mean(self._vectors.named(vector, "parameter"), extra, totals.get("clients"), totals.get("weight"))
        model = self._strategy.update(request.round, self._fetch_model(request, "parameter"), mean)
        self._handle.decide(request.id, values=self._vectors.flat(model, "parameter"))

    def _after_round(self, request: Request) -> None:
        ends: object = None
        try:
            if "after_round" in self._defined:
                ends = self._strategy.after_round(json.loads(request.text),
                                                  self._fetch_model(request, "parameter", "buffer"))
            if not isinstance(ends, bool | np.bool_ | None):
                raise UsageError(f"the result has type {type(ends).__name__}; expected True to end the run, or None")
        except Exception as error:
            ends, self._postponed = None, self._postponed or self._error_with_context(error, request)
            self._handle.stop()
        state = self._attributes.dumps() if self._has_checkpoints else b""
        if state != self._first_state:
            _used[id(self._strategy)] = self._strategy
        self._handle.decide(request.id, state=state, ends_run=bool(ends))
