"""The result of simulate() and serve()."""

import functools
import importlib
import json
import os
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Any, Generic, NamedTuple, Self, TypeVar, overload

from .errors import FileError, UsageError
from .final_states import FinalStates
from .layout import Array, Layout, Spec
from .model_file import read_model
from .progress import flatten_record, metric_columns, text_curve
from .states import PERSONAL

if sys.version_info >= (3, 13):  # strict type checkers then accept a bare Run
    Model = TypeVar("Model", default=Any)
else:
    Model = TypeVar("Model")

_BEST_MODEL = "best_model.safetensors"


class Failure(NamedTuple):
    """A failed call of a simulated client's function."""

    client: int
    """The client's id."""
    round: int
    """The round of the call."""
    reason: str
    """The error, in one line."""
    traceback: str = ""
    """The traceback; empty if the function has raised nothing."""


def _import_optional(module: str, use: str) -> Any:
    try:
        return importlib.import_module(module)
    except ImportError as error:
        package = module.partition(".")[0]
        raise ImportError(f"{use} needs {package}: pip install {package}. Run.records and Run.curve() need "
                          "no package", name=package) from error


def _column_names(name: str | None) -> list[str]:
    return [f"{prefix}{name}" for prefix in ("", "test_", "train_")]


def _file_version(file: Path) -> tuple[int, int] | None:
    """Returns a value that changes when the file is rewritten; None if the file is missing."""
    if not file.is_file():
        return None
    status = file.stat()
    return status.st_ino, status.st_mtime_ns


