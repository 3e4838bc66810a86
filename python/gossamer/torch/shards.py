"""Modules that PyTorch distributes within a machine, and states with their DTensors."""

import copy
import sys
from collections.abc import Callable
from typing import Any

import torch
from torch import distributed

from ..errors import UsageError
from ..private_names import require
from . import states

_MARK = "shard of a DTensor"


def _is_instance(value: Any, package: str, name: str) -> bool:
    """Returns whether `value` is of a class of torch.distributed, without importing it: old versions lack it."""
    return isinstance(value, getattr(sys.modules.get(f"torch.distributed.{package}"), name, ()))


def is_sharded(value: Any) -> bool:
    return _is_instance(value, "tensor", "DTensor") or _is_instance(value, "_tensor", "DTensor")


def local(tensor: Any) -> Any:
    """Returns this rank's part, in the tensor's own memory."""
    return (tensor._local_tensor if is_sharded(tensor) else tensor).data


def reshard(module: Any) -> None:
    """Frees the whole parameters that FSDP2 may keep after a forward pass, which hide the shards and go stale."""
    for part in module.modules():
        if _is_instance(part, "fsdp", "FSDPModule"):
            part.reshard()


def ranks_of(group: Any) -> list[int]:
    return sorted(distributed.distributed_c10d._pg_group_ranks[group])


def inner_process_group(module: Any) -> Any:
    """Returns the group in which DDP or FSDP2 averages all of the module's gradients; None for a plain module."""
    reshard(module)
    groups: dict[int, Any] = {}  # each parameter's group, by its id
    for part in module.modules():
        if _is_instance(part, "fsdp", "FullyShardedDataParallel"):
            raise UsageError("the module has a FullyShardedDataParallel; use fully_shard() in its place")
        if isinstance(part, torch.nn.parallel.DistributedDataParallel):
            groups |= {id(tensor): part.process_group for name, tensor in part.module.named_parameters()
                       if name not in part.parameters_to_ignore and not is_sharded(tensor)}
        elif _is_instance(part, "fsdp", "FSDPModule"):
            groups |= {id(tensor): tensor.device_mesh.get_group() for tensor in part.parameters()
                       if is_sharded(tensor) and tensor.device_mesh.ndim == 1}
    for name, tensor in [*module.named_parameters(), *module.named_buffers()]:
        if is_sharded(tensor):
            require(torch, tensor, "_local_tensor")
        if id(tensor) not in groups and (is_sharded(tensor) or (groups and tensor.requires_grad)):
            raise UsageError(f"tensor {name}: expected all parameters within PyTorch's DistributedDataParallel, or "
                             "within fully_shard() over a mesh of one dimension, and no other DTensor")
    if len({tuple(ranks_of(group)) for group in set(groups.values())}) > 1:
        raise UsageError("the module's parts have different process groups; expected one, of this machine's ranks")
    return next(iter(groups.values()), None)


def pack_dtensors(state: Any) -> Any:
    """Returns the state with plain values in place of each DTensor. It needs no other rank."""
    def pack(tensor: Any) -> Any:
        mesh, place = tensor.device_mesh, tensor.placements[0]
        if place.is_partial():
            raise UsageError("the state has a DTensor of partial sums; expected a sharded or replicated one")
        return {_MARK: local(tensor), "of": [mesh.get_local_rank(), mesh.size()], "dim": getattr(place, "dim", None),
                "shape": list(tensor.shape), "stride": list(tensor.stride())}
    return _replace_all(state, is_sharded, pack)


def unpack_dtensors(state: Any, module: Any) -> Any:
    """Returns a state of pack_dtensors() with its DTensors restored, on the module's mesh."""
    mesh: Any = next((tensor.device_mesh for tensor in module.parameters() if is_sharded(tensor)), None)

    def unpack(fields: Any) -> Any:
        if mesh is None or fields["of"] != [mesh.get_local_rank(), mesh.size()]:
            raise UsageError("the checkpoint has the shards of local rank {} of {}; with fully_shard() each rank saves "
                             "and loads its own".format(*fields["of"]))
        from torch.distributed.tensor import DTensor, Replicate, Shard
        place = Replicate() if fields["dim"] is None else Shard(fields["dim"])
        return DTensor.from_local(states.fill_omitted_values(fields[_MARK], None), mesh, [place],
                                  shape=torch.Size(fields["shape"]), stride=tuple(fields["stride"]))
    return _replace_all(state, lambda value: isinstance(value, dict) and _MARK in value, unpack)


def _replace_all(value: Any, matches: Callable[[Any], bool], replace: Callable[[Any], Any]) -> Any:
    if matches(value):
        return replace(value)
    if isinstance(value, dict):
        result = copy.copy(value)
        for key, one in value.items():
            result[key] = _replace_all(one, matches, replace)
        return result
    return type(value)(_replace_all(one, matches, replace) for one in value) if type(value) in (list, tuple) else value
