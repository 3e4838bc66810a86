"""The privacy accountant."""

import ctypes
import json
import math
from typing import NamedTuple

from .config import settings_of
from .library import library, c_string_array


class Account(NamedTuple):
    """The result of `account()`: a differential privacy guarantee, and the noise that gives it."""
    epsilon: float
    """The privacy loss, which may be infinite."""
    delta: float
    """The delta at which epsilon is stated."""
    noise_multiplier: float
    """The noise multiplier, as given or found."""
    steps: int
    """The number of noisy releases, as given or found."""
    explanation: str
    """The assumptions and the method, in words."""


def account(*, sampling_rate: float, delta: float, noise_multiplier: float | None = None, steps: int | None = None,
            target_epsilon: float | None = None, mechanism: str | None = None, accountant: str | None = None,
            conversion: str | None = None) -> Account:
    """Computes a differential privacy guarantee without a run, like `gossamer account`.

    Give two of `noise_multiplier`, `steps` and `target_epsilon`; it finds the third.

    Args:
        sampling_rate: The probability that a record takes part in a step.
        delta: The delta at which epsilon is stated.
        noise_multiplier: The standard deviation of the noise (for Laplace noise its scale) over the sensitivity.
        steps: The number of noisy releases.
        target_epsilon: The privacy budget.
        mechanism: The kind of noise, as in `privacy.mechanism`; by default `gaussian`.
        accountant: `rdp` or `pld`, as in `privacy.accountant`.
        conversion: `improved` or `classic`, as in `privacy.rdp.conversion`.

    Returns:
        The guarantee.

    Raises:
        ConfigError: A value is out of range, or not exactly two of the three are given.

    Examples:
        >>> spent = gossamer.account(sampling_rate=0.1, noise_multiplier=1, steps=100, delta=1e-5).epsilon
        >>> noise = gossamer.account(sampling_rate=0.1, target_epsilon=3, steps=100, delta=1e-5).noise_multiplier
    """
    flags = {"sampling_rate": sampling_rate, "delta": delta, "noise_multiplier": noise_multiplier, "steps": steps,
             "target_epsilon": target_epsilon, "mechanism": mechanism, "accountant": accountant,
             "conversion": conversion}
    settings = c_string_array(settings_of({name: value for name, value in flags.items() if value is not None}))
    text = ctypes.c_char_p()
    library().gossamer_account(settings, len(settings), ctypes.byref(text))
    found = json.loads(text.value or b"")
    return Account(math.inf if found["epsilon"] is None else found["epsilon"], found["delta"],
                   found["noise_multiplier"], found["steps"], "\n".join(found["explanation"]))
