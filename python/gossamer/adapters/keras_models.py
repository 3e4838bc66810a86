"""The adapter for Keras 3 variables and models, on any back end. Imported only if the user has imported Keras."""

import re
from collections.abc import Mapping
from typing import Any

import keras
import numpy as np

from ..errors import TensorError
from ..layout import Array
from ..private_names import require
from . import Entries, arrays
from .keras_pickles import reduced


def type_of(variable: Any) -> str:
    return str(variable.dtype)


def to_host(variable: Any) -> tuple[Array, bool]:
    values = np.asarray(keras.ops.convert_to_numpy(variable.value))
    return arrays.to_host(values.astype(variable.dtype, copy=False))[0], False


def assign(variable: Any, values: Array) -> Any:
    variable.assign(values.view(variable.dtype))
    return variable


def entries_of(model: Any) -> Entries:
    """Returns the weights, named by position in model.weights, since layer names depend on models built earlier."""
    require(keras, model, "_flatten_layers _non_trainable_variables _trainable_variables")
    if not model.weights:
        raise TensorError("the Keras model has no weights; call it once, or begin it with keras.Input(shape)")
    layers, trained = model._flatten_layers(), set(map(id, model.trainable_weights))
    owners = {id(weight): layer for layer in layers
              for weight in (*layer._trainable_variables, *layer._non_trainable_variables)}
    states = {id(weight) for layer in layers if layer.trainable for weight in layer._non_trainable_variables}
    entries: Entries = {}
    for index, weight in enumerate(model.weights):
        name = re.sub(r"_\d+", "", f"{owners[id(weight)].name}.{weight.name}")
        role = "parameter" if id(weight) in trained else "buffer" if id(weight) in states else "frozen"
        entries[f"{index:04}.{name}"] = weight, role
    for layer in layers:
        if isinstance(layer, keras.layers.TorchModuleWrapper):  # Keras tracks only the module's parameters
            for name, tensor in layer.module.named_buffers():
                entries[f"{len(entries):04}.{name}"] = tensor, "buffer"
    return entries


def stored(model: Any, values: Mapping[str, Array]) -> Any:
    for layer in model._flatten_layers():
        if isinstance(layer, keras.layers.Normalization):  # this layer computes with copies of its weights
            layer.finalize_state()
    return model


def copied(model: Any) -> Any:
    load, arguments = reduced(model)
    return load(*arguments)
