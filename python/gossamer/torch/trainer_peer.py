"""Makes a single-process trainer a peer: the code that Lightning, Hugging Face's Trainer and accelerate share."""

from collections.abc import Callable, Iterable, Iterator
from typing import Any

import torch
from torch.utils import data

from ..config import Config, settings_of
from ..errors import RunError, UsageError
from ..peer import peer_settings
from .ddp import DistributedDataParallel
from .loader import _LOADER_ARGS, DistributedLoader


class _Modules(torch.nn.ModuleList):
    """Holds a trainer's unwrapped modules. Only the loss passes through the wrapper, to hook the backward pass."""

    def forward(self, loss: Any) -> Any:
        return loss


class TrainerPeer:
    """A trainer's peer, which knows its rank at once, and joins the group when training begins."""

    def __init__(self, address: str, config: Config, rank: int | None, world_size: int | None) -> None:
        settings = dict(one.split("=", 1) for one in settings_of(peer_settings(address, config, rank, world_size)))
        if "client.id" not in settings or "data.clients" not in settings:
            raise UsageError("the rank or the number of peers is not set; pass rank and world_size, or set RANK and "
                             "WORLD_SIZE")
        self.rank, self.world_size = int(settings["client.id"]), int(settings["data.clients"])
        self._address, self._config = address, config
        self.ddp: Any = None
        self._step: int | None = None  # the step of the last backward pass

    def join(self, modules: Iterable[Any], optimizers: Iterable[Any], state: Iterable[Any],
             save: Callable[[], Any], load: Callable[[Any], None], **named: Any) -> None:
        """Joins the group. `load` gets the result of another peer's `save`, from its start or a backward pass."""
        self._save, self._load, self._step = save, load, None
        self.ddp = DistributedDataParallel(
            _Modules(modules), self._address, optimizers, [self, *(one for one in state if one is not None)],
            self._config, rank=self.rank, world_size=self.world_size, **named)
        if self.ddp._member.is_local:
            self.leave()
            raise UsageError("a trainer would evaluate and save different models between local steps; expected "
                             "algorithm.name = sync_sgd, or a loop of your own")

    def state_dict(self) -> dict[str, Any]:
        return {"trainer": self._save()}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        if self._step is None:
            self._load(state["trainer"])
        elif self._step != self.ddp.steps:
            raise RunError(f"peer {self.rank} was cut off at step {self._step}, and a trainer cannot skip to the "
                           f"group's step {self.ddp.steps}; start this rank again")

    def is_new_group(self) -> bool:
        return not self.ddp._progress.all_reduces

    def has_position(self) -> bool:
        """Returns whether a member has begun to take batches."""
        return self.ddp._progress.position.division is not None

    def position(self) -> tuple[int, int]:
        """Returns the group's epoch, and the batches that each peer has taken in it."""
        position = self.ddp._progress.position
        return position.epoch, position.taken

    def before_backward(self, loss: Any, syncs: bool) -> None:
        self._step, self.ddp.require_backward_grad_sync = self.ddp.steps, syncs
        self.ddp(loss)

    def leave(self, error: BaseException | None = None) -> None:
        ddp, self.ddp = self.ddp, None
        if ddp is not None:
            ddp.__exit__(error and type(error))


class Batches:
    """A trainer's DataLoader, divided among the peers. It has its length before the group exists."""

    def __init__(self, loader: Any, peer: TrainerPeer, sampler: Any) -> None:
        """Copies the loader's settings, with `sampler`, a DistributedSampler."""
        self.loader, self._peer = loader, peer
        self._plain = data.DataLoader(loader.dataset, loader.batch_sampler.batch_size, sampler=sampler,
                                      drop_last=loader.batch_sampler.drop_last,
                                      **{name: getattr(loader, name) for name in _LOADER_ARGS})
        self._divided: Any = None
        self._ddp: Any = None

    @staticmethod
    def sampler_of(loader: Any) -> Any:
        if not isinstance(loader, data.DataLoader) or isinstance(loader.dataset, data.IterableDataset):
            raise UsageError(f"the training data are a {type(getattr(loader, 'dataset', loader)).__name__}; expected "
                             "a DataLoader of a data set with indices and a length")
        if type(loader.batch_sampler) is not data.BatchSampler:
            raise UsageError(f"the training loader's batch_sampler is a {type(loader.batch_sampler).__name__}; "
                             "expected batch_size")
        return loader.batch_sampler.sampler

    def __len__(self) -> int:
        return len(self._plain)

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "loader"), name)

    def batches_of_epoch(self, epoch: int, taken: int) -> Iterator[Any]:
        """Yields the rest of the trainer's epoch. A new group begins after `taken` batches, as after a checkpoint."""
        peer = self._peer
        if self._ddp is not peer.ddp:
            # True for a new group, and if the number of ranks or of batches per epoch has changed.
            is_first = peer.ddp._progress.position.division != [peer.world_size, len(self)]
            self._ddp, self._divided = peer.ddp, self._distributed_loader()
            if is_first:
                peer.ddp._progress.position.begin(epoch, taken, peer.world_size, len(self._divided))
        while self._divided.epoch < epoch:  # trainers stop after len() batches, before the loader ends its epoch
            self._divided._end_epoch()
        yield from self._divided

    def _distributed_loader(self) -> Any:
        return DistributedLoader(self._plain, self._peer.ddp, fixed_length=True)
