"""Answers the calls of gossamer_pipeline()."""

import contextlib
import ctypes
import json
import math
from collections.abc import Callable, Sequence
from ctypes import POINTER, c_char_p, c_double, c_int32, c_int64, c_size_t, c_uint64, c_void_p
from typing import Any

import torch

from .. import log
from ..errors import Error, UsageError
from ..interruption import Interruption
from ..library import TensorTable, decoded, encoded, library, c_string_array
from ..progress import Progress
from .library_thread import LibraryThread
from .stage_modules import Maker, Stage, outline_stages

OPEN, GATHER, FORWARD, LOSS, BACKWARD, PREDICT, SCORE, POLL, RECORDED = range(9)
Loss = Callable[[Any, Any], Any]


class CStage(ctypes.Structure):
    _fields_ = [("tensors", c_void_p), ("tensor_count", c_size_t), ("outputs", c_int64)]


class CStageCall(ctypes.Structure):
    _fields_ = [("task", c_int32), ("pipeline", c_int64), ("stage", c_int64), ("micro_batch", c_uint64),
                ("seed", c_uint64), ("examples", c_int64), ("indices", c_void_p), ("input", c_void_p),
                ("output", c_void_p), ("labels", c_void_p), ("share", c_double), ("loss", c_double),
                ("accuracy", c_double), ("values", c_void_p), ("gradient", c_void_p), ("stop", c_int32),
                ("last_round", c_int64), ("text", c_char_p)]


_Function = ctypes.CFUNCTYPE(c_int32, c_void_p, POINTER(CStageCall))


class CStages(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("stages", POINTER(CStage)), ("stage_count", c_size_t), ("inputs", c_int64),
                ("reads_tokens", c_int32), ("labels", c_int64), ("examples", POINTER(c_int64)), ("pipelines", c_size_t),
                ("test_examples", c_int64), ("function", _Function), ("context", c_void_p)]


def _tensor_view(address: int, examples: int, shape: Sequence[int], dtype: Any = torch.float32) -> Any:
    """Returns a view of the library's memory, which is valid during the call."""
    size = examples * math.prod(shape) * (4 if dtype is torch.float32 else 8)
    return torch.frombuffer((ctypes.c_char * size).from_address(address), dtype=dtype).view(examples, *shape)


class Examples:
    """A pair of tensors or arrays, or a Dataset of such pairs."""

    def __init__(self, data: Any) -> None:
        self._data = data
        self._pair = [torch.as_tensor(part) for part in data] if isinstance(data, tuple) else None
        if self._pair is not None and (len(self._pair) != 2 or len(self._pair[0]) != len(self._pair[1])):
            raise UsageError("a tuple of data has to be (features, targets), with equally many of both")
        self.count = len(data if self._pair is None else self._pair[0])
        if self.count == 0:
            raise UsageError("the data has no examples")

    def take(self, indices: Any) -> Sequence[Any]:
        if self._pair is not None:
            return [part[indices] for part in self._pair]
        batch = torch.utils.data.default_collate([self._data[index] for index in indices.tolist()])
        if not isinstance(batch, (list, tuple)) or [isinstance(part, torch.Tensor) for part in batch] != [True, True]:
            raise UsageError("data has to be a tuple (features, targets), or a Dataset of such pairs; a list has one "
                             "of these per pipeline")
        return batch


