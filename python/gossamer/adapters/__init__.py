"""Converts between host arrays and the models of frameworks.

The adapter of a kind of tensor has the three functions of arrays.py. The adapter of a kind of model has

    entries_of(model)        its tensors by name, each with its role, or None for the default
    stored(model, values)    the model with those host arrays that could not be written to the tensors themselves

and, if it needs them, warning_of(), before_read(), before_write() and copied().
"""

import copy
import fnmatch
import functools
import importlib
import re
import sys
from collections import OrderedDict
from collections.abc import Callable, Mapping, Sequence
from types import CellType, FunctionType, MethodType
from typing import Any, TypeAlias, TypeVar

import numpy as np

from ..errors import TensorError, UsageError
from ..layout import ROLES, TYPES, Array, Layout, Spec, float32_to_bfloat16, bfloat16_to_float32
from ..log import logger, warn_once
from . import arrays

Model = TypeVar("Model")
Entries: TypeAlias = dict[str, tuple[Any, str | None]]

EXTRA_STATE = "_extra_state"
_STATISTICS = ("running_mean", "running_var")
# Per framework: its module, model class and adapter. Keras comes first: its models may be PyTorch or NNX modules too.
_FRAMEWORKS = (("keras", "Layer", "keras_models"), ("torch.nn", "Module", "pytorch"),
               ("flax.nnx", "Module", "nnx_modules"), ("sklearn.base", "BaseEstimator", "estimators"))
_IMMUTABLE = ("nnx_modules", "estimators", "jax_trees", "lists")  # adapters that can write only through stored()
# The name parts that wrappers add, and those that get_peft_model_state_dict() leaves out.
_WRAPPERS = re.compile(r"^module\.|\b(_module|_orig_mod)\.")
_PEFT_PARTS = re.compile(r"\.modules_to_save\.\w+|(?<=\.lora_[AB])\.\w+(?=\.)|(?<=\.lora_magnitude_vector)\..+"
                         r"|\.default\b")


@functools.cache
def _import_adapter(name: str) -> Any:
    return importlib.import_module(f".{name}", __name__)


def is_instance_of(value: object, module: str, name: str) -> bool:
    """Returns whether `value` is a `module.name`, without importing: an unimported framework has no instances."""
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def _adapter_of(tensor: object) -> Any:
    if is_instance_of(tensor, "torch", "Tensor"):
        return _import_adapter("pytorch")
    return _import_adapter("keras_models") if is_instance_of(tensor, "keras", "Variable") else arrays


def _framework_of(model: object) -> str | None:
    return next((adapter for module, name, adapter in _FRAMEWORKS if is_instance_of(model, module, name)), None)


def _call_adapter_hook(function: str, model: object, *arguments: object) -> Any:
    """Calls a function of the model's adapter, or returns None if it has none."""
    found = getattr(_import_adapter(kind), function, None) if (kind := _framework_of(model)) else None
    return found(model, *arguments) if found else None


def _entries_of(model: Any) -> tuple[str, Entries]:
    """Returns the name of the model's adapter, and its entries."""
    if kind := _framework_of(model):
        return kind, _import_adapter(kind).entries_of(model)
    problem = f"the model has type {type(model).__name__}"
    if isinstance(model, Mapping):
        has_torch = False
        for name, value in model.items():
            is_numpy = isinstance(value, (np.ndarray, np.generic))
            if not isinstance(name, str) or not (is_numpy or is_instance_of(value, "torch", "Tensor")):
                problem = f"the model's entry {name!r} has type {type(value).__name__}"
                break
            has_torch = has_torch or not is_numpy
        else:
            ties = _import_adapter("pytorch").ties_of(model) if has_torch else ()
            return "dicts", {name: (tensor, None) for name, tensor in model.items() if name not in ties}
    if type(model) in (list, tuple) and model and all(isinstance(one, (np.ndarray, np.generic)) for one in model):
        return "lists", {str(index): (array, None) for index, array in enumerate(model)}
    if "jax" in sys.modules and (entries := _import_adapter("jax_trees").entries_of(model)):
        return "jax_trees", entries
    raise TensorError(f"{problem}; expected a model of PyTorch, Keras, Flax NNX or scikit-learn, a dict or list of "
                      "arrays, or a JAX tree")


def host_array(tensor: Any) -> Array:
    """Returns the tensor's values as a NumPy array, which may share its memory."""
    host: Array = _adapter_of(tensor).to_host(tensor)[0]
    return host


