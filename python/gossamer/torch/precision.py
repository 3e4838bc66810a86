"""Keeps a caller's autocast and TF32 away from arithmetic that needs all bits of float32."""

import contextlib
from collections.abc import Iterator
from typing import Any

import torch


def autocast_type(device: torch.device) -> torch.dtype | None:
    """Returns autocast's dtype on this device, or None if autocast is off."""
    if hasattr(torch, "get_autocast_dtype"):
        return torch.get_autocast_dtype(device.type) if torch.is_autocast_enabled(device.type) else None
    if device.type == "cpu":
        return torch.get_autocast_cpu_dtype() if torch.is_autocast_cpu_enabled() else None
    return torch.get_autocast_gpu_dtype() if device.type == "cuda" and torch.is_autocast_enabled() else None


def autocast(device: torch.device, dtype: torch.dtype | None) -> Any:
    """Returns a context with this type of autocast, or without autocast."""
    torch.clear_autocast_cache()  # cached casts of the weights would outlive an optimizer's step
    if dtype == autocast_type(device):
        return contextlib.nullcontext()
    return torch.autocast(device.type, dtype, enabled=dtype is not None)


def _restore_precision(operator: Any, precision: str) -> None:
    for value in ("none", precision):  # "none" first, so that an inherited value stays inherited
        if operator.fp32_precision != precision:
            operator.fp32_precision = value


@contextlib.contextmanager
def full_precision(device: torch.device) -> Iterator[None]:
    """Switches off autocast in this thread, and products of float32 with fewer bits in the whole process."""
    backends: Any = torch.backends
    operators = [backends.cuda.matmul, backends.cudnn.conv, backends.cudnn.rnn, backends.mkldnn.matmul,
                 backends.mkldnn.conv, backends.mkldnn.rnn] if hasattr(backends, "fp32_precision") else []
    with contextlib.ExitStack() as stack, autocast(device, None):
        stack.callback(torch.clear_autocast_cache)
        for operator in operators:
            stack.callback(_restore_precision, operator, operator.fp32_precision)
        # PyTorch's older switches must agree with these. Reading one fails if the caller has used the newer ones.
        with contextlib.suppress(RuntimeError):
            stack.callback(torch.set_float32_matmul_precision, torch.get_float32_matmul_precision())
            torch.set_float32_matmul_precision("highest")
        with contextlib.suppress(RuntimeError):
            stack.callback(setattr, backends.cudnn, "allow_tf32", backends.cudnn.allow_tf32)
            backends.cudnn.allow_tf32 = False
        for operator in operators:
            operator.fp32_precision = "ieee"
        yield