class Run(Generic[Model]):
    """The results of a run, as returned by `simulate()` and `serve()`.

    `Run("runs/first")` opens an earlier run, without `model` and `failures`. The files are read once, when the object
    is made.

    Args:
        folder: The run folder.
        model: The final model.
        failures: The failed calls of a simulation.

    Raises:
        FileError: The folder holds no run.
    """

    _states: FinalStates | None = None

    @overload
    def __init__(self: "Run[Any]", folder: str | os.PathLike[str], *, failures: Iterable[Failure] = ()) -> None: ...

    @overload
    def __init__(self, folder: str | os.PathLike[str], model: Model, failures: Iterable[Failure] = ()) -> None: ...

    def __init__(self, folder: str | os.PathLike[str], model: Any = None, failures: Iterable[Failure] = ()) -> None:
        self.folder = Path(folder).absolute()
        """The run folder, as an absolute path."""
        self.model: Model = model
        """The final model, of the kind that was passed in. The folder has it as `model.safetensors`."""
        self.failures = list(failures)
        """The first 1,000 failed calls of a simulation. They are in no file."""
        paths = (self.folder / name for name in ("summary.json", "metrics.jsonl"))
        self._files = {path.name: path.read_bytes() for path in paths if path.is_file()}
        if not self._files:
            raise FileError(f"{self.folder / 'summary.json'} is missing, and so is metrics.jsonl; expected the folder "
                            "of a run")
        self._best_version = _file_version(self.folder / _BEST_MODEL)
        self._personal: tuple[tuple[Spec, Array], ...] = ()  # personal tensors, which the model files lack

    def _with_personal_states(self, layout: Layout, states: FinalStates | None = None) -> Self:
        self._personal, self._states = layout.personal, states
        return self

    def _stored_state(self, client: int) -> dict[str, Any]:
        if self._states is None:
            raise UsageError("only the result of simulate() has its clients' states and personal tensors")
        return self._states.of(client)

    def personal(self, client: int) -> dict[str, Array]:
        """Returns a simulated client's personal tensors by name; their initial values if it has never trained."""
        own = self._stored_state(client).get(PERSONAL, {})
        return Layout(spec for spec, _ in self._personal).named(
            own.get(spec.name, first).copy() for spec, first in self._personal)

    def state(self, client: int) -> dict[str, Any]:
        """Returns a copy of a simulated client's last `work.state`."""
        return {key: value for key, value in self._stored_state(client).items() if key != PERSONAL}

    def _file_bytes(self, name: str) -> bytes:
        if name not in self._files:
            raise FileError(f"{self.folder / name} is missing; expected the folder of a run that has ended")
        return self._files[name]

    @functools.cached_property
    def summary(self) -> dict[str, Any]:
        """The contents of `summary.json`."""
        return json.loads(self._file_bytes("summary.json"))

    @functools.cached_property
    def records(self) -> list[dict[str, Any]]:
        """The lines of `metrics.jsonl`, one dict per round, including the rounds before a resumption."""
        return [json.loads(line) for line in self._file_bytes("metrics.jsonl").split(b"\n")[:-1]]

    @functools.cached_property
    def best_model(self) -> Model:
        """The model of the best round by `run.metric`, read from the folder on first use.

        It is a copy of `model` with other values, and with its frozen tensors. Without `model` it is a dict of arrays.

        Raises:
            UsageError: No round has a value of `run.metric`.
            FileError: The file is missing, or another run has replaced it.
        """
        if self.summary.get("best_round") is None:
            raise UsageError(f"the run has no best model, since no round has a value of run.metric = "
                             f"{self.summary.get('metric', 'accuracy')}; set run.metric to a metric that it reports")
        file = self.folder / _BEST_MODEL
        if self._best_version is None or _file_version(file) != self._best_version:
            raise FileError(f"{file} is missing, or was replaced after this run; read best_model before the folder is "
                            "used again")
        model: Model = read_model(file, self.model, self._personal)
        return model

    @property
    def model_sha256(self) -> str:
        """The checksum of the final model. Two runs with the same checksum have the same model, bit for bit."""
        return self.summary["model_sha256"]

    @functools.cached_property
    def metrics(self) -> Any:
        """The records as a pandas DataFrame by round. Your own metrics are the columns `train_NAME` and `test_NAME`."""
        frame = _import_optional("pandas", "Run.metrics").DataFrame(self._rows)
        return frame.set_index("round") if self._rows else frame

    @functools.cached_property
    def _rows(self) -> list[dict[str, Any]]:
        return [flatten_record(record) for record in self.records]

    def _find_column(self, name: str | None) -> str:
        known = {key: None for row in self._rows for key, value in row.items() if isinstance(value, (int, float))}
        if name is None:
            followed = self.summary.get("metric") if "summary.json" in self._files else None
            wanted = [*(_column_names(followed) if followed not in (None, "accuracy") else []), *metric_columns(known)]
        else:
            wanted = _column_names(name)
        for column in wanted:
            if column in known:
                return column
        raise UsageError(f"the run has recorded no {name or 'loss, accuracy or metric'}; it has "
                         f"{', '.join(known) or 'no round'}")

    def _curve_points(self, x: str, y: str) -> list[tuple[float, float]]:
        points, total = [], 0.0
        for row in self._rows:
            total += row.get(x, 0)
            if x in row and y in row:
                points.append((total if x.startswith("bytes_") else row[x], row[y]))
        return points

    def curve(self, metric: str | None = None) -> str:
        """Draws a metric by round as a text chart, which needs no other package.

        Args:
            metric: A column of `metrics`; `"loss"` means `test_loss`, or else `train_loss`. By default it is
                `run.metric`, or else a test metric.

        Returns:
            The chart, to print.

        Raises:
            UsageError: The run has not recorded the metric.
        """
        column = self._find_column(metric)
        return text_curve(column, self._curve_points("round", column))

    def plot(self, metric: str | None = None, *, x: str = "round", ax: Any = None, **style: Any) -> Any:
        """Plots a metric with matplotlib.

        Args:
            metric: The column for the y axis, as in `curve()`.
            x: The column for the x axis, such as `"time_s"` or `"bytes_up"`. Bytes are cumulative.
            ax: The matplotlib `Axes` to draw on; by default a new one.
            **style: Passed to `Axes.plot()`.

        Returns:
            The `Axes`, which can take further runs.

        Raises:
            UsageError: The run has not recorded one of the columns.
        """
        x, y = self._find_column(x), self._find_column(metric)
        if ax is None:
            ax = _import_optional("matplotlib.pyplot", "Run.plot()").subplots()[1]
        # matplotlib reads text between dollar signs as a formula.
        label, x_label, y_label = (text.replace("$", r"\$") for text in (self.folder.name, x, y))
        ax.plot(*zip(*self._curve_points(x, y)), **{"label": label, **style})
        ax.set(xlabel=x_label, ylabel=y_label)
        ax.legend()
        return ax

    def __repr__(self) -> str:
        if len(self._files) < 2:
            return f"<Run in {self.folder}>"
        newest = {key: value for row in self._rows for key, value in row.items()}
        parts = [f"{self.summary['rounds']} rounds", *(f"{key} {newest[key]:.4g}" for key in metric_columns(newest))]
        if self.failures:
            parts.append(f"failures {len(self.failures)}")
        return f"<Run in {self.folder}: {', '.join(parts)}>"


class NoRun(Run[Any]):
    """The result of serve() at an aggregator or a further shard, which has neither folder nor final model."""

    def __init__(self) -> None:
        self.model, self.failures = None, []

    def _no_results_error(self) -> UsageError:
        return UsageError("this server has a server.id and writes no results; the server without one has them")

    @property
    def folder(self) -> Path:  # type: ignore[override]
        raise self._no_results_error()

    def _file_bytes(self, name: str) -> bytes:
        raise self._no_results_error()

    def __repr__(self) -> str:
        return "<Run without results>"
