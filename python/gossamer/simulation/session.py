"""Checks the arguments of simulate(), and opens and closes its parts."""

import contextlib
import os
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

from .. import adapters, devices, evaluation
from ..config import Config
from ..errors import ConfigError, UsageError
from ..evaluation import Evaluate, EvaluateClient
from ..experiment import check_swept_settings, current_run
from ..final_states import FinalStates
from ..handle import Handle
from ..interruption import Interruption
from ..layout import Array, Layout
from ..log import logger
from ..progress import Progress
from ..requests import DECLARE, checked_count
from ..run import Run
from ..strategy import Strategy
from ..strategy.runner import Runner
from . import isolation, shipment
from .caller import Functions, Terms, copy_arrays, frozen_checksums
from .dispatcher import Dispatcher
from .failures import Failures
from .placement import Placement
from .pool import InProcessPool
from .worker import IMPORTING


def _example_counts(examples: Any) -> list[int]:
    if isinstance(examples, (Mapping, str, bytes)) or not np.iterable(examples):
        raise UsageError(f"examples has type {type(examples).__name__}; expected a list with each client's number")
    sizes = [checked_count(f"examples[{client}]", size, 0) for client, size in enumerate(examples)]
    if not sizes:
        raise UsageError("examples is empty; expected a list with each client's number")
    return sizes


def _restore_model(model: Any, original: Any, layout: Layout) -> None:
    """Undoes what evaluate(), or train_client() with workers=0, has done to the user's model."""
    def fill(arrays: list[Array]) -> None:
        copy_arrays(adapters.read(original, layout), arrays)

    if devices.device_fault():
        return
    adapters.write(model, layout, fill)  # first, since an estimator cannot be read after a failed fit()
    if frozen_checksums(model, layout) != frozen_checksums(original, layout):
        layout = Layout(spec._replace(role="buffer") for spec in layout.specs)
        adapters.write(model, layout, fill)


def _preserving_models(evaluate: Evaluate) -> Evaluate:
    def evaluated(model: Any) -> Any:
        with isolation.ModelStateSnapshot(isolation.candidate_models(evaluate, model)):
            return evaluate(model)
    return evaluated


def _check_evaluation(mode: object, evaluate: object, evaluate_client: object) -> None:
    for name, function, needed in (("evaluate", evaluate, "server"), ("evaluate_client", evaluate_client, "clients")):
        if function is None and mode == needed:
            raise ConfigError(f"server.evaluate = {mode}: pass {name}= to simulate(), or leave the setting out")
        if function is not None and mode not in (needed, "never"):
            logger.warning("%s is not called, since server.evaluate = %s", name, mode)


def run_simulation(train_client: Callable[[Any], object], model: Any, examples: Any, config: Config,
                   placement: Placement, evaluate: Evaluate | None, evaluate_client: EvaluateClient | None,
                   roles: Mapping[str, str] | None, shows_progress: bool | None, strategy: Strategy | None) -> Run:
    if IMPORTING in os.environ:
        raise UsageError("the module of a client's function calls simulate() when a worker imports it; move the call "
                         "into a function, or run the file as a script")
    given = {"train_client": train_client, "evaluate": evaluate, "evaluate_client": evaluate_client}
    for name, function in given.items():
        if not callable(function) and (function is not None or name == "train_client"):
            raise UsageError(f"{name} has type {type(function).__name__}; expected a function")
    sizes = _example_counts(examples)
    layout = adapters.describe(model, roles, has_clients=True)
    settings: list[Any] = [{"server.evaluate": "clients"} if evaluate_client and not evaluate else None, config,
                           placement.settings()]
    functions, evaluates = Functions(train_client, evaluate_client), bool(evaluate or evaluate_client)
    failures = Failures(len(sizes), forgives_errors=current_run() is None)

    with Interruption() as interruption, Handle("simulate", settings, evaluates, sizes) as handle:
        while (request := handle.next()).task != DECLARE:
            pass
        check_swept_settings(handle.config)
        if evaluates:
            _check_evaluation(handle.config["server.evaluate"], evaluate, evaluate_client)
        placement.resolve(handle, layout, sizes)
        workers, runner = placement.workers, Runner(strategy, handle)
        result = adapters.copied(model, layout)
        with contextlib.ExitStack() as parts:
            if evaluate or not workers:
                parts.callback(_restore_model, model, result, layout.whole)
            if workers:
                packed = shipment.pack(functions)
                parts.callback(os.close, packed)
            else:
                parts.enter_context(isolation.preserve_generators())
            handle.declare(request.id, model, layout)
            terms = Terms(layout, handle.config, frozen_checksums(model, layout))
            if workers:
                pool = placement.pool(handle, terms, packed)
            else:
                pool = InProcessPool(handle, terms, functions, model, placement.batch or 1)
            parts.callback(pool.close)
            progress = parts.enter_context(Progress(int(handle.config["run.rounds"]), shows_progress))
            # Without `evaluate`, `dict` stands in as a callable that is never called.
            of_model = evaluation.model_evaluator(_preserving_models(evaluate or dict), model)
            finished = Dispatcher(handle, pool, of_model, runner, failures, interruption, progress).run()
        runner.raise_postponed_error()
        interruption.raise_if_requested(finished.folder)
        result = adapters.write(result, layout, lambda arrays: handle.load(finished.id, arrays))
        states = FinalStates(len(sizes), handle.states(), finished.folder)
    failed = sorted(failures.kept, key=lambda failure: (failure.round, failure.client))
    return Run(finished.folder, result, failed)._with_personal_states(layout, states)
