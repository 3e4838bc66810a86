"""Several simulated clients that one call trains together."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from .. import adapters, frozen
from ..adapters import Model
from ..errors import TensorError, UsageError
from ..layout import Array, Layout
from ..requests import Result, metrics_as_floats
from ..work import Work

_TAKEN_FOR_WORK = "'Batch' object has no attribute '(client|seed|steps|state|mask|settings|lots|skip|called_off)'"
_TAKEN_FOR_BATCH = "'SimulatedWork' (has no len|object (has no attribute 'clients'|is not (iterable|subscriptable)))"


class Batch:
    """Clients of one round that start from the same model, for `torch.func.vmap` or `jax.vmap`.

    `simulate(..., batch=N)` passes it to the training function. It has 1 to N clients. Iterate over it, or index it,
    for each client's `Work` with its `seed`, `steps`, `mask` and `state`.
    """

    def __init__(self, works: Sequence[Work]) -> None:
        self.clients = [work.client for work in works]
        """The clients' ids, in the order of the first axis in `submit()`."""
        self.round = works[0].round
        """The round, from 1."""
        self.lr = works[0].lr
        """The advised learning rate: `client.lr` by its schedule."""
        self.config = works[0].config
        """All settings of the run, read-only."""
        self._works, self._layout = works, works[0].layout
        # A separate Work loads the model for all clients, even after they have skipped.
        self._loader = type(works[0])(works[0]._request, works[0]._source)
        self._loaded: object = None

    def __len__(self) -> int:
        return len(self._works)

    def __getitem__(self, index: int) -> Work:
        return self._works[index]

    def __iter__(self) -> Iterator[Work]:
        return iter(self._works)

    def __repr__(self) -> str:
        return f"<Batch: {len(self)} clients, round {self.round}>"

    def load(self, model: Model) -> Model:
        """Loads the global model once, without an axis of clients, as `Work.load()` does."""
        self._loaded = loaded = self._loader.load(model)
        self._mark_loaded()
        return loaded

    def arrays(self) -> dict[str, Array]:
        """Returns the global model as `Work.arrays()` does."""
        self._mark_loaded()
        return self._loader.arrays()

    def submit(self, models: object, examples: Any = None, metrics: Mapping[str, Any] | None = None, *,
               samples: Any = None, weight: Any = None, extra: Mapping[str, Any] | None = None) -> None:
        """Sends each client's trained model, as `Work.submit()` does.

        The row of a work that has already been skipped, failed or submitted is ignored.

        Args:
            models: A dict, list or JAX tree of the model's parameters and buffers, each with a first axis of clients.
            examples: One weight per client; by default as given to `simulate()`. A client with 0 skips the round.
            metrics: One number per client under each name, such as `{"loss": losses}`.
            samples: The number of examples that each client has processed, as in `Work.submit()`.
            weight: One number per client, as in `Work.submit()`.
            extra: The extras, each with a first axis of clients.

        Raises:
            TensorError: A name, shape or type differs from the run's, or a frozen tensor has changed.
            UsageError: The model was not loaded or already submitted, or there is not one number per client.
        """
        if self._loader.is_answered:
            raise UsageError("batch.submit() was called twice; submit once, and last")
        if not all(work._is_loaded or work.is_answered for work in self):
            raise UsageError("the round's model was not loaded; call batch.load() or batch.arrays() first")
        if metrics is not None and not isinstance(metrics, Mapping):
            raise UsageError(f"the metrics have type {type(metrics).__name__}; expected a dict")
        stacks = self._read_stacked(models)
        examples, samples = self._client_values("examples", examples), self._client_values("samples", samples)
        columns = {name: self._client_values(f"metric {name!r}", values) for name, values in (metrics or {}).items()}
        weights = [one if one is None else metrics_as_floats({"weight": one})["weight"]
                   for one in self._client_values("weight", weight)]
        extras = {name: adapters.numpy_of(stack, f"extra {name}") for name, stack in (extra or {}).items()}
        if any(stack.shape[:1] != (len(self),) for stack in extras.values()):
            raise TensorError("extra: expected arrays with a first axis of clients")

        def result(row: int, work: Work) -> Result:
            if (examples[row] == 0 and not work._lots) or weights[row] == 0:
                return Result(state=work._pickled_state(), is_skip=True)
            return work._make_update_result(
                [stack[row] for stack in stacks], examples[row],
                {name: column[row] for name, column in columns.items()} or None, samples[row],
                weights[row], {name: stack[row] for name, stack in extras.items()} or None, {})

        for work, answer in [(work, result(row, work)) for row, work in enumerate(self) if not work.is_answered]:
            work._answer(answer)
        self._loader.is_answered = True

    def _mark_loaded(self) -> None:
        for work in self:
            work._is_loaded = True

    def _client_values(self, name: str, values: Any) -> Sequence[Any]:
        if values is None:
            return [None] * len(self)
        values = values.tolist() if hasattr(values, "tolist") else values
        if not isinstance(values, Sequence) or len(values) != len(self):
            raise UsageError(f"{name}: expected a list or vector with one number per client")
        return values

    def _read_stacked(self, models: object) -> list[Array]:
        stacked = Layout((spec._replace(shape=(len(self), *spec.shape)) for spec in self._layout.specs),
                         ties=self._layout.ties)
        try:
            stacks = adapters.read(models, stacked)
        except TensorError as error:
            raise TensorError(f"{error}; submit each parameter and buffer with a first axis of clients, or leave "
                              "batch= out") from None
        if stacked.frozen:
            if self._loaded is not None:
                frozen.check_unchanged(self._loaded, self._layout)
            tensors = adapters.named_tensors(models)
            for name, _, role, shape in stacked.specs:
                if role == "frozen" and name in tensors:
                    for row in tensors[name] if tuple(tensors[name].shape) == shape else [tensors[name]]:
                        frozen.check_unchanged({name: row}, self._layout)
        return stacks


def batch_mix_up_hint(error: BaseException, has_batch: bool) -> str:
    """Returns advice to append to an error, if the function has taken a `Work` for a `Batch`, or the reverse."""
    if not isinstance(error, (AttributeError, TypeError)):
        return ""
    if has_batch and re.match(_TAKEN_FOR_WORK, str(error)):
        return "; with batch= the function gets several clients, so write `for work in batch`, or leave batch= out"
    if not has_batch and re.search(_TAKEN_FOR_BATCH, str(error)):
        return "; the function gets one client, unless simulate() has batch=, such as batch=100"
    return ""
