"""The ranks of one machine as one peer, with PyTorch's DDP or FSDP2 among them."""

import contextlib
import datetime
import itertools
import zlib
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import numpy as np
import torch
from torch import distributed

from ..config import Config, settings_of
from ..errors import Error, RunError, TensorError, UsageError
from ..layout import Array
from ..peer import Bucketing
from . import shards, states
from .member import Member, Outcome, checksum_of
from .staging import assign_bytes, bytes_of

_TIMEOUT = datetime.timedelta(days=7)  # the first rank has a peer's timeouts, and the others wait for it


class _MachineRanks:
    """Collectives among the machine's ranks, separate from the inner wrapper's. It stands in for the Peer."""

    def __init__(self, ranks: Sequence[int]) -> None:
        only_these: Any = {"use_local_synchronization": True} if len(ranks) < distributed.get_world_size() else {}
        self.group: Any = distributed.new_group(list(ranks), _TIMEOUT, "gloo", **only_these)
        self.ranks, self.own = ranks, ranks.index(distributed.get_rank())
        self.member: Any = None  # the real Member, at the first rank only

    @property
    def is_usable(self) -> bool:
        return self.group is not None

    @contextlib.contextmanager
    def close_on_error(self) -> Iterator[None]:
        """A context in which a failure at one rank closes its connections, and so ends the calls of the others."""
        if not self.is_usable:
            raise UsageError("this machine has left its group")
        try:
            yield
        except BaseException:
            self.close()
            raise

    def call(self, function: Callable[..., object], *arguments: Any, **named: Any) -> None:
        try:
            function(*arguments, **{"group": self.group} | named)
            return
        except RuntimeError as error:
            reason = str(error).partition("\n")[0]
        raise RunError(f"another rank of this machine has failed or left; restart all its ranks ({reason})")

    def call_at_all_ranks(self, name: str, function: Callable[[], Any]) -> list[Any]:
        """Calls `function` at every rank. Returns all results, or raises one rank's error at every rank."""
        try:
            own: Any = (name, function(), None)
        except Error as error:
            own = (name, None, error)
        found: list[Any] = [None] * len(self.ranks)
        self.call(distributed.all_gather_object, found, own)
        for theirs, _, failure in found:
            if failure is not None:
                raise failure
            if theirs != name:
                raise UsageError("the ranks of this machine make different calls; all must run the same loop")
        return [result for _, result, _ in found]

    def call_at_first_rank(self, name: str, function: Callable[[], Any]) -> Any:
        return self.call_at_all_ranks(name, lambda: None if self.own else function())[0]

    def require_equal(self, values: dict[str, Any]) -> None:
        """Raises UsageError unless all ranks have equal `values`. Each key names its value in the message."""
        for theirs in self.call_at_all_ranks("agree", lambda: values):
            for message, value in values.items():
                if theirs.get(message) != value:
                    raise UsageError(f"the ranks of this machine differ in {message}")

    def save(self) -> Array:
        """Returns the outer optimizer's moments at the first rank, and a NaN placeholder at the others."""
        return np.full(1, np.nan, np.float32) if self.own else self.member.peer.save()

    def restore(self, moments: Array) -> None:
        def restore() -> None:
            if moments.size != 1 or not np.isnan(moments[0]):
                self.member.peer.restore(moments)
            elif self.member.is_local:
                raise UsageError("with local steps a machine's first rank needs a checkpoint of a first rank")
        with self.close_on_error():
            self.call_at_first_rank("restore", restore)

    def close(self) -> None:
        if self.member is not None:
            self.member.peer.close()
        group, self.group = self.group, None
        if group is not None and distributed.is_initialized():
            distributed.destroy_process_group(group)


