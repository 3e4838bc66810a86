"""Key pairs for encrypted and authenticated connections."""

import ctypes
import json
import os
from typing import NamedTuple

from .library import encoded, library
from .requests import count_of


class Keys(NamedTuple):
    server: dict[str, str]  # a config for serve()
    clients: list[dict[str, int | str]]  # a config for each join()
    made: int  # the number of new pairs


def keygen(folder: str | os.PathLike[str], clients: int, signed: bool = False) -> Keys:
    """`gossamer keygen`: makes the missing keys of a server and its clients in a folder.

    With `signed` the configs also name the roster and the signing keys, for secure aggregation.
    """
    text = ctypes.c_char_p()
    library().gossamer_keygen(encoded(os.fsdecode(folder)), count_of("clients", clients, 0), ctypes.byref(text))
    found = json.loads(text.value or b"")
    if signed:
        for config in [found["server"], *found["clients"]]:
            config["security.roster"] = found["roster"]
        for config, key in zip(found["clients"], found["signing_keys"]):
            config["security.signing_key"] = key
    return Keys(found["server"], found["clients"], found["made"])
