"""Distributed training for PyTorch: DistributedDataParallel, data_parallel() and pipeline()."""

from .ddp import DistributedDataParallel
from .loader import DistributedLoader
from .optimizer import DataParallelOptimizer, data_parallel
from .pipelines import pipeline

__all__ = ["DataParallelOptimizer", "DistributedDataParallel", "DistributedLoader", "data_parallel", "pipeline"]
