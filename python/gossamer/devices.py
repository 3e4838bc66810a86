"""The GPUs and other accelerators of the frameworks that the script has imported."""

import functools
import glob
import io
import os
import pickle
import sys
from typing import Any

from .log import logger


@functools.cache
def _is_available(module: Any) -> bool:
    return module.is_available()


def of_torch() -> dict[str, Any]:
    """Returns the module of each available kind of accelerator, such as torch.cuda, by its name."""
    if not (torch := sys.modules.get("torch")):
        return {}
    own = getattr(torch._C, "_get_privateuse1_backend_name", str)()
    modules = {kind: vars(torch).get(kind) for kind in ("cuda", "xpu", "mtia", own)}
    return {kind: module for kind, module in modules.items() if module and _is_available(module)}


def is_device_initialized(module: Any) -> bool:
    return not hasattr(module, "is_initialized") or module.is_initialized()


def _jax_has_accelerator() -> bool:
    """Returns whether JAX already uses an accelerator, without starting JAX, which would take device memory."""
    bridge = sys.modules.get("jax._src.xla_bridge")
    return bridge is not None and bridge.backends_are_initialized() and bridge.default_backend() != "cpu"


def has_accelerator() -> bool:
    tensorflow = sys.modules.get("tensorflow")
    return bool(of_torch() or _jax_has_accelerator() or (tensorflow and tensorflow.config.list_physical_devices("GPU")))


def visible_gpus() -> list[str]:
    """Returns this process's GPUs as CUDA_VISIBLE_DEVICES names them."""
    if (names := os.environ.get("CUDA_VISIBLE_DEVICES")) is not None:
        return [name.strip() for name in names.split(",") if name.strip() not in ("", "-1")]
    torch = sys.modules.get("torch")
    count = (torch.cuda.device_count() if torch else 0) or len(glob.glob("/dev/nvidia[0-9]*"))
    return [str(index) for index in range(count)]


def device_fault() -> str:
    """Returns why a device in use cannot compute, or "". After a device-side assert it never will in this process."""
    try:
        for kind, module in of_torch().items():
            for index in range(module.device_count() if is_device_initialized(module) else 0):
                if not hasattr(module, "memory_reserved") or module.memory_reserved(index):
                    sys.modules["torch"].ones(1, device=f"{kind}:{index}").item()
        if _jax_has_accelerator():
            sys.modules["jax"].numpy.ones(1).block_until_ready()
    except RuntimeError as error:
        if "out of memory" not in str(error).lower():  # running out of memory is temporary
            return ": ".join([type(error).__name__, *str(error).splitlines()[:1]])
    return ""


def storage_of(tensor: Any) -> Any:
    return tensor.untyped_storage() if hasattr(tensor, "untyped_storage") else tensor.storage().untyped()


def torch_storage(data: bytes) -> Any:
    """Unpickles a storage onto its device, or onto the CPU if this machine lacks that device."""
    import torch

    def on_cpu_if_missing(storage: Any, location: str) -> Any:
        kind, _, index = location.partition(":")
        module = of_torch().get(kind)
        return None if module and int(index or 0) < module.device_count() else storage

    try:
        return torch.storage._load_from_bytes(data)
    except RuntimeError:
        return torch.load(io.BytesIO(data), on_cpu_if_missing, weights_only=False)


def _jax_device(platform: str, number: int) -> Any:
    import jax
    for device in jax.devices(platform):
        if device.id == number:
            return device
    raise RuntimeError(f"JAX has no device {platform}:{number} in this process")


def _jax_array(rebuild: Any, arguments: tuple[Any, ...], sharding: bytes) -> Any:
    import jax
    try:
        placement = pickle.loads(sharding)
    except RuntimeError as error:
        logger.warning("%s; an array goes to the default device", error)
        placement = None
    return jax.device_put(rebuild(*arguments), placement)


class _ShardingPickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        return reduce_jax_array(value)


def reduce_jax_array(value: Any) -> Any:
    """A pickler's reducer_override that keeps shardings. JAX's own pickle puts each array on the default device."""
    if not (jax := sys.modules.get("jax")):
        return NotImplemented
    if isinstance(value, jax.Device):
        return _jax_device, (value.platform, value.id)
    # Skips arrays of random keys (extended dtypes): JAX pickles them as arrays of integers, which pass through here.
    if isinstance(value, jax.Array) and not jax.dtypes.issubdtype(value.dtype, jax.dtypes.extended) and value.committed:
        _ShardingPickler(sharding := io.BytesIO(), 5).dump(value.sharding)
        return _jax_array, (*value.__reduce__(), sharding.getvalue())
    return NotImplemented
