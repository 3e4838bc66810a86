"""Checks that other libraries still have the private names that this package uses."""

import operator
from typing import Any

from .errors import UsageError

_TESTED = {"torch": "1.13 and 2.16", "lightning": "2.6", "pytorch_lightning": "2.6", "transformers": "5.27",
           "accelerate": "1.16", "keras": "3.16", "flwr": "1.18 and 1.47"}


def require(package: Any, owner: Any, names: str) -> None:
    """Raises UsageError unless `owner` has all attributes in `names`, a space-separated list."""
    library = package.__name__.partition(".")[0]
    for name in names.split():
        try:
            operator.attrgetter(name)(owner)
        except AttributeError:
            raise UsageError(f"{library} {package.__version__} has no {name}; Gossamer is tested with {library} "
                             f"{_TESTED[library]}") from None
