"""A gossamer_handle: one client, server or simulation."""

import ctypes
import functools
import json
import math
import os
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Any

from . import adapters, log
from .config import Config, Value, catalogue, parse_app_value, parse_value, settings_of
from .errors import NumberError, TensorError, UsageError
from .layout import ROLES, TYPES, Array, Layout, Spec
from .library import (CDecision, CLots, CMetric, COrder, CRequest, CResult, FixedArrays, TensorTable, copied, decoded,
                      encoded, library, c_string_array)
from .masks import Masks
from .requests import AGGREGATE, DECLARE, TRAIN, Request, Result
from .resources import Resource
from .run_kind import is_private_run

WAIT_MS = 100  # Python handles signals only between calls of the library
_NO_LOSS, _NO_ACCURACY = 1, 2
_STRATEGY_PARTS = "plan", "aggregate", "update", "plan_evaluation"
_folder_of = functools.lru_cache(1)(os.fsdecode)


def _encode_reason(reason: str) -> bytes:
    return reason.replace("\0", "\\0").encode(errors="backslashreplace")


def _read_layout(request: CRequest) -> Layout:
    return Layout(Spec(decoded(t.name), TYPES[t.type], ROLES[t.role], tuple(t.shape[:t.rank]))
                  for t in request.tensors[:request.tensor_count])


def _tensor_table(arrays: Mapping[str, Array]) -> tuple[Any, int]:
    if not arrays:
        return None, 0
    specs = [Spec(name, array.dtype.name, "parameter", array.shape) for name, array in arrays.items()]
    return TensorTable(specs).at(list(arrays.values())), len(specs)


def _to_c_result(result: Result, tensors: Any) -> CResult:
    arrays, examples, samples, loss, accuracy, metrics, state, _, _, weight, masks, extras, _, lots = result
    named = [CMetric(encoded(name), value) for name, value in metrics.items()]
    missing = (_NO_LOSS if loss is None else 0) | (_NO_ACCURACY if accuracy is None else 0)
    c = CResult(ctypes.sizeof(CResult), tensors, len(arrays), examples, samples, loss or 0.0, accuracy or 0.0,
                (CMetric * len(named))(*named) if named else None, len(named), state, len(state or b""), missing,
                weight)
    if masks or extras:
        (c.masks, c.mask_count), (c.extras, c.extra_count) = _tensor_table(masks), _tensor_table(extras)
    if lots:
        c.lots = ctypes.pointer(CLots.from_buffer_copy(lots))
    return c


