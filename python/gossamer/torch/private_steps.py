"""One round of DP-SGD for a PyTorch module."""

import weakref
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Literal

import torch
from torch import Tensor, nn
from torch.utils.data import IterableDataset, TensorDataset

from .. import adapters, log
from ..errors import UsageError
from ..layout import Layout
from ..work import Work
from .clipping import Batch, Clipping, NoBatchesError, Sums, copy_rows, drop_gradients, forked_generators
from .example_losses import TARGET, ExampleLosses
from .precision import full_precision

_FIRST_FAILURES = 20  # if the first 20 examples all fail, the loop is at fault
_FATAL = ("out of memory", "can't allocate memory", "CUDA error")

_unreached: weakref.WeakKeyDictionary[Layout, set[str]] = weakref.WeakKeyDictionary()  # logged names, per run


def _as_dataset(data: Any, is_collated: bool) -> Any:
    has_columns = isinstance(data, tuple) or (isinstance(data, list) and not is_collated)
    if has_columns and data and all(hasattr(part, "shape") for part in data):
        if len(data) < 2 or len({len(part) for part in data}) > 1:
            raise UsageError("data: expected inputs and targets of equal length")
        return TensorDataset(*(part if isinstance(part, Tensor) else torch.as_tensor(part, device="cpu")
                               for part in data))
    if isinstance(data, (IterableDataset, Mapping)) or hasattr(data, "dtype") or not hasattr(data, "__getitem__"):
        raise UsageError(f"data has type {type(data).__name__}; Gossamer draws the lots, so give (inputs, targets), or "
                         "a Dataset with indices, such as loader.dataset")
    return data


def _to_named_batch(parts: Any, device: torch.device) -> Batch:
    pairs = parts.items() if isinstance(parts, Mapping) else zip([*range(len(parts) - 1), TARGET], parts)
    return {TARGET if name == "label" else name: torch.as_tensor(part, device=device) for name, part in pairs}


def _concatenate(examples: dict[int, Batch]) -> tuple[list[int], Batch]:
    rows = list(examples)
    return rows, {name: torch.cat([one[name] for one in examples.values()]) for name in examples[rows[0]]}


def _check_model(model: nn.Module, optimizer: torch.optim.Optimizer) -> None:
    for name, layer in model.named_modules():
        if hasattr(layer, "running_mean") and "BatchNorm" in type(layer).__name__ and layer.training:
            raise UsageError(f"layer {name}: batch norm mixes examples; use group norm, or call its eval()")
    if any(type(one).__module__.startswith("opacus.") for one in (model, optimizer)):
        raise UsageError("give the plain model and optimizer, without make_private()")


def _trained_parameters(model: nn.Module, stepped: set[Tensor]) -> dict[str, Tensor]:
    trained: dict[str, Tensor] = {name: one for name, one in model.named_parameters()
                                  if one.requires_grad and one in stepped}
    if not trained:
        raise UsageError("the optimizer has none of the model's trained parameters")
    if shapes := sorted(list(one.shape) for one in stepped.difference(model.parameters()) if one.requires_grad):
        log.warn_once(f"DP-SGD does not train the optimizer's parameters outside the model, of shapes {shapes}; make "
                      "them part of the model")
    return trained


def _warn_of_missing_gradients(work: Work, names: list[str]) -> None:
    """Warns once of each parameter without a gradient. The names depend on the data, so they stay in this log."""
    known = _unreached.setdefault(work.layout, set())
    if names := [name for name in names if name not in known]:
        known.update(names)
        log.logger.warning("%s: no gradient for %s in the whole round, but a private step adds noise and weight decay "
                           "to all parameters; freeze those that no example reaches", work, ", ".join(names))


