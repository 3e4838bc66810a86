"""Checks PyTorch's private names on import."""

import torch

from ..private_names import require

require(torch, torch, "autograd.Variable._execution_engine.queue_callback utils._pytree.tree_flatten "
        "utils._pytree.tree_map Tensor._version"
        + " distributed.distributed_c10d._pg_group_ranks" * torch.distributed.is_available())
require(torch, torch.nn.Module(), "_buffers _non_persistent_buffers_set _parameters")
require(torch, torch.utils.data.RandomSampler([0]), "_num_samples")
