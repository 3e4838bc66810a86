"""Calls the user's functions for one request or batch at a time, in a worker or in the simulation's own process."""

import functools
import math
import mmap
import traceback
import zlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from .. import adapters
from ..adapters import Model
from ..config import Value
from ..errors import TensorError, UsageError
from ..layout import STORAGE, Array, Layout
from ..library import FixedArrays
from ..requests import QUESTION, TRAIN, Request, Result
from ..run import Failure
from ..run_kind import is_private_run
from ..work import Work
from . import isolation
from .batch import Batch, batch_mix_up_hint
from .shipment import ALIGNMENT

Outcome = Result | Failure  # a result's arrays stay in the slot
CALLED_OFF, BEGUN = range(2)


class Functions(NamedTuple):
    train: Callable[[Any], Any]  # takes a Work or a Batch, or answers a QUESTION's Request with a Result
    evaluate: Any  # an EvaluateClient, if clients evaluate


class Terms(NamedTuple):
    """The facts about a run that all its requests share."""

    layout: Layout
    config: Mapping[str, Value]
    frozen: Mapping[str, int]  # the checksums of frozen tensors


class Slot:
    """Memory for one model, which two processes may share. It holds first the request's, then the result's."""

    def __init__(self, layout: Layout, memory: memoryview) -> None:
        self.flags = memory[:2]  # indexed by CALLED_OFF and BEGUN
        self.arrays = FixedArrays(np.ndarray(spec.shape, STORAGE[spec.type], memory, offset)
                                  for spec, offset in zip(layout.sent, _slot_offsets(layout)))


def _slot_offsets(layout: Layout) -> list[int]:
    """Returns the offset of each array in a slot, and then the slot's size."""
    offsets = [ALIGNMENT]
    for spec in layout.sent:
        size = math.prod(spec.shape) * STORAGE[spec.type].itemsize
        offsets.append(offsets[-1] + size + -size % ALIGNMENT)
    return offsets


def slot_size(layout: Layout) -> int:
    return _slot_offsets(layout)[-1]


def split_into_slots(memory: mmap.mmap, layout: Layout) -> list[Slot]:
    size = slot_size(layout)
    return [Slot(layout, memoryview(memory)[start:start + size]) for start in range(0, len(memory), size)]


def fill_slots(slots: list[Slot], requests: list[Request], load: Callable[[Request, list[Array]], object]) -> None:
    """Loads the requests' models into their slots. A batch's shared model goes only into the first slot."""
    for request, slot in zip(requests, slots):
        slot.flags[CALLED_OFF] = slot.flags[BEGUN] = 0
        if not request.batch or slot is slots[0]:
            load(request, slot.arrays)


def copy_arrays(sources: Sequence[Array], targets: Sequence[Array]) -> None:
    for target, source in zip(targets, sources):
        target[...] = source


def frozen_checksums(model: object, layout: Layout) -> dict[str, int]:
    if not layout.frozen:
        return {}
    return {spec.name: zlib.crc32(array.reshape(-1).view(np.uint8).data)
            for spec, array in zip(layout.specs, adapters.read(model, layout, with_frozen=True))
            if spec.role == "frozen"}


class SimulatedWork(Work):
    _source: "UserFunctionCaller"

    def __exit__(self, *_: object) -> None:
        """Leaves an exception to the UserFunctionCaller, which keeps its traceback."""

    def load(self, model: Model, *, sliced: bool = False) -> Model:
        self._source.snapshot.add(model)
        loaded = super().load(model, sliced=sliced)
        self._source.check_same_frozen(loaded)
        return loaded


class UserFunctionCaller:
    """Calls the user's functions for requests, and is the Source of each Work that they get."""

    def __init__(self, functions: Functions, terms: Terms, model: object = None) -> None:
        """`model` is the model given to simulate(), if this UserFunctionCaller runs in the script's process."""
        self.layout, self.config, self._unchecked = terms
        self._functions, self._model = functions, model
        self._results: dict[int, Result] = {}
        self._check = functools.partial(isolation.warn_of_leaked_attributes, [])

    def call(self, requests: list[Request], slots: list[Slot]) -> list[Outcome]:
        """Runs the first request, or all of them if they are a batch, and returns the outcomes."""
        request, slot = requests[0], slots[0]
        requests = requests if request.batch else [request]
        self._slots, self._results = {one.id: own for one, own in zip(requests, slots)}, {}
        # A batch needs a copy: the first client's result may replace the model before the others have loaded it.
        self._global_model = [array.copy() for array in slot.arrays] if request.batch else slot.arrays
        slot.flags[BEGUN] = 1
        function = self._functions.train if request.task == TRAIN else self._functions.evaluate
        models = [] if request.task == QUESTION else isolation.candidate_models(function, self._model)
        try:
            if request.task == QUESTION:
                isolation.seed_generators(request.seed, models)
                return [self._functions.train(request)]
            self.snapshot = isolation.ModelStateSnapshot(models, lambda one: self._check(request.client, one))
            with self.snapshot, isolation.secret_draws_for_opacus():
                isolation.seed_generators(request.seed, models)
                if request.batch:
                    self._train_batch(requests)
                elif request.task == TRAIN:
                    function(SimulatedWork(request, self))
                else:
                    SimulatedWork(request, self)._evaluate(function)
        except (Exception, SystemExit) as error:
            summary = traceback.TracebackException.from_exception(error)
            del summary.stack[0]
            message = str(summary).removeprefix(f"client {request.client}, round {request.round}: ")
            reason = ": ".join([type(error).__name__, *message.splitlines()[:1]])
            if "SequentialDataset" in reason:  # scikit-learn does not name the cause
                reason += "; fit the initial estimator on made-up rows of the data's type, float32 or float64"
            if request.task == TRAIN:
                reason += batch_mix_up_hint(error, bool(request.batch))
            trace = "".join(summary.format()).rstrip()
            return [Failure(one.client, one.round, reason, trace) for one in requests]
        reason = (f"train_client has returned without {'batch' if request.batch else 'work'}.submit(); a returned "
                  "model is ignored")
        return [self._results.get(one.id) or Failure(one.client, one.round, reason) for one in requests]

    def _train_batch(self, requests: list[Request]) -> None:
        # Refuses draws from a global generator: one client's absence would change the others' draws, and so the sum by
        # many clip norms.
        is_watched = len(requests) > 1 and is_private_run(self.config)
        before = isolation.generator_states() if is_watched else []
        self._functions.train(Batch([SimulatedWork(request, self) for request in requests]))
        if is_watched and isolation.generator_states() != before:
            raise UsageError("in a private run, the clients of a batch must not share a global random generator, as "
                             "dropout does; draw from a generator with each work.seed")

    def check_same_frozen(self, model: object) -> None:
        """Checks a model's frozen tensors: they are never sent, and a model that a worker builds may have others."""
        if not self._unchecked:
            return
        try:
            found = frozen_checksums(model, self.layout)
        except TensorError:  # the function keeps the frozen tensors outside this model
            return
        for name, checksum in self._unchecked.items():
            if found[name] != checksum:
                raise UsageError(f"tensor {name} is frozen, and has other values here than in the model given to "
                                 "simulate(); use that model, or build both from one seed")
        self._unchecked = {}

    def load(self, request: int, arrays: Sequence[Array]) -> None:
        copy_arrays(self._global_model, arrays)

    def answer(self, request: int, result: Result) -> None:
        copy_arrays(result.arrays, self._slots[request].arrays)
        self._results[request] = Result((), *result[1:])

    def called_off(self, request: int) -> bool:
        return bool(self._slots[request].flags[CALLED_OFF])
