"""One round of DP-SGD for a PyTorch module."""

import copy
import functools
import inspect
from collections.abc import Callable, Mapping
from typing import Any

import torch
from torch import Tensor, nn
from torch.utils.data import IterableDataset, TensorDataset, default_collate

from .. import adapters, log
from ..errors import UsageError
from ..work import Work
from .clipping import Batch, Clipping, NoBatchesError, Sums, forked_generators

_TARGET = "labels"
_FIRST_FAILURES = 20  # so many examples without a success are a fault of the loop
_FATAL = ("out of memory", "can't allocate memory", "CUDA error")


def _dataset_of(data: Any) -> Any:
    if isinstance(data, (tuple, list)) and data and all(hasattr(part, "shape") for part in data):
        if len(data) < 2 or len({len(part) for part in data}) > 1:
            raise UsageError("data: expected inputs and targets of equal length")
        return TensorDataset(*map(torch.as_tensor, data))
    if isinstance(data, (IterableDataset, Mapping)) or hasattr(data, "dtype") or not hasattr(data, "__getitem__"):
        raise UsageError(f"data has type {type(data).__name__}; Gossamer draws the lots, so give (inputs, targets), or "
                         "a Dataset with indices, such as loader.dataset")
    return data


def _with_tensors(item: Any) -> Any:
    if isinstance(item, Mapping):
        return {_TARGET if name == "label" else name: torch.as_tensor(part) for name, part in item.items()}
    return [torch.as_tensor(part) for part in item]


def _loss_of_classes(outputs: Tensor, targets: Tensor) -> Tensor:
    if targets.is_floating_point() or outputs.dim() != 2 or outputs.shape[1] < 2:
        raise UsageError("the default loss needs an output per class, and one class number per example; give loss=, "
                         "such as nn.BCEWithLogitsLoss() or nn.MSELoss()")
    return nn.functional.cross_entropy(outputs, targets.long(), reduction="none")


def _unreduced(loss: Any) -> Any:
    if isinstance(getattr(loss, "reduction", None), str):
        loss = copy.copy(loss)
        loss.reduction = "none"
    elif inspect.isfunction(getattr(loss, "func", loss)) and "reduction" in inspect.signature(loss).parameters:
        return functools.partial(loss, reduction="none")
    return loss


def _check_model(model: nn.Module, optimizer: torch.optim.Optimizer) -> None:
    for name, layer in model.named_modules():
        if hasattr(layer, "running_mean") and "BatchNorm" in type(layer).__name__ and layer.training:
            raise UsageError(f"layer {name}: batch norm mixes examples; use group norm, or call its eval()")
    trained = {parameter for parameter in model.parameters() if parameter.requires_grad}
    if trained.isdisjoint(parameter for group in optimizer.param_groups for parameter in group["params"]):
        raise UsageError("the optimizer has none of the model's trained parameters")
    if any(type(one).__module__.startswith("opacus.") for one in (model, optimizer)):
        raise UsageError("give the plain model and optimizer, without make_private()")


