"""The modules of a pipeline's stages: their outlines, and their passes on the library's floats."""

import contextlib
import functools
import weakref
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import torch

from ..adapters.pytorch import copied, roles_of, tensors_of, type_of
from ..errors import TensorError, UsageError
from ..layout import ROLES, Spec

Maker = Callable[[], Any]  # makes a stage's module, or is the module itself


class StageOutline(NamedTuple):
    """A stage without its weights. The shapes are those of one example."""

    specs: list[Spec]
    input: tuple[int, ...]
    output: tuple[int, ...]


def _build_module(maker: Maker, index: int) -> Any:
    module = maker if isinstance(maker, torch.nn.Module) or not callable(maker) else maker()
    if not isinstance(module, torch.nn.Module):
        raise UsageError(f"stage {index} is a {type(module).__name__}; expected a module, or a function that makes one")
    return module


def _float_state(module: Any, index: int) -> list[tuple[Spec, Any]]:
    """Returns the floats of the state_dict of torch.nn.Sequential(*stages). Counters stay in the module."""
    roles, values = roles_of(module), []
    for name, tensor in tensors_of(module).items():
        if roles[name] == "buffer" and not tensor.is_floating_point():
            continue
        if tensor.dtype is not torch.float32 or tensor.device.type not in ("cpu", "meta"):
            raise TensorError(f"tensor {index}.{name} is {type_of(tensor)} on {tensor.device}; expected float32 on cpu")
        if roles[name] == "buffer" and not tensor.is_meta and not tensor.isfinite().all():
            raise TensorError(f"buffer {index}.{name} is not finite; register a constant with persistent=False")
        values.append((Spec(f"{index}.{name}", "float32", roles[name], tuple(tensor.shape)), tensor))
    return sorted(values, key=lambda value: ROLES.index(value[0].role))


@contextlib.contextmanager
def _evaluation_mode(module: Any) -> Iterator[None]:
    modes = [(part, part.training) for part in module.modules()]
    module.eval()
    try:
        with torch.no_grad():
            yield
    finally:
        for part, mode in modes:
            part.training = mode


def _outline_stage(module: Any, index: int, example: Any) -> StageOutline:
    with _evaluation_mode(module):
        outputs = [module(torch.stack([example] * count)) for count in (2, 3)]
    if not all(isinstance(output, torch.Tensor) and output.dtype is torch.float32
               and output.shape == (count, *outputs[0].shape[1:]) for count, output in zip((2, 3), outputs)):
        raise UsageError(f"stage {index} has to return one float32 tensor, with the examples on its first axis")
    return StageOutline([spec for spec, _ in _float_state(module, index)], tuple(example.shape),
                        tuple(outputs[0].shape[1:]))


def outline_stages(makers: Sequence[Maker], example: Any) -> list[StageOutline]:
    """Returns each stage's outline. Builds one stage at a time, without weights if it runs on the "meta" device."""
    outlines: list[StageOutline] = []
    seen: dict[int, tuple[Any, str]] = {}
    for index, maker in enumerate(makers):
        outline = None
        if not isinstance(maker, torch.nn.Module):
            with contextlib.suppress(Exception), torch.device("meta"):  # type: ignore[attr-defined, unused-ignore]
                module = _build_module(maker, index)
                outline = _outline_stage(module, index, example.to("meta"))
        if outline is None:
            module = _build_module(maker, index)
            outline = _outline_stage(module, index, example)
        for spec, tensor in _float_state(module, index):
            earlier, name = seen.setdefault(id(tensor), (weakref.ref(tensor), spec.name))
            if earlier() is tensor and name != spec.name:
                raise TensorError(f"tensors {name} and {spec.name} are tied across a cut; put both into one stage")
            seen[id(tensor)] = weakref.ref(tensor), spec.name
        module = tensor = None
        outlines.append(outline)
        example = torch.zeros(outline.output, dtype=torch.float32, device="cpu")
    return outlines


def _is_no_gradient_marker(gradient: Any) -> bool:
    return bool(gradient.view(-1)[0].signbit() and not gradient.any() and gradient.signbit().all())


def _mark_as_used(first: Any, _: object) -> None:
    first.add_(0.0)


class Stage:
    """A module whose tensors are views into `values`, and whose gradients add up in `gradient`.

    For the library, a gradient that is -0.0 throughout is PyTorch's None. Adding +0.0 makes it a gradient of zeros.
    """

    def __init__(self, maker: Maker, index: int, outline: StageOutline, seed: int, copies: bool) -> None:
        torch.default_generator.manual_seed(seed)
        self._module = _build_module(maker, index)
        if copies or self._module is maker:
            self._module = copied(self._module)
        self._index = index
        self._tensors = _float_state(self._module, index)
        if [spec for spec, _ in self._tensors] != outline.specs:
            raise TensorError(f"the function of stage {index} has made modules with different tensors")
        sizes = [tensor.numel() for _, tensor in self._tensors]
        self.values = torch.empty(sum(sizes), dtype=torch.float32, device="cpu")
        self._views = [part.view(spec.shape) for part, spec in zip(self.values.split(sizes), outline.specs)]
        for (_, tensor), view in zip(self._tensors, self._views):
            tensor.data = view.copy_(tensor.detach())
        trained = [tensor for spec, tensor in self._tensors if spec.role == "parameter"]
        self.gradient = self.values.new_empty(sum(sizes[:len(trained)]))
        for tensor, part in zip(trained, self.gradient.split(sizes[:len(trained)])):
            tensor.grad = part.view(tensor.shape)
            tensor.register_hook(functools.partial(_mark_as_used, part[:1]))
        self._has_buffers = any(spec.role == "buffer" for spec in outline.specs)
        self._passes: dict[int, tuple[Any, Any]] = {}  # per micro-batch: the input, and the output or loss

    def forward(self, micro_batch: int, x: Any, seed: int) -> Any:
        torch.default_generator.manual_seed(seed)
        x = x.clone().requires_grad_(self._index > 0)
        with torch.enable_grad():
            y = self._module(x.clone() if x.requires_grad else x)  # a leaf must not be changed in place
        self._passes[micro_batch] = x, y
        if self._has_buffers:
            self._check_tensors_not_replaced()
        return y.detach()

    def _check_tensors_not_replaced(self) -> None:
        now = tensors_of(self._module)
        for (spec, _), view in zip(self._tensors, self._views):
            if now[spec.name.partition(".")[2]].data_ptr() != view.data_ptr():
                raise TensorError(f"forward() has replaced the tensor {spec.name}; change it in place, as copy_() does")

    def loss(self, micro_batch: int, function: Callable[[Any], Any], share: float) -> float:
        x, y = self._passes[micro_batch]
        with torch.enable_grad():
            loss = function(y)
            self._passes[micro_batch] = x, loss * share
        return float(loss.detach())

    def backward(self, micro_batch: int, of_output: Any) -> Any:
        x, y = self._passes.pop(micro_batch)
        if y.requires_grad and (of_output is None or not _is_no_gradient_marker(of_output)):
            y.backward(None if of_output is None else of_output.clone())
        if self._index == 0:
            return None
        return torch.full_like(x, -0.0) if x.grad is None else x.grad.add_(0.0)

    def predict(self, x: Any) -> Any:
        with _evaluation_mode(self._module):
            return self._module(x.clone())
