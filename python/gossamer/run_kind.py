"""Questions about a run's settings. scripts/check_settings.py refuses other comparisons of them with a literal."""
from __future__ import annotations

from collections.abc import Mapping


def is_private_run(config: Mapping[str, object]) -> bool:
    """Returns whether the run adds noise for differential privacy."""
    return config["privacy.mechanism"] != "none"


def is_compressor(method: object) -> bool:
    """Returns whether this value of compression.up or compression.down compresses."""
    return method != "none"
