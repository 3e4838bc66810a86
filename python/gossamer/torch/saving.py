"""save(): a module as a file for the CLI, with a graph per mode."""

import inspect
import os
import shutil
import tempfile
import warnings
import zipfile
from pathlib import Path
from typing import Any

import torch

from ..errors import FileError, UsageError
from .export_checks import Example, compare_with_graph, preserve_module, refuse_hooks

_EVALUATION = "gossamer/evaluation"  # a folder of the archive that PyTorch ignores


def _export_program(net: torch.nn.Module, example: Example, training: bool) -> Any:
    export = getattr(torch, "export")
    # Exports with zeros, since the file stores its example and must not hold the user's data.
    blank, shapes = example.rows(2, torch.zeros_like), export.ShapesCollection()
    for tensor in blank.tensors():
        shapes[tensor] = {0: export.Dim.DYNAMIC}
    try:
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", ".*_flat_weights")  # every recurrent layer causes it
            program = export.export(net, *blank, dynamic_shapes=shapes)
    except Exception as error:
        reason = str(error).strip().partition("\n")[0]
        raise UsageError(f"torch.export fails on the module in {'training' if training else 'evaluation'} mode, "
                         f"for batches of any size ({reason}); try TorchScript, or a Python loop") from error
    for part in program.graph_module.modules():
        for node in part.graph.nodes:
            node.meta.pop("stack_trace", None)  # it would reveal this machine's paths and source lines
    return program


def _export_in_mode(net: torch.nn.Module, example: Example, training: bool, file: Path) -> None:
    with preserve_module(net):
        if not training:
            net.eval()
        program = _export_program(net, example, training)
        getattr(torch, "export").save(program, file)
    with preserve_module(net):
        compare_with_graph(net, program, example, training)


def _add_evaluation_graph(file: Path, evaluation: Path) -> None:
    with zipfile.ZipFile(file, "a") as both, zipfile.ZipFile(evaluation) as second:
        top = both.namelist()[0].partition("/")[0]
        for record in second.infolist():
            if (name := record.filename.partition("/")[2]).startswith(("models/", "data/constants/")):
                both.writestr(zipfile.ZipInfo(f"{top}/{_EVALUATION}/{name}"), second.read(record))


def save(net: torch.nn.Module, /, *example: Any, path: str | os.PathLike[str], **named: Any) -> None:
    """Writes a module as a `.pt2` file for `model.file`, with one graph for training and one for evaluation.

    Both graphs are compared with the module, at other batch sizes and with slightly changed weights: outputs, and in
    training also gradients and buffers. The module and the global random generators stay as they were. It needs
    PyTorch 2.9 or newer, whose `torch.export.load()` gives the graph for training.

    Args:
        net: The module. Each part trains in its present mode, unless all are in evaluation mode.
        *example: The arguments of `forward()` for a batch in the shape of your data. The file gets none of its values.
        path: The file, which is replaced only if all checks pass.
        **named: The same for arguments by name. A `use_cache` of `forward()` is `False` by default.

    Raises:
        UsageError: The module cannot be exported, or its export differs from it. The message names the difference.
        FileError: The file cannot be written.
    """
    if torch.__version__ < "2.9":
        raise UsageError(f"save() needs PyTorch 2.9 or newer; with {torch.__version__}, use torch.jit.script()")
    if not isinstance(net, torch.nn.Module):
        raise UsageError(f"the module has type {type(net).__name__}; expected a torch.nn.Module")
    net = getattr(net, "_orig_mod", net)  # unwraps torch.compile()
    refuse_hooks(net)
    if "use_cache" in list(inspect.signature(net.forward).parameters)[len(example):]:
        named.setdefault("use_cache", False)
    inputs = Example(example, named)
    if len(sizes := {tensor.shape[:1] for tensor in inputs.tensors()}) != 1 or not any(sizes.pop()):
        raise UsageError("the example: expected tensors with the same number of rows, as in save(net, x, path=...)")
    try:
        folder = Path(tempfile.mkdtemp(prefix=".gossamer-", dir=Path(path).parent))
    except OSError as error:
        raise FileError(f"{path}: {error.strerror}") from None
    attention = getattr(torch.backends, "mha")
    has_fast_path = attention.get_fastpath_enabled()
    try:
        attention.set_fastpath_enabled(False)  # an export never takes the fast path
        with torch.inference_mode(False), torch.enable_grad(), preserve_module(net):
            if not any(part.training for part in net.modules()):
                net.train()
            _export_in_mode(net, inputs, True, folder / "module.pt2")
            _export_in_mode(net, inputs, False, folder / "evaluation.pt2")
        _add_evaluation_graph(folder / "module.pt2", folder / "evaluation.pt2")
        os.replace(folder / "module.pt2", path)
    except OSError as error:
        raise FileError(f"{path}: {error.strerror}") from error
    finally:
        attention.set_fastpath_enabled(has_fast_path)
        shutil.rmtree(folder)
