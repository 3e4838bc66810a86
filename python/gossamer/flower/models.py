"""A model as Flower sends it: every entry of a state_dict, or a list of arrays."""

import fnmatch
import itertools
from collections.abc import Callable, Mapping
from typing import Any, TypeAlias

import numpy as np
from flwr.common import Array as FlowerArray
from flwr.common import Parameters, parameters_to_ndarrays

from .. import adapters
from ..errors import TensorError, UsageError
from ..layout import Array, Layout
from ..log import logger
from ..run_kind import is_private_run

Settings: TypeAlias = Callable[[], Mapping[str, Any]]

_PLAIN_MEAN = {"compression.up": "none", "compression.down": "none", "server.optimizer": "sgd", "server.lr": 1,
               "algorithm.name": "fedavg", "sync.mode": "bsp", "privacy.mechanism": "none"}


def _copy_array(name: str, value: Any) -> Array:
    if isinstance(value, FlowerArray):
        return value.numpy()
    if isinstance(value, (np.ndarray, np.generic)):
        return np.array(value)
    try:
        return FlowerArray(value).numpy()
    except TypeError:
        kind = getattr(value, "dtype", type(value).__name__)
        raise TensorError(f"tensor {name}: Flower cannot send a {kind}; expected a type that NumPy has") from None


def copy_model(model: Any) -> dict[str, Array]:
    """Returns a copy of the model. The arrays of a list are named "0", "1" and so on, as in an ArrayRecord."""
    if hasattr(model, "state_dict"):
        model = model.state_dict()
    elif isinstance(model, Parameters):
        model = parameters_to_ndarrays(model)
    if isinstance(model, (list, tuple)):
        model = {str(index): array for index, array in enumerate(model)}
    if not isinstance(model, Mapping):
        raise TensorError(f"the model has type {type(model).__name__}; "
                          "expected a PyTorch module, a state_dict, an ArrayRecord, or a list or dict of arrays")
    return {name: _copy_array(name, value) for name, value in model.items()}


def _batch_norm_statistic_indices(arrays: list[Array]) -> list[int]:
    """Returns the places of batch norms' means and variances in a list.

    PyTorch has a counter behind them. Keras lists scale, shift, mean and variance; the shift, which is not positive
    throughout, tells them from the scales of other norms.
    """
    places: list[int] = []
    end = 0
    for (shape, kind), group in itertools.groupby(arrays, lambda array: (array.shape, array.dtype.kind)):
        vectors = list(group)
        end += len(vectors)
        if len(shape) != 1 or kind != "f" or len(vectors) < 2 or np.any(vectors[-1] < 0):
            continue
        has_counter = end < len(arrays) and arrays[end].shape == () and arrays[end].dtype.kind == "i"
        if has_counter or (len(vectors) >= 4 and np.all(vectors[-1] > 0) and np.any(vectors[-3] <= 0)):
            places += [end - 2, end - 1]
    return places


def _warn_of_batch_norm_statistics(arrays: dict[str, Array], roles: Mapping[str, str], settings: Settings) -> None:
    """Warns of batch norm statistics. Roles fix a checkpoint's order, so a guess from values must not set them."""
    names = [str(place) for place in _batch_norm_statistic_indices(list(arrays.values()))
             if not any(fnmatch.fnmatchcase(str(place), pattern) for pattern in roles)]
    config = settings() if names else _PLAIN_MEAN
    if key := next((key for key, plain in _PLAIN_MEAN.items() if config[key] != plain), None):
        logger.warning("%s = %s can make variances negative, and the list seems to have batch norm's statistics; "
                       "start the run with roles=%s", key, config[key], dict.fromkeys(names, "buffer"))


def roles_of(model: Any, arrays: dict[str, Array], roles: Mapping[str, str] | None,
             settings: Settings | None) -> dict[str, str]:
    """Returns a module's buffers, its frozen parameters if the run is private, and the given roles.

    A site has no `settings` yet. It adopts the server's role for each tensor that travels.
    """
    own: dict[str, str] = {}
    given = dict(roles or {})
    if hasattr(model, "named_buffers"):
        own = {name: "buffer" for name, _ in model.named_buffers() if name in arrays}
        fixed = {id(tensor) for tensor in model.parameters() if not tensor.requires_grad}
        if fixed and (settings is None or is_private_run(settings())):
            own |= {name: "frozen" for name, tensor in model.state_dict(keep_vars=True).items() if id(tensor) in fixed}
    elif settings is not None and list(arrays) == indices_as_names(len(arrays)):
        _warn_of_batch_norm_statistics(arrays, given, settings)
    # The last match wins, so given names are removed first, or they would keep their earlier position.
    return {name: role for name, role in own.items() if name not in given} | given


def frozen_arrays(arrays: dict[str, Array], roles: Mapping[str, str]) -> dict[str, Array]:
    return {name: arrays[name] for name in adapters.describe(arrays, roles).frozen}


def indices_as_names(count: int) -> list[str]:
    return [str(index) for index in range(count)]


def ordered_names(layout: Layout, by_position: bool) -> list[str]:
    """Returns the names in the model's order, for a site that was given no model. A run lists its buffers last."""
    names = [spec.name for spec in layout.sent]
    if set(names) == set(numbers := indices_as_names(len(names))):
        return numbers
    if by_position and any(spec.role == "buffer" for spec in layout.sent):
        raise UsageError("the client takes its arrays by position, and the run does not tell where its buffers belong; "
                         "give gossamer.flower.run() the model")
    return names
