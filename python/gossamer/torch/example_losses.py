"""The loss of each example in a batch: by the caller's function, by cross-entropy, or the model's own."""

import copy
import functools
import inspect
from collections.abc import Mapping
from typing import Any

import torch
from torch import Tensor, nn

from ..errors import UsageError
from .clipping import Batch, NoBatchesError

TARGET = "labels"
_IGNORED = -100


def _default_class_loss(outputs: Tensor, targets: Tensor) -> Tensor:
    if targets.is_floating_point() or outputs.dim() != 2 or outputs.shape[1] < 2:
        raise UsageError("the default loss needs an output per class, and one class number per example; give loss=, "
                         "such as nn.BCEWithLogitsLoss() or nn.MSELoss(), or loss='model' for the model's own")
    return nn.functional.cross_entropy(outputs, targets.long(), reduction="none")


def _unreduced_loss(loss: Any) -> Any:
    if isinstance(getattr(loss, "reduction", None), str):
        loss = copy.copy(loss)
        loss.reduction = "none"
    elif inspect.isfunction(getattr(loss, "func", loss)) and "reduction" in inspect.signature(loss).parameters:
        return functools.partial(loss, reduction="none")
    return loss


def _takes_labels(model: nn.Module) -> bool:
    return not isinstance(model, torch.jit.ScriptModule) and any(
        one.name == TARGET or one.kind is one.VAR_KEYWORD
        for one in inspect.signature(model.forward).parameters.values())


def _output_field(outputs: Any, name: str) -> Any:
    return outputs.get(name) if isinstance(outputs, Mapping) else getattr(outputs, name, None)


def _mean_loss_per_example(losses: Tensor, counted: Tensor) -> Tensor:
    return losses.reshape(len(counted), -1).sum(1) / counted.flatten(1).sum(1).clamp(min=1)


def _losses_from_mean(mean: Tensor, logits: Tensor | None, targets: Tensor | None) -> Tensor:
    """Recovers per-example losses from a model's mean cross-entropy, which depends on the others' token counts."""
    found = []
    if logits is not None and targets is not None and (targets.dtype, targets.shape) == (torch.long, logits.shape[:-1]):
        logs, same = logits.log_softmax(-1).flatten(0, -2), targets.reshape(len(targets), -1)
        for tokens in (same, nn.functional.pad(same[:, 1:], (0, 1), value=_IGNORED)):  # the same token, or the next
            losses, counted = nn.functional.nll_loss(logs, tokens.flatten(), reduction="none"), tokens != _IGNORED
            if torch.allclose(losses.sum() / counted.sum(), mean.to(losses.dtype), 1e-5, 0):
                found.append(_mean_loss_per_example(losses, counted))
    if len(found) > 1 or not mean.isfinite():
        raise FloatingPointError("this batch shows nothing")
    if not found:
        raise NoBatchesError("the model's loss is neither one per example nor the mean cross-entropy of its logits")
    return found[0]


class ExampleLosses:
    """Computes per-example losses. Only shapes and types choose the loss, so no example affects another's."""

    def __init__(self, model: nn.Module, loss: Any) -> None:
        if isinstance(loss, str) and loss != "model":
            raise UsageError(f"loss is {loss!r}; expected a function or 'model'")
        self._model, self._loss, self._takes_labels = model, _unreduced_loss(loss), _takes_labels(model)
        self._decodes_labels = self._takes_labels and any(
            getattr(getattr(layer, "config", None), "is_encoder_decoder", False) for layer in model.modules())

    def __call__(self, batch: Batch) -> Tensor:
        has_classes = TARGET in batch and batch[TARGET].dim() == 1 and not batch[TARGET].is_floating_point()
        if self._loss == "model" or (self._loss is None and not has_classes and self._takes_labels and 0 not in batch):
            return self._model_loss(batch)
        targets = batch[TARGET]
        has_tokens = targets.dim() > 1 and targets.dtype == torch.int64
        keeps_labels = self._decodes_labels and has_tokens and batch.keys().isdisjoint([0, "decoder_input_ids"])
        outputs = self._forward({name: part for name, part in batch.items() if name != TARGET or keeps_labels})
        logits = getattr(outputs, "logits", outputs)
        if (type(self._loss) is nn.CrossEntropyLoss and has_tokens and logits.shape[:-1] == targets.shape
                and logits.shape[2:] != targets.shape[1:]):
            raise UsageError("nn.CrossEntropyLoss() needs the classes on axis 1; a language model needs loss='model'")
        losses: Tensor = (self._loss or _default_class_loss)(logits, targets)
        for tokens in (targets, targets[:, 1:]) if has_tokens else ():
            if losses.shape in (tokens.shape, (tokens.numel(),)):
                return _mean_loss_per_example(losses, tokens != getattr(self._loss, "ignore_index", _IGNORED))
        return losses

    def _forward(self, inputs: Batch) -> Any:
        return self._model(*inputs.values()) if 0 in inputs else self._model(**inputs)

    def _model_loss(self, batch: Batch) -> Tensor:
        outputs = self._forward(batch)
        loss = (outputs if isinstance(outputs, Tensor) and self._loss and outputs.dim() < 2
                else _output_field(outputs, "loss"))
        if not isinstance(loss, Tensor):
            raise UsageError("the model has returned no loss; give its items labels, or give loss= a function")
        if loss.dim() > 0 or len(next(iter(batch.values()))) == 1:
            return loss
        return _losses_from_mean(loss, _output_field(outputs, "logits"), batch.get(TARGET))