class StageCalls:
    def __init__(self, makers: Sequence[Maker], data: Sequence[Examples], test: Examples | None, loss: Loss,
                 interruption: Interruption, progress: bool | None) -> None:
        self._makers, self._data, self._test, self._loss = makers, data, test, loss
        self._interruption, self._wants_progress = interruption, progress
        self._progress: Progress | None = None
        self._exits = contextlib.ExitStack()
        self._example = x, y = [part[0] for part in data[0].take(torch.tensor([0]))]
        self._input_type = torch.float32 if x.is_floating_point() else torch.int64
        self._label_type = torch.float64 if y.is_floating_point() else torch.int64
        self._outlines = outline_stages(makers, x.to(self._input_type))
        self._stages: dict[tuple[int, int], Stage] = {}
        self._reason = b""
        self._has_warned = False
        self._failure: BaseException | None = None  # the first exception of a call
        self._folder = ""
        self._thread = LibraryThread()
        self._tables = [TensorTable(outline.specs) for outline in self._outlines]
        stages = [CStage(ctypes.addressof(table.at(None)), len(outline.specs), math.prod(outline.output))
                  for table, outline in zip(self._tables, self._outlines)]
        self._model = CStages(ctypes.sizeof(CStages), (CStage * len(stages))(*stages), len(stages), x.numel(),
                              self._input_type is torch.int64, y.numel(),
                              (c_int64 * len(data))(*(part.count for part in data)), len(data),
                              0 if test is None else test.count, _Function(self._thread.callback))

    def run(self, settings: Sequence[str], part: int) -> str:
        """Returns the run folder, or "". The first exception of a call is raised in place of the library's."""
        with self._exits:
            try:
                self._thread.run(lambda: self._run_library(settings, part), self._call)
            except Error:
                if self._failure is None:
                    raise
            finally:
                log.forward_lines()
        if self._failure is not None:
            raise self._failure
        return self._folder

    def _run_library(self, settings: Sequence[str], part: int) -> None:
        folder = c_char_p()
        try:
            library().gossamer_pipeline(c_string_array(settings), len(settings), part, ctypes.byref(self._model),
                                        ctypes.byref(folder))
            self._folder = decoded(folder.value or b"")
        finally:
            self._stages.clear()  # only now, since the library writes to the stages until it returns

    def _call(self, call: Any) -> int:
        try:
            log.forward_lines()
            self._answer_call(call)
            return 0
        except BaseException as error:  # an exception cannot propagate through the library
            self._failure = self._failure or error
            call.text = self._reason = encoded(f"{type(error).__name__}: {error}".replace("\0", ""))
            return 1

    def _answer_call(self, call: Any) -> None:
        if call.task == POLL:
            self._interruption.check(lambda: None)
            call.stop = self._interruption.is_requested
        elif call.task == RECORDED:
            if self._progress is None:
                self._progress = self._exits.enter_context(Progress(call.last_round, self._wants_progress))
            self._progress.show(json.loads(call.text))
        elif call.task == GATHER:
            self._gather_examples(call)
        elif call.task == SCORE:
            self._score_outputs(call)
        elif call.task == OPEN:
            # A maker may return the same module each time, so further pipelines get a copy.
            stage = Stage(self._makers[call.stage], call.stage, self._outlines[call.stage], call.seed,
                          copies=any(index == call.stage for _, index in self._stages))
            self._stages[call.pipeline, call.stage] = stage
            call.values, call.gradient = stage.values.data_ptr(), stage.gradient.data_ptr()
        elif call.task in (FORWARD, LOSS, BACKWARD, PREDICT):
            self._run_pass(call, self._stages[call.pipeline, call.stage])

    def _run_pass(self, call: Any, stage: Stage) -> None:
        outline = self._outlines[call.stage]
        if call.task == LOSS:
            self._warn_of_padding(call)
            call.loss = stage.loss(call.micro_batch, lambda output: self._mean_loss(output, call), call.share)
        elif call.task == BACKWARD:
            of_output = _tensor_view(call.input, call.examples, outline.output) if call.input else None
            of_input = stage.backward(call.micro_batch, of_output)
            if call.output:
                _tensor_view(call.output, call.examples, outline.input).copy_(of_input)
        else:
            x = _tensor_view(call.input, call.examples, outline.input,
                             self._input_type if call.stage == 0 else torch.float32)
            torch.clear_autocast_cache()  # cached casts of the weights would outlive the library's steps
            y = stage.predict(x) if call.task == PREDICT else stage.forward(call.micro_batch, x, call.seed)
            if y.shape != (call.examples, *outline.output):
                raise UsageError(f"stage {call.stage} has returned the shape {list(y.shape)}; expected "
                                 f"{[call.examples, *outline.output]}")
            _tensor_view(call.output, call.examples, outline.output).copy_(y)

    def _gather_examples(self, call: Any) -> None:
        data = self._test if call.pipeline < 0 else self._data[call.pipeline % len(self._data)]
        assert data is not None
        torch.default_generator.manual_seed(call.seed)  # for a Dataset's random transforms
        batch = data.take(_tensor_view(call.indices, call.examples, (), torch.int64))
        for address, dtype, part, first in zip((call.output, call.labels), (self._input_type, self._label_type), batch,
                                               self._example):
            if part.shape[1:] != first.shape or part.is_floating_point() != first.is_floating_point():
                raise UsageError(f"an example has {part.dtype} {list(part.shape[1:])}; expected {first.dtype} "
                                 f"{list(first.shape)}, as the first one")
            _tensor_view(address, call.examples, first.shape, dtype).copy_(part)

    def _targets(self, call: Any) -> Any:
        labels = _tensor_view(call.labels, call.examples, self._example[1].shape, self._label_type)
        return labels.float() if labels.is_floating_point() else labels.clone()

    def _warn_of_padding(self, call: Any) -> None:
        if self._has_warned or call.share == 1 or self._label_type is not torch.int64 or self._targets(call).min() >= 0:
            return
        self._has_warned = True
        log.logger.warning("some targets are negative; a loss that ignores them takes its mean per micro-batch, so the "
                           "model differs from that of one process, unless pipeline.micro_batches = 1")

    def _mean_loss(self, output: Any, call: Any) -> Any:
        loss = self._loss(output, self._targets(call))
        if not isinstance(loss, torch.Tensor) or loss.dim() != 0:
            raise UsageError("loss(output, target) has to return one number, the mean over the examples")
        return loss

    def _score_outputs(self, call: Any) -> None:
        output = _tensor_view(call.input, call.examples, self._outlines[-1].output).clone()
        targets = self._targets(call)
        with torch.no_grad():
            call.loss = float(self._mean_loss(output, call))
            axis = self._axis_of_classes(output, targets)
        call.accuracy = math.nan
        if axis is not None:
            counted = targets >= 0  # negative targets are padding
            call.accuracy = float((output.argmax(axis) == targets).sum() / counted.sum().clamp(min=1).double())

    def _axis_of_classes(self, output: Any, targets: Any) -> int | None:
        """Returns the output's class axis, the last or the second. If both fit, the one with the lower loss wins."""
        def loss_of_right_answers(axis: int) -> float:
            places = targets.clamp(0, output.shape[axis] - 1).unsqueeze(axis)
            return float(self._loss(torch.full_like(output, 0.1).scatter_(axis, places, 0.9), targets.clone()))

        axes = [axis for axis in sorted({1, output.dim() - 1}, reverse=True)
                if 0 < axis < output.dim() and output.shape[axis] > 1 and output.select(axis, 0).shape == targets.shape]
        if targets.is_floating_point() or not axes:
            return None
        return axes[0] if len(axes) == 1 else min(axes, key=loss_of_right_answers)
