"""Sums of clipped gradients: of many examples in one pass with Opacus's rules, or of one example with autograd."""

import collections
import math
from collections.abc import Callable, Iterable
from typing import Any

import torch
from torch import Tensor, nn

from ..errors import UsageError
from .precision import autocast, autocast_type

Batch = dict[Any, Tensor]  # named tensors, each with a first axis of examples
Sums = dict[Tensor, Tensor]  # summed gradients by parameter; a missing one is zero

_MOST_EXAMPLES, _MOST_FLOATS = 1024, 2 ** 24  # limits of one pass
_PROBE_EXAMPLES = 7
_MIXING_REASON = "the model or the loss mixes examples"
_ROUNDING_REASON = "in 16 bits, an example's rounding would depend on its batch; use float32 without autocast"
_HALF_TYPES = (torch.float16, torch.bfloat16)
_TOLERANCE = 2e-3


class NoBatchesError(Exception):
    """A batched pass cannot give this model's per-example gradients, for the reason in the message."""


def forked_generators(device: torch.device) -> Any:
    named: dict[str, Any] = {} if device.type in ("cpu", "cuda") else {"device_type": device.type}
    return torch.random.fork_rng([] if device.type == "cpu" else [device], **named)


def _opacus_rules() -> Any:
    try:
        import opacus
    except ImportError:
        raise NoBatchesError("Opacus is missing; pip install opacus") from None
    return opacus.GradSampleModule.GRAD_SAMPLERS


def copy_rows(batch: Batch, rows: Any = ...) -> Batch:
    """Returns copies of a batch's rows with their own autograd graphs, since backward() frees a graph."""
    return {name: part[rows].detach().requires_grad_(part.requires_grad).clone() for name, part in batch.items()}


def _elements_per_example(batch: Batch) -> int:
    return max(1, sum(math.prod(part.shape[1:]) for part in batch.values()))


def _row_norms(rows: Tensor) -> Tensor:
    return rows.reshape(len(rows), -1).square().sum(1).sqrt()  # PyTorch 1's norm() is 1% off for 10^7 values


def _trains_own_weights(layer: nn.Module, trained: set[Tensor]) -> bool:
    """Returns whether a layer itself has trained parameters. Opacus's recurrent layers also list their children's."""
    below = {parameter for child in layer.children() for parameter in child.parameters()}
    return any(parameter in trained and parameter not in below for parameter in layer.parameters(False))


def _time_first_layers(model: nn.Module) -> set[nn.Module]:
    return {child for layer in model.modules() if type(layer).__name__ == "DPMultiheadAttention"
            for child in layer.children() if not getattr(child, "batch_first", getattr(layer, "batch_first", False))}


def _lacks_opacus_rule(layer: nn.Module) -> bool:
    return (getattr(layer, "padding_mode", "zeros") != "zeros" or isinstance(layer, nn.EmbeddingBag)
            or (isinstance(layer, nn.LayerNorm) and layer.bias is None))


def _graph_nodes(loss: Tensor) -> set[Any]:
    nodes: set[Any] = set()
    waiting: list[Any] = [loss.grad_fn]
    while waiting:
        if (node := waiting.pop()) is not None and node not in nodes:
            nodes.add(node)
            waiting += [following for following, _ in node.next_functions]
    return nodes


def drop_gradients(tensors: Iterable[Tensor]) -> None:
    for tensor in tensors:
        tensor.grad = None


class _PerExampleGradients:
    """The per-example gradients of a batch. A linear layer's weight gradient stays an outer product if possible."""

    def __init__(self, losses: Tensor) -> None:
        self.losses = losses
        self.rows: dict[Tensor, Tensor] = {}
        self.products: dict[Tensor, tuple[Tensor, Tensor]] = {}
        self.floats = 0  # the number of floats in the activations

    def add(self, parameter: Tensor, rows: Tensor) -> None:
        self.rows[parameter] = self.rows[parameter] + rows if parameter in self.rows else rows

    def norms(self) -> Tensor:
        parts = [_row_norms(left) * _row_norms(right) for left, right in self.products.values()]
        return _row_norms(torch.stack([*parts, *map(_row_norms, self.rows.values())], 1))

    def sums(self, factors: Tensor) -> Sums:
        return ({weight: (left * factors[:, None]).T @ right for weight, (left, right) in self.products.items()}
                | {parameter: torch.tensordot(factors, rows, 1) for parameter, rows in self.rows.items()})


