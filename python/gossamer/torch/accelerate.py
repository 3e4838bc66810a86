"""Hugging Face's accelerate on top of Gossamer's DistributedDataParallel."""

from collections.abc import Iterator
from typing import Any

import accelerate
import torch
from accelerate.data_loader import DataLoaderShard, prepare_data_loader
from accelerate.scheduler import AcceleratedScheduler
from accelerate.utils import send_to_device

from ..config import Config
from ..errors import RunError, UsageError
from ..log import logger
from ..private_names import require
from .accelerate_parts import ShardedBatches, UnshardedLoader, as_one_process
from .trainer_peer import TrainerPeer

__all__ = ["Accelerator"]


class _Scheduler(AcceleratedScheduler):
    """Steps once per rank, as accelerate's does under DDP."""

    ranks = 1

    def step(self, *arguments: Any, **named: Any) -> None:
        for _ in range(self.ranks if self.step_with_optimizer and self.gradient_state.sync_gradients else 1):
            super().step(*arguments, **named)


class _Loader(ShardedBatches):
    """The training loader: sharded among the ranks while a model trains, and whole in an evaluation."""

    def __init__(self, loader: Any, accelerator: "Accelerator") -> None:
        super().__init__(loader, accelerator._peer, accelerator)
        self._accelerator = accelerator
        self.epoch = self.taken = self._epoch_offset = 0
        self.steps = 0  # the step count while there is no group
        self.is_training = self.has_trained = self.must_skip = False
        self.was_only_read = False  # whether the last pass has come to its end without training
        self.must_warn = self._peer.world_size > 1

    def set_epoch(self, epoch: int) -> None:
        self._epoch_offset = epoch - self.epoch
        self.loader.set_epoch(epoch)

    def state_dict(self) -> dict[str, int]:
        steps = self.steps if self._peer.ddp is None else self._peer.ddp.steps
        return {"seed": self.seed, "epoch": self.epoch, "taken": self.taken, "steps": steps}

    def load_state_dict(self, state: dict[str, int]) -> None:
        if self._peer.ddp is not None:
            raise UsageError("load_state() comes after training has begun; call it before, or after end_training()")
        self.seed, self.epoch, self.taken, self.steps = state["seed"], state["epoch"], state["taken"], state["steps"]

    def __iter__(self) -> Iterator[Any]:
        accelerator, whole = self._accelerator, self.loader
        if not torch.is_grad_enabled() or not accelerator._is_training():
            yield from whole
            return
        accelerator._join()
        whole.set_epoch(self.epoch + self._epoch_offset)
        whole.begin()
        self.is_training, self.has_trained, taken, is_over = True, False, self.taken, False
        try:
            for batch in self.batches_of_epoch(self.epoch, self.taken):
                self.taken = self._divided.position
                whole.end_of_dataloader = self.taken == len(self)
                yield batch if whole.device is None else send_to_device(batch, whole.device, accelerator.non_blocking)
                if self.must_skip:  # checked only now, since a peek at one batch may come before epochs()
                    raise RunError(f"training goes on in epoch {self.epoch}, and this peer's loop has not asked for "
                                   "it; write `for epoch in accelerator.epochs(N)`")
                if self.must_warn:
                    self.must_warn = False
                    logger.warning("no rank can restart after epoch 0; write `for epoch in accelerator.epochs(N)`")
            is_over = whole.end_of_dataloader
            self.was_only_read = is_over and not self.has_trained
        finally:
            whole.end()
            self.is_training, self.taken = False, taken
            if self.has_trained or is_over:  # a peek at one batch does not end the epoch
                self.epoch, self.taken = self.epoch + 1, 0


