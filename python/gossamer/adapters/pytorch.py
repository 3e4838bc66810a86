"""The adapter for PyTorch tensors and modules. This file is imported only if the user has imported PyTorch."""

import copy
import pickle
import re
import sys
from collections.abc import Iterator, Mapping
from typing import Any

import cloudpickle
import numpy as np
import torch

from ..layout import TYPES, Array
from . import EXTRA_STATE, Entries, rebind_functions

_NAMES = {getattr(torch, name): name for name in TYPES if hasattr(torch, name)}
_PARALLEL = (torch.nn.DataParallel, torch.nn.parallel.DistributedDataParallel)
_SAVING = ("state_dict", "_save_to_state_dict", "get_extra_state")


def type_of(tensor: Any) -> str:
    if isinstance(tensor, torch.nn.parameter.UninitializedTensorMixin):
        return "uninitialized (call the lazy module once)"
    if tensor.is_meta:
        return "meta (without values)"
    if tensor.layout is not torch.strided:
        return str(tensor.layout)
    return _NAMES.get(tensor.dtype) or str(tensor.dtype)


def to_host(tensor: Any) -> tuple[Array, bool]:
    is_shared = tensor.is_cpu
    host = tensor.detach() if is_shared else tensor.detach().cpu()
    if host.dtype is torch.bfloat16:
        return host.view(torch.int16).numpy().view(np.uint16), is_shared
    return host.numpy(), is_shared


def assign(tensor: Any, values: Array) -> Any:
    bits = values.view(np.int16) if tensor.dtype is torch.bfloat16 else values
    tensor.detach().copy_(torch.from_numpy(bits).view(tensor.dtype))
    return tensor


def _wrapped_child_name(module: Any) -> str | None:
    """Returns the name of the wrapped child if the module is a wrapper such as DDP; otherwise None."""
    opacus = sys.modules.get("opacus.grad_sample.gsm_base")
    if isinstance(module, _PARALLEL) or type(module).__module__ == "opacus.distributed":
        return "module"
    if opacus is not None and isinstance(module, opacus.AbstractGradSampleModule):
        return "_module"
    return "_orig_mod" if "_orig_mod" in module._modules else None  # torch.compile


def _walk_modules(module: Any, prefix: str = "", path: str = "") -> Iterator[tuple[Any, str, str]]:
    """Yields each module with its prefix, without and with the names of wrappers."""
    while inner := _wrapped_child_name(module):
        module, path = module._modules[inner], f"{path}{inner}."
    yield module, prefix, path
    for name, child in module._modules.items():
        if child is not None:
            yield from _walk_modules(child, f"{prefix}{name}.", f"{path}{name}.")


def _tie_key(tensor: Any) -> object:
    has_memory = isinstance(tensor, torch.Tensor) and type_of(tensor) in TYPES and tensor.numel() > 0
    return (tensor.device, tensor.data_ptr(), tensor.shape, tensor.stride()) if has_memory else id(tensor)


def _customized_state_dict(module: Any, modules: list[tuple[Any, str, str]]) -> dict[str, Any]:
    """Returns state_dict() without wrappers' prefixes, or nothing if no module changes how it is made."""
    kinds = {type(one) for one, _, _ in modules if not isinstance(one, torch.jit.ScriptModule)}
    if not (any(one._state_dict_hooks for one, _, _ in modules if type(one) in kinds)
            or any(getattr(kind, name) is not getattr(torch.nn.Module, name) for kind in kinds for name in _SAVING)):
        return {}
    try:
        state = module.state_dict(keep_vars=True)
    except TypeError:  # an override without that argument
        state = module.state_dict()
    prefixes = {path: prefix for _, prefix, path in modules}

    def strip_wrappers(name: str) -> str:
        ends = [0, *(dot.end() for dot in re.finditer(r"\.", name))]
        end = max((end for end in ends if name[:end] in prefixes), default=0)
        return prefixes.get(name[:end], "") + name[end:]
    return {strip_wrappers(name): value for name, value in state.items()}


