"""Answers the library's requests to evaluate."""

from collections.abc import Callable, Mapping
from typing import Any, TypeAlias

from .errors import UsageError
from .handle import Handle
from .interruption import Interruption
from .requests import Request, Result
from .work import Work, format_exception

# Evaluation callbacks. Both return "loss", "accuracy", "examples" and any other metrics; a client's needs "examples".
Evaluate: TypeAlias = Callable[[Any], Mapping[str, Any]]
EvaluateClient: TypeAlias = Callable[[Work], Mapping[str, Any] | None]  # None after skip()


def model_evaluator(evaluate: Evaluate, model: Any) -> EvaluateClient:
    """Returns a function that loads the request's model into `model`, or into a new dict, and evaluates it."""
    if not callable(evaluate):
        raise UsageError(f"evaluate has type {type(evaluate).__name__}; expected a function of the model")
    return lambda work: evaluate(work.arrays() if model is None else work.load(model))


def evaluate_at_server(request: Request, handle: Handle, evaluate: EvaluateClient, interruption: Interruption) -> None:
    """Answers the server's own EVALUATE. An exception ends the run, and is raised."""
    if handle.called_off(request.id):
        return
    try:
        Work(request, handle)._evaluate(evaluate)
    except Exception as error:
        if not interruption.is_requested:
            error.add_note("gossamer: in the server's evaluation")
            handle.fail(request.id, format_exception(error))
            raise
        # The error may come from Ctrl-C ending a data loader's workers. Answer without metrics, to get the checkpoint.
        handle.load(request.id, handle.layout.empty())
        handle.answer(request.id, Result())
