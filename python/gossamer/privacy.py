"""The privacy accountant."""

import ctypes
import json
import math
from typing import NamedTuple

from .config import settings_of
from .library import library, texts


class Account(NamedTuple):
    epsilon: float
    delta: float
    noise_multiplier: float
    steps: int
    explanation: str  # the assumptions, and the method


def account(*, sampling_rate: float, delta: float, noise_multiplier: float | None = None, steps: int | None = None,
            target_epsilon: float | None = None, mechanism: str | None = None, accountant: str | None = None,
            conversion: str | None = None) -> Account:
    """`gossamer account`: takes two of `noise_multiplier`, `steps` and `target_epsilon`, and finds the third."""
    flags = {"sampling_rate": sampling_rate, "delta": delta, "noise_multiplier": noise_multiplier, "steps": steps,
             "target_epsilon": target_epsilon, "mechanism": mechanism, "accountant": accountant,
             "conversion": conversion}
    settings = texts(settings_of({name: value for name, value in flags.items() if value is not None}))
    text = ctypes.c_char_p()
    library().gossamer_account(settings, len(settings), ctypes.byref(text))
    found = json.loads(text.value or b"")
    return Account(math.inf if found["epsilon"] is None else found["epsilon"], found["delta"],
                   found["noise_multiplier"], found["steps"], "\n".join(found["explanation"]))
