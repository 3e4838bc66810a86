"""The result of simulate() and serve()."""

import functools
import importlib
import json
import os
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

from .errors import FileError, UsageError
from .progress import columns_of, measures_of, text_curve


class Failure(NamedTuple):
    """A simulated client's call that has failed. `traceback` is empty if the user's code has raised nothing."""

    client: int
    round: int
    reason: str
    traceback: str = ""


def _optional(module: str, use: str) -> Any:
    try:
        return importlib.import_module(module)
    except ImportError as error:
        package = module.partition(".")[0]
        raise ImportError(f"{use} needs {package}: pip install {package}. Run.records and Run.curve() need "
                          "no package", name=package) from error


class Run:
    """The files of a run folder, as they were when this object was made. Run("runs/first") opens an earlier run."""

    def __init__(self, folder: str | os.PathLike[str], model: Any = None, failures: Iterable[Failure] = ()) -> None:
        self.folder = Path(folder).absolute()
        self.model = model
        """The final model, of the kind that was passed in. The folder has it as model.safetensors."""
        self.failures = list(failures)
        """The first 1,000 failed calls of a simulation. They are in no file."""
        paths = (self.folder / name for name in ("summary.json", "metrics.jsonl"))
        self._files = {path.name: path.read_bytes() for path in paths if path.is_file()}

    def _file(self, name: str) -> bytes:
        if name not in self._files:
            raise FileError(f"{self.folder / name} is missing; expected the folder of a run that has ended")
        return self._files[name]

    @functools.cached_property
    def summary(self) -> dict[str, Any]:
        """summary.json."""
        return json.loads(self._file("summary.json"))

    @functools.cached_property
    def records(self) -> list[dict[str, Any]]:
        """The complete lines of metrics.jsonl, one per round, those before a resumption included."""
        return [json.loads(line) for line in self._file("metrics.jsonl").split(b"\n")[:-1]]

    @property
    def model_sha256(self) -> str:
        return self.summary["model_sha256"]

    @functools.cached_property
    def metrics(self) -> Any:
        """A pandas DataFrame by round. A metric of your own is the column train_NAME or test_NAME."""
        frame = _optional("pandas", "Run.metrics").DataFrame(self._rows)
        return frame.set_index("round") if self._rows else frame

    @functools.cached_property
    def _rows(self) -> list[dict[str, Any]]:
        return [columns_of(record) for record in self.records]

    def _column(self, name: str | None) -> str:
        known = {key: None for row in self._rows for key, value in row.items() if isinstance(value, (int, float))}
        if name is None:
            wanted = measures_of(known)
        else:
            wanted = [name, f"test_{name}", f"train_{name}"]
        for column in wanted:
            if column in known:
                return column
        raise UsageError(f"the run has recorded no {name or 'loss, accuracy or metric'}; it has "
                         f"{', '.join(known) or 'no round'}")

    def _points(self, x: str, y: str) -> list[tuple[float, float]]:
        points, total = [], 0.0
        for row in self._rows:
            total += row.get(x, 0)
            if x in row and y in row:
                points.append((total if x.startswith("bytes_") else row[x], row[y]))
        return points

    def curve(self, metric: str | None = None) -> str:
        """Returns a metric by round as a text chart. By default a test metric, accuracy first."""
        column = self._column(metric)
        return text_curve(column, self._points("round", column))

    def plot(self, metric: str | None = None, *, x: str = "round", ax: Any = None, **style: Any) -> Any:
        """Draws a metric with matplotlib and returns the Axes, which can take further runs.

        `x` is a column such as "time_s" or "bytes_up"; bytes are summed. `style` goes to Axes.plot().
        """
        x, y = self._column(x), self._column(metric)
        if ax is None:
            ax = _optional("matplotlib.pyplot", "Run.plot()").subplots()[1]
        # matplotlib reads text between dollar signs as a formula.
        label, x_label, y_label = (text.replace("$", r"\$") for text in (self.folder.name, x, y))
        ax.plot(*zip(*self._points(x, y)), **{"label": label, **style})
        ax.set(xlabel=x_label, ylabel=y_label)
        ax.legend()
        return ax

    def __repr__(self) -> str:
        if len(self._files) < 2:
            return f"<Run in {self.folder}>"
        newest = {key: value for row in self._rows for key, value in row.items()}
        parts = [f"{self.summary['rounds']} rounds", *(f"{key} {newest[key]:.4g}" for key in measures_of(newest))]
        if self.failures:
            parts.append(f"failures {len(self.failures)}")
        return f"<Run in {self.folder}: {', '.join(parts)}>"


class NoRun(Run):
    """The result of serve() at an aggregator or a further shard, which has neither folder nor final model."""

    def __init__(self) -> None:
        self.model, self.failures = None, []

    def _refusal(self) -> UsageError:
        return UsageError("this server has a server.id and writes no results; the server without one has them")

    @property
    def folder(self) -> Path:  # type: ignore[override]
        raise self._refusal()

    def _file(self, name: str) -> bytes:
        raise self._refusal()

    def __repr__(self) -> str:
        return "<Run without results>"
