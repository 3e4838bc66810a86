"""Configurations: a dict, a file, or a list of these, of which a later one overrides an earlier one."""

import ctypes
import functools
import json
import numbers
import os
from collections.abc import Mapping, Sequence
from typing import Any, TypeAlias, Union

import numpy as np

from .errors import ConfigError
from .library import library

# Has Sequence[object], since type checkers infer a list of files and dicts as a list of objects.
Config: TypeAlias = Union[Mapping[str, Any], str, os.PathLike[str], Sequence[object], None]
"""Settings: a dict, the path of a configuration file, or a list of these, in which later entries win."""
Value = bool | int | float | str


def _format_value(key: str, value: object) -> str:
    if isinstance(value, (bool, np.bool_)):
        return "true" if value else "false"
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if isinstance(value, (str, numbers.Real)):
        return str(value)
    if isinstance(value, (list, tuple, np.ndarray)):
        return ",".join(_format_value(key, item) for item in value)
    raise ConfigError(f"{key} = {value!r}; expected a number, a bool, a text, a path or a list of these")


def settings_of(config: object, section: str = "") -> list[str]:
    """Returns the "KEY=VALUE" texts of gossamer.h. A nested dict is a section."""
    if config is None:
        return []
    if isinstance(config, (str, os.PathLike)):
        return [f"config={os.fsdecode(config)}"]
    if isinstance(config, (list, tuple)):
        return [setting for part in config for setting in settings_of(part)]
    if not isinstance(config, Mapping):
        raise ConfigError(f"config has type {type(config).__name__}; expected a dict, a file or a list of these")
    settings = []
    for name, value in config.items():
        key = f"{section}{name}"
        if isinstance(value, Mapping):
            settings += settings_of(value, f"{key}.")
        else:
            settings.append(f"{key}={_format_value(key, value)}")
    return settings


@functools.cache
def catalogue() -> dict[str, Any]:
    """Returns the parsed output of `gossamer list --json`. It is shared: do not change it."""
    text = ctypes.c_char_p()
    library().gossamer_list(ctypes.byref(text))
    return json.loads(text.value or b"")


def parse_value(kind: str, text: str) -> Value:
    """Parses a setting's value by its kind. A word in place of a flag or number, such as "auto", stays text."""
    if kind == "flag":
        return {"true": True, "false": False}.get(text, text)
    try:
        return text if kind == "text" else int(text) if kind == "integer" else float(text)
    except ValueError:
        return text


def parse_app_value(text: str) -> Value:
    """Returns the value of one of the user's own settings: a number or flag if it reads as one in JSON."""
    try:
        value = json.loads(text) if text[:1] not in "[{" else None
    except ValueError:
        return text
    return value if isinstance(value, (int, float)) else text


def methods(key: str) -> dict[str, str]:
    """Lists the methods that a setting chooses from.

    Args:
        key: The name of the setting, such as `"compression.up"`.

    Returns:
        One line of help per method, by name.

    Raises:
        ConfigError: The setting does not choose a method.
    """
    registries = {registry["chooser"]: registry["methods"] for registry in catalogue()["registries"]}
    if key not in registries:
        raise ConfigError(f"{key}: chooses no method; expected one of {', '.join(registries)}")
    return {method["name"]: method["help"] for method in registries[key]}
