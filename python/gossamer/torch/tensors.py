"""A module's tensors and gradients as the library reads and writes them."""

import zlib
from collections.abc import Iterable
from typing import Any

import torch

from .. import adapters
from ..errors import TensorError, UsageError
from ..layout import Layout


class Hosts:
    """Dense host memory for tensors, some of which may be None: their own if possible, or else a copy."""

    def __init__(self, tensors: Iterable[Any]) -> None:
        self._copies = []
        self.addresses: list[int | None] = []
        for tensor in tensors:
            host = tensor
            if tensor is not None and not (tensor.is_cpu and tensor.is_contiguous()):
                host = tensor.detach().cpu().contiguous()
                self._copies.append((tensor, host))
            self.addresses.append(None if host is None else host.data_ptr())

    def write_back(self) -> None:
        for tensor, host in self._copies:
            tensor.detach().copy_(host)


def tensors_of(net: Any, layout: Layout) -> list[Any]:
    """Returns one tensor per entry of layout.sent. A module may replace its buffers, so this is for one step."""
    named = adapters.named(net)
    for name in layout.frozen:
        if getattr(named.get(name), "requires_grad", False):
            raise TensorError(f"tensor {name}: was frozen when data_parallel() was called; to train it later, pass "
                              f"roles={{{name!r}: 'parameter'}}")
    return adapters.matched(named, layout)


def gradients_of(tensors: list[Any], layout: Layout) -> list[Any]:
    gradients = [tensor.grad if spec.role == "parameter" else None for spec, tensor in zip(layout.sent, tensors)]
    for spec, tensor, gradient in zip(layout.sent, tensors, gradients):
        if gradient is None:
            continue
        if gradient.layout is not torch.strided:
            raise TensorError(f"the gradient of {spec.name} is sparse; expected a dense one, as with sparse=False")
        if gradient.dtype is not tensor.dtype or gradient.shape != tensor.shape:
            raise TensorError(f"the gradient of {spec.name} is {gradient.dtype} {list(gradient.shape)}; expected "
                              f"{tensor.dtype} {list(tensor.shape)}")
    return gradients


def terms_of(net: Any, optimizer: Any) -> str:
    """Returns the optimizer's class and parameters. Its state travels by their order."""
    names = {id(tensor): name for name, tensor in adapters.named(net).items()}
    lines = [f"the optimizer = {type(optimizer).__name__}"]
    for index, group in enumerate(optimizer.param_groups):
        for tensor in group["params"]:
            if id(tensor) not in names:
                raise UsageError(f"param_groups[{index}] has a tensor {list(tensor.shape)} that is not the module's; "
                                 "pass a module that has all, such as torch.nn.ModuleList([net, criterion])")
        listed = "\n".join(names[id(tensor)] for tensor in group["params"])
        lines.append(f"param_groups[{index}] = {len(group['params'])} tensors (names {zlib.crc32(listed.encode()):x})")
    return "\n".join(lines)
