"""Reads an app's replies, by the rules of Flower's FedAvg."""

import functools
import math
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np
from flwr.common import Code, Message

from ..errors import Error, TensorError
from ..layout import Array
from ..log import logger
from ..requests import checked_count
from .models import indices_as_names

_MOST_METRICS = 32  # the limit of one gossamer_result
_PREFIXES = {True: ("", "train_", "train-"), False: ("", "eval_", "eval-", "test_", "test-", "val_", "val-")}


class AppError(Error, RuntimeError):
    """A Flower app has replied with an error, or without a record that FedAvg needs."""


class Reply(NamedTuple):
    record: Any  # the ArrayRecord; None after an evaluation, and perhaps if `examples` is 0
    examples: int
    metrics: dict[str, float]


@functools.cache
def _warn_once(text: str) -> None:
    logger.warning("%s", text)


def _read_metrics(values: Mapping[str, Any], trains: bool, keeps_names: bool = False) -> dict[str, float]:
    """Returns the numbers under the app's names. The usual names give the run's loss and accuracy."""
    metrics: dict[str, float] = {}
    for name, value in values.items():
        if not isinstance(value, (int, float)):
            _warn_once(f"the app's metric {name!r} is a {type(value).__name__}; only numbers are recorded")
        elif not math.isfinite(value):
            _warn_once(f"the app's metric {name!r} is {value}; only finite numbers are recorded")
        elif len(metrics) == _MOST_METRICS:
            _warn_once(f"the app has more than {_MOST_METRICS} metrics; the later ones are not recorded")
        else:
            metrics[name] = float(value)

    def first(*words: str) -> str | None:
        return next((prefix + word for prefix in _PREFIXES[trains] for word in words if prefix + word in metrics), None)

    if loss := first("loss"):
        metrics["loss"] = metrics[loss] if keeps_names else metrics.pop(loss)
    if not trains and (accuracy := first("accuracy", "acc")):
        # A single value does not tell whether 0.5 is a percentage, so it is also kept under the app's own name.
        value = metrics["app_accuracy" if accuracy == "accuracy" else accuracy] = metrics.pop(accuracy)
        if 0 <= value <= 1:
            metrics["accuracy"] = value
        else:
            _warn_once(f"the app's metric {accuracy!r} is not within 0 to 1, so it is not the run's test_accuracy")
    return metrics


def _reply_content(message: Any) -> Any:
    if not isinstance(message, Message):
        raise AppError(f"the app has returned a {type(message).__name__}; expected a Message")
    if message.has_error():
        raise AppError(f"the app has replied with error {message.error.code}: {message.error.reason}")
    return message.content


def _only_record(records: Mapping[str, Any], kind: str) -> Any:
    if len(records) != 1:
        raise AppError(f"the app's reply has {len(records)} {kind}s; expected one")
    return next(iter(records.values()))


def read(message: Any, trains: bool, weight_key: str, keeps_names: bool) -> Reply:
    """Reads a reply of the Message API. With `keeps_names`, the loss also keeps its name, for a ServerApp."""
    content = _reply_content(message)
    values = dict(_only_record(content.metric_records, "MetricRecord"))
    if weight_key not in values:
        raise AppError(f"the app's metrics are {', '.join(values) or 'empty'}; expected {weight_key!r}, "
                       "or another name as weighted_by_key")
    examples = checked_count(weight_key, values.pop(weight_key), 0)
    record = _only_record(content.array_records, "ArrayRecord") if trains and examples else None
    return Reply(record, examples, _read_metrics(values, trains, keeps_names))


def read_legacy(message: Any, trains: bool) -> Reply:
    """Reads a FitRes or EvaluateRes. A client without evaluate() has tested no examples."""
    content, name = _reply_content(message), "fitres" if trains else "evaluateres"
    status = content[f"{name}.status"]
    code = Code(status["code"])
    if code == Code.EVALUATE_NOT_IMPLEMENTED:
        return Reply(None, 0, {})
    if code != Code.OK:
        raise AppError(f"the client has replied with {code.name}: {status['message']}")
    examples = checked_count("num_examples", content[f"{name}.num_examples"]["num_examples"], 0)
    values = dict(content[f"{name}.metrics"])
    if trains:
        return Reply(content["fitres.parameters"], examples, _read_metrics(values, trains))
    values.pop("loss", None)
    return Reply(None, examples, _read_metrics({"loss": content["evaluateres.loss"]["loss"], **values}, trains))


def _cast_array(name: str, values: Array, wanted: np.dtype[Any]) -> Array:
    """Casts an array to the run's type. Values that do not fit keep their type, which submit() then refuses."""
    if values.dtype == wanted or values.dtype.kind not in "fiu":
        return values
    if wanted.kind == "f":
        return values.astype(wanted)
    rounded = np.rint(values)
    if np.any(np.abs(values - rounded) > 0):
        text = f"tensor {name}: the app has returned fractions, and it is {wanted} in the initial model"
        if values.ndim > 0:
            raise TensorError(f"{text}; give floats there")
        # Only warns of a scalar, since a Flower mod may have scaled batch norm's counter.
        _warn_once(f"{text}; it is rounded like a counter")
    with np.errstate(invalid="ignore"):
        integers = rounded.astype(wanted)
    return integers if np.array_equal(integers, rounded) else values


def trained_model(record: Any, types: Mapping[str, np.dtype[Any]]) -> dict[str, Array]:
    """Returns an ArrayRecord's arrays with the run's names and types."""
    names = list(record)
    if names == indices_as_names(len(names)) and set(names) != types.keys():
        if len(names) != len(types):
            raise TensorError(f"the app has returned {len(names)} arrays; the run's model has {len(types)}")
        names = list(types)
    arrays = (array.numpy() for array in record.values())
    return {name: _cast_array(name, values, types.get(name, values.dtype)) for name, values in zip(names, arrays)}