class Accelerator(accelerate.Accelerator):
    """Replaces accelerate's `Accelerator`, in a group whose peers may fail and join.

    The first prepared `DataLoader` has the training data. Each peer evaluates all data. Newcomers get the prepared
    objects and those of `register_for_checkpointing()`.

    Args:
        address: As for `DistributedDataParallel`. So are `config`, `rank` and `world_size`.
        named: accelerate's arguments.
    """

    def __init__(self, address: str, config: Config = None, *, rank: int | None = None, world_size: int | None = None,
                 **named: Any) -> None:
        self._peer = TrainerPeer(address, config, rank, world_size)
        self._loader: Any = None
        self._has_ended = False
        with as_one_process(self._peer.rank):
            super().__init__(**named)
        require(accelerate, self, "_custom_objects _models _optimizers _schedulers flag_tensor")
        if self._peer.rank:
            self.log_with: list[Any] = []

    @property
    def steps(self) -> int:
        """The number of steps that the group has made. A counter of your own must begin here."""
        if not self._has_ended:
            self._join()
        return int(self._loader.state_dict()["steps"])

    def epochs(self, count: int) -> Iterator[int]:
        """Yields the group's epoch until `count` epochs have ended. Use it in place of `range(count)`."""
        self._join()
        loader, advice = self._loader, "each pass over the training loader is an epoch; read it within torch.no_grad()"
        if loader.was_only_read:
            raise UsageError(advice)
        loader.must_skip = loader.must_warn = False
        for epoch in range(loader.epoch, count):
            yield epoch
            if loader.epoch > epoch + 1 and self._peer.ddp is not None:
                self._peer.ddp._progress.warn_of_restart(advice)

    @property
    def num_processes(self) -> int:
        return self._peer.world_size

    def prepare_data_loader(self, data_loader: Any, device_placement: Any = None, **_: Any) -> Any:
        if isinstance(data_loader, (_Loader, DataLoaderShard)):
            return data_loader
        loader = prepare_data_loader(
            data_loader, self.device, 1, 0, dispatch_batches=False, use_seedable_sampler=self.use_seedable_sampler,
            put_on_device=self.device_placement if device_placement is None else device_placement,
            data_seed=self.dataloader_config.data_seed, non_blocking=self.non_blocking)
        loader = UnshardedLoader(loader, self._peer, self._is_training)
        if self._loader is None:
            loader = self._loader = _Loader(loader, self)
            self.register_for_checkpointing(loader)
        return loader

    def prepare_optimizer(self, optimizer: Any, *arguments: Any, **named: Any) -> Any:
        if self._peer.ddp is not None and optimizer not in self._optimizers:
            raise UsageError("an optimizer is prepared after training has begun; prepare all before the loop")
        return super().prepare_optimizer(optimizer, *arguments, **named)

    def prepare_scheduler(self, scheduler: Any) -> Any:
        require(accelerate, prepared := super().prepare_scheduler(scheduler), "gradient_state step_with_optimizer")
        prepared.__class__, prepared.ranks = _Scheduler, self.num_processes
        return prepared

    def skip_first_batches(self, dataloader: Any, num_batches: int = 0) -> Any:
        # The training loader skips nothing, since load_state() has restored its position.
        return dataloader if dataloader is self._loader else super().skip_first_batches(dataloader, num_batches)

    def backward(self, loss: Any, **named: Any) -> None:
        if self._loader is None or not self._loader.is_training:
            raise UsageError("backward() got a batch that is not divided among the ranks; use one training loader, "
                             "prepare it first, and call model.train() before its loop")
        self._loader.has_trained = True
        self._peer.before_backward(loss, self._peer.ddp.require_backward_grad_sync)
        super().backward(loss, **named)

    def no_sync(self, model: Any) -> Any:
        self._join()
        return self._peer.ddp.no_sync()

    def gather(self, tensor: Any) -> Any:
        self._refuse_in_training("gather()")
        return super().gather(tensor)

    def reduce(self, tensor: Any, reduction: str = "sum", scale: float = 1.0) -> Any:
        self._refuse_in_training("reduce()")
        # check_trigger()'s sum of flag_tensor is allowed.
        if reduction == "sum" and self.num_processes > 1 and tensor is not self.flag_tensor:
            raise UsageError("reduce() has nothing to sum, since each rank evaluates all data; use the rank's own "
                             "value, and do not divide it by num_processes")
        return super().reduce(tensor, reduction, scale)

    def on_main_process(self, function: Any = None) -> Any:
        return function if self.is_main_process else lambda *_, **__: None

    def save_state(self, *arguments: Any, **named: Any) -> Any:
        return super().save_state(*arguments, **named) if self.is_main_process else None

    def end_training(self) -> None:
        if self._peer.ddp is not None:
            self._loader.steps, self._has_ended = self._peer.ddp.steps, True
        self._peer.leave()
        super().end_training()

    def _is_training(self) -> bool:
        return any(model.training for model in self._models)

    def _join(self) -> None:
        peer, loader = self._peer, self._loader
        if peer.ddp is not None:
            return
        if loader is None or not self._models or not self._optimizers:
            raise UsageError("training begins too early; prepare() the model, the optimizer and the loader first")
        peer.join(self._models, [one.optimizer for one in self._optimizers],
                  [*self._schedulers, self.scaler, *(one for one in self._custom_objects if one is not loader)],
                  loader.state_dict, loader.load_state_dict, steps=loader.steps,
                  broadcast_buffers=getattr(self.ddp_handler, "broadcast_buffers", None) is not False)
        if peer.has_position():
            loader.epoch, loader.taken = peer.position()
        elif loader.taken == len(loader):
            loader.epoch, loader.taken = loader.epoch + 1, 0
        loader.must_skip = loader.epoch > 0 and not peer.is_new_group()

    def _refuse_in_training(self, call: str) -> None:
        loader = self._loader
        if loader is not None and loader.is_training and self.gradient_state.active_dataloader is loader.loader:
            raise UsageError(f"{call} in the training loop would see this rank alone; use the rank's own value")
