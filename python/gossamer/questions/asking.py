"""sites(): a server that asks questions."""

import math
import numbers
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Self

from .. import payloads
from ..config import Config
from ..errors import RunError, UsageError
from ..requests import checked_count
from .links import NetworkLink, Link
from .site import Functions

SILENT = "it is not connected, or has not answered in time"


class Answers(dict[int, Any]):
    """The sites' answers by client, in the order of their ids."""

    def __init__(self) -> None:
        super().__init__()
        self.missing: dict[int, str] = {}
        """With `partial=True`: for each site without an answer, the reason."""


def _decode_answer(data: bytes | None) -> tuple[bool, Any]:
    """Returns whether a site has answered, and its answer or else the reason."""
    if data is None:
        return False, SILENT
    if not data:
        return False, "it refuses by its policy: least_cohort"
    try:
        match payloads.loads(data, "its answer"):
            case ["answer", value]:
                return True, value
            case ["failure", str(reason)]:
                return False, "".join(c if c.isprintable() else " " for c in reason[:1000])
    except RunError:
        pass
    return False, "its answer cannot be read"


class Sites:
    """The sites of a server, as returned by `sites()`. Leaving its `with` block ends their run."""

    def __init__(self, link: Link) -> None:
        self._link, self._is_closed = link, False

    def __len__(self) -> int:
        return self._link.count

    def connected(self) -> list[int]:
        """Returns the ids of the sites that are connected now."""
        return list(self._link.present)

    def ask(self, name: str, payload: Any = None, clients: Iterable[int] | None = None, *,
            timeout: float | None = None, partial: bool = False) -> Answers:
        """Asks sites one question, and waits for their answers.

        Args:
            name: The name under which the sites have their function.
            payload: Its argument: numbers, texts, bytes, arrays or `None`, or lists and dicts of these, of at most
                1 GiB. Tuples arrive as lists, and tensors as NumPy's arrays.
            clients: The ids of the sites to ask; by default all.
            timeout: The most seconds for a site's answer; by default as long as it is connected.
            partial: Whether the answers of some sites will do.

        Returns:
            The answers by client.

        Raises:
            RunError: Without `partial`, a site is lost, late or lacks the function, or its function has raised. The
                sites can still be asked again.
        """
        return self.ask_each(name, dict.fromkeys(range(len(self)) if clients is None else clients, payload),
                             timeout=timeout, partial=partial)

    def ask_each(self, name: str, payloads_by_client: Mapping[int, Any], *, timeout: float | None = None,
                 partial: bool = False) -> Answers:
        """Asks as `ask()` does, with a separate payload for each site."""
        if not isinstance(name, str):
            raise UsageError(f"the question's name has type {type(name).__name__}; expected a text")
        if timeout is not None and not (isinstance(timeout, numbers.Real) and 0 < float(timeout) < math.inf):
            raise UsageError(f"timeout = {timeout!r}; expected a number of seconds above 0, or None")
        questions, encoded = {}, dict[int, bytes]()
        for client, payload in list(payloads_by_client.items()):
            if checked_count("client", client, 0) >= len(self):
                raise UsageError(f"client = {client}; expected 0 to {len(self) - 1}")
            if id(payload) not in encoded:
                encoded[id(payload)] = payloads.dumps([name, payload], f"the question {name!r}")
            questions[int(client)] = encoded[id(payload)]
        if self._is_closed:
            raise UsageError("these sites have left; ask inside the with block")
        replies, answers = self._link.exchange(questions, timeout or 0), Answers()
        for client in sorted(questions):
            has_answered, value = _decode_answer(replies.pop(client, None))
            (answers if has_answered else answers.missing)[client] = value
        if answers.missing and not partial:
            first, reason = next(iter(answers.missing.items()))
            raise RunError(f"{len(answers.missing)} of {len(questions)} sites have not answered {name!r}; client "
                           f"{first}: {reason}")
        return answers

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if not self._is_closed:
            self._is_closed = True
            self._link.close(None if kind is None else f"its script has ended with {kind.__name__}")


def sites(listen: str | None = None, config: Config = None, *, simulated: Sequence[Functions] | None = None,
          listening: Callable[[str], object] | None = None) -> Sites:
    """Starts a server for questions, and waits until its `data.clients` sites have called `answer()`.

    Use the result in a `with` block.

    Args:
        listen: The address, as in `serve()`.
        config: The settings, as in `serve()`: the number of sites, keys and time limits.
        simulated: In place of real sites: the functions of each, as for `answer()`. They get and give copies.
            `listen` and `config` are then ignored.
        listening: Called with the server's address once sites can connect.

    Returns:
        The sites.

    Raises:
        ConfigError: A setting is refused.
    """
    if simulated is None:
        return Sites(NetworkLink([config, None if listen is None else {"server.listen": listen}], listening))
    if not isinstance(simulated, Sequence) or not simulated:
        raise UsageError("simulated: expected a list with a dict of functions per site")
    from .simulated import SimulatedLink  # importing it at the top would slow down `import gossamer`
    return Sites(SimulatedLink(simulated))
