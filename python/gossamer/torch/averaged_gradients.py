"""Tells whether a module still has the gradients that synchronize() has averaged."""

from collections.abc import Iterable
from typing import Any


class AveragedGradients:
    """Tracks averaged gradients. They stay current under in-place changes such as clipping.

    A backward pass, a reset or a new tensor ends that."""

    def __init__(self) -> None:
        self._gradients: list[tuple[Any, Any]] = []  # (parameter, gradient) pairs
        self._hooks: list[Any] = []

    def remember(self, parameters: Iterable[Any]) -> None:
        self._gradients = [(tensor, tensor.grad) for tensor in parameters if tensor.requires_grad]
        if not self.are_current():
            self.forget()
        for tensor, _ in self._gradients:
            # PyTorch 1 has only register_hook(), which autograd.grad() triggers too.
            register = getattr(tensor, "register_post_accumulate_grad_hook", tensor.register_hook)
            self._hooks.append(register(lambda _: self._gradients.clear()))

    def are_current(self) -> bool:
        """Returns whether the gradients are still the averaged ones.

        Zeros never count, so that a peer without a backward pass decides like the others after a reset."""
        return (all(tensor.grad is gradient for tensor, gradient in self._gradients)
                and any(gradient is not None and gradient.any() for _, gradient in self._gradients))

    def forget(self) -> None:
        self._gradients.clear()
        while self._hooks:
            self._hooks.pop().remove()