class Handle:
    """Wraps a gossamer_handle. Any thread may close it; it is also closed on garbage collection and at exit."""

    layout: Layout  # set by declare()

    def __init__(self, role: str, config: Config, evaluates: bool, examples: Sequence[int] | None = None) -> None:
        """`role` is "join", "serve", or "simulate" with each client's `examples`."""
        self._c = library()
        log.start_buffering()
        settings, pointer = c_string_array(settings_of(config)), ctypes.c_void_p()
        sizes = () if examples is None else ((ctypes.c_int64 * len(examples))(*examples), len(examples))
        getattr(self._c, f"gossamer_{role}")(settings, len(settings), evaluates, *sizes, ctypes.byref(pointer))
        self._resource = Resource(self, pointer, self._c.gossamer_close)
        self.shown = Layout(())  # the run's tensors, as DECLARE shows them to a client
        self.with_extras = Layout(())  # the tensors plus extras, as a strategy's requests list them
        self._masks = Masks()

    @property
    def is_usable(self) -> bool:
        """False once it is closed, and in a forked process."""
        return self._resource.is_usable

    def next(self, timeout_ms: int = WAIT_MS) -> Request:
        """Returns the next request, which is IDLE after the timeout, and forwards the library's log."""
        return self.next_requests_while(lambda: False, timeout_ms)[0]

    def next_requests_while(self, has_more: Callable[[], object], timeout_ms: int = 0) -> list[Request]:
        """Returns the next request, and further ones as long as the last is TRAIN and `has_more()` is true."""
        requests: list[Request] = []

        def take(handle: ctypes.c_void_p) -> None:
            pointer = ctypes.POINTER(CRequest)()
            while not requests or (requests[-1].task == TRAIN and has_more()):
                self._c.gossamer_next(handle, timeout_ms, ctypes.byref(pointer))
                requests.append(self._request_of(pointer.contents))
        try:
            self._resource.call(take)
            return requests
        finally:
            log.forward_lines()

    def _request_of(self, c: CRequest) -> Request:
        task = c.task
        if task == DECLARE:
            self.shown = _read_layout(c)
        elif task >= AGGREGATE and not self.with_extras.specs:
            self.with_extras = _read_layout(c)
        # Every framework accepts a seed of 31 bits.
        return Request(c.id, task, c.client, c.round, c.learning_rate, c.steps, c.seed >> 33,
                       copied(c.state, c.state_size), decoded(c.text), c.last_round, _folder_of(c.folder),
                       c.tensor_count > 0, self._masks.of(c), c.model_checksum, c.batch,
                       copied(c.settings, c.settings_size), copied(c.lots, ctypes.sizeof(CLots)))

    def batch(self, size: int, open_requests: int) -> None:
        self._resource.call(self._c.gossamer_batch, size, open_requests)

    def use_strategy(self, methods: Collection[str], extras: Sequence[Spec]) -> None:
        parts = sum(1 << bit for bit, name in enumerate(_STRATEGY_PARTS) if name in methods)
        self._resource.call(self._c.gossamer_strategy, parts, TensorTable(extras).at(None), len(extras))

    def copy_vector(self, request: int, index: int, vector: Array) -> None:
        self._resource.call(self._c.gossamer_vector, request, index, vector.ctypes.data, vector.size)

    def decide(self, request: int, orders: Mapping[int, bytes] | None = None, values: Array | None = None,
               state: bytes = b"", ends_run: bool = False, timeout_s: float = 0) -> None:
        table = [COrder(client, settings, len(settings)) for client, settings in (orders or {}).items()]
        decision = CDecision(ctypes.sizeof(CDecision), (COrder * len(table))(*table), len(table),
                             *((None, 0) if values is None else (values.ctypes.data, values.size)), state, len(state),
                             ends_run, timeout_s)
        self._resource.call(self._c.gossamer_decide, request, ctypes.byref(decision))

    def use_questions(self) -> None:
        self._resource.call(self._c.gossamer_questions)

    def reply(self, request: int, answer: bytes) -> None:
        self._resource.call(self._c.gossamer_reply, request, answer, len(answer))

    def declare(self, request: int, model: object, layout: Layout, examples: int = 0) -> None:
        """Answers the DECLARE request with the model's tensors and the number of examples."""
        self.layout, self._table = layout, TensorTable(layout.sent)
        result = Result(adapters.read(model, layout, with_frozen=True), examples)
        try:
            c = _to_c_result(result, TensorTable(layout.specs).at(result.arrays))
            self._resource.call(self._c.gossamer_answer, request, ctypes.byref(c))
        except TensorError as error:
            if error._code == "tensor" and any(error._subject == spec.name for spec, _ in layout.personal):
                raise TensorError(f"{error}, since it is personal; load the weights of model.initial into the model "
                                  "instead") from None
            raise
        self.__dict__.pop("config", None)  # drops the cached settings, since a server resolves them only now
        if (any(spec.name == "t_" for spec in layout.sent) and is_private_run(self.config)
                and getattr(model, "learning_rate", None) in ("optimal", "invscaling")):
            log.logger.warning("private clients do not send the estimator's step count t_, so its learning rate "
                               "restarts in each round; use learning_rate='constant' with eta0=work.lr")

    def load(self, request: int, arrays: Sequence[Array]) -> None:
        """Copies the request's model into host arrays."""
        with self._resource.locked():
            self._resource.call(self._c.gossamer_load, request, self._c_tensors(arrays, self._table), len(arrays))

    def _c_tensors(self, arrays: Sequence[Array], table: TensorTable | None = None) -> Any:
        """Returns the gossamer_tensor array that points at `arrays`, in `table` or in a new one."""
        if isinstance(arrays, FixedArrays):
            if arrays.table is None:
                arrays.table = TensorTable(self.layout.sent).at(arrays)
            return arrays.table
        return (table or TensorTable(self.layout.sent)).at(arrays) if arrays else None

    def answer(self, request: int, result: Result) -> None:
        if result.failure is not None:
            self.fail(request, result.failure)
        elif result.is_skip:
            self._resource.call(self._c.gossamer_skip, request, None, result.state, len(result.state or b""))
        else:
            with self._resource.locked():
                c = _to_c_result(result, self._c_tensors(result.arrays, self._table))
                self._resource.call(self._c.gossamer_answer, request, ctypes.byref(c))
            self._warn_of_metrics(result)

    def answer_all(self, results: Mapping[int, Result]) -> dict[int, Exception]:
        """Answers requests with updates or metrics, in one call if all are valid. Returns the errors of the others."""
        errors: dict[int, Exception] = {}
        made: dict[int, CResult] = {}
        for request, result in results.items():
            try:
                made[request] = _to_c_result(result, self._c_tensors(result.arrays))
            except UsageError as error:
                errors[request] = error
        left = list(made)
        while left:
            answered = ctypes.c_size_t()
            addresses = (ctypes.c_void_p * len(left))(*(ctypes.addressof(made[request]) for request in left))
            try:
                self._resource.call(self._c.gossamer_answer_all, (ctypes.c_uint64 * len(left))(*left), addresses,
                                    len(left), ctypes.byref(answered))
            except (NumberError, UsageError) as error:
                errors[left[answered.value]] = error
            for request in left[:answered.value]:
                self._warn_of_metrics(results[request])
            del left[:answered.value + 1]
        return errors

    def _warn_of_metrics(self, result: Result) -> None:
        for name, value in result.metrics.items():
            if not math.isfinite(value) and (not result.arrays or not is_private_run(self.config)):
                log.warn_once(f"metric {name} = {value} is left out; report a finite number, or None if undefined")

    def fail(self, request: int, reason: str) -> None:
        self._resource.call(self._c.gossamer_fail, request, _encode_reason(reason))

    def report_missed_request(self, request: int, error: str) -> None:
        """Reports an error that costs the client this request only, unless it has too many in a row."""
        self._resource.call(self._c.gossamer_skip, request, _encode_reason(error), None, 0)

    def called_off(self, request: int) -> bool:
        answer = ctypes.c_int32()
        self._resource.call(self._c.gossamer_called_off, request, ctypes.byref(answer))
        return bool(answer.value)

    @functools.cached_property
    def config(self) -> dict[str, Value]:
        """All settings of the run, available from DECLARE on."""
        values, text = {}, ctypes.c_char_p()
        with self._resource.locked():
            for key in catalogue()["keys"]:
                self._resource.call(self._c.gossamer_setting, key["key"].encode(), ctypes.byref(text))
                values[key["key"]] = parse_value(key["kind"], os.fsdecode(text.value or b""))
            self._resource.call(self._c.gossamer_setting, b"app.", ctypes.byref(text))
            return values | {key: parse_app_value(own) for key, own in json.loads(text.value or b"").items()}

    def permitted_questions(self) -> list[str] | None:
        """Returns the questions that the site's policy allows, or None for all. Available from DECLARE on."""
        text = ctypes.c_char_p()
        with self._resource.locked():
            self._resource.call(self._c.gossamer_setting, b"site.questions", ctypes.byref(text))
            names: list[str] | None = json.loads(text.value or b"")
        return names

    def states(self) -> Iterator[tuple[int, bytes]]:
        """Yields (client, state) for each client that has a state, after a simulation's FINISHED."""
        client, state, size = ctypes.c_int64(), ctypes.c_void_p(), ctypes.c_size_t()
        while True:
            self._resource.call(self._c.gossamer_next_state, *map(ctypes.byref, (client, state, size)))
            if not size.value:
                return
            yield client.value, copied(state.value, size.value)
            client.value += 1

    def fileno(self) -> int:
        """Returns a descriptor that is readable while a request of a server or simulation is waiting."""
        descriptor = ctypes.c_int32()
        self._resource.call(self._c.gossamer_descriptor, ctypes.byref(descriptor))
        return descriptor.value

    def stop(self) -> None:
        """Ends the run with a checkpoint. Keep calling next() until FINISHED."""
        self._resource.call(self._c.gossamer_stop)

    def close(self) -> None:
        self._resource.close()

    def __enter__(self) -> "Handle":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
