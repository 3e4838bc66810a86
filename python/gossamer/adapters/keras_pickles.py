"""Pickles a Keras model by its attributes.

Keras pickles a model as its saved file. That fails for most subclasses, merges LoRA, and forgets some frozen layers.
"""

import enum
import io
import pickle
import sys
import types
from collections.abc import Callable
from typing import Any

import cloudpickle
import keras

from ..private_names import require

_KINDS = (keras.Operation, keras.Loss, keras.Metric, keras.Optimizer)
_EMPTY = types.CellType()
_TRACKING = "keras.src.utils.tracking"
_BY_ID = {keras.Function: "_nodes", keras.Layer: "_tracker.config _tracker.stored_ids",
          keras.Optimizer: "_trainable_variables _trainable_variables_indices _var_key"}
_CACHES = ("train_function", "test_function", "predict_function", "_eval_epoch_iterator")


def _is_keras(value: object) -> bool:
    module = type(value).__module__
    is_own = isinstance(value, _KINDS) or (module.startswith("keras.") and module != _TRACKING)
    # Enum members are left out: they are compared by identity, so they must not be rebuilt as copies.
    return is_own and hasattr(value, "__dict__") and not isinstance(value, (tuple, list, dict, set, enum.Enum))


def _is_shared_code(value: object) -> bool:
    """Returns whether a value is code that copies share. A closure over a part of the model is copied instead."""
    if isinstance(value, types.FunctionType):
        cells = [cell.cell_contents for cell in value.__closure__ or () if cell != _EMPTY]
        return not any(_is_keras(one.__self__ if isinstance(one, types.MethodType) else one) for one in cells)
    return isinstance(value, (type, types.ModuleType))


class _Pickler(cloudpickle.CloudPickler):
    """Pickles code and Keras objects as indices into `parts`, since a graph of layers is too deep for recursion."""

    def __init__(self, file: io.BytesIO) -> None:
        self.parts: list[Any] = []
        self._indices: dict[int, int] = {}
        super().__init__(file)

    def persistent_id(self, value: Any) -> int | None:
        if id(value) not in self._indices and (_is_shared_code(value) or _is_keras(value)):
            self._indices[id(value)] = len(self.parts)
            self.parts.append(value)
        return self._indices.get(id(value))

    def reducer_override(self, value: Any) -> Any:
        # Rebuilds Keras's tracked containers whole, since the default would call append() before they have a tracker.
        if type(value).__module__ == _TRACKING and isinstance(value, (list, dict, set)):
            return type(value), (dict(value) if isinstance(value, dict) else list(value),), vars(value)
        if keras.backend.backend() == "tensorflow" and value is sys.modules["tensorflow"].distribute.get_strategy():
            return sys.modules["tensorflow"].distribute.get_strategy, ()
        return super().reducer_override(value)


def _loaded(pickled: bytes, code: list[Any], addresses: dict[int, int]) -> Any:
    """Unpickles a model. `addresses` maps each object's index to its former id(); `code` has its class there."""
    parts = [object.__new__(one) if index in addresses else one for index, one in enumerate(code)]

    class Unpickler(pickle.Unpickler):
        def persistent_load(self, index: int) -> Any:
            return parts[index]
    unpickler = Unpickler(io.BytesIO(pickled))
    model = unpickler.load()
    for index in addresses:
        vars(parts[index]).update(unpickler.load())
    # Keras refers to its objects by id() in three places, which need the new ids.
    moved = {str(address): str(id(parts[index])) for index, address in addresses.items()}
    for part in (parts[index] for index in addresses):
        own = vars(part)
        if isinstance(part, keras.Function):
            own["_nodes"] = {moved[key.split("_")[0]] + key[key.index("_"):] for key in part._nodes}
        elif isinstance(part, keras.Optimizer):
            own["_trainable_variables_indices"] = {part._var_key(variable): index
                                                   for index, variable in enumerate(part._trainable_variables)}
        if tracker := own.get("_tracker"):
            tracker.stored_ids = {name: set(map(id, store)) for name, (_, store) in tracker.config.items()}
    return model


def _loaded_from_file(load: Callable[..., Any], saved: tuple[Any, ...], code: list[Any]) -> Any:
    own = {one.__name__: one for one in code if not getattr(one, "__module__", "keras.").startswith("keras.")}
    with keras.saving.custom_object_scope(own):
        return load(*saved)


def reduced(model: Any) -> tuple[Callable[..., Any], tuple[Any, ...]]:
    """Replaces model.__reduce__(). The arguments hold classes and functions, and no other part of the model."""
    stream, addresses, failure = io.BytesIO(), {}, None
    pickler = _Pickler(stream)
    pickler.dump(model)
    for index, part in enumerate(pickler.parts):  # the list grows during this loop
        if _is_keras(part):
            require(keras, part, " ".join(names for kind, names in _BY_ID.items() if isinstance(part, kind)))
            addresses[index] = id(part)
            try:
                pickler.dump({name: None if name in _CACHES else value for name, value in vars(part).items()})
            except Exception as error:  # such as for TensorFlow's lookup tables; Keras's own pickle is tried below
                failure = error
    code = [type(part) if index in addresses else part for index, part in enumerate(pickler.parts)]
    if failure is None:
        return _loaded, (stream.getvalue(), code, addresses)
    try:
        return _loaded_from_file, (*model.__reduce__(), code)
    except Exception:
        raise failure from None
