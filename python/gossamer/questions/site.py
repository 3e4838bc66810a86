"""answer(): a site that answers the questions for which it has a function."""

from collections.abc import Callable, Mapping
from typing import Any, TypeAlias

from .. import payloads
from ..config import Config
from ..errors import RunError, UsageError
from ..handle import Handle
from ..layout import Layout
from ..log import logger
from ..requests import DECLARE, FINISHED, QUESTION
from ..staying import SiteRunRepeater
from ..work import format_exception

Functions: TypeAlias = Mapping[str, Callable[[Any], Any]]


def checked_functions(functions: Any) -> Functions:
    if not isinstance(functions, Mapping) or not all(isinstance(name, str) and callable(function)
                                                     for name, function in functions.items()):
        raise UsageError("expected a site's functions as a dict by name, such as {'count': count}")
    return dict(functions)


def reply_to(question: bytes, functions: Functions, client: int, permitted: list[str] | None = None, *,
             is_simulated: bool = False) -> bytes:
    """Returns the encoded ["answer", value] or ["failure", reason]. An empty question only tests the link."""
    if not question:
        return b""
    asked = payloads.loads(question, "the server's question")
    if not (isinstance(asked, list) and len(asked) == 2 and isinstance(asked[0], str)):
        raise RunError("the server's question has no name")
    name, payload = asked
    if permitted is not None and name not in permitted:
        logger.warning("client %d: its policy refuses the question %.100r", client, name)
        return payloads.dumps(["failure", "it refuses by its policy: questions"], "")
    if name not in functions:
        logger.warning("client %d has no function for the question %.100r", client, name)
        return payloads.dumps(["failure", "it has no function of this name"], "")
    try:
        return payloads.dumps(["answer", functions[name](payload)], f"the answer to {name!r}")
    except Exception as error:
        logger.error("client %d: its answer to %r has failed", client, name, exc_info=error)
        return payloads.dumps(["failure", format_exception(error, with_text=is_simulated)], "")


def answer(address: str | None, functions: Functions, *, config: Config = None) -> None:
    """Answers a server's questions until it ends the run.

    A question with another name is declined. If a function raises, the server gets the exception's type and lines,
    and the site stays. Answers have no noise, so a site whose `config` asks for privacy or secure sums does not join.

    Args:
        address: The server, as in `join()`.
        functions: By the name of its question, a function from the payload to the answer. Both are numbers, texts,
            bytes, arrays or `None`, or lists and dicts of these.
        config: This site's own settings, as in `join()`.

    Raises:
        ConfigError: A setting is refused, or the server trains a model.
        RunError: The server has failed or is gone.
    """
    answer_successive_runs(address, lambda: functions, config)


def answer_successive_runs(address: str | None, functions_of_run: Callable[[], Functions], config: Config) -> None:
    stay = SiteRunRepeater()
    settings: Config = [config, None if address is None else {"server.connect": address}]
    while True:
        functions = checked_functions(functions_of_run())
        with stay.run(), Handle("join", settings, False) as handle:
            handle.use_questions()
            while (request := handle.next()).task != FINISHED:
                if request.task == DECLARE:
                    stay.read_stay_setting(handle)
                    permitted = handle.permitted_questions()
                    handle.declare(request.id, {}, Layout(()))
                elif request.task == QUESTION:
                    handle.reply(request.id, reply_to(request.settings, functions, request.client, permitted))
        if not stay.goes_on:
            return