def numpy_of(values: Any, name: str = "the array") -> Array:
    """Returns a tensor of any framework, or nested lists, as a NumPy array, which may share its memory."""
    if is_instance_of(values, "numpy.ma", "MaskedArray"):
        raise TensorError(f"{name}: a masked array, which would lose its mask; use filled()")
    try:
        tensor = values if hasattr(values, "dtype") and hasattr(values, "shape") else np.asarray(values)
        if _adapter_of(tensor) is arrays:
            tensor = np.asarray(tensor)
            tensor = tensor.astype(tensor.dtype.newbyteorder("="), copy=False)
        type_name = _adapter_of(tensor).type_of(tensor)
    except (ValueError, TypeError):
        type_name = type(values).__name__
    if type_name not in TYPES:
        raise TensorError(f"{name}: type {type_name}; expected an array of numbers")
    return bfloat16_to_float32(host_array(tensor)) if type_name == "bfloat16" else host_array(tensor)


def _is_attention_mask(tensor: Any, type_name: str) -> bool:
    """Returns whether a buffer has both numbers and -inf, as an attention mask has. It could not be averaged."""
    host = host_array(tensor)
    values = bfloat16_to_float32(host) if type_name == "bfloat16" else host
    return bool(np.isneginf(values).any() and np.isfinite(values).any())


def ties_of(model: object) -> dict[str, str]:
    """Maps each alias of a tied PyTorch tensor to the name that the run uses."""
    kind, entries = _entries_of(model)
    if kind not in ("pytorch", "dicts") or "torch" not in sys.modules:
        return {}
    return {name: first for name, first in _import_adapter("pytorch").ties_of(model).items()
            if first in entries and name not in entries}


def describe(model: object, roles: Mapping[str, str] | None = None, has_clients: bool = False) -> Layout:
    """Returns the model's layout. `roles` maps patterns of names to roles, and the last match holds.

    Only a model that `has_clients` can have personal tensors.
    """
    tensors, given = _entries_of(model)[1], {}
    if warning := _call_adapter_hook("warning_of", model):
        logger.warning("%s", warning)
    known = (*ROLES, "personal") if has_clients else ROLES
    own_names = {name: name for name in tensors} | (ties := ties_of(model))
    for pattern, role in (roles or {}).items():
        if role not in known:
            raise UsageError(f"roles[{pattern!r}] = {role!r}; expected one of {', '.join(known)}")
        names = [own for name, own in own_names.items() if name == pattern or fnmatch.fnmatchcase(name, pattern)]
        if not names:
            raise UsageError(f"roles: {pattern!r} matches no tensor; the names are like {next(iter(tensors), '')!r}")
        given.update(dict.fromkeys(names, role))
    specs = []
    for name, (tensor, own) in tensors.items():
        type_name = _adapter_of(tensor).type_of(tensor)
        if type_name not in TYPES:
            raise TensorError(f"tensor {name}: type {type_name}; expected one of {', '.join(TYPES)}")
        if own is None:
            own = "parameter" if "float" in type_name and not name.endswith(_STATISTICS) else "buffer"
        elif own == "buffer" and "float" in type_name and _is_attention_mask(tensor, type_name):
            own = "frozen"
        specs.append(Spec(name, type_name, given.get(name, own), tuple(tensor.shape)))
    return Layout((spec for spec in specs if spec.role != "personal"),
                  ((spec, host_array(tensors[spec.name][0]).copy()) for spec in specs if spec.role == "personal"), ties)


def _map_to_run_names(tensors: Mapping[str, Any], layout: Layout) -> dict[str, str]:
    """Maps each name in a state dict to the run's name for that tensor, or to itself if the run has no other."""
    if layout.names.issuperset(tensors):
        return {name: name for name in tensors}
    # Sent tensors come last, so they win if two names collide.
    known = {_PEFT_PARTS.sub("", spec.name): spec.name for spec in (*layout.specs, *layout.sent)}
    known.update({_WRAPPERS.sub("", name): name for name in (*layout.ties, *layout.names)})
    names = {name: name if name in layout.names else known.get(_WRAPPERS.sub("", name), name) for name in tensors}
    return names if len(set(names.values())) == len(names) else {name: name for name in tensors}


def _index_by_run_names(model: object, layout: Layout) -> tuple[str, dict[str, Any], dict[str, str], dict[str, Any]]:
    """Returns the adapter's name and, by the run's names, the tensors, their own names, and copies of tied ones."""
    kind, entries = _entries_of(model)
    own = {name: key for key, name in _map_to_run_names(entries, layout).items()}
    tensors = {name: entries[key][0] for name, key in own.items()}
    copies = [name for name, first in layout.ties.items() if kind == "dicts" and name in own and first in own]
    return kind, tensors, own, {name: tensors.pop(name) for name in copies}


