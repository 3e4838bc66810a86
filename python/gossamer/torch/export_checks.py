"""Compares an exported graph with its live module."""

import contextlib
import copy
import enum
import functools
import math
import pickle
import random
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, NoReturn

import numpy as np
import torch
from torch.utils._pytree import tree_flatten, tree_map

from ..errors import UsageError
from ..log import logger
from ..simulation.isolation import preserve_generators

Tensors = dict[str, torch.Tensor]


class _Kind(enum.Enum):
    """A kind of tensor to compare. The value precedes the tensor's name in a message."""

    OUTPUT = "output"
    GRADIENT = "the gradient of"
    BUFFER = "buffer"


_CAUSES = {_Kind.OUTPUT: "causes may be a Python value or cache that changes, the batch size, or an eval() that merges "
                         "weights",
           _Kind.GRADIENT: "an export loses a custom backward(), hooks on gradients and inference_mode()",
           _Kind.BUFFER: "forward() may change it through .data"}


class Example(NamedTuple):
    positional: tuple[Any, ...]
    named: dict[str, Any]

    def tensors(self) -> list[torch.Tensor]:
        return [leaf for leaf in tree_flatten(tuple(self))[0] if isinstance(leaf, torch.Tensor)]

    def rows(self, count: int, change: Callable[[torch.Tensor], torch.Tensor] = torch.clone) -> "Example":
        def leaf_rows(leaf: Any) -> Any:
            return change(leaf.detach()[torch.arange(count) % len(leaf)]) if isinstance(leaf, torch.Tensor) else leaf
        return Example(*tree_map(leaf_rows, tuple(self)))


def _refill_container(container: Any, before: Any) -> None:
    container.clear()
    (container.extend if isinstance(container, list) else container.update)(before)


def _reset_tensor(tensor: torch.Tensor, memory: torch.Tensor, values: torch.Tensor,
                  gradient: torch.Tensor | None) -> None:
    if not torch.equal(memory, values):  # an expanded tensor cannot be written
        memory.copy_(values)
    tensor.data, tensor.grad = memory, gradient


@contextlib.contextmanager
def preserve_module(net: torch.nn.Module) -> Iterator[None]:
    """Restores the module's attributes and tensors, and the generators. Not every module can be copied."""
    with preserve_generators(), contextlib.ExitStack() as restore:
        for own in map(vars, net.modules()):
            for value in [own, *own.values(), *own["_parameters"].values(), *own["_buffers"].values()]:
                if isinstance(value, (dict, list, set)) and type(value).__module__ in ("builtins", "collections"):
                    restore.callback(_refill_container, value, copy.copy(value))
                elif isinstance(value, torch.Generator):
                    restore.callback(value.set_state, value.get_state())
                elif torch.nn.parameter.is_lazy(value):  # type: ignore[attr-defined, unused-ignore]
                    raise UsageError("the module has lazy layers without weights; call it once before")
                elif isinstance(value, torch.Tensor) and value.is_leaf and value.layout is torch.strided:
                    restore.callback(_reset_tensor, value, value.data, value.data.clone(), value.grad)
        yield


def _perturbed(tensor: torch.Tensor) -> torch.Tensor:
    """Returns slightly changed values: zeros would hide earlier layers' gradients, and equal weights a cache."""
    if not tensor.is_floating_point():
        return tensor
    return tensor * (1 - 0.01 * torch.rand_like(tensor)) if tensor.any() else 0.1 * torch.rand_like(tensor)


def _named_tensors(net: Any) -> Tensors:
    return dict([*net.named_parameters(remove_duplicate=False), *net.named_buffers(remove_duplicate=False)])


def _call_graph(program: Any, tensors: Tensors, example: Example) -> Any:
    given = iter(tree_flatten(tuple(example))[0])
    inputs = [tensors[spec.target] if spec.target else next(given) for spec in program.graph_signature.input_specs]
    # Saves copies for backward, since an exported assignment to a buffer overwrites the buffer in place.
    with torch.autograd.graph.saved_tensors_hooks(lambda saved: saved.detach().clone(), lambda saved: saved):
        return program.graph_module(*inputs)


def _pass_results(call: Callable[[], Any], tensors: Callable[[], Tensors], training: bool) -> dict[_Kind, Tensors]:
    torch.manual_seed(1)
    outputs = Example((call(),), {}).tensors()
    results = {_Kind.OUTPUT: {str(index): output.detach() for index, output in enumerate(outputs)}}
    if training:
        trained = {name: tensor for name, tensor in tensors().items() if tensor.requires_grad and tensor.is_leaf}
        for tensor in trained.values():
            tensor.grad = None
        torch.manual_seed(2)
        if ends := [output for output in outputs if output.requires_grad]:
            torch.autograd.backward(ends, [torch.randn(end.shape).to(end) for end in ends])
        results[_Kind.GRADIENT] = {name: torch.zeros_like(tensor) if tensor.grad is None else tensor.grad
                                   for name, tensor in reversed(trained.items())}
        results[_Kind.BUFFER] = {name: tensor.detach() for name, tensor in tensors().items() if name not in trained}
    return results


