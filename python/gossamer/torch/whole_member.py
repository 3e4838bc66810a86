"""The Member of data_parallel(): the whole model in one all-reduce, with averaged buffers."""

import contextlib
import math
import zlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import torch

from .. import adapters
from ..config import Config
from ..errors import NumberError, RunError, TensorError, UsageError
from ..layout import Layout
from ..peer import ADOPTED, WAITS, News, Peer
from . import states
from .member import Member
from .staging import StagedTensors


def host_arrays(tensors: Sequence[Any], reads: bool = True) -> StagedTensors:
    return StagedTensors(tensors, reads, separately=True)


@contextlib.contextmanager
def explain_buffer_errors(layout: Layout) -> Iterator[None]:
    """Adds the remedy to the error of a buffer that cannot be averaged."""
    try:
        yield
    except NumberError as error:
        names = [spec.name for spec in layout.sent if spec.role == "buffer"]
        if error._code != "tensor" or error._subject not in names:
            raise
        raise NumberError(f"{error}; gossamer.torch.DistributedDataParallel takes buffers of any value") from None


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


def _terms_of_optimizer(net: Any, optimizer: Any) -> str:
    """Describes the optimizer's class and parameters for peers to compare, as its state is sent in their order."""
    names = {id(tensor): name for name, tensor in adapters.named_tensors(net).items()}
    lines = [f"the optimizer = {type(optimizer).__name__}"]
    for index, group in enumerate(optimizer.param_groups):
        for tensor in group["params"]:
            if id(tensor) not in names:
                raise UsageError(f"param_groups[{index}] has a tensor {list(tensor.shape)} that is not the module's; "
                                 "pass a module that has all, such as torch.nn.ModuleList([net, criterion])")
        listed = "\n".join(names[id(tensor)] for tensor in group["params"])
        lines.append(f"param_groups[{index}] = {len(group['params'])} tensors (names {zlib.crc32(listed.encode()):x})")
    return "\n".join(lines)


class WholeModelMember(Member):
    def __init__(self, module: Any, optimizer: Any, config: Config, roles: Mapping[str, str] | None) -> None:
        self._module, self.layout = module, adapters.describe(module, roles)
        arrays = adapters.read(module, self.layout, with_frozen=True)
        with explain_buffer_errors(self.layout):
            self.peer = Peer(config, self.layout, arrays, _terms_of_optimizer(module, optimizer))
        self.parameters = [tensor for spec, tensor in zip(self.layout.sent, self.tensors()) if spec.role == "parameter"]
        self.buckets = [list(range(len(self.parameters)))]
        self._read_settings()
        self._weight, self.loss = 0.0, math.nan  # for the next all-reduce
        self.has_overflow = False  # at this peer before an all-reduce, and at any peer after it
        self.has_scaler: bool | None = None  # whether the last step had a GradScaler
        self.peers = 0  # the number of peers in the last all-reduce
        self._is_summing = False

    def tensors(self) -> list[Any]:
        """Returns one tensor per entry of layout.sent. A module may replace its buffers, so this is for one step."""
        named = adapters.named_tensors(self._module)
        for name in self.layout.frozen:
            if getattr(named.get(name), "requires_grad", False):
                raise TensorError(f"tensor {name}: was frozen when data_parallel() was called; to train it later, pass "
                                  f"roles={{{name!r}: 'parameter'}}")
        self._tensors = adapters.match_tensors(named, self.layout)
        return self._tensors

    def add(self, bucket: int, weight: float, scale: float = 1, is_overlapped: bool = False) -> None:
        self._weight = weight

    def end(self, terms: str = "", is_void: bool = False) -> None:
        model, is_void = self._staged_model(), is_void or self.has_overflow
        gradients = host_arrays([] if self.is_local else gradients_of(self._tensors, self.layout))
        try:
            with explain_buffer_errors(self.layout):
                self.peer.start(model.addresses, gradients.addresses, 0 if is_void else self._weight, self.loss,
                                "" if self.is_local else terms, is_void)
        except NumberError as error:
            model.write_back()
            # Reports an overflow to the group, unless the loop is known to have no GradScaler that would skip the step.
            if self.has_scaler is False or error._code != "gradient":
                raise
            self.end(terms, is_void=True)
        self._is_summing = True

    def checksum(self, step: int) -> int:
        return 0

    def comparison_terms(self, checksum: int) -> list[str]:
        return []  # the library compares all parameters

    def _next_news(self) -> News:
        # With several groups, a timeout breaks a deadlock: each group may wait for members that wait in the other.
        limit_s = 0 if self._is_summing or Peer.groups() == 1 else float(self.setting("client.server_timeout_s"))
        if (news := self.peer.wait(limit_s or math.inf)).event == WAITS:
            raise RunError(f"peer {self.rank} has not joined within client.server_timeout_s = {limit_s:g}, and is in "
                           "another group too; to restart a loop with several optimizers, use "
                           "gossamer.torch.DistributedDataParallel")
        self.has_overflow = news.is_void
        return news._replace(is_void=False)  # the step is skipped, not repeated

    def _staged_model(self) -> StagedTensors:
        return host_arrays(self._tensors)

    def _unsent_tensors(self) -> dict[str, Any]:
        return {}

    def _adopt_state(self, news: News) -> Any:
        *_, state = states.loads(news.state)
        self._load_means(news, True)
        return state

    def _load_means(self, news: News, takes_buffers: bool) -> None:
        means, pairs = [], list(zip(self.layout.sent, self._tensors))
        if not self.is_local and not self.has_overflow:
            for (spec, tensor), is_used in zip(pairs, news.has_gradient):
                if spec.role == "parameter" and (tensor.grad is None) == bool(is_used):
                    tensor.grad = torch.empty_like(tensor) if is_used else None
                means.append(tensor.grad if is_used else None)
        keeps_parameters = news.event != ADOPTED and not self.is_local
        written = [None if self.has_overflow or (keeps_parameters and spec.role == "parameter") else tensor
                   for spec, tensor in pairs]
        model, gradients = host_arrays(written, reads=False), host_arrays(means, reads=False)
        self.peer.load(model.addresses, gradients.addresses)
        model.write_back()
        gradients.write_back()
        self.loss, self.peers = math.nan, self.peers if news.event == ADOPTED else news.members
