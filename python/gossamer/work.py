"""One client's work in one round."""

import functools
import opcode
import os
import sys
import traceback
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from types import MappingProxyType, TracebackType
from typing import Any, Protocol

import numpy as np

from . import adapters, frozen, parts, payloads, starts, states
from .adapters import Model
from .config import Value
from .errors import Error, ForkError, NumberError, RunError, UsageError
from .layout import Array, Layout, bfloat16_to_float32
from .log import logger
from .lots import Lots
from .requests import EVALUATE, Request, Result, checked_count, metrics_as_floats
from .run_kind import is_compressor, is_private_run


class Source(Protocol):
    """The origin of a Work's model, and the receiver of its result: a Handle, or a worker's shared memory."""

    @property
    def layout(self) -> Layout: ...
    @property
    def config(self) -> Mapping[str, Value]: ...
    def load(self, request: int, arrays: Sequence[Array]) -> None: ...
    def answer(self, request: int, result: Result) -> None: ...
    def called_off(self, request: int) -> bool: ...


_warned_of_start: weakref.WeakSet[Source] = weakref.WeakSet()


def format_exception(error: BaseException, with_text: bool = True) -> str:
    """Returns an exception and its traceback in one line, innermost frame first, since long lines are cut.

    A real site sends it without the text, which may quote a row.
    """
    frames = [f"{os.path.basename(frame.f_code.co_filename)}:{line} in {frame.f_code.co_name}"
              for frame, line in traceback.walk_tb(error.__traceback__)]
    return f"{type(error).__name__}{f': {error}' if with_text else ''} (at {', from '.join(reversed(frames))})"


def _is_result_dropped(method: str) -> bool:
    """Returns whether the caller discards this method's result, and so would go on with its old values."""
    frame = sys._getframe(1)
    while frame.f_back and frame.f_code.co_name == method and frame.f_globals["__name__"].startswith("gossamer."):
        frame = frame.f_back
    following = (opcode.opname[code] for code in frame.f_code.co_code[frame.f_lasti + 2::2])
    return next((name for name in following if name != "CACHE"), "") == "POP_TOP"


def _extra_arrays(extra: object) -> dict[str, Array]:
    if not isinstance(extra, Mapping) or not all(isinstance(name, str) for name in extra):
        raise UsageError(f"extra has type {type(extra).__name__}; expected a dict of arrays by name")
    return {name: np.array(adapters.numpy_of(values, f"extra {name}"), np.float32, order="C")
            for name, values in extra.items()}


class _State(dict[str, Any]):
    """The dict of `work.state`. It refuses new entries once it has been stored, since they would be lost."""

    is_stored = False

    def __setitem__(self, key: str, value: Any) -> None:
        self._require_open()
        super().__setitem__(key, value)

    def update(self, *arguments: Any, **entries: Any) -> None:
        self._require_open()
        super().update(*arguments, **entries)

    def setdefault(self, key: str, default: Any = None) -> Any:
        self._require_open()
        return super().setdefault(key, default)

    def _require_open(self) -> None:
        if self.is_stored:
            raise UsageError("work.state was changed after work.submit() had stored it; change it before")