class MachineMember(Member):
    """Stands in for Member at each rank. The first has the real one, over host copies of all ranks' shards."""

    peer: Any

    def __init__(self, module: Any, inner: Any, config: Config, bucketing: Bucketing, sends_frozen: bool,
                 sends_buffers: bool) -> None:
        named, ranks = dict(module.named_parameters()), shards.ranks_of(inner)
        self._module, self._inner, self._all = module, inner, list(named.values())
        self._owners = [one for one in module.modules() if one._buffers and sends_buffers]
        self._trained = [index for index, tensor in enumerate(self._all) if tensor.requires_grad]
        self.parameters = [self._all[index] for index in self._trained]
        self._is_sharded = any(map(shards.is_sharded, self._all))
        self._pending: tuple[int, float, float, bool] | None = None
        self.peer = _MachineRanks(ranks)
        self.local_rank, self.local_size = self.peer.own, len(ranks)
        with self.peer.close_on_error():
            settings = dict(setting.split("=", 1) for setting in settings_of(config))  # later entries win
            self.peer.require_equal({"rank, world_size or config; rank and world_size count machines": settings,
                                     "the step of their checkpoints": bucketing.all_reduces})
            shapes = zip(*self.peer.call_at_all_ranks("shapes",
                                                      lambda: [shards.local(tensor).shape for tensor in self._all]))
            # Host copies of each parameter's shards, at the first rank. A replicated parameter stands for all ranks.
            self._copies: list[list[Any]] = [[] if self.local_rank else [
                torch.nn.Parameter(torch.empty(shape, dtype=tensor.dtype, device="cpu"), tensor.requires_grad)
                if shards.is_sharded(tensor) else tensor for shape in parts]
                for tensor, parts in zip(self._all, shapes)]
            self._gather(range(len(self._all)))

            def create_first_member() -> Any:
                whole = torch.nn.Module()
                whole._parameters = {
                    name if copy is named[name] else f"{name} (shard {rank} of {len(ranks)} ranks per machine)": copy
                    for name, copies in zip(named, self._copies) for rank, copy in enumerate(copies) if copy.numel()}
                names = zlib.crc32("\n".join(module.state_dict()).encode())
                self.peer.member = member = Member(whole, config, bucketing, sends_frozen, sends_buffers,
                                                   f"\nthe ranks per machine = {len(ranks)}\n"
                                                   f"the checksum of the machine's names = {names:x}")
                member._owners = self._owners
                return member.rank, member.world_size, member.is_local, len(member.buckets)
            self.rank, self.world_size, self.is_local, count = self.peer.call_at_first_rank("open", create_first_member)
        # Gradients are complete only after the inner wrapper's last reduction, so they form one bucket here.
        self.buckets = [list(range(len(self.parameters)))] * (count if self.is_local else 1)

    def setting(self, key: str) -> str:
        with self.peer.close_on_error():
            return str(self.peer.call_at_first_rank(key, lambda: self.peer.member.setting(key)))

    def add(self, bucket: int, weight: float, scale: float = 1, is_overlapped: bool = False) -> None:
        self._pending = (bucket, weight, scale, is_overlapped)

    def comparison_terms(self, checksum: int) -> list[str]:
        with self.peer.close_on_error():
            return super().comparison_terms(
                zlib.crc32(str(self.peer.call_at_all_ranks("checksum", lambda: checksum)).encode()))

    def end(self, terms: str = "", is_void: bool = False) -> None:
        """Gathers the tensors and starts the all-reduce. It is never void, since no gradient was sent before now."""
        assert self._pending is not None
        (bucket, *share), member = self._pending, self.peer.member
        tensors = [tensor if self.is_local else tensor.grad for tensor in self.parameters]

        def begin() -> None:
            for tensor, copies in zip(self._all, self._copies):
                copies[0].requires_grad_(tensor.requires_grad)
            for number in [bucket] if self.is_local else range(len(member.buckets)):
                member.add(number, *share)
            member.end(terms)
        with self.peer.close_on_error():
            if any(one is not None and one.layout is not torch.strided for one in tensors):
                raise TensorError("a gradient is sparse; expected a dense one, as with sparse=False")
            whole = [one for one in tensors if one is not None and not shards.is_sharded(one)]
            self.peer.require_equal({
                "their steps, learning rates or loaders; all must run the same loop": terms,
                "ddp.weight or the scaler's scale; the weight is that of the machine": self._pending,
                "their gradients; call the inner wrapper, and its no_sync() only within the outer one's":
                    ([one is None for one in tensors], checksum_of(whole, 0))})
            if self.is_local:
                self._gather(self._trained)
            else:
                self._gather_gradients()
            self.peer.call_at_first_rank("end", begin)

    def wait(self, read_state: Callable[[], Any], takes_buffers: bool = True) -> Outcome:
        ranks = self.peer
        blobs: list[bytes] = []  # the state that a member has given, per rank

        def collect_states() -> list[bytes]:
            self._gather(range(len(self._all)))
            found: Any = None if self.local_rank else [b""] * self.local_size
            others = {name: value for name, value in self._module.state_dict(keep_vars=True).items()
                      if not isinstance(value, torch.nn.Parameter)} | self._unsaved_buffers()
            is_needed = self._is_sharded or not self.local_rank
            own = states.dumps(shards.pack_dtensors((others, read_state()))) if is_needed else b""
            ranks.call(distributed.gather_object, own, found, dst=ranks.ranks[0])
            return list(found or ())

        def request_states() -> list[bytes]:
            ranks.call_at_first_rank("wait", lambda: None)
            return collect_states()

        def wait() -> Any:
            outcome = ranks.member.wait(request_states, takes_buffers)
            blobs.extend(blob or outcome.state[0] for blob in outcome.state or ())
            return (outcome._replace(state=bool(blobs) or None), bytes_of(self._buffers()),
                    [self._copies[index][0].grad is not None for index in self._trained])

        with ranks.close_on_error():
            pending, self._pending = self._pending, None
            if pending is not None and pending[3]:  # overlapped: the result is added to the current parameters
                self._gather(self._trained)
            while (news := ranks.call_at_first_rank("wait", wait)) is None:
                collect_states()
            outcome, buffers, has_gradient = news
            if outcome.state is not None:
                blob: list[Any] = [None]
                ranks.call(distributed.scatter_object_list, blob, blobs or blob * self.local_size, src=ranks.ranks[0])
                self._scatter(range(len(self._all)))
                others, state = shards.unpack_dtensors(states.loads(blob[0]), self._module)
                self._load_unsent_tensors(others)
                outcome = Outcome(state)
            elif pending is not None and not outcome.is_void:
                if self.is_local:
                    self._scatter(self._trained)
                else:
                    self._scatter_gradients(has_gradient)
                if takes_buffers and self.local_rank:
                    assign_bytes(self._buffers(), buffers)
            ranks.call(distributed.barrier)  # waits for all ranks, since one that exits drops what it has not sent yet
            return Outcome(*outcome)

    def refresh(self) -> None:
        with self.peer.close_on_error():
            self.peer.call_at_first_rank("refresh", lambda: self.peer.member.refresh())

    def leave(self) -> None:
        try:
            if self.peer.member is not None:
                self.peer.member.leave()
        finally:
            self.peer.close()

    def _gather_gradients(self) -> None:
        for index, tensor in zip(self._trained, self.parameters):
            for copy in self._copies[index] if shards.is_sharded(tensor) else ():
                if tensor.grad is None or copy.grad is None:
                    copy.grad = None if tensor.grad is None else torch.empty_like(copy)
        self._gather([index for index in self._trained if self._all[index].grad is not None], "grad")

    def _scatter_gradients(self, has_gradient: Sequence[bool]) -> None:
        for tensor, has in zip(self.parameters, has_gradient):
            if not has or tensor.grad is None:
                tensor.grad = torch.empty_like(tensor) if has else None
        self._scatter(list(itertools.compress(self._trained, has_gradient)), "grad")

    def _gather(self, indices: Sequence[int], field: str = "data") -> None:
        for index in (index for index in indices if shards.is_sharded(self._all[index])):
            own = shards.local(getattr(self._all[index], field))
            if self.local_rank and own.numel():
                self.peer.call(distributed.send, own.cpu().contiguous(), self.peer.ranks[0])
            for rank, copy in enumerate(self._copies[index]):
                if rank == 0:
                    getattr(copy, field).copy_(own)
                elif copy.numel():
                    self.peer.call(distributed.recv, getattr(copy, field), self.peer.ranks[rank])

    def _broadcast(self, tensors: Sequence[Any]) -> None:
        """Broadcasts the first rank's tensors, once per type. The inner wrapper's group keeps them on their devices."""
        for kind in dict.fromkeys((tensor.device, tensor.dtype) for tensor in tensors):
            parts = [tensor for tensor in tensors if (tensor.device, tensor.dtype) == kind]
            sizes = [part.numel() for part in parts]
            flat = parts[0].new_empty(sum(sizes)) if self.local_rank else torch.cat([one.reshape(-1) for one in parts])
            self.peer.call(distributed.broadcast, flat.view(torch.uint8), self.peer.ranks[0], group=self._inner)
            for part, values in zip(parts, flat.split(sizes)) if self.local_rank else ():
                part.copy_(values.view(part.shape))

    def _scatter(self, indices: Sequence[int], field: str = "data") -> None:
        if field == "data":
            shards.reshard(self._module)
        replicated = set(self._trained) & {index for index in indices if not shards.is_sharded(self._all[index])}
        self._broadcast([getattr(self._all[index], field).data for index in sorted(replicated)])
        for index in (index for index in indices if index not in replicated):
            own = shards.local(getattr(self._all[index], field))
            # Frozen and replicated: sent through the host, since the inner group may not reach its device.
            if not shards.is_sharded(self._all[index]):
                host = own.cpu().contiguous()
                self.peer.call(distributed.broadcast, host.view(-1).view(torch.uint8), self.peer.ranks[0])
            elif self.local_rank:
                host = own.cpu().contiguous()
                if own.numel():
                    self.peer.call(distributed.recv, host, self.peer.ranks[0])
            else:
                host = getattr(self._copies[index][0], field)
                for rank, copy in zip(self.peer.ranks[1:], self._copies[index][1:]):
                    if copy.numel():
                        self.peer.call(distributed.send, getattr(copy, field), rank)
            own.copy_(host)
