"""Runs a ServerApp whose stock strategy is replaced by the engine's rounds."""

import contextlib
import importlib
import json
from collections.abc import Callable, Iterator, Mapping
from typing import Any
from unittest import mock

import numpy as np
from flwr.common import Array, ArrayRecord

from ..errors import UsageError
from ..log import logger
from ..run import Run
from ..strategy import Arrays, Strategy
from .bridge import SHARED_SETTING
from .models import arrays_of

_AGGREGATORS = {"FedAvg": "mean", "FedProx": "mean", "FedMedian": "median"}
_KEYS = {"weighted_by_key": "num-examples", "arrayrecord_key": "arrays", "configrecord_key": "config"}
STOCK = f"{', '.join(_AGGREGATORS)} of flwr.serverapp.strategy, with the default keys of records"


def fits(strategy: Any) -> bool:
    kind = type(strategy)
    return (kind.__name__ in _AGGREGATORS and kind.__module__.startswith("flwr.serverapp.")
            and strategy.fraction_train > 0 and all(getattr(strategy, key) == own for key, own in _KEYS.items()))


@contextlib.contextmanager
def intercepted(start: Callable[..., Any]) -> Iterator[None]:
    """Calls start(original, strategy, ...) in place of Strategy.start(), if this version of Flower has that."""
    try:
        base = importlib.import_module("flwr.serverapp.strategy").Strategy
    except ImportError:
        base = None
    if base is None:
        yield
        return
    original = base.start
    with mock.patch.object(base, "start", lambda *arguments, **named: start(original, *arguments, **named)):
        yield


def _record_of(model: Arrays, like: Arrays) -> ArrayRecord:
    return ArrayRecord({name: Array(np.asarray(model[name] if first.dtype.kind == "f" else np.rint(model[name]),
                                               first.dtype)) for name, first in like.items()})


class _Evaluation(Strategy):
    def __init__(self, evaluate: Callable[[int, Arrays], Any]) -> None:
        self.evaluate, self.results = evaluate, dict[int, dict[str, Any]]()

    def after_round(self, record: dict[str, Any], model: Arrays) -> None:
        if (metrics := self.evaluate(record["round"], model)) is not None:
            self.results[record["round"]] = dict(metrics)
            logger.info("round %d: %s", record["round"], dict(metrics))


class EngineRounds:
    def __init__(self, run: Callable[..., Run[Any]], clients: int, run_config: Mapping[str, Any]) -> None:
        """`run` takes a model, the settings that follow from the app, and `strategy`."""
        self.runs: list[Run[Any]] = []
        self._run, self._clients, self._run_config = run, clients, run_config

    def __call__(self, original: object, strategy: Any, grid: object, initial_arrays: Any, num_rounds: int = 3,
                 timeout: float = 0, train_config: Any = None, evaluate_config: Any = None,
                 evaluate_fn: Any = None) -> Any:
        if not fits(strategy):
            raise UsageError(f"--engine cannot replace this {type(strategy).__name__}; it knows {STOCK}")
        train = dict(train_config or {}) | ({"proximal-mu": strategy.proximal_mu} if hasattr(strategy, "proximal_mu")
                                            else {})
        shared = {"train": train, "evaluate": dict(evaluate_config or {}), "run": self._run_config}
        cohort = min(max(int(self._clients * strategy.fraction_train), strategy.min_train_nodes), self._clients)
        settings = {"run.rounds": num_rounds, "cohort.size": cohort, SHARED_SETTING: json.dumps(shared),
                    "server.aggregator": _AGGREGATORS[type(strategy).__name__]}
        if strategy.fraction_evaluate < 1:
            settings |= ({"server.evaluate_fraction": strategy.fraction_evaluate} if strategy.fraction_evaluate
                         else {"server.evaluate": "never"})
        initial = arrays_of(initial_arrays)
        evaluation = _Evaluation(lambda round, model: evaluate_fn(round, _record_of(model, initial)))
        if evaluate_fn:
            evaluation.after_round({"round": 0}, initial)
        self.runs.append(self._run(initial, settings, strategy=evaluation if evaluate_fn else None))
        metrics = importlib.import_module("flwr.app").MetricRecord
        return importlib.import_module("flwr.serverapp.strategy").Result(
            _record_of(self.runs[-1].model, initial),
            evaluate_metrics_serverapp={round: metrics(values) for round, values in evaluation.results.items()})