def _split_state_dict(module: Any) -> tuple[Entries, dict[str, Any]]:
    """Returns the parameters and persistent buffers, and the other entries of state_dict(), which may be copies."""
    modules = list(_walk_modules(module))
    state = _customized_state_dict(module, modules)
    names: dict[object, list[str]] = {}
    for name, value in state.items():
        names.setdefault(_tie_key(value), []).append(name)
    first: dict[int, tuple[str, tuple[Any, str | None]]] = {}
    for one, prefix, _ in modules:
        found = [(name, tensor, "parameter" if tensor.requires_grad else "frozen")
                 for name, tensor in one._parameters.items() if tensor is not None]
        found += [(name, tensor, "buffer") for name, tensor in one._buffers.items()
                  if tensor is not None and name not in one._non_persistent_buffers_set]
        for name, tensor, role in found:
            saved = names.get(_tie_key(tensor), []) if names else []
            name = saved[0] if saved and prefix + name not in saved else prefix + name
            first.setdefault(id(tensor), (name, (tensor, role)))
            for known in (name, *saved):
                state.pop(known, None)
    return dict(first.values()), state


def tensors_of(module: Any) -> dict[str, Any]:
    """Returns parameters and persistent buffers. A tied tensor has its first name only."""
    return {name: tensor for name, (tensor, _) in _split_state_dict(module)[0].items()}


def roles_of(module: Any) -> dict[str, Any]:
    return {name: role for name, (_, role) in _split_state_dict(module)[0].items()}


def _can_be_averaged(name: str, value: Any) -> bool:
    """Returns whether a state_dict entry is extra state that can be averaged; uint8 is usually a pickle."""
    return name.endswith(EXTRA_STATE) and isinstance(value, torch.Tensor) and value.dtype is not torch.uint8


def entries_of(module: Any) -> Entries:
    entries, others = _split_state_dict(module)
    return entries | {name: (value, "buffer") for name, value in others.items() if _can_be_averaged(name, value)}


def warning_of(module: Any) -> str | None:
    names = [name for name, value in _split_state_dict(module)[1].items() if not _can_be_averaged(name, value)]
    return (f"state_dict() has {', '.join(names[:3])}{', ...' * (len(names) > 3)}, which the run and its model file "
            "leave out; only parameters, buffers and extra state that is one tensor are averaged") if names else None


def stored(module: Any, values: Mapping[str, Array]) -> Any:
    for one, prefix, _ in _walk_modules(module) if values else ():
        if prefix + EXTRA_STATE in values:
            one.set_extra_state(assign(torch.empty_like(one.get_extra_state()), values[prefix + EXTRA_STATE]))
    return module


def copied(module: Any) -> Any:
    copies: dict[int, Any] = {}
    try:
        other = copy.deepcopy(module, copies)
    except RuntimeError:  # deepcopy() refuses a module that keeps a computed tensor, as weight_norm does
        return pickle.loads(cloudpickle.dumps(module))
    for one in other.modules():
        vars(one).update(rebind_functions(vars(one), copies))
    for source, target in zip(module.parameters(), other.parameters()):
        for name, value in vars(source).items():  # deepcopy() drops these attributes, which Opacus's hooks need
            if isinstance(value, int | None):
                vars(target).setdefault(name, value)
    return other


def ties_of(model: Any) -> dict[str, str]:
    """Maps each later name of a tied tensor, in a module or state_dict, to its first name."""
    tensors = model if isinstance(model, Mapping) else {
        prefix + name: tensor for one, prefix, _ in _walk_modules(model)
        for name, tensor in (*one._parameters.items(), *one._buffers.items()) if tensor is not None}
    first: dict[object, str] = {}
    names = {name: first.setdefault(_tie_key(tensor), name) for name, tensor in tensors.items()
             if tensors is not model or isinstance(_tie_key(tensor), tuple)}
    return {name: own for name, own in names.items() if name != own}
