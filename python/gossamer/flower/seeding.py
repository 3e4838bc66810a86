"""Notices an app that seeds the global generators on import. A simulation overrides such seeds."""

import contextlib
import random
import sys
from collections.abc import Iterator
from unittest import mock

import numpy as np

from ..log import warn_once


def _seed_of_torch() -> int | None:
    """Returns PyTorch's seed if the app has set one, else None: PyTorch's own first seed exceeds 32 bits."""
    seed: int = sys.modules["torch"].initial_seed() if "torch" in sys.modules else 2 ** 32
    return seed if seed < 2 ** 32 else None


@contextlib.contextmanager
def watch_seeding() -> Iterator[None]:
    before = _seed_of_torch()
    with (mock.patch.object(random, "seed", wraps=random.seed) as of_python,
          mock.patch.object(np.random, "seed", wraps=np.random.seed) as of_numpy):
        yield
    if of_python.called or of_numpy.called or _seed_of_torch() != before:
        warn_once("the app seeds a global generator on import, but a simulation seeds each call anew. A split of the "
                  "data that is drawn later differs between workers; draw it from a generator of its own")
