"""Follows autograd's backward passes over a module's parameters."""

import contextlib
import dataclasses
import functools
import threading
import weakref
from collections.abc import Callable, Sequence
from typing import Any, Protocol

import torch
from torch.utils._pytree import tree_flatten


class BackwardListener(Protocol):
    def send(self, bucket: int) -> None: ...

    def end_backward(self, is_void: bool) -> None:
        """Called after all buckets were sent. `is_void`: a gradient has changed after its bucket was sent."""


class BackwardHooks:
    """Sends each bucket as soon as its gradients have been accumulated as often as in any pass before."""

    def __init__(self, parameters: Sequence[Any], buckets: Sequence[Sequence[int]], begin: Callable[[], bool],
                 listener: BackwardListener, overlaps: bool) -> None:
        """Installs the hooks. `begin` is called once per pass, and returns whether to notify the listener."""
        self._begin, self._listener, self._buckets = begin, listener, buckets
        self._overlaps = overlaps
        self._bucket_of = {index: number for number, bucket in enumerate(buckets) for index in bucket}
        self._expected: list[int] | None = None  # accumulations per gradient; None until a pass has shown them
        self._counts = [0] * len(parameters)
        self._sent, self._is_void = 0, False
        self._complete = 0  # so many gradients of the next bucket, from its first on, are known to be complete
        self._has_begun = self._syncs = False
        self._queued: Callable[[], object] = lambda: None  # weak reference to this pass's callback
        self._lock = threading.Lock()  # autograd runs one thread per device
        self._accumulators: list[Any] = []
        self._handles = [self._register_hook(tensor, functools.partial(self._on_accumulated, index))
                         for index, tensor in enumerate(parameters)]
        # The end of a pass waits for other peers, which on a device's own thread of autograd would ignore Ctrl-C.
        self._threads = contextlib.ExitStack()
        if not all(tensor.is_cpu for tensor in parameters) and hasattr(torch.autograd, "set_multithreading_enabled"):
            self._threads.enter_context(torch.autograd.set_multithreading_enabled(False))

    def hook_outputs(self, outputs: Any) -> None:
        """Hooks the outputs to find the outermost backward pass, since reentrant checkpoints nest passes in it."""
        for tensor in tree_flatten(outputs)[0]:
            if isinstance(tensor, torch.Tensor) and tensor.grad_fn is not None:
                tensor.register_hook(lambda _: self._queue_end_of_pass())
            elif dataclasses.is_dataclass(tensor):
                self.hook_outputs([getattr(tensor, field.name, None) for field in dataclasses.fields(tensor)])

    def remove(self) -> None:
        self._threads.close()
        while self._handles:
            self._handles.pop().remove()

    def _register_hook(self, tensor: Any, hook: Any) -> Any:
        if hasattr(tensor, "register_post_accumulate_grad_hook"):
            return tensor.register_post_accumulate_grad_hook(hook)
        # Before PyTorch 2.1 the hook goes on the tensor's accumulator node, which must be kept alive.
        self._accumulators.append(tensor.expand_as(tensor).grad_fn.next_functions[0][0])
        return self._accumulators[-1].register_hook(hook)

    def _queue_end_of_pass(self) -> None:
        if self._queued() is not None:
            return
        engine: Any = torch.autograd.Variable._execution_engine

        def callback() -> None:
            engine.queue_callback(self._end_pass)  # runs after the callbacks of a wrapper inside the module
        self._queued = weakref.ref(callback)
        self._has_begun = False
        engine.queue_callback(callback)

    def _on_accumulated(self, index: int, *_: object) -> None:
        with self._lock:
            self._queue_end_of_pass()
            if not self._has_begun:
                self._counts, self._complete = [0] * len(self._counts), 0
                self._is_void = self._sent > 0  # void if an exception ended the last pass after it had sent buckets
                self._syncs, self._has_begun = self._begin(), True
            self._counts[index] += 1
            if not self._syncs or self._expected is None:
                return
            self._is_void |= self._bucket_of[index] < self._sent
            while self._sent < len(self._buckets) and self._is_next_bucket_complete(self._expected):
                self._send_next_bucket()

    def _is_next_bucket_complete(self, expected: Sequence[int]) -> bool:
        bucket = self._buckets[self._sent]
        while self._complete < len(bucket) and self._counts[one := bucket[self._complete]] >= expected[one]:
            self._complete += 1
        return self._complete == len(bucket)

    def _send_next_bucket(self) -> None:
        self._listener.send(self._sent)
        self._sent, self._complete = self._sent + 1, 0

    def _end_pass(self) -> None:
        has_begun, self._has_begun, self._queued = self._has_begun, False, lambda: None
        if not has_begun or not self._syncs:  # autograd.grad() accumulates nothing
            return
        if self._overlaps:
            self._expected = [max(pair) for pair in zip(self._counts, self._expected or self._counts)]
        while self._sent < len(self._buckets):
            self._send_next_bucket()
        self._sent = 0
        self._listener.end_backward(self._is_void)
