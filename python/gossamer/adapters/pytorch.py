"""PyTorch's tensors and modules. This file is imported only if the user has imported PyTorch."""

from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np
import torch

from ..layout import TYPES, Array

_NAMES = {getattr(torch, name): name for name in TYPES if hasattr(torch, name)}
_PARALLEL = (torch.nn.DataParallel, torch.nn.parallel.DistributedDataParallel)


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


def _walk(module: Any, prefix: str) -> Iterator[tuple[str, Any, bool]]:
    """Yields the names of state_dict() without wrappers' prefixes. state_dict() itself may return copies."""
    while True:
        if isinstance(module, _PARALLEL):
            module = module.module
        elif "_orig_mod" in module._modules:  # torch.compile
            module = module._orig_mod
        else:
            break
    for name, tensor in module._parameters.items():
        if tensor is not None:
            yield prefix + name, tensor, False
    for name, tensor in module._buffers.items():
        if tensor is not None and name not in module._non_persistent_buffers_set:
            yield prefix + name, tensor, True
    for name, child in module._modules.items():
        if child is not None:
            yield from _walk(child, f"{prefix}{name}.")


def tensors_of(module: Any) -> dict[str, Any]:
    """Returns parameters and persistent buffers. A tied tensor has its first name only."""
    first: dict[int, tuple[str, Any]] = {}
    for name, tensor, _ in _walk(module, ""):
        first.setdefault(id(tensor), (name, tensor))
    return dict(first.values())


def roles_of(module: Any) -> dict[str, str]:
    return {name: "buffer" if is_buffer else "parameter" if tensor.requires_grad else "frozen"
            for name, tensor, is_buffer in _walk(module, "")}


def without_ties(tensors: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a state_dict without the later names of tied tensors, as tensors_of() does for its module."""
    first: dict[object, tuple[str, Any]] = {}
    for name, tensor in tensors.items():
        has_memory = isinstance(tensor, torch.Tensor) and type_of(tensor) in TYPES and tensor.numel() > 0
        key = (tensor.device, tensor.data_ptr(), tensor.shape, tensor.stride()) if has_memory else name
        first.setdefault(key, (name, tensor))
    return dict(first.values())
