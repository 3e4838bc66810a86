"""A model as Flower sends it: every entry of a state_dict, or a list of arrays."""

from collections.abc import Mapping
from typing import Any

import numpy as np
from flwr.app import Array as FlowerArray
from flwr.common import Parameters, parameters_to_ndarrays

from ..errors import TensorError, UsageError
from ..layout import Array, Layout


def _copied(name: str, value: Any) -> Array:
    if isinstance(value, FlowerArray):
        return value.numpy()
    if isinstance(value, (np.ndarray, np.generic)):
        return np.array(value)
    try:
        return FlowerArray(value).numpy()
    except TypeError:
        kind = getattr(value, "dtype", type(value).__name__)
        raise TensorError(f"tensor {name}: Flower cannot send a {kind}; expected a type that NumPy has") from None


def arrays_of(model: Any) -> dict[str, Array]:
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
    return {name: _copied(name, value) for name, value in model.items()}


def roles_of(model: Any, roles: Mapping[str, str] | None) -> dict[str, str]:
    """Returns a module's buffers and the given roles."""
    if "frozen" in (roles or {}).values():
        raise UsageError("roles: 'frozen' tensors would not reach the app; leave them out of the model instead")
    buffers = {}
    if hasattr(model, "named_buffers"):
        names = model.state_dict().keys()
        buffers = {name: "buffer" for name, _ in model.named_buffers() if name in names}
    return buffers | dict(roles or {})


def positions(count: int) -> list[str]:
    return [str(index) for index in range(count)]


def order_of(layout: Layout, by_position: bool) -> list[str]:
    """Returns the names in the model's order, for a site that was given no model. A run lists its buffers last."""
    names = [spec.name for spec in layout.sent]
    if set(names) == set(numbers := positions(len(names))):
        return numbers
    if by_position and any(spec.role == "buffer" for spec in layout.sent):
        raise UsageError("the client takes its arrays by position, and the run does not tell where its buffers belong; "
                         "give gossamer.flower.run() the model")
    return names
