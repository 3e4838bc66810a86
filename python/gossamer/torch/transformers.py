"""Hugging Face's Trainer on top of Gossamer's DistributedDataParallel."""

import os
from collections.abc import Iterator
from typing import Any

import transformers
from transformers.trainer_callback import ExportableState

from ..config import Config
from ..errors import UsageError
from ..peer import launcher_settings
from ..private_names import require
from .accelerate_parts import ShardedBatches, UnshardedLoader, as_one_process
from .trainer_peer import TrainerPeer

__all__ = ["Trainer", "TrainingArguments"]

_OWN_STATE = ("is_local_process_zero", "is_world_process_zero")
_REFUSED = ("deepspeed", "fsdp", "auto_find_batch_size", "ignore_data_skip")


class TrainingArguments(transformers.TrainingArguments):
    """Replaces Hugging Face's `TrainingArguments`, which would start a process group."""

    def __post_init__(self) -> None:
        with as_one_process(int(launcher_settings().get("client.id", 0))):
            super().__post_init__()


class _Loader(ShardedBatches):
    start: tuple[int, int] | None = None  # set for the training loop's pass; any other pass gets all data

    def __iter__(self) -> Iterator[Any]:
        start, self.start = self.start, None
        return iter(self.loader) if start is None else self.batches_of_epoch(*start)


class Trainer(transformers.Trainer):
    """Replaces Hugging Face's `Trainer`, in a group whose peers may fail and join.

    Each peer evaluates all data. Rank 0 writes the checkpoints and logs.

    Args:
        arguments: Those of Hugging Face's class. So are `named`.
        address: As for `DistributedDataParallel`. So are `config`, `rank` and `world_size`.
    """

    def __init__(self, *arguments: Any, address: str, config: Config = None, rank: int | None = None,
                 world_size: int | None = None, **named: Any) -> None:
        require(transformers, transformers.Trainer, "_finalize_training _load_best_model _prepare_for_training "
                "_run_epoch _save_checkpoint _track_num_input_tokens get_resumed_dataloader")
        self._peer = TrainerPeer(address, config, rank, world_size)
        self._best: Any = None  # the best model, since other ranks cannot wait for the files of rank 0
        with as_one_process(self._peer.rank):
            super().__init__(*arguments, **named)
        for name in _REFUSED:
            if getattr(self.args, name):
                raise UsageError(f"{name} is set; expected its default with Gossamer's Trainer")
        self.accelerator.dataloader_config.dispatch_batches = False
        self._backward, self.accelerator.backward = self.accelerator.backward, self._backward_with_all_reduce
        prepare = self.accelerator.prepare_data_loader
        self.accelerator.prepare_data_loader = lambda *given, **more: UnshardedLoader(
            prepare(*given, **more), self._peer, lambda: self.model.training)

    def train(self, *arguments: Any, **named: Any) -> Any:
        try:
            return super().train(*arguments, **named)
        except BaseException as error:
            self._peer.leave(error)
            raise
        finally:
            self._peer.leave()

    def get_train_dataloader(self) -> Any:
        return _Loader(super().get_train_dataloader(), self._peer, self.accelerator)

    def get_resumed_dataloader(self, dataloader: Any, *_: Any) -> Any:
        return dataloader

    def get_total_train_batch_size(self, args: Any) -> int:
        return int(super().get_total_train_batch_size(args) * self._peer.world_size)

    def get_batch_samples(self, *arguments: Any) -> Any:
        # Keeps the counts from before this step for newcomers, which repeat the step.
        self._counts = {"num_input_tokens_seen": self.state.num_input_tokens_seen,
                        "total_flos": self.state.total_flos + self.current_flos}
        batches, tokens = super().get_batch_samples(*arguments)
        if tokens is not None and self.args.average_tokens_across_devices:
            self._peer.ddp.weight, tokens = float(tokens), tokens.clamp(min=1)
        return batches, tokens

    def _track_num_input_tokens(self, inputs: Any) -> None:
        """Counts this rank's tokens and operations once per member, as an estimate of the group's."""
        before, others = self.state.num_input_tokens_seen, len(self._peer.ddp.members) - 1
        super()._track_num_input_tokens(inputs)
        self.state.num_input_tokens_seen += others * (self.state.num_input_tokens_seen - before)
        self.current_flos += others * self.floating_point_ops(inputs)

    def _backward_with_all_reduce(self, loss: Any, **named: Any) -> None:
        self._peer.before_backward(loss, self.accelerator.sync_gradients)
        self._backward(loss, **named)

    def _prepare_for_training(self, *arguments: Any) -> Any:
        model, loader = super()._prepare_for_training(*arguments)
        if not isinstance(loader, _Loader):
            raise UsageError("get_train_dataloader() is overridden, so the data are not divided among the ranks; "
                             "return the result of Gossamer's Trainer")
        callbacks = [one for one in self.callback_handler.callbacks if isinstance(one, ExportableState)]

        def save() -> Any:
            state = {key: value for key, value in vars(self.state).items() if key not in _OWN_STATE} | self._counts
            return loader.seed, state, [one.state()["attributes"] for one in callbacks], self._best

        def load(theirs: Any) -> None:
            loader.seed, state, attributes, self._best = theirs
            for one, values in zip([self.state, *callbacks], [state, *attributes], strict=True):
                vars(one).update(values)
        self._best, self._counts = None, {}
        self._peer.join([self.model], [self.optimizer.optimizer], [self.lr_scheduler, self.accelerator.scaler], save,
                        load, steps=self.state.global_step,
                        broadcast_buffers=self.args.ddp_broadcast_buffers is not False)
        # A newcomer skips the first evaluation, since early stopping counts the evaluations.
        self.args.eval_on_start &= self._peer.is_new_group()
        return model, loader

    def _run_epoch(self, *, epoch: int, train_dataloader: Any, num_update_steps_per_epoch: int, **named: Any) -> None:
        epochs, steps = divmod(self.state.global_step, num_update_steps_per_epoch)
        start = self._peer.position() if self._peer.has_position() else (
            epochs, steps * self.args.gradient_accumulation_steps)
        if start[0] > epoch:
            return
        train_dataloader.start = start = max(start, (epoch, 0))
        named["steps_trained_in_current_epoch"] = start[1]
        if start[1]:  # Trainer skips batches only when it resumes, so this pretends to
            named |= {"epochs_trained": epoch, "resume_from_checkpoint": named["resume_from_checkpoint"] or os.devnull}
        super()._run_epoch(epoch=epoch, train_dataloader=train_dataloader,
                           num_update_steps_per_epoch=num_update_steps_per_epoch, **named)

    def _save_checkpoint(self, *arguments: Any) -> None:
        if self.args.load_best_model_at_end and self.state.best_global_step == self.state.global_step:
            frozen = {id(tensor) for tensor in self.model.parameters() if not tensor.requires_grad}
            self._best = {name: tensor.detach().to("cpu", copy=True)
                          for name, tensor in self.model.state_dict(keep_vars=True).items() if id(tensor) not in frozen}
        if self.args.should_save:
            super()._save_checkpoint(*arguments)

    def _finalize_training(self, *arguments: Any) -> Any:
        if self._best is not None:
            self.model.load_state_dict(self._best, strict=False)
        return super()._finalize_training(*arguments)

    def _load_best_model(self) -> None:
        if self._best is None:  # the best model is older than the checkpoint from which the group began
            if not os.path.isdir(self.state.best_model_checkpoint):
                raise UsageError(f"the best model is in {self.state.best_model_checkpoint}, which rank "
                                 f"{self._peer.rank} cannot read; copy the checkpoints to each machine")
            super()._load_best_model()
