"""Strategy: the server's side of a method of your own."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NoReturn, TypeAlias

from ..layout import Array

Arrays: TypeAlias = dict[str, Array]


class Mean(dict[str, Array]):
    """A round's update by parameter name: the weighted mean of the clients' changes, unless an aggregator is chosen."""

    def __init__(self, update: Arrays, extra: Arrays, clients: int | None, weight: float | None) -> None:
        super().__init__(update)
        self.extra = extra
        """The clients' extras, averaged with the same weights. Empty after `Strategy.aggregate()`."""
        self.clients = clients
        """The number of clients' updates; `None` in a private run."""
        self.weight = weight
        """The sum of their weights, likewise."""


class _ReadOnly(dict[str, Array]):
    """A dict that refuses changes, which would be lost, since each pass over the replies reads them again."""

    def __setitem__(self, name: str, values: Array) -> NoReturn:
        raise TypeError("a reply is read-only; change a copy, such as dict(reply.update)")

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


class Reply:
    """One client's update in `Strategy.aggregate()`. Its arrays are read at their first use."""

    def __init__(self, client: int, weight: float, samples: int, metrics: dict[str, float],
                 read: Callable[[], tuple[Arrays, Arrays]]) -> None:
        self.client = client
        """The client's id."""
        self.weight = weight
        """Its examples or its own `weight`; 1 with `server.weighting = uniform`."""
        self.samples = samples
        """The number of examples that it has processed."""
        self.metrics = metrics
        """The metrics that it has submitted."""
        self._read = read
        self._arrays: tuple[Arrays, Arrays] | None = None

    @property
    def update(self) -> Mapping[str, Array]:
        """The client's model minus the loaded one or its `start`, for parameters and buffers; read-only."""
        return self._part(0)

    @property
    def extra(self) -> Mapping[str, Array]:
        """The client's extras; read-only."""
        return self._part(1)

    def _part(self, index: int) -> Mapping[str, Array]:
        self._arrays = self._arrays or self._read()
        return _ReadOnly(self._arrays[index])

    def __reduce__(self) -> NoReturn:
        raise TypeError("it has a Reply, which lasts only for its round; keep reply.update instead")


class Strategy:
    """The server's decisions in synchronous rounds. Derive from it, and define the methods that you need.

    Pass an instance as `strategy=` to `simulate()` or `serve()`. Its methods run in that process, and get models and
    updates as new dicts of float32 NumPy arrays. They may return the tensors of any framework.

    The instance's attributes are pickled after each round for the checkpoints, and a resumed run restores them.
    Functions are left out; `__getstate__()` can leave out more. A server that resumes repeats the calls since its last
    checkpoint, so keep random generators in attributes. Unpickling can run code: resume only from folders you trust.
    """

    extra: Mapping[str, Any] = {}
    """The arrays that each client sends with `submit(extra=)`: for each name a shape, or an array of that shape."""

    def plan(self, round: int, clients: list[int]) -> Mapping[int, Mapping[str, Any] | None] | Iterable[int]:
        """Chooses the clients that train in a round, and tells each its `work.settings`.

        Args:
            round: The round, from 1.
            clients: The cohort that the `cohort.*` settings have drawn; with `cohort.fraction = 1`, all who are there.

        Returns:
            Some of `clients`, or a dict from those to their settings. Settings are a dict of numbers, texts, bytes and
                arrays, which lists and dicts may nest. The server keeps one copy of equal settings.
        """
        return clients

    def aggregate(self, round: int, model: Arrays, replies: Sequence[Reply]) -> Mapping[str, Any]:
        """Combines the clients' updates, in place of `server.aggregator`.

        Args:
            round: The round, from 1.
            model: The round's parameters and buffers.
            replies: At least one, in the order of the clients' ids. Only those that you keep take memory.

        Returns:
            The round's update, which is a change and not a model, with all names of `model`. It goes to `update()` or
                `server.optimizer`.
        """
        raise NotImplementedError

    def update(self, round: int, model: Arrays, mean: Mean) -> Mapping[str, Any]:
        """Makes the server's step, in place of `server.optimizer`.

        A round without updates has no step, except with central noise.

        Args:
            round: The round, from 1.
            model: The round's parameters. Buffers are left out, and get their plain update.
            mean: The round's update, with the run's noise if it has any.

        Returns:
            The next model, with all names of `model`.
        """
        return {name: values + mean[name] for name, values in model.items()}

    def plan_evaluation(self, round: int,
                        clients: list[int]) -> Mapping[int, Mapping[str, Any] | None] | Iterable[int]:
        """Chooses the clients that evaluate after the round's step, and tells each its `work.settings`.

        Args:
            round: The round, from 1.
            clients: All who are there, or those that `server.evaluate_fraction` has drawn.

        Returns:
            As `plan()` does.
        """
        return clients

    def after_round(self, record: dict[str, Any], model: Arrays) -> bool | None:
        """Sees a round's result, after its evaluation.

        Args:
            record: The round's line of `metrics.jsonl`; in a private run only `round`, `epsilon` and `test_*`.
            model: The new parameters and buffers.

        Returns:
            `True` to end the run.
        """
        return None
