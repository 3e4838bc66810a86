"""pipeline(): trains a model that is a list of stages."""

import json
import math
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
import torch

from .. import log
from ..adapters.pytorch import tensors_of
from ..config import Config, settings_of
from ..errors import UsageError
from ..interruption import Interruption
from ..run import Run
from .stage_calls import Examples, Loss, StageCalls
from .stage_modules import Maker

_SIMULATE, _SERVE, _JOIN = range(3)


def _load_weights(model: Any, file: Path) -> None:
    """Copies the floats of a safetensors file that the library has just written."""
    with file.open("rb") as stream:
        header = json.loads(stream.read(int.from_bytes(stream.read(8), "little")))
        begin = stream.tell()
    for name, tensor in tensors_of(model).items():
        if name in header:
            entry = header[name]
            values = np.fromfile(file, np.float32, math.prod(entry["shape"]), offset=begin + entry["data_offsets"][0])
            tensor.detach().copy_(torch.from_numpy(values).view(tensor.shape))


def pipeline(stages: Sequence[Maker], data: Any, *, test: Any = None, loss: Loss = torch.nn.functional.cross_entropy,
             config: Config = None, listen: str | None = None, connect: str | None = None,
             stage: int | None = None, progress: bool | None = None) -> Run | None:
    """Trains `torch.nn.Sequential(*stages)` with pipeline parallelism.

    Python runs the forward and backward passes; the library has the schedule, links, optimizer and checkpoints. By
    default all stages run in this process, in virtual time. On several machines each process makes the same call: one
    with `listen`, and one per stage with `connect` and `stage`. Ctrl-C writes a checkpoint and raises
    `KeyboardInterrupt`.

    The run seeds PyTorch's generator for dropout and for a `Dataset`'s transforms. Integer buffers are in no
    checkpoint, so batch norm with `momentum=None` does not resume exactly.

    Args:
        stages: At least two functions that each make a module, called with a seed from `run.seed`. Modules are float32
            on the CPU, and pass on one tensor. Each process calls every function once to learn its shapes: with PyTorch
            2 without weights if the module allows it, otherwise one stage at a time. A simulation also takes modules;
            if all stages are modules, they hold the final weights afterwards.
        data: `(features, targets)`, or a `Dataset` of such pairs. In a simulation a list of these gives one pipeline
            each. Only the first stage trains on it; other processes read the shapes of its first example.
        test: The test examples, in the same form. The accuracy compares each integer target with the largest output
            along the second or the last axis. Negative targets are padding, which each test batch leaves out.
        loss: `loss(output, target)` returns the mean over the examples. A mean that weights or ignores targets is taken
            per micro-batch.
        config: Settings such as `pipeline.*` and `client.*`, in any form that `gossamer.serve()` takes. `model.*` and
            the settings of data sets are refused.
        listen: The address at which this process leads the run and writes its results.
        connect: The address of that process.
        stage: With `connect`, this process's `client.id`: p * K + s for stage s of pipeline p, with K stages each.
        progress: Whether to show progress, as in `gossamer.serve()`.

    Returns:
        The finished run, or `None` at a stage or further shard. Its `model.safetensors` has the tensor names of
            `torch.nn.Sequential(*stages)`.

    Raises:
        ConfigError: A setting is refused.
        RunError: A stage is lost, or the training has diverged.
        UsageError: An argument is invalid.
    """
    makers = list(stages)
    if len(makers) < 2:
        raise UsageError(f"stages has {len(makers)} entries; expected at least 2")
    if (listen is not None and connect is not None) or (connect is None) != (stage is None):
        raise UsageError("expected either listen, or connect and stage, or none of them")
    part = _SERVE if listen is not None else _JOIN if connect is not None else _SIMULATE
    modules = [maker for maker in makers if isinstance(maker, torch.nn.Module)]
    if part != _SIMULATE and any(tensors_of(module) for module in modules):
        raise UsageError("with listen or connect, a stage with weights has to be a function that makes its module")
    keys = {"server.listen": listen, "server.connect": connect, "client.id": stage}
    settings = settings_of([config, {key: value for key, value in keys.items() if value is not None}])
    log.start_buffering()
    with Interruption() as interruption, torch.random.fork_rng(devices=[]):
        calls = StageCalls(makers, [Examples(own) for own in (data if isinstance(data, list) else [data])],
                           None if test is None else Examples(test), loss, interruption, progress)
        path = calls.run(settings, part)
    interruption.raise_if_requested(path)
    if not path:
        return None
    model = torch.nn.Sequential(*modules) if len(modules) == len(makers) else None
    if model is not None:
        _load_weights(model, Path(path) / "model.safetensors")
    return Run(path, model)