class _LotSums:
    """Leaves out examples that fail, since an error would reveal them."""

    def __init__(self, model: nn.Module, data: Any, loss: Any, clip_norm: float) -> None:
        self._model, self._data, self._loss = model, data, loss
        self._clipping = Clipping(model, self._losses_of, clip_norm)
        self.parameters = self._clipping.parameters
        self.failures: dict[int, str] = {}
        self._has_batches, self._has_success = True, False
        self._buffers = {name: buffer.clone() for name, buffer in model.named_buffers()}

    def of(self, lot: list[int]) -> list[Tensor]:
        versions = [parameter._version for parameter in self._model.parameters()]
        total: Sums = {}
        while lot:
            size = self._clipping.most_examples
            self._add(lot[:size], total)
            lot = lot[size:]
        changed = [name for (name, one), old in zip(self._model.named_parameters(), versions) if one._version != old]
        changed += [name for name, one in self._model.named_buffers()
                    if name not in self._buffers or not torch.equal(one, self._buffers[name])]
        if changed:
            raise UsageError(f"tensor {changed[0]}: the forward pass changes it, so data would reach the model without "
                             "noise; use a layer that does not")
        return [total[one] if one in total else torch.zeros(one.shape) for one in self.parameters]

    def _add(self, rows: list[int], total: Sums) -> None:
        sums = self._of_example(rows[0]) if len(rows) == 1 else self._of_batch(rows)
        if sums is None:
            self._add(rows[:len(rows) // 2], total)
            self._add(rows[len(rows) // 2:], total)
            return
        for parameter, part in sums.items():
            total[parameter] = total[parameter].add_(part) if parameter in total else part
            self._has_success = True

    def _of_batch(self, rows: list[int]) -> Sums | None:
        try:
            return self._clipping.of_batch(self._gather(rows)) if self._has_batches else None
        except NoBatchesError as reason:
            log.warn_once(f"DP-SGD takes one pass per example, which is many times slower: {reason}")
            self._has_batches = False
        except UsageError:
            raise
        except FloatingPointError:  # its halves show which example is the cause
            pass
        except Exception as error:
            log.warn_once(f"DP-SGD splits batches that fail with {type(error).__name__}, which is slower")
        return None

    def _of_example(self, row: int) -> Sums:
        try:
            return self._clipping.of_example(self._gather([row]))
        except Exception as error:
            self.failures[row] = f"{type(error).__name__}: {error}"
            is_fatal = isinstance(error, (MemoryError, UsageError)) or any(text in str(error) for text in _FATAL)
            if is_fatal or (len(self.failures) >= _FIRST_FAILURES and not self._has_success):
                raise
            return {}

    def _gather(self, rows: list[int]) -> Batch:
        if type(self._data) is TensorDataset:
            index = torch.tensor(rows)
            parts: Any = [part.index_select(0, index.to(part.device)) for part in self._data.tensors]
        else:
            parts = default_collate([_with_tensors(self._data[row]) for row in rows])
        named = parts if isinstance(parts, Mapping) else dict(zip([*range(len(parts) - 1), _TARGET], parts))
        return {name: part.to(self.parameters[0].device) for name, part in named.items()}

    def _losses_of(self, batch: Batch) -> Tensor:
        inputs = {name: part for name, part in batch.items() if name != _TARGET}
        outputs = self._model(*inputs.values()) if 0 in inputs else self._model(**inputs)
        targets = batch[_TARGET]
        losses: Tensor = self._loss(getattr(outputs, "logits", outputs), targets)
        if targets.dim() > 1 and targets.dtype == torch.int64 and losses.shape == targets.shape:
            counted = targets != getattr(self._loss, "ignore_index", -100)
            return losses.flatten(1).sum(1) / counted.flatten(1).sum(1).clamp(min=1)
        return losses


def dp_sgd(work: Work, model: nn.Module, optimizer: torch.optim.Optimizer, data: Any,
           loss: Callable[[Any, Tensor], Tensor] | None = None) -> None:
    """Makes a round's steps of DP-SGD, in a run with `privacy.placement = example`.

    Call it between `work.load()` and `work.submit()`. An example that fails, or whose gradient is not finite, is left
    out with a warning. The error is raised if the first 20 all fail, or if memory or the GPU does.

    Args:
        work: The round's work, which draws the lots and the noise.
        model: A plain module on one device. It stays in its mode, training or evaluation.
        optimizer: Any optimizer of its parameters that needs no closure.
        data: A tuple of tensors whose last has the targets, or a `Dataset` of such tuples. Its items may also be dicts
            of the model's keyword arguments and `labels`.
        loss: Takes the outputs, or their `logits`, and the targets, and returns each example's loss; further axes are
            averaged, without ignored targets. PyTorch's own losses are called with `reduction="none"`. By default
            cross-entropy; a loss inside the model is not used.

    Raises:
        UsageError: The run has another placement, or the model has batch norm or changes itself in its forward pass.
    """
    data = _dataset_of(data)
    lots = work.lots(len(data))
    _check_model(model, optimizer)
    sums = _LotSums(model, data, _unreduced(loss or _loss_of_classes), work.config["privacy.clip_norm"])
    tensors = adapters.named(model) if work.mask else {}
    masks = {tensors[name]: kept for name, kept in work.mask.items()}
    with forked_generators(sums.parameters[0].device), torch.enable_grad():
        torch.manual_seed(work.seed)  # secret, since dropout goes by an example's place in its lot
        for lot in lots:
            for parameter, noisy in zip(sums.parameters, work.add_noise(sums.of(lot.tolist()))):
                if parameter in masks:
                    noisy *= masks[parameter]
                parameter.grad = torch.empty_like(parameter).copy_(torch.from_numpy(noisy))
            optimizer.step()
            if work.called_off:
                break
    model.zero_grad(set_to_none=True)
    if sums.failures:
        log.logger.warning("%s: examples that have failed are left out (%d), such as example %d: %s", work,
                           len(sums.failures), *min(sums.failures.items()))
