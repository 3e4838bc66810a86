"""The adapter for the linear and MLP estimators of scikit-learn."""

import copy
import numbers
import weakref
from collections.abc import Mapping
from typing import Any

import numpy as np

from ..errors import TensorError
from ..layout import Array, Layout
from ..log import warn_once
from . import Entries

_MODULES = ("sklearn.linear_model.", "sklearn.neural_network._multilayer_perceptron")
_LAYERS = ("coefs_", "intercepts_")
# Per estimator, its run's layout and its attributes at the first load, to notice and undo a change of classes_.
_first: weakref.WeakKeyDictionary[Any, tuple[Layout, dict[str, Any]]] = weakref.WeakKeyDictionary()
_NOT_LOADED: tuple[Any, dict[str, Any]] = None, {}
# Per MLP, its loss_curve_ at the last load. Another list there shows that fit() has discarded the loaded weights.
_curves: weakref.WeakKeyDictionary[Any, list[float]] = weakref.WeakKeyDictionary()


def _classes_of(attributes: Mapping[str, Any]) -> list[Any]:
    return [float(one) if isinstance(one, numbers.Real) else one
            for one in np.asarray(attributes.get("classes_", ())).tolist()]


def entries_of(estimator: Any) -> Entries:
    """Returns the estimator's weights as float64, since their own type follows each site's data."""
    kind, own = type(estimator).__name__, vars(estimator)
    if not any(base.__module__.startswith(_MODULES) for base in type(estimator).__mro__):
        raise TensorError(f"the model has type {kind}; expected a linear or MLP estimator, such as a pipeline's last "
                          "step")
    if own.get("average"):
        raise TensorError(f"{kind}(average={own['average']}) would ignore the loaded weights; expected average=False")
    if "coefs_" in own:
        found = {f"{name}.{index}": array for name in _LAYERS for index, array in enumerate(own[name])}
    elif "coef_" in own:
        names = ("coef_", "t_", "offset_", "intercept_") if own.get("fit_intercept", True) else ("coef_", "t_")
        found = {name: own[name] for name in names if name in own}
        if hasattr(estimator, "partial_fit"):
            found.setdefault("t_", 1)  # the number of steps, which sets the learning rate
    else:
        raise TensorError(f"the {kind} is not fitted, so its shapes are unknown; first call model.fit(x, y) on a few "
                          "made-up rows, with every class")
    entries: Entries = {name: (np.asarray(array, np.float64), "buffer" if name == "t_" else "parameter")
                        for name, array in found.items()}
    if "classes_" in own:  # declared as frozen, so that all sites must have the same classes
        entries["classes_"] = np.frombuffer(repr(_classes_of(own)).encode(), np.uint8), "frozen"
    return entries


def warning_of(estimator: Any) -> str | None:
    if "warm_start" in vars(estimator) and getattr(estimator, "solver", None) != "liblinear":
        return None
    return (f"{estimator!r} cannot start from the loaded weights, so each round averages the same local fits; one "
            "round is enough")


def before_write(estimator: Any, layout: Layout) -> None:
    run, attributes = _first.get(estimator, _NOT_LOADED)
    if run is not layout:
        _first[estimator] = layout, copy.deepcopy(vars(estimator))
    elif _classes_of(attributes) != _classes_of(vars(estimator)):
        vars(estimator).update(copy.deepcopy(attributes))


def before_read(estimator: Any, layout: Layout) -> None:
    run, attributes = _first.get(estimator, _NOT_LOADED)
    if run is not layout:
        return
    if estimator in _curves and _curves[estimator] is not estimator.loss_curve_:
        raise TensorError("fit() has discarded the loaded weights; set warm_start=True, or use partial_fit()")
    if _classes_of(attributes) != _classes_of(vars(estimator)):
        raise TensorError(f"classes_ = {estimator.classes_.tolist()} after fit(), {attributes['classes_'].tolist()} in "
                          "the run; use partial_fit(), or add a row of each class with sample_weight 0")
    columns, expected = (list(own.get("feature_names_in_", ())) for own in (vars(estimator), attributes))
    if columns and not expected:
        warn_once("the order of the clients' columns is not checked; fit the initial estimator on a data frame")
    elif columns and columns != expected:
        raise TensorError(f"the columns are {columns} after fit(), {expected} in the run; select them in that order")


def stored(estimator: Any, values: Mapping[str, Array]) -> Any:
    own = vars(estimator)
    for path, array in values.items():
        name, _, index = path.partition(".")
        if index:
            own[name][int(index)] = array.astype(own[name][int(index)].dtype)
        else:
            own[name] = array.astype(getattr(own.get(name), "dtype", float)) if array.ndim else float(array)
    # Without warm_start, fit() discards these weights. With it, an MLP's partial_fit() refuses data that lack a class.
    if "warm_start" in own and not ("coefs_" in own and "classes_" in own and hasattr(estimator, "partial_fit")):
        estimator.warm_start = True
    if "coefs_" in own:  # the moments and the best weights so far may be another client's
        own.pop("_optimizer", None)
        own.update(t_=0, loss_curve_=[], _no_improvement_count=0)
        _curves[estimator] = own["loss_curve_"]
        own.update({"best_validation_score_": -np.inf} if estimator.early_stopping else {"best_loss_": np.inf})
    return estimator
