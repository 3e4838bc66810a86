"""A script as a variant of `gossamer experiment`, which leaves each run's settings in that run's log folder."""

import contextlib
import functools
import json
import logging
import os
import re
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from .config import Config, Value, catalogue, parse_app_value, parse_value
from .errors import ConfigError, FileError, NumberError, RunError, UsageError
from .interruption import STOPPING
from .layout import Array
from .log import logger
from .model_file import read_model

_RUN_VARIABLE = "GOSSAMER_EXPERIMENT_RUN"


class Examples(NamedTuple):
    """Examples as a built-in method's model gets them: decoded and scaled, and without augmentation."""

    x: Array
    """The inputs, as float32; tokens as int64."""
    y: Array
    """The classes as int64, or numbers as float32."""


def _typed(settings: Mapping[str, str]) -> dict[str, Value]:
    kinds = {key["key"]: key["kind"] for key in catalogue()["keys"]}
    return {key: parse_value(kinds[key], text) if key in kinds else parse_app_value(text)
            for key, text in settings.items()}


class ExperimentRun:
    """The run that an experiment has started this script for. Its examples are read at their first use."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._order = folder, json.loads((folder / "run.json").read_bytes())
        self._has_simulated = False
        self.config: Mapping[str, Any] = _typed(self._order["config"])
        """The settings that the experiment gives this run, also those of its data and model."""
        self.seed = int(self.config["run.seed"])
        """The run's seed. Draw the first weights from it."""

    @functools.cached_property
    def _arrays(self) -> dict[str, Array]:
        import subprocess  # it would slow down `import gossamer`
        file = self._folder / f"examples-{os.getpid()}.safetensors"
        try:
            done = subprocess.run([*self._order["partition"], f"--out={file}"], cwd=self._order["directory"],
                                  capture_output=True, text=True, errors="replace", check=False)
            if done.returncode != 0:
                raise FileError(f"the run's examples cannot be read: {done.stderr.strip()}")
            arrays: dict[str, Array] = read_model(file, None)
            return arrays
        finally:
            file.unlink(missing_ok=True)

    def _examples(self, name: str) -> Examples:
        return Examples(self._arrays[f"{name}.x"], self._arrays[f"{name}.y"])

    @functools.cached_property
    def clients(self) -> list[Examples]:
        """Each client's training examples."""
        return [self._examples(name[:-2]) for name in sorted(
            (name for name in self._arrays if name.endswith(".x") and name[:-2].isdigit()),
            key=lambda name: int(name[:-2]))]

    @property
    def test(self) -> Examples:
        """The examples to evaluate on: in a trial of a search the held-out training examples, else the test set."""
        return self._examples("test")

    @functools.cached_property
    def client_tests(self) -> list[Examples]:
        """Each client's examples to evaluate on, with `server.evaluate = clients`; else empty."""
        return [self._examples(f"{k}.test") for k in range(len(self.clients)) if f"{k}.test.x" in self._arrays]


def experiment_run() -> ExperimentRun:
    """Returns the run that `gossamer experiment` has started this script for.

    Raises:
        UsageError: No experiment has started it.
    """
    if (run := current_run()) is None:
        raise UsageError("no experiment has started this script; name it by `script =` in a variant, and by --script "
                         "in `gossamer experiment run`")
    return run


@functools.cache
def current_run() -> ExperimentRun | None:
    folder = os.environ.get(_RUN_VARIABLE)
    return ExperimentRun(Path(folder)) if folder else None


def check_swept_settings(config: Mapping[str, Value]) -> None:
    """Raises ConfigError if the script's own settings have replaced one that its experiment varies."""
    if (run := current_run()) is None:
        return
    for key, value in _typed(run._order["swept"]).items():
        if config[key] != value:
            raise ConfigError(f"{key} = {config[key]}: the experiment varies this setting, and gives this run {value}; "
                              "leave it out of the script")


@contextlib.contextmanager
def within_experiment(config: Config) -> Iterator[Config]:
    """Surrounds simulate(), and yields its settings: the experiment's, if there is one, below the script's own."""
    if (run := current_run()) is None:
        yield config
        return
    if run._has_simulated:
        raise UsageError("an experiment's script calls simulate() once; the experiment repeats it for seeds and values")
    run._has_simulated = True
    if run.config.get("data.validation_fraction") and "_arrays" not in vars(run):
        raise UsageError("a search must not see the test set; train on experiment_run().clients, and evaluate on its "
                         "`test`, which then has held-out training examples")
    from .local_sources import record_sources
    record_sources(Path(run._order["script"]), run._folder / "sources")
    handler = logging.StreamHandler(sys.stderr)  # in the CLI's form, which the experiment looks for
    handler.setLevel(logging.WARNING)
    handler.setFormatter(logging.Formatter("gossamer: warning: %(message)s"))
    handler.addFilter(lambda record: record.msg != STOPPING)  # it would stay under the table
    logger.addHandler(handler)
    try:
        yield [run._order["taken"], config, {"run.overwrite": False, "run.resume": False}, run._order["placement"]]
    except (NumberError, RunError) as error:
        folder = Path(run._order["placement"]["run.out"])
        # A RunError names the failure by which its clients were lost.
        is_numeric = re.search("NumberError|NaN or infinity", f"{type(error).__name__}: {error}")
        if is_numeric and (folder / "metrics.jsonl").exists():
            (folder / "diverged").touch()  # the experiment then goes on
        raise
    finally:
        logger.removeHandler(handler)
