"""Distributed training for PyTorch: data_parallel() and pipeline()."""

from .optimizer import DataParallelOptimizer, data_parallel
from .pipelines import pipeline

__all__ = ["DataParallelOptimizer", "data_parallel", "pipeline"]
