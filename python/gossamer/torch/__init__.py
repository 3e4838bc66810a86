"""Distributed training for PyTorch: DistributedDataParallel, data_parallel(), pipeline(), dp_sgd() and save()."""

from . import private_names  # noqa: F401 (before the modules that use them)
from .ddp import DistributedDataParallel
from .loader import DistributedLoader
from .optimizer import DataParallelOptimizer, data_parallel
from .pipelines import pipeline
from .private_steps import dp_sgd
from .saving import save

__all__ = ["DataParallelOptimizer", "DistributedDataParallel", "DistributedLoader", "data_parallel", "dp_sgd",
           "pipeline", "save"]