class Work:
    """One client's task in one round: load the global model, train it, and submit it once.

    Use it as a context manager. Inside `with work:` an exception is reported to the server with its traceback, and then
    raised as usual. Without it the server learns only the client, the round and the line, since Python does not show an
    iterator the exception of its loop.

    In a private run, `with work:` logs the exception at the site instead. The client sends zeros with noise and the
    loop goes on, so the server does not learn of a failure that may depend on the data. Under DP-SGD nothing can
    hide a failure, so zeros leave without noise and the exception is raised.
    """

    def __init__(self, request: Request, source: Source) -> None:
        self.client = request.client
        """The client's id, from 0."""
        self.round = request.round
        """The round, from 1."""
        self.seed = request.seed
        """A seed below 2^31 that depends only on `run.seed`, client and round.

        The server knows it, so draw no privacy noise from it. Under DP-SGD it is secret instead, for dropout.
        """
        self.lr = request.lr
        """The advised learning rate: `client.lr` by its schedule."""
        self.steps = request.steps
        """The advised number of local steps; 0 means `client.local_epochs` epochs."""
        self.is_answered = False
        """Whether the work was submitted, skipped or given up."""
        self.failure: str | None = None
        """The reason that was given to `fail()`, or `None`."""
        self._request, self._source = request, source
        self._process = os.getpid()
        self._state: _State | None = None
        self._personal: dict[str, Array] = {}  # the personal tensors as last submitted
        self._is_loaded = False
        self._lots = Lots(request.lots) if request.lots else None

    def __str__(self) -> str:
        return f"client {self.client}, round {self.round}"

    def __repr__(self) -> str:
        return f"<Work: {self}>"

    @property
    def config(self) -> Mapping[str, Any]:
        """All settings of the run, read-only, such as `work.config["client.batch_size"]`."""
        return MappingProxyType(self._source.config)

    @property
    def layout(self) -> Layout:
        """The run's tensors. Each entry of `layout.specs` has a `name`, `type`, `role` and `shape`."""
        return self._source.layout

    @functools.cached_property
    def mask(self) -> dict[str, Array]:
        """The pruning masks: a bool array of the values to train, by tensor name.

        Changes of the other values are dropped. Tensors that are trained as a whole are left out, so the dict is empty
        without a `pruning.method`.
        """
        return {name: kept.copy() for name, kept in self._request.mask.items()}

    @functools.cached_property
    def settings(self) -> dict[str, Any]:
        """The settings that the server's `Strategy.plan()` or `plan_evaluation()` has sent this client; else empty."""
        settings = payloads.loads(self._request.settings or payloads.dumps({}, ""), "the server's settings")
        if not isinstance(settings, dict):
            raise RunError("the server's settings are not a dict")
        return settings

    @property
    def state(self) -> dict[str, Any]:
        """A dict that stays with this client from round to round, for instance for an optimizer's state.

        It is never sent. `submit()` pickles it. A simulation stores it in its checkpoints, without noise. A site stores
        it on its own disk, and it follows a server that resumes. Unpickling can run code, so resume only from folders
        that you trust.
        """
        self._require_open("state")
        if self._state is None:
            self._state = _State(states.loads(self._request.state))
            self._personal = self._state.pop(states.PERSONAL, {})
        return self._state

    @property
    def called_off(self) -> bool:
        """Whether the server has stopped waiting for this update. If so, the loop need not submit."""
        self._require_open("called_off")
        return self._source.called_off(self._request.id)

    def load(self, model: Model, *, sliced: bool = False) -> Model:
        """Loads the round's global model.

        Args:
            model: It is written in place, so optimizers stay attached; a dict's read-only array is replaced. For a JAX
                tree or a list, write `params = work.load(params)`. float32 is accepted for bfloat16.
            sliced: Whether its tensors may be smaller than the run's. They then get the leading slices.

        Returns:
            The same model, or a new JAX tree or list.

        Raises:
            TensorError: A name, shape or type differs from the run's. The call may be repeated.
            UsageError: The new JAX tree or list is not used, or the work was already submitted.
        """
        self._require_open("load()")
        try:
            layout = self._source.layout.whole
            smaller = adapters.layout_of_smaller_model(model, layout) if sliced else None
            loaded = adapters.write(model, smaller or layout, self._load_slices_into if smaller else self._load_into)
            if loaded is not model and _is_result_dropped("load"):
                self._is_loaded = False
                raise UsageError("a JAX tree or a list is not changed in place; write params = work.load(params)")
            if not sliced:
                frozen.store_checksums(loaded, self._source.layout)
            return loaded
        except Error as error:
            raise self._error_with_context(error) from None

    def arrays(self) -> dict[str, Array]:
        """Returns the round's global model as new NumPy arrays by name, in place of `load()`.

        Frozen tensors are left out, and bfloat16 comes as float32.
        """
        self._require_open("arrays()")
        layout = self._source.layout.whole
        self._load_into(arrays := layout.empty())
        return layout.named(arrays)

    def lots(self, examples: int) -> Iterator[Array]:
        """Yields the lot of each of this round's `steps` steps of DP-SGD: secret indices of examples, possibly none.

        Call `add_noise()` once for each. `submit()` sends nothing unless all steps were made.

        Args:
            examples: This client's number of examples, which may be 0. It is not sent.

        Raises:
            UsageError: `privacy.placement` is not `example`, a lot has got no noise, or the steps are used up.
        """
        lots, count = self._require_lots("lots()"), checked_count("examples", examples, 0)
        self._require_loaded()
        return (lots.draw(count) for _ in range(self.steps))

    def add_noise(self, sums: Any) -> Any:
        """Ends a step of DP-SGD: adds noise to the lot's sum, and divides by `privacy.lot_size`.

        Args:
            sums: The sum of the examples' gradients, each clipped as a whole to the L2 norm `privacy.clip_norm`. It
                covers all trained values, as one array or nested dicts, lists and tuples of arrays.

        Returns:
            The step's gradient, as float32 NumPy arrays in the same structure.

        Raises:
            NumberError: The sum is not finite, or longer than clipped gradients can make it.
            TensorError: The sum has 16 bits, whose rounding breaks the clip norm.
            UsageError: No lot was drawn since the last call, or the result is not used.
        """
        if _is_result_dropped("add_noise"):
            raise UsageError(f"{self}: the sums are not changed in place; write gradient = work.add_noise(sums)")
        return self._require_lots("add_noise()").add_noise(sums)

    def submit(self, model: object, examples: int | None = None, metrics: Mapping[str, Any] | None = None, *,
               samples: int | None = None, weight: float | None = None, mask: Mapping[str, Any] | None = None,
               extra: Mapping[str, Any] | None = None, start: object = None) -> None:
        """Sends the trained model. If it raises, nothing was sent and the call may be repeated.

        Args:
            model: The trained model, or a PyTorch `state_dict` of it. float32 is rounded to a run's bfloat16. A tensor
                that is smaller than the run's is its leading slice, and is sent as with a `mask`.
            examples: The weight of the update; by default as given to `join()` or `simulate()`. 0 is `skip()`.
            metrics: Numbers that the server records: `loss` as `train_loss`, and up to 32 others under `metrics`. A
                value of `None` is left out. A private client sends none.
            samples: The number of examples processed, counting repeats; by default those of the advised steps or
                epochs. In a simulation they set the virtual time, if the first update has them.
            weight: The update's weight in the mean, in place of `examples`; 0 is `skip()`.
            mask: Bool arrays by tensor name, or one bool for a whole tensor. Only the marked values of these tensors
                are sent, and the server averages each value over the clients that have sent it.
            extra: The arrays that the server's `Strategy.extra` names. They are averaged beside the update.
            start: The model that training began with, if not the loaded one. The update is then the change since
                `start`. A dict may have only the tensors that began elsewhere.

        Raises:
            ConfigError: The run cannot honour `weight` or `mask`, or steps of DP-SGD are missing. This ends the client,
                or the simulation.
            TensorError: A name, shape or type differs from the run's, or a frozen tensor has changed. Of a frozen
                tensor with more than 8,000 values, only a sample is compared.
            NumberError: The model or the loss has NaN or an infinity. A private client sends zeros with noise instead.
            UsageError: The model was not loaded, the work was already submitted, or `state` cannot be pickled.
        """
        self._require_open("submit()")
        try:
            if self._request.task == EVALUATE:
                raise UsageError("work.submit() in an evaluation; return the metrics instead")
            weight = metrics_as_floats({"weight": weight}).get("weight")
            if weight == 0 or (examples is not None and checked_count("examples", examples, 0) == 0 and not self._lots):
                return self._answer(Result(state=self._pickled_state(), is_skip=True))
            self._require_loaded()
            layout = self._source.layout
            arrays, masks = parts.read(model, layout.whole, mask)
            frozen.check_unchanged(model, layout)
            sent = self._rebase_update(start, arrays[:len(layout.sent)])
            if layout.personal:
                self._store_personal_tensors(arrays[len(layout.sent):])
            self._answer(self._make_update_result(sent, examples, metrics, samples, weight, extra, masks))
        except Error as error:
            raise self._error_with_context(error) from None

    def skip(self) -> None:
        """Passes this round without an update, or this evaluation without metrics. The client stays in the run.

        `state` is kept. A private client sends zeros with noise. Under a secure sum the client counts as lost in this
        round.
        """
        self._require_open("skip()")
        try:
            self._answer(Result(state=self._pickled_state(), is_skip=True))
        except Error as error:
            raise self._error_with_context(error) from None

    def fail(self, reason: str) -> None:
        """Gives up, which excludes the client from the run. A private client sends zeros with noise, and stays.

        Args:
            reason: The message for the server. A private client does not send it.
        """
        self._require_open("fail()")
        self.is_answered, self.failure = True, reason
        self._source.answer(self._request.id, Result(failure=reason))

    def __enter__(self) -> "Work":
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: TracebackType | None) -> bool | None:
        if not isinstance(error, Exception) or isinstance(error, (RunError, ForkError)):
            return None
        if not str(error).startswith(str(self)):
            error.add_note(f"gossamer: in {self}")
        if self.is_answered or os.getpid() != self._process:
            return None
        if not is_private_run(self.config) or self._lots:
            self.fail(format_exception(error, with_text=False))
            return None
        logger.error("%s has failed; the run is private, so the server is not told", self, exc_info=error)
        self.fail(type(error).__name__)
        return True

    def _evaluate(self, evaluate: Callable[["Work"], Any]) -> None:
        """Answers a request to evaluate with the metrics that the function returns."""
        metrics = evaluate(self)
        if self.is_answered:
            return
        try:
            self._require_loaded()
            named = metrics_as_floats(metrics)
            if self.client >= 0 and "examples" not in named:
                raise UsageError("a client's evaluation has returned no 'examples'; the server weights by them")
            self._answer(Result((), checked_count("examples", named.pop("examples", 0), 0), 0,
                                named.pop("loss", None), named.pop("accuracy", None), named, self._pickled_state()))
        except Error as error:
            raise self._error_with_context(error) from None

    def _make_update_result(self, arrays: Sequence[Array], examples: int | None, metrics: Mapping[str, Any] | None,
                            samples: int | None, weight: float | None, extra: object,
                            masks: Mapping[str, Array]) -> Result:
        named = {} if metrics is None else metrics_as_floats(metrics)
        return Result(arrays, 0 if examples is None or self._lots else checked_count("examples", examples),
                      0 if samples is None or self._lots else checked_count("samples", samples),
                      named.pop("loss", None), None, named, self._pickled_state(), weight=weight or 0.0, masks=masks,
                      extras={} if extra is None else _extra_arrays(extra),
                      lots=bytes(self._lots.c) if self._lots else b"")

    def _rebase_update(self, start: object, trained: list[Array]) -> list[Array]:
        layout, config = self._source.layout, self._source.config
        state = self._request.state if "aggregate" in str(config["server.strategy"]) else b""
        compresses = is_compressor(config["compression.up"]) or is_compressor(config["compression.down"])
        may_warn = compresses and (self._request.settings or state) and self._source not in _warned_of_start
        if start is None and not may_warn:
            return trained
        self._source.load(self._request.id, loaded := layout.empty())
        if start is not None:
            return starts.rebase_update(layout, trained, loaded, start)
        # Decodes the settings again, since the loop may have trained their arrays in place.
        settings = self._request.settings and payloads.loads(self._request.settings, "the server's settings")
        if starts.seems_to_start_elsewhere(layout, trained, loaded, [settings, states.loads(state)]):
            _warned_of_start.add(self._source)
            logger.warning("a client seems to train from another model than the global one, so compression distorts "
                           "the whole distance between them; name that model with work.submit(..., start=), and add "
                           "reply.update to it")
        return trained

    def _load_into(self, arrays: Sequence[Array]) -> None:
        layout = self._source.layout
        self._source.load(self._request.id, arrays[:len(layout.sent)])
        stored = states.loads(self._request.state).get(states.PERSONAL, {}) if layout.personal else {}
        for target, (spec, first) in zip(arrays[len(layout.sent):], layout.personal):
            target[...] = stored.get(spec.name, first)
        self._is_loaded = True

    def _load_slices_into(self, arrays: Sequence[Array]) -> None:
        self._load_into(whole := self._source.layout.whole.empty())
        for target, full in zip(arrays, whole):
            target[...] = parts.leading_slice(full, target.shape)

    def _store_personal_tensors(self, arrays: Sequence[Array]) -> None:
        self.state.pop(states.PERSONAL, None)  # loads the state, so that it is stored with the personal tensors
        personal = self._source.layout.personal
        for (spec, first), array in zip(personal, arrays):
            finite = [np.isfinite(bfloat16_to_float32(one) if spec.type == "bfloat16" else one).all()
                      for one in (first, array)]
            if finite == [True, False]:  # only new infinities count: an attention mask has -inf from the start
                line = f"tensor {spec.name}: has NaN or an infinity; expected finite numbers"
                if not is_private_run(self.config):
                    raise NumberError(line)
                return logger.warning("%s: %s; the personal tensors stay as they were", self, line)
        self._personal = {spec.name: array.copy() for (spec, _), array in zip(personal, arrays)}

    def _answer(self, result: Result) -> None:
        self._source.answer(self._request.id, result)
        self.is_answered = True
        if self._state is not None:
            self._state.is_stored = True

    def _pickled_state(self) -> bytes | None:
        if self._state is None:
            return None
        return states.dumps(self._state | ({states.PERSONAL: self._personal} if self._personal else {}))

    def _require_open(self, name: str) -> None:
        if os.getpid() != self._process:
            raise ForkError(f"{self}: work.{name} in a fork of process {self._process}; use the work only there")
        if self.is_answered:
            raise UsageError(f"{self}: work.{name} after the work was submitted or given up; submit once, and last")

    def _require_lots(self, name: str) -> Lots:
        self._require_open(name)
        if self._lots is None:
            raise UsageError(f"{self}: DP-SGD needs a run with privacy.placement = example; this one has "
                             f"{self.config['privacy.placement']}")
        return self._lots

    def _require_loaded(self) -> None:
        if not self._is_loaded:
            raise UsageError("the round's model was not loaded; call work.load() or work.arrays() first")

    def _error_with_context(self, error: Error) -> Error:
        return type(error)(f"{self}: {error}") if self.client >= 0 else error
