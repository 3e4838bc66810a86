"""Member: exchanges a module's tensors with a group of peers."""

import os
import zlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import torch

from ..adapters.pytorch import to_host, type_of
from ..config import Config
from ..errors import TensorError, UsageError
from ..layout import TYPES, Layout, Spec
from ..peer import ADOPTED, ASKED, SUMMED, Bucketing, News, Peer
from . import shards, states
from .staging import StagedTensors, assign_bytes, bytes_of

_WINDOW = 64  # values per tensor that each step's checksum covers
_WHOLE_EVERY = 100  # steps between two comparisons of all values
_MOST_THREADS = 8  # more would wait for memory
LEFT_OUT = 1e-9  # the weight of a batch that counts as consumed, but is not trained on


class Outcome(NamedTuple):
    state: Any = None  # another member's state, if this peer has adopted it instead of getting a sum
    ranks: bytes = b""
    is_void: bool = False


def checksum_of(tensors: Sequence[Any], step: int) -> int:
    """Returns a checksum of a window of each tensor, which moves on with each step."""
    if step % _WHOLE_EVERY == _WHOLE_EVERY - 1:
        return zlib.crc32(b"".join(zlib.crc32(bytes_of([tensor])).to_bytes(4, "big") for tensor in tensors))
    windows: dict[Any, list[Any]] = {}
    for tensor in tensors:
        values, begin = tensor.data, step * _WINDOW % max(1, tensor.numel())
        if not values.is_contiguous():  # reshape() copies, so it gets only the window's rows
            row = values.numel() // len(values)
            values, begin = values[begin // row:(begin + _WINDOW) // row + 1], begin % row
        windows.setdefault(tensor.device, []).append(values.reshape(-1)[begin:begin + _WINDOW])
    return zlib.crc32(bytes_of([torch.cat(parts) for parts in windows.values()]))


def spare_core_settings(module: Any) -> dict[str, int]:
    """Returns the default of run.threads: this rank's share of the cores, less those that it trains on."""
    names = "LOCAL_WORLD_SIZE", "OMPI_COMM_WORLD_LOCAL_SIZE", "SLURM_NTASKS_PER_NODE"
    ranks = next((int(os.environ[name]) for name in names if os.environ.get(name, "").isdecimal()), 1)
    cores = min(len(os.sched_getaffinity(0)), (os.cpu_count() or 1) // max(ranks, 1))
    training = torch.get_num_threads() if any(tensor.is_cpu for tensor in module.parameters()) else 1
    return {"run.threads": max(1, min(cores - training, _MOST_THREADS))}


class Member:
    """Moves parameters, gradients and buffers between a module and the library."""

    local_rank, local_size = 0, 1
    # The axis order in which non-contiguous gradients are sent, by parameter. A newcomer adopts the group's.
    _axes: Mapping[int, list[int]] = {}

    def __init__(self, module: Any, config: Config, bucketing: Bucketing, sends_frozen: bool,
                 sends_buffers: bool, terms: str = "") -> None:
        named = dict(module.named_parameters())
        self._module, self._sends_frozen = module, sends_frozen
        self._owners = [one for one in module.modules() if one._buffers and sends_buffers]
        self._frozen = {name: tensor for name, tensor in named.items() if not tensor.requires_grad}
        declared = {name: tensor for name, tensor in named.items() if tensor.requires_grad or not sends_frozen}
        self.parameters = [tensor for tensor in named.values() if tensor.requires_grad]
        for name, tensor in declared.items():
            if type_of(tensor) not in TYPES:
                raise TensorError(f"tensor {name}: type {type_of(tensor)}; expected real numbers")
        if not self.parameters:
            raise TensorError("the module has no parameter that requires a gradient")
        layout = Layout(Spec(name, type_of(tensor), "parameter" if tensor.requires_grad else "frozen",
                             tuple(tensor.shape)) for name, tensor in declared.items())
        self._specs, self._types = layout.sent, [tensor.dtype for tensor in self.parameters]
        arrays = [np.ascontiguousarray(to_host(tensor)[0]) for tensor in declared.values()]
        names = zlib.crc32("\n".join(module.state_dict()).encode())
        self.peer = Peer(config, layout, arrays, f"the checksum of the names in state_dict() = {names:x}\n"
                         f"broadcast_buffers = {sends_buffers}{terms}", bucketing)
        if self.peer.has_twin_of_same_rank():
            self.peer.close()
            raise UsageError("this process is that peer already; close() its group, or wrap all modules at once, as "
                             "in torch.nn.ModuleList([generator, critic])")
        self.buckets = self.peer.buckets()
        self._read_settings()
        # Local steps use the plain order, since the library's moments are stored in checkpoints in that order.
        self._axes = {index: sorted(range(tensor.dim()), key=tensor.stride, reverse=True)
                      for index, tensor in enumerate(self.parameters) if not (self.is_local or tensor.is_contiguous())}

    def _read_settings(self) -> None:
        self.rank, self.world_size = int(self.setting("client.id")), int(self.setting("data.clients"))
        self.is_local = self.setting("algorithm.name") != "sync_sgd"
        self._added: list[int] = []  # the indices of the parameters in the current all-reduce
        self._is_overlapped = False  # whether the result is mixed with the parameters instead of replacing them

    def setting(self, key: str) -> str:
        return self.peer.setting(key)

    def add(self, bucket: int, weight: float, scale: float = 1, is_overlapped: bool = False) -> None:
        """Begins the all-reduce of a bucket's gradients, or with local steps of its parameters' changes."""
        indices = self.buckets[bucket]
        tensors = [self.parameters[index] if self.is_local else self.parameters[index].grad for index in indices]
        for index, tensor in zip(indices, tensors):
            self._check_tensor(index, tensor)
        tensors = list(map(self._in_group_axis_order, indices, tensors))
        staged = StagedTensors(tensors if self.is_local or weight > LEFT_OUT else [None] * len(tensors))
        self.peer.add(bucket, dict(zip(indices, staged.addresses)), staged, weight, scale, is_overlapped)
        self._added = indices if self.is_local else self._added + indices
        self._is_overlapped = is_overlapped

    def end(self, terms: str = "", is_void: bool = False) -> None:
        for name, tensor in self._frozen.items():
            if tensor.requires_grad:
                raise TensorError(f"tensor {name}: was frozen when the module was wrapped; to train it later, freeze "
                                  "it only after that")
        self.peer.end(bytes_of(self._buffers()), is_void, terms)

    def checksum(self, step: int) -> int:
        return checksum_of([shards.local(tensor) for tensor in self.parameters], step)

    def comparison_terms(self, checksum: int) -> list[str]:
        return [f"the checksum of the parameters = {checksum:x}"]

    def wait(self, read_state: Callable[[], Any], takes_buffers: bool = True) -> Outcome:
        """Waits for the all-reduce or for admission, and serves newcomers. Writes the result into the module."""
        try:
            while (news := self._next_news()).event == ASKED:
                model = self._staged_model()
                self.peer.give_state(model.addresses, states.dumps((self._unsent_tensors(), self._axes, read_state())))
            if news.event == ADOPTED:
                return Outcome(self._adopt_state(news))
            if news.event == SUMMED:
                self._load_means(news, takes_buffers)
            return Outcome(None, news.ranks, news.is_void)
        except BaseException:  # a running all-reduce cannot be withdrawn
            self.peer.close()
            raise

    def refresh(self) -> None:
        """Makes the next wait() fetch the group's state."""
        self.peer.refresh()

    def leave(self) -> None:
        Peer.leave(self.peer)

    def _next_news(self) -> News:
        return self.peer.wait()

    def _staged_model(self) -> Any:
        return StagedTensors([] if self.is_local else self.parameters)

    def _in_group_axis_order(self, index: int, tensor: Any) -> Any:
        return tensor.data.permute(self._axes[index]) if tensor is not None and index in self._axes else tensor

    def _check_tensor(self, index: int, tensor: Any) -> None:
        spec = self._specs[index]
        if tensor is None:
            return
        if tensor.layout is not torch.strided:
            raise TensorError(f"the gradient of {spec.name} is sparse; expected a dense one, as with sparse=False")
        if tensor.dtype is not self._types[index] or tensor.shape != spec.shape:
            raise TensorError(f"tensor {spec.name}: is {tensor.dtype} {list(tensor.shape)}, and was {spec.type} "
                              f"{list(spec.shape)} when the module was wrapped; convert the module before that")

    def _buffers(self) -> list[Any]:
        return [tensor for one in self._owners for name, tensor in one._buffers.items()
                if tensor is not None and name not in one._non_persistent_buffers_set]

    def _unsaved_buffers(self) -> dict[str, Any]:
        """Returns the non-persistent buffers. Only newcomers get them: many are large constants, or local caches."""
        return {f".{index}.{name}": tensor for index, one in enumerate(self._owners)
                for name, tensor in one._buffers.items() if name in one._non_persistent_buffers_set}

    def _unsent_tensors(self) -> dict[str, Any]:
        """Returns the module's tensors that the library does not send."""
        known = {id(tensor) for tensor in [*self.parameters, *(() if self._sends_frozen else self._frozen.values())]}
        return {name: value for name, value in self._module.state_dict(keep_vars=True).items()
                if id(value) not in known} | self._unsaved_buffers()

    def _adopt_state(self, news: News) -> Any:
        others, self._axes, state = states.loads(news.state)
        for index, tensor in enumerate(self.parameters):
            self._check_tensor(index, tensor)
        model = StagedTensors(self.parameters, reads=False)
        self.peer.load(model.addresses, [])
        model.write_back()
        self._load_unsent_tensors(others)
        self._added = []
        return state

    def _load_unsent_tensors(self, others: Mapping[str, Any]) -> None:
        own = self._module.state_dict()  # edited in place, since it carries the modules' versions for loading
        for name in list(own):
            if name in others:
                own[name] = states.fill_omitted_values(others[name], own[name])
            else:
                del own[name]
        self._module.load_state_dict(own, strict=False)
        for name, tensor in self._unsaved_buffers().items():
            theirs = states.fill_omitted_values(others.get(name), tensor)
            if tensor is not None and theirs is not None and theirs.shape == tensor.shape:
                tensor.data = theirs

    def _load_means(self, news: News, takes_buffers: bool) -> None:
        targets: list[Any] = [None] * len(self.parameters)
        for index in [] if news.is_void else self._added:
            target = self.parameters[index] if self.is_local else self._gradient_target(index, news)
            self._check_tensor(index, target)
            targets[index] = self._in_group_axis_order(index, target)
        staged = [StagedTensors([targets[index] for index in bucket], reads=self._is_overlapped)
                  for bucket in self.buckets]
        addresses: list[int | None] = [None] * len(targets)
        for bucket, hosts in zip(self.buckets, staged):
            for index, address in zip(bucket, hosts.addresses):
                addresses[index] = address
        self.peer.load(addresses, addresses)
        for hosts in staged:
            hosts.write_back()
        if takes_buffers and any(news.ranks[:self.rank]):
            assign_bytes(self._buffers(), news.state)
        self._added = []

    def _gradient_target(self, index: int, news: News) -> Any:
        """Returns the tensor that takes the mean. An unused parameter has no gradient at any peer."""
        tensor = self.parameters[index]
        if not news.has_gradient[index]:
            # Without any batch the step still needs gradients, since GradScaler refuses to go on without.
            tensor.grad = torch.zeros_like(tensor) if not any(news.has_gradient) and tensor.requires_grad else None
            return None
        if tensor.grad is None:
            tensor.grad = torch.empty_like(tensor)
        return tensor.grad
