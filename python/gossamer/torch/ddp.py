"""A module whose gradients all peers average during the backward pass."""

import atexit
import contextlib
import os
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import torch
from torch.utils._pytree import tree_map

from ..config import Config, settings_of
from ..errors import UsageError
from ..log import logger, warn_once
from ..peer import Bucketing, peer_settings, reword_rank_errors
from ..run_kind import is_compressor
from . import shards
from .backward import BackwardHooks
from .exchange import Exchange
from .gradient_exchange import GradientExchange
from .local_steps import LocalSteps
from .machine import MachineMember
from .member import Member, spare_core_settings
from .progress import Progress
from .restart_checks import RestartChecks

_LEAST_BUCKET_BYTES, _MOST_BUCKETS = 1 << 20, 64
_CHECKPOINT_VERSION = 1
_WITHIN_STEP = "the checkpoint is from within a step, and cannot be resumed; call checkpoint() after the last " \
               "optimizer's step"


class DistributedDataParallel(torch.nn.Module):
    """Replaces PyTorch's `DistributedDataParallel` (DDP), in a group whose peers may fail and join.

    The gradients are the mean over all peers when `backward()` returns, and the buffers are those of the lowest rank.
    The constructor waits for the other peers. A new group begins with the state of its lowest rank, or of its newest
    checkpoint. A peer that joins a running group gets that group's. No process group is needed.

    Args:
        module: The module, on its device and in its type. If it has PyTorch's DDP or `fully_shard()` over the ranks of
            one machine, these are one peer, and `rank` and `world_size` count machines and must be given.
        address: The rendezvous, such as `"tcp://127.0.0.1:5555"`. The first peer that can bind it hosts it.
        optimizers: The optimizers, in the order of their steps. Newcomers get their state.
        state: Further objects with `state_dict()` and `load_state_dict()` that newcomers get, such as schedulers and a
            `GradScaler`. Tensors, numbers, strings and containers travel.
        config: Settings, as for `data_parallel()`, with `algorithm.diloco.fragments` and
            `algorithm.diloco.overlap_steps`.
        rank: This peer's number, from 0. By default it comes from `RANK`, torchrun, mpirun or srun.
        world_size: The most peers in the group. By default it comes from `WORLD_SIZE` or the launcher.
        checkpoint: A result of `checkpoint()`, to resume from.
        steps: The steps made so far, if the script resumes from a checkpoint of its own.
        device_ids: As in DDP: inputs are moved to the first.
        broadcast_buffers: Whether each all-reduce sends the buffers.
        forward_sync_buffers: PyTorch's newer name for `broadcast_buffers`.
        init_sync: Whether newcomers get the frozen parameters. If not, all peers must begin with equal ones.
        bucket_cap_mb: The size of a bucket; by default a 64th of the gradients, and at least 1.
        output_device: Accepted as in DDP, without an effect. So are the next three.
        find_unused_parameters: Unused parameters always work.
        gradient_as_bucket_view: Gradients keep their memory.
        static_graph: Reentrant checkpoints always work.

    Raises:
        ConfigError: A setting is refused, or the model or a setting differs between ranks.
        RunError: The group has not formed within `client.server_timeout_s`.
        UsageError: The module or an optimizer is not supported.
    """

    module: Any
    """The wrapped module."""
    rank: int
    """This peer's number, from 0."""
    world_size: int
    """The most peers that the group can have."""
    require_backward_grad_sync: bool
    """False within `no_sync()`."""

    def __init__(self, module: Any, address: str, optimizers: Iterable[Any] = (), state: Iterable[Any] = (),
                 config: Config = None, *, rank: int | None = None, world_size: int | None = None,
                 checkpoint: Mapping[str, Any] | None = None, device_ids: Any = None, broadcast_buffers: bool = True,
                 init_sync: bool = True, bucket_cap_mb: float | None = None, output_device: Any = None,
                 find_unused_parameters: bool = False, gradient_as_bucket_view: bool = False,
                 static_graph: bool = False, steps: int = 0, forward_sync_buffers: bool | None = None) -> None:
        super().__init__()
        if not isinstance(module, torch.nn.Module) or not isinstance(address, str):
            raise UsageError(f"got {type(module).__name__} and {type(address).__name__}; expected a torch.nn.Module "
                             "and the address of the rendezvous")
        if any(isinstance(part, DistributedDataParallel) for part in module.modules()):
            raise UsageError("the module is wrapped already; pass it without DistributedDataParallel")
        if (inner := shards.inner_process_group(module)) and (rank is None or world_size is None):
            raise UsageError("the module has PyTorch's DDP or FSDP2, so a peer is a machine, which RANK does not name; "
                             "pass the machine's number as rank and the number of machines as world_size")
        if not inner and any(isinstance(part, torch.nn.SyncBatchNorm) for part in module.modules()):
            raise UsageError("SyncBatchNorm needs a process group, which does not survive a peer; use BatchNorm")
        broadcast_buffers = (broadcast_buffers if forward_sync_buffers is None else forward_sync_buffers) != 0
        self.module, self.require_backward_grad_sync = module, True
        self._input_device = device_ids[0] if device_ids else None
        # require_backward_grad_sync at the last forward pass, which decides whether backward() syncs, as in DDP.
        self._syncs_forward: bool | None = None
        self._is_closed = False
        self._progress = progress = Progress(self._after_step, next((one.device for one in module.parameters()), "cpu"))
        for one in [*_as_list(optimizers), *_as_list(state)]:
            progress.add(one)
        progress.steps = int(steps)
        if checkpoint is not None:
            self._resume(checkpoint := shards.unpack_dtensors(checkpoint, module))
        gradient_bytes = sum(4 * tensor.numel() for tensor in module.parameters() if tensor.requires_grad)
        size = int((bucket_cap_mb or 0) * 2 ** 20) or max(_LEAST_BUCKET_BYTES, gradient_bytes // _MOST_BUCKETS)
        with reword_rank_errors():
            keys = peer_settings(address, [spare_core_settings(module), config], rank, world_size)
            bucketing = Bucketing(size, progress.all_reduces or progress.steps)
            self._member = member = (MachineMember(module, inner, keys, bucketing, init_sync, broadcast_buffers)
                                     if inner else Member(module, keys, bucketing, init_sync, broadcast_buffers))
        self.rank, self.world_size = member.rank, member.world_size
        try:
            self._exchange: Exchange = (LocalSteps(member, progress, module) if member.is_local
                                        else GradientExchange(member, progress))
            if checkpoint is not None:
                member.peer.restore(checkpoint["moments"].cpu().numpy())
                self._exchange.first_state = checkpoint
            self._exchange.start()
        except BaseException:
            self._is_closed = True
            member.peer.close()
            raise
        self._checks = RestartChecks(progress, member.parameters, member.is_local)
        self._norms = [one for one in module.modules() if getattr(one, "track_running_stats", False)]
        self._statistics = [tensor.clone() for one in self._norms for tensor in one.buffers(recurse=False)]
        self._hooks = BackwardHooks(member.parameters, member.buckets, self._begin_backward, self._exchange,
                                    overlaps=bool(bucket_cap_mb) or not _overlap_competes_for_cores(member))
        _suggest_16_bit_compression(member, config)
        atexit.register(self._warn_if_unsynchronized)

    @property
    def steps(self) -> int:
        """The number of steps that the group has made, or its scaler has skipped. A newcomer's loop begins here."""
        self._progress.ask("steps")
        return self._progress.steps + self._progress.scaler_skipped_step()

    @property
    def members(self) -> list[int]:
        """The ranks in the last all-reduce."""
        return list(self._progress.position.members)

    @property
    def weight(self) -> float:
        """This peer's weight in the mean, 1 by default. Set it to the batch's size, or to 0 to leave a batch out."""
        return self._exchange.weight

    @weight.setter
    def weight(self, value: float) -> None:
        self._exchange.weight = float(value)

    def forward(self, *inputs: Any, **named: Any) -> Any:
        """Calls the module. Calling it or its parts directly works too."""
        if self._input_device is not None:
            inputs, named = tree_map(lambda one: one.to(self._input_device) if torch.is_tensor(one) else one,
                                     (inputs, named))
        outputs = self.module(*inputs, **named)
        if torch.is_grad_enabled() and not self._is_closed:
            self._syncs_forward = self.require_backward_grad_sync
            self._progress.loaders.check_loop_thread()
            self._hooks.hook_outputs(outputs)
        return outputs

    @contextlib.contextmanager
    def no_sync(self) -> Iterator[None]:
        """Accumulates gradients without an all-reduce. It must enclose the forward pass too."""
        before, self.require_backward_grad_sync = self.require_backward_grad_sync, False
        try:
            yield
        finally:
            self.require_backward_grad_sync = before

    def register_comm_hook(self, state: object, hook: object) -> None:
        """Raises `UsageError`, since a hook needs a process group. Use `compression.up`."""
        raise UsageError("a communication hook needs a process group; pass config={'compression.up': 'fp16'}, or "
                         "another compressor")

    def share(self, *objects: Any) -> None:
        """Adds optimizers or objects of `state` that were made after the wrapper.

        All peers share the same objects in the same order, before their first backward pass. In a new group the call
        may wait for that pass at the lowest rank.
        """
        if self._exchange.has_trained:
            raise UsageError("share() comes after a backward pass; call it before the loop")
        self._exchange.share(objects)

    def synchronize(self) -> None:
        """With local steps, averages the models now, for an evaluation or a checkpoint. Call it at all peers."""
        self._progress.end_step_if_skipped()
        self._exchange.synchronize()

    def checkpoint(self) -> dict[str, Any]:
        """Returns the module's state and all that a newcomer gets, for `torch.save()`. Call it between two steps."""
        self._progress.end_step_if_skipped()
        self._warn_if_unsynchronized()
        if (state := self._progress.checkpoint())["phase"]:
            self._progress.warn(_WITHIN_STEP)
        return shards.pack_dtensors(state | {
            "version": _CHECKPOINT_VERSION, "module": self.module.state_dict(),
            "moments": torch.from_numpy(self._member.peer.save())})

    def close(self) -> None:
        """Leaves the group, after `synchronize()`. The host of the rendezvous waits until the others have left."""
        try:
            if self._member.peer.is_usable:
                self.synchronize()
        finally:
            self._is_closed = True
            self._hooks.remove()
            atexit.unregister(self._warn_if_unsynchronized)
            self._member.leave()

    def __enter__(self) -> "DistributedDataParallel":
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if kind is not None:
            self._member.peer.close()
        self.close()

    def __getstate__(self) -> Any:
        raise UsageError("a DistributedDataParallel cannot be copied or pickled; use its module, or checkpoint()")

    def _resume(self, checkpoint: Mapping[str, Any]) -> None:
        if not isinstance(checkpoint, Mapping) or checkpoint.get("version") != _CHECKPOINT_VERSION:
            raise UsageError(f"checkpoint: expected a result of checkpoint(), of version {_CHECKPOINT_VERSION}")
        if checkpoint["phase"]:
            raise UsageError(_WITHIN_STEP)
        self.module.load_state_dict(checkpoint["module"])
        self._progress.load(checkpoint)
        self._progress.load_objects(checkpoint)

    def _warn_if_unsynchronized(self) -> None:
        if not self._exchange.is_synchronized():
            logger.warning("peer %d holds a model of its own; call synchronize() at all peers before you save",
                           self.rank)

    def _begin_backward(self) -> bool:
        self._checks.before_pass()
        statistics = (tensor.data for one in self._norms for tensor in one.buffers(recurse=False))
        # Saves the norms' statistics, or restores them for a skipped batch, whose forward pass has changed them.
        for tensor, kept in zip(statistics, self._statistics):
            kept.copy_(tensor) if self.weight else tensor.copy_(kept)
        syncs, self._syncs_forward = self._syncs_forward, None
        return self._exchange.begin_backward(self.require_backward_grad_sync if syncs is None else syncs)

    def _after_step(self) -> None:
        if self._is_closed:
            return
        known = set(map(id, self._member.parameters))
        for tensor in (tensor for optimizer in self._progress.optimizers for group in optimizer.param_groups
                       for tensor in group["params"] if tensor.grad is not None):
            if id(tensor) not in known:
                raise UsageError(f"an optimizer trains a tensor {list(tensor.shape)} that was no parameter of the "
                                 "module when it was wrapped; wrap all, as in torch.nn.ModuleList([net, criterion])")
            if not self._exchange.has_trained:
                raise UsageError("the optimizer has stepped with gradients that were not averaged; move and convert "
                                 "the module before it is wrapped")
        self._checks.after_step()
        self._exchange.after_step()


def _is_on_loopback(member: Member) -> bool:
    return member.setting("client.listen").startswith(("tcp://127.", "tcp://[::1]"))


def _suggest_16_bit_compression(member: Member, config: Config) -> None:
    is_given = any(setting.startswith("compression.up=") for setting in settings_of(config))
    if member.is_local or is_given or is_compressor(member.setting("compression.up")):
        return
    for dtype, method in (torch.bfloat16, "bf16"), (torch.float16, "fp16"):
        if all(tensor.dtype is dtype for tensor in member.parameters) and not _is_on_loopback(member):
            warn_once(f"the gradients are {dtype}, but are sent as float32; config={{'compression.up': '{method}'}} "
                      "halves their bytes, and 'none' ends this warning")


def _overlap_competes_for_cores(member: Any) -> bool:
    """Returns whether all-reduces over loopback would compete with training for the CPU; overlap then only hurts."""
    return (_is_on_loopback(member) and all(tensor.is_cpu for tensor in member.parameters)
            and member.world_size * torch.get_num_threads() >= (os.cpu_count() or 1))


def _as_list(objects: Any) -> list[Any]:
    return [objects] if hasattr(objects, "state_dict") else list(objects)
