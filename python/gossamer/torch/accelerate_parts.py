"""accelerate's process state and order of batches, without a process group."""

import contextlib
import copy
import functools
import os
from collections.abc import Callable, Iterator
from typing import Any

import accelerate
import torch
from accelerate.data_loader import DataLoaderShard
from torch.utils import data

from ..errors import UsageError
from ..private_names import require
from .trainer_peer import Batches, TrainerPeer

_STARTS_PROCESS_GROUP = ("LOCAL_RANK", "WORLD_SIZE", "PMI_SIZE", "OMPI_COMM_WORLD_SIZE", "MV2_COMM_WORLD_SIZE")


@contextlib.contextmanager
def as_one_process(rank: int) -> Iterator[None]:
    """A context for creating accelerate's state without a process group. It keeps the rank, so only rank 0 writes."""
    if torch.distributed.is_available() and torch.distributed.is_initialized():
        raise UsageError("a process group exists, which would not survive a rank; use Gossamer's TrainingArguments or "
                         "Accelerator before any other")
    hidden = {name: os.environ.pop(name) for name in _STARTS_PROCESS_GROUP if name in os.environ}
    try:
        yield
        require(accelerate, state := accelerate.PartialState(), "process_index local_process_index")
        if state.device.type == "cuda" and torch.cuda.device_count() > 1:
            raise UsageError("the process sees several GPUs; set CUDA_VISIBLE_DEVICES to one, such as LOCAL_RANK, "
                             "before torch is imported")
        state.process_index, state.local_process_index = rank, int(hidden.get("LOCAL_RANK", rank))
    finally:
        os.environ.update(hidden)


class UnshardedLoader(DataLoaderShard):
    """A prepared loader with all data at each rank. It refuses to feed the training."""

    def __init__(self, loader: Any, peer: TrainerPeer, trains: Callable[[], bool]) -> None:
        self.__dict__.update(vars(loader))
        self._step = lambda: peer.ddp.steps if peer.ddp is not None and peer.world_size > 1 and trains() else None
        self._last_step: int | None = None  # the step of the last batch, unless the pass has ended

    def __iter__(self) -> Iterator[Any]:
        own_step = None
        for batch in super().__iter__():
            if torch.is_grad_enabled() and (step := self._step()) is not None:
                # If steps are made between its batches, the loader feeds training, not an evaluation.
                if own_step not in (None, step) or self._last_step == step - 1:
                    raise UsageError("a second training loader is not divided among the ranks; use one, of a "
                                     "StackDataset or ConcatDataset, and fetch other batches within torch.no_grad()")
                own_step = self._last_step = step
            yield batch
        self._last_step = None


def _seed_of(sampler: Any) -> int:
    if hasattr(sampler, "initial_seed"):
        return int(sampler.initial_seed)
    if sampler.generator is not None:
        return int(sampler.generator.initial_seed())
    return int(torch.empty((), dtype=torch.int64).random_())


class ShardedBatches(Batches):
    """Batches in accelerate's order: ranks take the sampler's batches in turn; the first examples pad the last."""

    def __init__(self, loader: Any, peer: TrainerPeer, accelerator: Any) -> None:
        if accelerator.split_batches or not accelerator.even_batches:
            raise UsageError("split_batches or even_batches is changed; expected the defaults, and a batch size per "
                             "rank")
        self._sampler = copy.copy(self.sampler_of(loader))
        shuffles = hasattr(self._sampler, "generator")
        if not (shuffles or type(self._sampler) is data.SequentialSampler) or len(self._sampler) != len(loader.dataset):
            raise UsageError(f"the training loader has a {type(self._sampler).__name__}; expected a sampler of the "
                             "data set's length that is sequential or has a generator")
        super().__init__(loader, peer, data.DistributedSampler(loader.dataset, peer.world_size, peer.rank, False,
                                                               drop_last=loader.batch_sampler.drop_last))
        self.seed = _seed_of(self._sampler) if shuffles else 0  # shared with the other peers
        self._passes = 0  # the number of permutations that the generator has drawn

    def _distributed_loader(self) -> Any:
        divided, size, self._passes = super()._distributed_loader(), self._plain.batch_size, 0
        order_of = functools.lru_cache(2)(self._example_order)

        def shard_examples(number: int) -> list[int]:
            data_pass, batch = divmod(number, len(self) * self._peer.world_size)
            order = order_of(data_pass)
            return [order[place % len(order)] for place in range(batch * size, (batch + 1) * size)]
        divided._sampler._batch_examples = shard_examples
        return divided

    def _example_order(self, data_pass: int) -> list[int]:
        sampler = self._sampler
        if hasattr(sampler, "initial_seed"):
            sampler.initial_seed, self._passes = self.seed, data_pass
        elif not 0 < self._passes <= data_pass:
            sampler.generator, self._passes = torch.Generator().manual_seed(self.seed), 0
        for self._passes in range(self._passes + 1, data_pass + 2):
            if hasattr(sampler, "set_epoch"):
                sampler.set_epoch(self._passes - 1)
            order = list(sampler)
        return order
