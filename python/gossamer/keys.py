"""Key pairs for encrypted and authenticated connections."""

import ctypes
import json
import os
from typing import NamedTuple

from .library import encoded, library
from .requests import checked_count


class Keys(NamedTuple):
    """The result of `keygen()`: settings that name each process's key files."""
    server: dict[str, str]
    """The `config` for `serve()`."""
    clients: list[dict[str, int | str]]
    """The `config` for each client's `join()`, by client id."""
    made: int
    """The number of new key pairs."""


def keygen(folder: str | os.PathLike[str], clients: int, signed: bool = False) -> Keys:
    """Makes the missing key pairs of a server and its clients, like `gossamer keygen`.

    Args:
        folder: The folder for the key files. Existing keys are kept.
        clients: The number of clients.
        signed: Whether the settings also name the roster and the signing keys of secure aggregation.

    Returns:
        The settings for the server and for each client.
    """
    text = ctypes.c_char_p()
    library().gossamer_keygen(encoded(os.fsdecode(folder)), checked_count("clients", clients, 0), ctypes.byref(text))
    found = json.loads(text.value or b"")
    if signed:
        for config in [found["server"], *found["clients"]]:
            config["security.roster"] = found["roster"]
        for config, key in zip(found["clients"], found["signing_keys"]):
            config["security.signing_key"] = key
    return Keys(found["server"], found["clients"], found["made"])
