"""The variables that the user's functions depend on: their own, and those of the modules that workers import anew."""

import argparse
import ast
import contextlib
import dataclasses
import enum
import functools
import importlib.machinery
import importlib.util
import pathlib
import pickle
import re
import sys
import sysconfig
import types
from collections.abc import Iterator
from typing import Any

import cloudpickle
import numpy as np

from ..log import logger

Settings = dict[str, tuple[str, dict[str, bytes]]]  # by module: its file, and its pickled variables

_SCALARS = (type(None), int, float, str, enum.Enum, pathlib.PurePath, np.number)
_MOST_PARTS = 1000  # a value with more parts is data, not a setting


@functools.lru_cache
def _co_names(code: types.CodeType) -> tuple[str, ...]:
    return sum((_co_names(inner) for inner in code.co_consts if isinstance(inner, types.CodeType)), code.co_names)


def function_variables(function: Any) -> dict[str, Any]:
    """Returns the global and enclosing variables that the function names."""
    if not isinstance(function, types.FunctionType):
        return {}
    found = {name: function.__globals__[name] for name in _co_names(function.__code__) if name in function.__globals__}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError):  # not assigned yet
            found[name] = cell.cell_contents
    return found


def reachable_values(function: Any) -> list[Any]:
    """Returns the values of the function's variables, and of those of the functions that it uses from its own file."""
    if isinstance(function, functools.partial):
        return [*reachable_values(function.func), *function.args, *function.keywords.values()]
    if not isinstance(function, types.FunctionType):  # a method, or an object that can be called
        return list(getattr(getattr(function, "__self__", function), "__dict__", {}).values())
    found, waiting = {id(function): function}, [function]
    while waiting:
        for value in function_variables(waiting.pop()).values():
            if id(value) not in found and isinstance(value, types.FunctionType):
                waiting += [value] if value.__globals__ is function.__globals__ else []
            found[id(value)] = value
    return list(found.values())


def _is_simple_value(value: object) -> bool:
    """Returns whether the value is a scalar, or a small collection of them."""
    parts: list[Any] = [value]
    for part in parts:
        if isinstance(part, (argparse.Namespace, types.SimpleNamespace)) or dataclasses.is_dataclass(type(part)):
            parts.append(getattr(part, "__dict__", object))
        elif isinstance(part, (dict, list, tuple, set, frozenset)) and len(parts) + len(part) <= _MOST_PARTS:
            parts += [*part, *part.values()] if isinstance(part, dict) else part
        elif not isinstance(part, _SCALARS):
            return False
    return True


def settings_of_user_modules() -> Settings:
    """Returns the public settings of the modules that are not installed packages, which the script may have changed."""
    settings: Settings = {}
    foreign = (sysconfig.get_path("stdlib") + "/", f"{pathlib.Path(__file__).parent.parent}/")
    for name, module in list(sys.modules.items()):
        own = vars(module) if type(module) in (types.ModuleType,) else {}  # vars() would load a lazy module
        file = own.get("__file__") or ""
        if (own.get("__name__") == name != "__main__" and file.endswith(".py") and not file.startswith(foreign)
                and not re.search("/(site|dist)-packages/", file)):
            _, values = settings[name] = file, {}
            for variable, value in list(own.items()):
                with contextlib.suppress(pickle.PicklingError, TypeError):
                    if not variable.startswith("_") and _is_simple_value(value):
                        values[variable] = cloudpickle.dumps(value)
    return settings


def _setting_repr(module: types.ModuleType, name: str) -> str:
    value = vars(module).get(name, object)
    return repr(value) if _is_simple_value(value) else "not set"


class Importer:
    """An entry of sys.meta_path that gives each module the script's settings, once it is imported."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._given: list[tuple[types.ModuleType, str, bytes]] = []

    def find_spec(self, name: str, path: Any, target: object = None) -> Any:
        if name not in self._settings:
            return None
        file: str | None = self._settings[name][0]
        if not pathlib.Path(file or "").exists():  # another machine may have it elsewhere
            file = getattr(importlib.machinery.PathFinder.find_spec(name, path), "origin", None)
        if file is None:
            return None
        loader = _Loader(name, file)
        loader.importer = self
        return importlib.util.spec_from_file_location(name, loader.path, loader=loader)

    @contextlib.contextmanager
    def importing(self, module: types.ModuleType, source: str) -> Iterator[None]:
        earlier = [(*given, _setting_repr(*given[:2])) for given in self._given]
        yield
        for other, name, pickled, shown in earlier:
            # Undoes this import's change of another module's setting: the script's value already includes it.
            if _setting_repr(other, name) != shown:
                setattr(other, name, pickle.loads(pickled))
        settings = self._settings[module.__name__][1]
        statements = [set(node.names) for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Global)]
        for name, pickled in settings.items():
            self._given.append((module, name, pickled))
            if (shown := _setting_repr(module, name)) == repr(value := pickle.loads(pickled)):
                continue
            # A flag, or a variable that is set together with data, may mean "data is loaded", but the data is not sent.
            if any(name in names and (isinstance(value, bool) or names - settings.keys()) for names in statements):
                logger.warning("%s.%s is %s in the script and %s in a worker; set it inside the client's function",
                               module.__name__, name, value, shown)
            else:
                setattr(module, name, value)


class _Loader(importlib.machinery.SourceFileLoader):
    importer: Importer

    def exec_module(self, module: types.ModuleType) -> None:
        with self.importer.importing(module, self.get_source(self.name) or ""):
            super().exec_module(module)
