"""Checks for other libraries' private names, which any release may drop. PyTorch's are checked on import."""

import operator
from typing import Any

import torch

from ..errors import UsageError

_TESTED = {"torch": "1.13 and 2.16", "lightning": "2.6", "pytorch_lightning": "2.6", "transformers": "5.27",
           "accelerate": "1.16"}


def require(package: Any, owner: Any, names: str) -> None:
    """Raises UsageError unless `owner` has all attributes in `names`, which spaces separate."""
    library = package.__name__.partition(".")[0]
    for name in names.split():
        try:
            operator.attrgetter(name)(owner)
        except AttributeError:
            raise UsageError(f"{library} {package.__version__} has no {name}; Gossamer is tested with {library} "
                             f"{_TESTED[library]}") from None


require(torch, torch, "autograd.Variable._execution_engine.queue_callback utils._pytree.tree_flatten "
        "utils._pytree.tree_map Tensor._version"
        + " distributed.distributed_c10d._pg_group_ranks" * torch.distributed.is_available())
require(torch, torch.nn.Module(), "_buffers _non_persistent_buffers_set _parameters")
require(torch, torch.utils.data.RandomSampler([0]), "_num_samples")