class _LotSums:
    """Sums the clipped gradients of a lot. It leaves out examples that fail, since an error would reveal them."""

    def __init__(self, model: nn.Module, clipping: Clipping, data: Any, collate_fn: Any) -> None:
        self._model, self._clipping, self._data, self._collate_fn = model, clipping, data, collate_fn
        self.parameters, self.device = self._clipping.parameters, self._clipping.device
        self.failures: dict[int, str] = {}
        self.reached: set[Tensor] = set()
        self._has_batches, self.has_success = True, False
        self._buffers = {name: buffer.clone() for name, buffer in model.named_buffers()}

    def clipped_sums(self, lot: list[int]) -> list[Tensor]:
        versions = [parameter._version for parameter in self._model.parameters()]
        total: Sums = {}
        for rows, batch in self._batches(lot):
            self._add_batch(rows, batch, total)
        changed = [name for (name, one), old in zip(self._model.named_parameters(), versions) if one._version != old]
        changed += [name for name, one in self._model.named_buffers()
                    if name not in self._buffers or not torch.equal(one, self._buffers[name])]
        if changed:
            raise UsageError(f"tensor {changed[0]}: the forward pass changes it, so data would reach the model without "
                             "noise; use a layer that does not")
        return [total[one] if one in total else torch.zeros(one.shape, dtype=torch.float32, device="cpu")
                for one in self.parameters]

    def _batches(self, lot: list[int]) -> Iterator[tuple[list[int], Batch]]:
        """Yields a lot in batches of equal shapes and types, since padding would make examples depend on others."""
        while lot and type(self._data) is TensorDataset and not self._collate_fn:
            size = self._clipping.max_batch_size(dict(enumerate(self._data.tensors)))
            rows, lot = lot[:size], lot[size:]
            yield rows, _to_named_batch([part.index_select(0, torch.tensor(rows, device=part.device))
                                         for part in self._data.tensors], self.device)
        groups: dict[object, dict[int, Batch]] = {}
        for row in lot:
            if example := self._sums_unless_failed(row, lambda: self._load_example(row)):
                kind = tuple((name, part.shape, part.dtype) for name, part in example.items())
                groups.setdefault(kind, {})[row] = example
                # After a failure, tries each example at once until one succeeds, or scattered failures would add up to
                # _FIRST_FAILURES before any success.
                is_urgent = self.failures and not self.has_success
                if is_urgent or len(groups[kind]) >= self._clipping.max_batch_size(example):
                    yield _concatenate(groups.pop(kind))
        yield from map(_concatenate, sorted(groups.values(), key=len, reverse=True))  # a probe needs several examples

    def _load_example(self, row: int) -> Batch:
        if not self._collate_fn:
            return copy_rows(_to_named_batch(self._data[row], self.device), None)
        example = _to_named_batch(self._collate_fn([self._data[row]]), self.device)
        # Several rows of one example would each be clipped separately, which would exceed the clip norm.
        if any(part.shape[:1] != (1,) for part in example.values()):
            raise ValueError("collate_fn must return tensors with one row for one example")
        return example

    def _add_batch(self, rows: list[int], batch: Batch, total: Sums) -> None:
        sums = (self._sums_of_batch(batch) if len(rows) > 1
                else self._sums_unless_failed(rows[0], lambda: self._clipping.example_sums(batch)))
        if sums is None:
            for half in (slice(len(rows) // 2), slice(len(rows) // 2, None)):
                self._add_batch(rows[half], copy_rows(batch, half), total)
            return
        # Sums in float64 if the device has it, since rounding errors would add up.
        wide = torch.float32 if self.device.type == "mps" else torch.float64
        for parameter, part in sums.items():
            total[parameter] = total[parameter].to(wide).add_(part) if parameter in total else part
        self.reached.update(sums)
        self.has_success |= bool(sums) or rows[0] not in self.failures

    def _sums_of_batch(self, batch: Batch) -> Sums | None:
        try:
            return self._clipping.batch_sums(batch) if self._has_batches else None
        except NoBatchesError as reason:
            log.warn_once(f"DP-SGD takes one pass per example, which is many times slower: {reason}")
            self._has_batches = False
        except UsageError:
            raise
        except FloatingPointError:  # splitting the batch finds the example that is the cause
            pass
        except Exception as error:
            log.warn_once(f"DP-SGD splits batches that fail with {type(error).__name__}, which is slower")
        return None

    def _sums_unless_failed(self, row: int, compute: Callable[[], dict[Any, Tensor]]) -> dict[Any, Tensor]:
        try:
            return compute()
        except Exception as error:
            self.failures[row] = f"{type(error).__name__}: {error}"
            is_fatal = isinstance(error, (MemoryError, UsageError)) or any(text in str(error) for text in _FATAL)
            if is_fatal or (len(self.failures) >= _FIRST_FAILURES and not self.has_success):
                raise
            return {}


def dp_sgd(work: Work, model: nn.Module, optimizer: torch.optim.Optimizer, data: Any,
           loss: Callable[[Any, Tensor], Tensor] | Literal["model"] | None = None,
           collate_fn: Callable[[list[Any]], Any] | None = None) -> None:
    """Makes a round's steps of DP-SGD, in a run with `privacy.placement = example`.

    Call it between `work.load()` and `work.submit()`. An example that fails, or whose gradient is not finite, is left
    out with a warning. The error is raised if the first 20 all fail, or if memory or the GPU does. Autocast applies
    to the forward pass only, and TF32 is off during the call. All of the model's parameters that the optimizer has and
    that are not frozen get noise and its step, even without a gradient. The others stay unchanged. Each `.grad` is
    cleared.

    Args:
        work: The round's work, which draws the lots and the noise.
        model: A plain module on one device. It stays in its mode, training or evaluation.
        optimizer: Any optimizer of its parameters that needs no closure.
        data: A tuple of tensors whose last has the targets, or a `Dataset` of such tuples. Its items may also be dicts
            of the model's keyword arguments and `labels`.
        loss: Takes the outputs, or their `logits`, and the targets, and returns each example's loss; further axes are
            averaged, without ignored targets. PyTorch's own losses are called with `reduction="none"`. `"model"` is the
            model's own loss of each example alone. The default is cross-entropy, or `"model"` for dicts whose `labels`
            are not one class number.
        collate_fn: As a `DataLoader`'s, but it gets a list of one item. Results of equal shapes are batched.

    Raises:
        UsageError: The run has another placement, or the model has batch norm or changes itself in its forward pass.
    """
    data = _as_dataset(data, collate_fn is not None)
    lots = work.lots(len(data))
    _check_model(model, optimizer)
    stepped = {parameter for group in optimizer.param_groups for parameter in group["params"]}
    trained = _trained_parameters(model, stepped)
    clipping = Clipping(model, trained.values(), ExampleLosses(model, loss), work.config["privacy.clip_norm"])
    sums = _LotSums(model, clipping, data, collate_fn)
    tensors = adapters.named_tensors(model) if work.mask else {}
    masks = {tensors[name]: kept for name, kept in work.mask.items()}
    with forked_generators(sums.device), torch.inference_mode(False), torch.enable_grad(), full_precision(sums.device):
        torch.manual_seed(work.seed)  # a secret seed, since an example's dropout mask depends on its place in the lot
        try:
            for lot in lots:
                gradients = work.add_noise(sums.clipped_sums(lot.tolist()))
                drop_gradients(stepped)  # the optimizer would apply a leftover gradient, even a frozen parameter's
                for parameter, noisy in zip(sums.parameters, gradients):
                    if parameter in masks:
                        noisy *= masks[parameter]
                    dense = torch.empty_like(parameter).copy_(torch.from_numpy(noisy))
                    parameter.grad = dense.to_sparse(1) if isinstance(optimizer, torch.optim.SparseAdam) else dense
                optimizer.step()
                if work.called_off:
                    break
        finally:
            drop_gradients([*stepped, *model.parameters()])
    if sums.has_success and not work.called_off:
        _warn_of_missing_gradients(work, [name for name, parameter in trained.items() if parameter not in sums.reached])
    if sums.failures:
        log.logger.warning("%s: examples that have failed are left out (%d), such as example %d: %s", work,
                           len(sums.failures), *min(sums.failures.items()))