class Clipping:
    """Sums clipped gradients. Make it under the autocast that its forward passes need; use it under full_precision().

    Raises FloatingPointError for a gradient that is not finite.
    """

    def __init__(self, model: nn.Module, trained: Iterable[Tensor], losses_of: Callable[[Batch], Tensor],
                 clip_norm: float) -> None:
        self.parameters = list(trained)
        self._trained = set(self.parameters)
        self.device = self.parameters[0].device
        self._layers = {layer: name for name, layer in model.named_modules()
                        if _trains_own_weights(layer, self._trained)}
        self._time_first = _time_first_layers(model)
        self._model, self._forward, self._clip_norm = model, losses_of, clip_norm
        self._autocast = autocast_type(self.device)
        self._probed_floats = self._probed_size = 0

    def max_batch_size(self, like: Batch) -> int:
        """Returns how many examples of these shapes batch_sums() should get."""
        if not self._probed_size:
            return _PROBE_EXAMPLES
        floats = self._probed_floats * max(1, _elements_per_example(like) / self._probed_size)
        return max(1, min(_MOST_EXAMPLES, int(_MOST_FLOATS / floats)))

    def example_sums(self, example: Batch) -> Sums:
        gradients = _PerExampleGradients(self._example_losses(copy_rows(example)))
        for parameter, gradient in self._autograd_gradients(gradients.losses.mean()).items():
            gradients.add(parameter, gradient[None])
        return self._clipped_sums(gradients) if gradients.rows else {}

    def batch_sums(self, batch: Batch) -> Sums:
        if not self._probed_size:
            if self._autocast in _HALF_TYPES or any(one.dtype in _HALF_TYPES for one in self._model.parameters()):
                raise NoBatchesError(_ROUNDING_REASON)
            # Probes twice, since one odd example, or an axis as long as the batch, could hide a fault.
            self._probed_floats = max(self._probe_batch(copy_rows(batch, slice(1, None))), self._probe_batch(batch))
            self._probed_size = _elements_per_example(batch)
        gradients = self._one_pass_gradients(batch, torch.sum)
        sums = self._clipped_sums(gradients)
        with torch.no_grad():
            self._check_losses_independent(batch, gradients.losses)
        return sums

    def _example_losses(self, batch: Batch) -> Tensor:
        with autocast(self.device, self._autocast):
            return self._forward(batch)

    def _clipped_sums(self, gradients: _PerExampleGradients) -> Sums:
        norms = gradients.norms()
        if not math.isfinite(norms.sum()):
            raise FloatingPointError("the gradient is not finite")
        return gradients.sums((self._clip_norm / (norms * (1 + 1e-5))).clamp(max=1))  # with a margin for rounding

    def _autograd_gradients(self, loss: Tensor) -> Sums:
        nodes = _graph_nodes(loss)
        # A reentrant checkpoint needs backward() instead of grad(). That fills each leaf's .grad, and runs its hooks.
        if any(isinstance(node, torch.autograd.function.BackwardCFunction) for node in nodes):
            leaves = [*self._model.parameters(), *(node.variable for node in nodes if hasattr(node, "variable"))]
            drop_gradients(leaves)
            torch.clear_autocast_cache()  # a checkpoint's first pass has left copies of weights without a graph
            try:
                loss.backward()
                gradients = tuple(parameter.grad for parameter in self.parameters)
            finally:
                drop_gradients(leaves)
        else:
            gradients = torch.autograd.grad(loss, self.parameters, allow_unused=True)
        return {parameter: gradient.to_dense().float() for parameter, gradient in zip(self.parameters, gradients)
                if gradient is not None}

    def _one_pass_gradients(self, batch: Batch, reduce: Callable[[Tensor], Tensor]) -> _PerExampleGradients:
        rules, examples = _opacus_rules(), len(next(iter(batch.values())))
        calls: list[tuple[Any, Tensor, Tensor]] = []

        def record(layer: nn.Module, inputs: Any, output: Any) -> Any:
            name = f"{type(layer).__name__} {self._layers[layer]}".strip()
            if type(layer) not in rules or len(inputs) != 1:
                raise NoBatchesError(f"Opacus has no rule for {name}")
            if _lacks_opacus_rule(layer):
                raise NoBatchesError(f"Opacus's rule does not cover {name} ({layer.extra_repr()})")
            if output.dtype in _HALF_TYPES:  # autocast inside the model
                raise NoBatchesError(_ROUNDING_REASON)
            if inputs[0].shape[layer in self._time_first:][:1] != (examples,):
                raise NoBatchesError(f"the first axis at {name} is not that of the examples")
            if output.requires_grad:
                calls.append((layer, inputs[0].detach(), output))
            return output.clone()  # a copy, since the next operator may work in place

        if any(isinstance(layer, torch.jit.ScriptModule) for layer in self._layers):
            raise NoBatchesError("TorchScript hides the layers")
        hooks = [layer.register_forward_hook(record) for layer in self._layers]
        try:
            losses = self._example_losses(copy_rows(batch))  # the model may change its inputs
        finally:
            for hook in hooks:
                hook.remove()
        if losses.shape[:1] != (examples,):
            raise NoBatchesError("the loss has not one value per example; use reduction='none'")
        if any("Checkpoint" in type(node).__name__ for node in _graph_nodes(losses)):
            raise NoBatchesError("a reentrant checkpoint hides its layers; give it use_reentrant=False")
        loss = reduce(losses.reshape(examples, -1).mean(1))
        outputs = [output for _, _, output in calls]
        uses = collections.Counter(parameter for layer, _, _ in calls for parameter in layer.parameters(False))
        gradients = _PerExampleGradients(losses)
        for (layer, given, _), back in zip(calls, torch.autograd.grad(loss, outputs, allow_unused=True)):
            if back is None:
                continue
            given, back = given.float() if given.is_floating_point() else given, back.float()
            if layer in self._time_first:
                given, back = given.transpose(0, 1), back.transpose(0, 1)
            gradients.floats += given.numel() + 3 * back.numel()
            if (type(layer) is nn.Linear and given.dim() == 2 and uses[layer.weight] == 1
                    and layer.weight in self._trained):
                gradients.products[layer.weight] = back, given
                found = {} if layer.bias is None else {layer.bias: back}
            else:
                found = rules[type(layer)](layer, [given.contiguous()], back)  # Opacus misreads channels_last
            if getattr(layer, "padding_idx", None) is not None:  # Opacus would train the padding row
                found[layer.weight][:, layer.padding_idx] = 0
            for parameter, rows in found.items():
                if parameter in self._trained:
                    gradients.add(parameter, rows.detach())
        return gradients

    def _probe_batch(self, batch: Batch) -> int:
        """Checks that the first example's gradient is autograd's, and does not depend on the other examples.

        Returns the floats that a pass holds per example.
        """
        if len(next(iter(batch.values()))) < 2:
            raise FloatingPointError("this batch shows nothing")
        with forked_generators(self.device):
            gradients = self._one_pass_gradients(batch, lambda losses: losses[0])
        norms = gradients.norms()
        if not math.isfinite(norms.sum()) or norms[0] == 0:
            raise FloatingPointError("this batch shows nothing")
        with forked_generators(self.device):  # repeats the same dropout masks
            wanted = self._autograd_gradients(self._example_losses(copy_rows(batch, [0] * len(norms)))[0].mean())
        found = gradients.sums(torch.ones_like(norms))
        if (norms[1:].any() or found.keys() != wanted.keys()
                or not all(torch.dist(found[one], wanted[one]) <= _TOLERANCE * norms[0] for one in found)):
            raise NoBatchesError(f"{_MIXING_REASON}, a weight is used outside its layer, or a rule of Opacus does "
                                 "not fit")
        return (gradients.floats + sum(rows.numel() for rows in gradients.rows.values())) // len(norms)

    def _check_losses_independent(self, batch: Batch, losses: Tensor) -> None:
        """Checks that two examples have the same loss alone as in the batch. Only a rare example may show mixing."""
        def losses_agree(together: Tensor) -> bool:
            return all(loss.numel() == together[row].numel()
                       and torch.allclose(loss.flatten(), together[row].flatten(), _TOLERANCE, 1e-6)
                       for row, loss in alone.items())

        modes = {layer: layer.training for layer in self._model.modules()}
        try:
            for layer in modes:
                layer.training = False
            try:
                alone = {row: self._example_losses(copy_rows(batch, [row])) for row in (0, -1)}
            except Exception as error:
                raise UsageError(f"a lot may have one example, which fails, as after squeeze(): {error}") from error
            if not losses_agree(losses) and not losses_agree(self._example_losses(batch)):  # once more, without dropout
                raise NoBatchesError(_MIXING_REASON)
        finally:
            for layer, mode in modes.items():
                layer.training = mode
