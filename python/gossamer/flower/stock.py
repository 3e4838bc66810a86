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
from ..log import logger, warn_once
from ..run import Run
from ..strategy import Arrays, Strategy
from .bridge import SHARED_SETTING
from .models import copy_model

_AGGREGATORS = {"FedAvg": "mean", "FedProx": "mean", "FedMedian": "median"}
_KEYS = {"weighted_by_key": "num-examples", "arrayrecord_key": "arrays", "configrecord_key": "config"}
STOCK = f"{', '.join(_AGGREGATORS)} of flwr.serverapp.strategy, with unchanged methods and keys of records"


def is_supported_strategy(strategy: Any) -> bool:
    kind = type(strategy)
    return (kind.__name__ in _AGGREGATORS and kind.__module__.startswith("flwr.serverapp.")
            and not any(name.startswith(("configure_", "aggregate_")) for name in vars(strategy))
            and strategy.fraction_train > 0 and all(getattr(strategy, key) == own for key, own in _KEYS.items()))


@contextlib.contextmanager
def intercept_start(start: Callable[..., Any]) -> Iterator[None]:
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


def _to_array_record(model: Arrays, like: Arrays) -> ArrayRecord:
    return ArrayRecord({name: Array(np.asarray(model[name] if first.dtype.kind == "f" else np.rint(model[name]),
                                               first.dtype)) for name, first in like.items()})


class _Evaluation(Strategy):
    def __init__(self, evaluate: Callable[[int, Arrays], Any]) -> None:
        self.evaluate, self.results = evaluate, dict[int, dict[str, Any]]()

    def after_round(self, record: dict[str, Any], model: Arrays) -> None:
        if (metrics := self.evaluate(record["round"], model)) is not None:
            self.results[record["round"]] = dict(metrics)
            logger.info("round %d: %s", record["round"], dict(metrics))


def next_run_settings(earlier: list[Run[Any]], config: Mapping[str, Any]) -> dict[str, int]:
    """Returns the settings for a further call of start(), which is a new run. Raises if that would be unsafe."""
    for loss, applies in (("lose Context.state", earlier[-1]._states), ("resume the first one", config["run.resume"]),
                          ("spend its epsilon again", earlier[-1].summary.get("epsilon") is not None)):
        if applies:
            raise UsageError(f"the app calls start() again, and under --engine that run would {loss}; call it once, "
                             "or leave out --engine")
    warn_once("under --engine each start() is a new run, without the earlier Context.state, residuals and server's "
              "momentum; real sites have to join it")
    return {"run.seed": config["run.seed"] + len(earlier)}


def _warn_of_ignored_arguments(strategy: Any, clients: int, timeout: float | None) -> None:
    ignored = {"timeout": "set cohort.deadline_s"} if timeout not in (None, 3600) else {}
    for name in "train_metrics_aggr_fn", "evaluate_metrics_aggr_fn":
        if not getattr(getattr(strategy, name), "__module__", "").startswith("flwr."):
            ignored[name] = "metrics are weighted means, unless run.reduce names them"
    for name in "min_available_nodes", "min_train_nodes":
        if getattr(strategy, name) > clients:
            ignored[name] = f"there are {clients} clients"
    share = clients * strategy.fraction_evaluate
    if share and (asked := max(1, int(share + 0.5))) != (wanted := max(int(share), strategy.min_evaluate_nodes)):
        ignored["min_evaluate_nodes, and rounds fraction_evaluate"] = f"{asked} clients evaluate, not {wanted}"
    for name, remark in ignored.items():
        warn_once(f"--engine ignores {name}: {remark}")


def _refuse_bytes_in_config(_: object) -> None:
    raise UsageError("--engine cannot send bytes in train_config or evaluate_config; use a text, or leave out --engine")


def _to_flower_result(run: Run[Any], initial: Arrays, at_server: dict[int, dict[str, Any]]) -> Any:
    metrics = importlib.import_module("flwr.app").MetricRecord

    def client_metrics(loss: str, others: str) -> dict[int, Any]:
        named = {record["round"]: {"loss": record.get(loss), **(record.get(others) or {})} for record in run.records}
        known = {round: {"accuracy" if name == "app_accuracy" else name: value for name, value in values.items()
                         if value is not None} for round, values in named.items()}
        return {round: metrics(values) for round, values in known.items() if values}

    return importlib.import_module("flwr.serverapp.strategy").Result(
        _to_array_record(run.model, initial), client_metrics("train_loss", "metrics"),
        client_metrics("test_loss", "test_metrics"),
        {round: metrics(values) for round, values in at_server.items()})


class EngineRounds:
    def __init__(self, run: Callable[..., Run[Any]], clients: int, run_config: Mapping[str, Any]) -> None:
        """`run` takes a model, the settings that follow from the app, and `strategy`."""
        self.runs: list[Run[Any]] = []
        self._run, self._clients, self._run_config = run, clients, run_config

    def __call__(self, original: object, strategy: Any, grid: object, initial_arrays: Any, num_rounds: int = 3,
                 timeout: float | None = None, train_config: Any = None, evaluate_config: Any = None,
                 evaluate_fn: Any = None) -> Any:
        if not is_supported_strategy(strategy):
            raise UsageError(f"--engine cannot replace this {type(strategy).__name__}; it knows {STOCK}")
        _warn_of_ignored_arguments(strategy, self._clients, timeout)
        configs = repr((train_config, evaluate_config))
        train = dict(train_config or {}) | ({"proximal-mu": strategy.proximal_mu} if hasattr(strategy, "proximal_mu")
                                            else {})
        shared = {"train": train, "evaluate": dict(evaluate_config or {}), "run": self._run_config}
        cohort = min(max(int(self._clients * strategy.fraction_train), strategy.min_train_nodes), self._clients)
        settings = {"run.rounds": num_rounds, "cohort.size": cohort,
                    SHARED_SETTING: json.dumps(shared, default=_refuse_bytes_in_config),
                    "server.aggregator": _AGGREGATORS[type(strategy).__name__]}
        if strategy.fraction_evaluate < 1:
            settings |= ({"server.evaluate_fraction": strategy.fraction_evaluate} if strategy.fraction_evaluate
                         else {"server.evaluate": "never"})
        initial = copy_model(initial_arrays)
        evaluation = _Evaluation(lambda round, model: evaluate_fn(round, _to_array_record(model, initial)))
        if evaluate_fn:
            evaluation.after_round({"round": 0}, initial)
        self.runs.append(self._run(initial, settings, strategy=evaluation if evaluate_fn else None))
        if repr((train_config, evaluate_config)) != configs:
            warn_once("--engine has ignored the changes of train_config and evaluate_config during start()")
        return _to_flower_result(self.runs[-1], initial, evaluation.results)