def _to_doubles(tensor: torch.Tensor) -> torch.Tensor:
    dense = tensor.to_dense()
    return (dense.abs() if dense.is_complex() else dense).double().nan_to_num(0, 0, 0)


def _first_difference(found: Tensors, right: Tensors, is_one_vector: bool) -> str | None:
    norms = {name: float(torch.linalg.norm(_to_doubles(tensor))) for name, tensor in right.items()}
    rounding = 1e-6 * max(norms.values(), default=0) * is_one_vector  # a gradient may be pure rounding error
    for name, tensor in right.items():
        if name not in found or found[name].shape != tensor.shape:
            return f"{name} has another shape"
        if (gap := float(torch.dist(_to_doubles(found[name]), _to_doubles(tensor)))) > 1e-4 * norms[name] + rounding:
            return f"{name} differs by {100 * gap / (norms[name] or gap):.3g}%"
    return None


def refuse_hooks(net: torch.nn.Module) -> None:
    """Raises UsageError for gradient hooks: a comparison misses those that leave the example's gradients alone."""
    for name, owner in [*net.named_parameters(), *net.named_modules()]:
        if any(getattr(owner, f"_{kind}_hooks", None) for kind in ("backward", "backward_pre", "post_accumulate_grad")):
            raise UsageError(f"{name or 'the module'} has a hook on its gradient, which an export loses; remove it, or "
                             "train the module in a Python loop")


def _numeric_attributes(net: torch.nn.Module) -> dict[str, float]:
    return {f"{type(part).__name__}.{name}": value for part in net.modules() for name, value in vars(part).items()
            if type(value) in (int, float) and math.isfinite(value)}


def compare_with_graph(net: torch.nn.Module, program: Any, example: Example, training: bool) -> None:
    """Raises UsageError for the first difference of module and graph. Changes `net`; pass it as it is trained."""
    def refuse(difference: str) -> NoReturn:
        raise UsageError(f"the export is not the module: in {'training' if training else 'evaluation'} on a batch of "
                         f"{size}, {difference}; change that part, or train the module in a Python loop")

    torch.manual_seed(0)
    for parameter in net.parameters():
        if parameter.requires_grad:
            parameter.data.copy_(_perturbed(parameter.data))
    copied = functools.cache(lambda tensor: tensor.detach().clone().requires_grad_(tensor.requires_grad))
    own = {name: copied(tensor) for name, tensor in (program.constants | _named_tensors(net)).items()}
    if not training:
        net.eval()  # after the copy: the file has the weights from before eval()
    sizes = (5, 3) if training else (3, 1)
    for size in sizes:
        batch = example.rows(size, lambda rows: _perturbed(rows) if (rows == rows[0]).all() and size > 1 else rows)
        live, draws = batch.rows(size), pickle.dumps((random.getstate(), np.random.get_state()))
        numbers = _numeric_attributes(net)
        try:
            right = _pass_results(lambda: net(*live.positional, **live.named), lambda: _named_tensors(net), training)
        except Exception:
            if size == 1:  # nothing to compare: the module itself fails on one example
                return
            raise
        if pickle.dumps((random.getstate(), np.random.get_state())) != draws:
            refuse("forward() draws from random or numpy.random, of which an export keeps one result")
        if any(output.isnan().any() for output in right[_Kind.OUTPUT].values()):
            raise UsageError("the module returns NaN for the example, so it cannot be checked; give real rows")
        try:
            found = _pass_results(lambda: _call_graph(program, own, batch), lambda: own, training)
        except Exception as error:
            refuse("the graph fails: " + str(error).partition("\n")[0])
        for kind in right:
            if difference := _first_difference(found[kind], right[kind], kind is _Kind.GRADIENT):
                refuse(f"{kind.value} {difference} ({_CAUSES[kind]})")
    # Finds Python numbers that forward() changes, except those that follow the batch size, as each call sets them.
    counters = [name for name, value in _numeric_attributes(net).items()
                if numbers.get(name, value) not in (value, value * sizes[0] / sizes[1])]
    if training and counters:
        logger.warning("forward() changes %s, but the file keeps the present value; if it matters, make it a float "
                       "buffer", ", ".join(counters))