def _match_specs(tensors: Mapping[str, Any], layout: Layout, specs: Sequence[Spec]) -> list[tuple[Any, Any, bool]]:
    """Returns per spec its tensor, its adapter, and whether it is a float32 that stands for a bfloat16."""
    if not layout.names.issuperset(tensors):
        unknown = next(name for name in tensors if name not in layout.names)
        missing = next((spec.name for spec in specs if spec.name not in tensors), None)
        advice = f", which has {missing}" if missing else "; leave it out"
        if any("lora_" in name for name in tensors) and not any("lora_" in name for name in layout.names):
            advice += "; call get_peft_model() before the run, and give the trainer no peft_config"
        raise TensorError(f"tensor {unknown}: not in the run's model{advice}")
    for name in layout.frozen:
        tensor = tensors.get(name)
        if getattr(tensor, "trainable", False) or getattr(tensor, "requires_grad", False):
            freeze = "trainable = False" if hasattr(tensor, "trainable") else "requires_grad_(False)"
            raise TensorError(f"tensor {name}: trained here, frozen in the run; to train it in any round, start the "
                              f"run with roles={{{name!r}: 'parameter'}}, or else use {freeze}")
    matches = []
    for name, wanted, _, shape in specs:
        tensor = tensors.get(name)
        if tensor is None:
            raise TensorError(f"tensor {name} {list(shape)}: is in the run's model, and missing here")
        adapter = _adapter_of(tensor)
        found = adapter.type_of(tensor)
        if found != wanted and (found, wanted) != ("float32", "bfloat16"):
            raise TensorError(f"tensor {name}: type {found} here, {wanted} in the run")
        if tuple(tensor.shape) != shape:
            raise TensorError(f"tensor {name}: shape {list(tensor.shape)} here, {list(shape)} in the run")
        matches.append((tensor, adapter, found != wanted))
    return matches


def layout_of_smaller_model(model: object, layout: Layout) -> Layout | None:
    """Returns the layout with the shapes of the model's tensors that are smaller than the run's, if it has any."""
    tensors, specs = _index_by_run_names(model, layout)[1], []
    for spec in layout.specs:
        shape = tuple(getattr(tensors.get(spec.name), "shape", spec.shape))
        fits = len(shape) == len(spec.shape) and all(own <= full for own, full in zip(shape, spec.shape))
        specs.append(spec._replace(shape=shape) if fits else spec)
    return None if tuple(specs) == layout.specs else Layout(specs, ties=layout.ties)


def named_tensors(model: object) -> Mapping[str, Any]:
    """Returns the model's own tensors by name; for a Keras variable, the back end's tensor."""
    return {name: tensor.value if is_instance_of(tensor, "keras", "Variable") else tensor
            for name, (tensor, _) in _entries_of(model)[1].items()}


def tensors_by_run_name(model: object, layout: Layout) -> dict[str, Any]:
    return _index_by_run_names(model, layout)[1]


def match_tensors(tensors: Mapping[str, Any], layout: Layout) -> list[Any]:
    """Returns the tensor for each entry of layout.sent, and requires exactly its type and shape."""
    matches = _match_specs(tensors, layout, layout.sent)
    for spec, (_, _, is_wide) in zip(layout.sent, matches):
        if is_wide:
            raise TensorError(f"tensor {spec.name}: type float32 here, bfloat16 in the run")
    return [tensor for tensor, _, _ in matches]


def copied(model: Model, layout: Layout) -> Model:
    """Returns a deep copy of the model, frozen tensors included: they may change too, as when LoRA is merged."""
    other: Model | None = _call_adapter_hook("copied", model)
    return copy.deepcopy(model) if other is None else other


