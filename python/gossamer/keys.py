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


def keygen(folder: str | os.PathLike[str], clients: int) -> Keys:
    """`gossamer keygen`: makes the missing key pairs of a server and its clients in a folder."""
    text = ctypes.c_char_p()
    library().gossamer_keygen(encoded(os.fsdecode(folder)), count_of("clients", clients, 0), ctypes.byref(text))
    found = json.loads(text.value or b"")
    return Keys(found["server"], found["clients"], found["made"])
