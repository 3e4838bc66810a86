"""Dense host memory for tensors, with one transfer per device and type."""

import ctypes
from collections.abc import Sequence
from typing import Any

import torch

from ..library import copied


class StagedTensors:
    """Contiguous host addresses for tensors, which may be None: their own memory if possible, or else a copy."""

    def __init__(self, tensors: Sequence[Any], reads: bool = True, separately: bool = False) -> None:
        """Stages the tensors. Without `reads` the copies are left uninitialized.

        If they are staged `separately`, a device needs no room for all of them once more.
        """
        self._tensors = tensors
        self.addresses: list[int | None] = [None] * len(tensors)
        groups: dict[tuple[Any, Any, int], list[int]] = {}
        for index, tensor in enumerate(tensors):
            if tensor is not None and tensor.is_cpu and tensor.is_contiguous():
                self.addresses[index] = tensor.data_ptr()
            elif tensor is not None:
                groups.setdefault((tensor.device, tensor.dtype, index if separately else 0), []).append(index)
        self._copies = []
        for (_, dtype, _), indices in groups.items():
            parts = [tensors[index].data for index in indices]
            sizes = [part.numel() for part in parts]
            flat = (torch.cat([part.reshape(-1) for part in parts]).cpu() if reads
                    else torch.empty(sum(sizes), dtype=dtype, device="cpu"))
            for index, host in zip(indices, flat.split(sizes)):
                self.addresses[index] = host.data_ptr()
            self._copies.append((flat, parts, sizes))

    def write_back(self) -> None:
        for flat, parts, sizes in self._copies:
            for part, values in zip(parts, flat.to(parts[0].device).split(sizes)):
                part.copy_(values.view(part.shape))


def bytes_of(tensors: Sequence[Any]) -> bytes:
    staged = StagedTensors(tensors)
    return b"".join(copied(address, _byte_count(tensor)) for tensor, address in zip(tensors, staged.addresses))


def assign_bytes(tensors: Sequence[Any], data: bytes) -> None:
    """Writes bytes from bytes_of() into the tensors. Autograd does not notice the change."""
    staged, begin = StagedTensors(tensors, reads=False), 0
    for tensor, address in zip(tensors, staged.addresses):
        part = data[begin:begin + _byte_count(tensor)]
        if address:
            ctypes.memmove(address, part, len(part))
        begin += len(part)
    staged.write_back()


def _byte_count(tensor: Any) -> int:
    return int(tensor.numel() * tensor.element_size())