def rebind_functions(old: Any, copies: dict[int, Any]) -> Any:
    """Rebinds functions, which deepcopy() shares, to the `copies` of their variables, keyed by the originals' ids."""
    def rebind(*parts: Any) -> list[Any]:
        found = [copies[id(part)] if id(part) in copies else rebind_functions(part, copies) for part in parts]
        return found if any(one is not part for one, part in zip(found, parts)) else []

    kind, copies[id(old)] = type(old), old  # stops the recursion at cycles
    if kind in (list, tuple) and (new := rebind(*old)):
        copies[id(old)] = kind(new)
    elif kind in (dict, OrderedDict) and (new := rebind(*old.values())):
        copies[id(old)] = kind(zip(old, new))
    elif kind is CellType and old != CellType() and (new := rebind(old.cell_contents)):
        copies[id(old)] = kind(*new)
    elif kind is MethodType and (new := rebind(old.__func__, old.__self__)):
        copies[id(old)] = kind(*new)
    elif kind is functools.partial and (new := rebind(old.func, old.args, old.keywords)):
        copies[id(old)] = kind(new[0], *new[1], **new[2])
    elif kind is FunctionType:
        used = {name: new[0] for name in old.__code__.co_names
                if callable(one := old.__globals__.get(name)) and type(one) is not kind and (new := rebind(one))}
        if (new := rebind(*(parts := (old.__defaults__, old.__closure__, old.__kwdefaults__, vars(old))))) or used:
            other = copies[id(old)] = kind(old.__code__, old.__globals__ | used, None, *(new or parts)[:2])
            other.__kwdefaults__, other.__dict__ = (new or parts)[2:]
    # Rewraps the forward() that Accelerate's mixed precision has wrapped.
    elif kind.__name__ == "ConvertOutputsToFp32" and (new := rebind(old.__wrapped__)):
        copies[id(old)] = kind(*new)
    return copies[id(old)]


def _is_contiguous_and_aligned(array: Array) -> bool:
    return array.flags.c_contiguous and array.flags.aligned


def read(model: object, layout: Layout, with_frozen: bool = False) -> list[Array]:
    """Returns the model's host arrays, which may share its memory; with `with_frozen`, one per layout.specs."""
    _call_adapter_hook("before_read", model, layout)
    _, tensors, _, copies = _index_by_run_names(model, layout)
    for name, tensor in copies.items():
        if not np.array_equal(host_array(tensor), host_array(tensors[layout.ties[name]]), equal_nan=True):
            raise TensorError(f"tensor {name}: tied to {layout.ties[name]} in the run, and different here; tie them")
    hosts = []
    for tensor, adapter, is_wide in _match_specs(tensors, layout, layout.specs if with_frozen else layout.sent):
        host = adapter.to_host(tensor)[0]
        if not _is_contiguous_and_aligned(host):
            host = host.copy()
        if is_wide and (host.view(np.uint32) & 0xFFFF).any():
            warn_once("float32 values are rounded to the run's bfloat16, so a client's change of under 0.2% of a value "
                      "is lost; to keep it, start the run with a float32 model")
        hosts.append(float32_to_bfloat16(host) if is_wide else host)
    return hosts


def write(model: Model, layout: Layout, fill: Callable[[list[Array]], object]) -> Model:
    """Lets `fill` write host arrays, and returns the model with their values: itself, or a new tree or list."""
    _call_adapter_hook("before_write", model, layout)
    kind, tensors, own, copies = _index_by_run_names(model, layout)
    matches = _match_specs(tensors, layout, layout.sent)
    # Extra state is written through stored(), since get_extra_state() may return a copy.
    is_stored = [kind in _IMMUTABLE or (kind == "pytorch" and spec.name.endswith(EXTRA_STATE)) for spec in layout.sent]
    views: list[Array | None] = []
    seen = set()
    for (tensor, adapter, _), stores in zip(matches, is_stored):
        # An array that a dict has under two names is written in place only once, as it cannot hold both values.
        is_writable = not stores and getattr(tensor, "is_cpu", adapter is arrays) and id(tensor) not in seen
        seen.add(id(tensor))
        host, is_shared = adapter.to_host(tensor) if is_writable else (None, False)
        views.append(host if is_shared else None)
    hosts = [view if view is not None and not is_wide and _is_contiguous_and_aligned(view) else spec.empty()
             for spec, view, (_, _, is_wide) in zip(layout.sent, views, matches)]
    fill(hosts)

    replaced = {}
    for spec, view, host, (tensor, adapter, is_wide), stores in zip(layout.sent, views, hosts, matches, is_stored):
        if host is view:
            continue
        values = bfloat16_to_float32(host) if is_wide else host
        if view is not None:
            np.copyto(view, values)
        elif stores:
            replaced[own[spec.name]] = values
        elif (assigned := adapter.assign(tensor, values)) is not tensor:
            replaced[own[spec.name]] = assigned
    for name, tensor in copies.items():
        first = replaced.get(own[layout.ties[name]], tensors[layout.ties[name]])
        replaced[own[name]] = _adapter_of(tensor).assign(tensor, host_array(first).copy())
    return _store_values(kind, model, replaced)


def _store_values(kind: str, model: Any, values: Mapping[str, Array]) -> Any:
    if kind == "lists":
        return type(model)(arrays.assign(array, values[str(index)]) if str(index) in values else array
                           for index, array in enumerate(model))
    if kind != "dicts":
        return _import_adapter(kind).stored(model, values)
    if values:
        model.update(values)
    return model
