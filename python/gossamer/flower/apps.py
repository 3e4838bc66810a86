"""Turns the forms of a Flower client into a ClientApp, and refuses those that cannot work here."""

import functools
import importlib
import os
import sys
import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

import flwr
from flwr.client import Client, ClientApp, NumPyClient
from flwr.common.config import flatten_dict

from ..errors import ConfigError, FileError, UsageError
from ..private_names import require


class App(NamedTuple):
    call: Any  # the ClientApp
    is_legacy: bool  # the app has a client_fn, and takes a list of arrays
    evaluates: bool  # whether the app may evaluate; always True for a legacy app, which cannot be asked
    run_config: dict[str, Any]


def is_client_instance(app: object) -> bool:
    return isinstance(app, (Client, NumPyClient))


def read_toml(file: Path) -> dict[str, Any]:
    try:
        return tomllib.loads(file.read_text(encoding="utf-8-sig"))
    except OSError as error:
        raise FileError(f"{file}: {error.strerror}") from None
    except (UnicodeDecodeError, tomllib.TOMLDecodeError) as error:
        raise FileError(f"{file}: {error}") from None


class Project:
    """The folder of a Flower project."""

    def __init__(self, folder: Path, run_config: Mapping[str, Any] | None = None) -> None:
        """Reads the project's pyproject.toml. `run_config` overrides the project's own run configuration."""
        self._folder, self._file = folder.resolve(), folder / "pyproject.toml"
        if not self._file.exists():
            raise FileError(f"{self._file}: No such file or directory; expected the folder of a Flower project")
        self._flwr = read_toml(self._file).get("tool", {}).get("flwr", {})
        own, given = flatten_dict(self._flwr.get("app", {}).get("config")), flatten_dict(dict(run_config or {}))
        for key in given.keys() - own.keys():
            raise ConfigError(f"run_config[{key!r}]: not in {self._file}, which has {', '.join(own)}")
        self.overrides: dict[str, Any] = given
        self.run_config: dict[str, Any] = own | given

    def component(self, name: str) -> Any:
        """Imports the "clientapp" or the "serverapp"."""
        try:
            module, attribute = self._flwr["app"]["components"][name].split(":")
        except (KeyError, ValueError):
            raise FileError(f'{self._file}: expected {name} = "MODULE:NAME" in [tool.flwr.app.components]') from None
        if (path := str(self._folder)) not in sys.path:
            sys.path.insert(0, path)
        return functools.reduce(getattr, attribute.split("."), importlib.import_module(module))

    def supernodes(self) -> int | None:
        """Returns the number of clients in the project's default federation; None in newer projects."""
        federations = self._flwr.get("federations", {})
        count: int | None = federations.get(federations.get("default"), {}).get("options", {}).get("num-supernodes")
        return count


def _as_client_app(app: Any) -> Any:
    if isinstance(app, ClientApp):
        return app
    if is_client_instance(app):
        client = app.to_client()
        return ClientApp(client_fn=lambda context: client)
    if callable(app) and not isinstance(app, type):
        return ClientApp(client_fn=app)
    raise UsageError(f"the app is {app!r:.80}; expected a ClientApp, a client_fn, a NumPyClient or a project's folder")


def to_app(app: Any, run_config: Mapping[str, Any] | None) -> App:
    """Converts a Flower client in any supported form into an App. `run_config` overrides a project's own."""
    values = flatten_dict(dict(run_config or {}))
    if isinstance(app, (str, os.PathLike)):
        project = Project(Path(app), values)
        app, values = project.component("clientapp"), project.run_config
    app = _as_client_app(app)
    require(flwr, app, "_call _registered_funcs")  # Flower has no public way to ask an app for its functions
    if app._call is not None:
        return App(app, True, True, values)
    functions = list(app._registered_funcs)
    if any(name.startswith("query.") for name in functions):
        raise UsageError("the app has an @app.query() function, which the engine's rounds do not call; run the whole "
                         "app with python -m gossamer.flower")
    if "train.default" not in functions:
        raise UsageError(f"the app has {', '.join(functions) or 'no function'}; expected one with a plain @app.train()")
    return App(app, False, "evaluate.default" in functions, values)
