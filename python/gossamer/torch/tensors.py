"""A module's tensors and gradients as the library reads and writes them."""

import contextlib
import zlib
from collections.abc import Iterable, Iterator
from typing import Any

import torch

from .. import adapters
from ..errors import NumberError, TensorError, UsageError
from ..layout import Layout
from .staging import Staged


class Hosts:
    """Stages each tensor by itself, so that a device needs no room for a second model."""

    def __init__(self, tensors: Iterable[Any], reads: bool = True) -> None:
        self._parts = [Staged([tensor], reads) for tensor in tensors]
        self.addresses = [part.addresses[0] for part in self._parts]

    def write_back(self) -> None:
        for part in self._parts:
            part.write_back()


@contextlib.contextmanager
def naming_buffers(layout: Layout) -> Iterator[None]:
    """Adds the remedy to the error of a buffer that cannot be averaged."""
    try:
        yield
    except NumberError as error:
        names = [spec.name for spec in layout.sent if spec.role == "buffer"]
        if not str(error).startswith(tuple(f"tensor {name}{end}" for name in names for end in " :")):
            raise
        raise NumberError(f"{error}; gossamer.torch.DistributedDataParallel takes buffers of any value") from None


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
