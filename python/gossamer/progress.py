"""Shows a run's rounds in a terminal, a notebook or a log."""

import html
import os
import sys
import time
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from .log import logger

_WIDTH, _HEIGHT = 60, 12  # size of a text chart, in characters
_ERASE = "\r\x1b[K"
_PAUSE_S = {"terminal": 0.1, "notebook": 0.25, "log": 10.0}


def flatten_record(record: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a line of metrics.jsonl without its nulls, and with named metrics as train_NAME and test_NAME."""
    columns = {key: value for key, value in record.items() if value is not None}
    for key in ("site_metrics", "site_test_metrics"):
        columns.pop(key, None)
    for key, prefix in (("metrics", "train_"), ("test_metrics", "test_")):
        for name, value in columns.pop(key, {}).items():
            if value is not None:
                columns.setdefault(prefix + name, value)
    return columns


def metric_columns(columns: Collection[str]) -> list[str]:
    """Returns the columns that are metrics of the model, test metrics first."""
    return [key for kind in ("test_", "epsilon", "train_") for key in columns
            if key.startswith(kind) and key not in ("test_examples", "test_classes")]


def text_curve(title: str, points: Sequence[tuple[float, float]]) -> str:
    """Returns a chart of at least one (round, value), in ASCII. Each column shows its last point."""
    first, last = points[0][0], points[-1][0]
    width = max(1, min(_WIDTH, 3 * int(last - first) + 1))
    shown = {round((x - first) / (last - first or 1) * (width - 1)): y for x, y in points}
    low, high = min(shown.values()), max(shown.values())
    rows = [[" "] * width for _ in range(_HEIGHT if high > low else 1)]
    for column, y in shown.items():
        rows[round((high - y) / (high - low or 1) * (len(rows) - 1))][column] = "*"
    labels = {len(rows) - 1: f"{low:.4g}", 0: f"{high:.4g}"}
    lines = [f"{labels.get(number, ''):>10} |{''.join(row).rstrip()}" for number, row in enumerate(rows)]
    start = f"round {first:.0f}"
    end = f" {last:.0f}".rjust(width - 1) if last > first else ""
    return "\n".join([f"{title}: {points[-1][1]:.4g}", *lines, f"{'':>10} +{'-' * width}", f"{start:>13}{end}"])


def _is_notebook() -> bool:
    ipython = sys.modules.get("IPython")
    return ipython is not None and hasattr(ipython.get_ipython(), "kernel")


class Progress:
    """One line that follows the run. By default it is off unless standard error is a terminal or a notebook."""

    def __init__(self, last_round: int, enabled: bool | None = None) -> None:
        self._last_round = last_round
        is_terminal = sys.stderr is not None and sys.stderr.isatty()
        self._place = "notebook" if _is_notebook() else "terminal" if is_terminal else "log"
        self._is_enabled = self._place != "log" if enabled is None else enabled
        self._figures: dict[str, Any] = {}  # the latest value per column, since not every round is evaluated
        self._start: tuple[int, float] | None = None  # the first round that was shown, and its time
        self._next_draw = 0.0
        self._is_stale = False
        self._display: Any = None

    def __enter__(self) -> "Progress":
        if self._is_enabled and self._place == "terminal":
            logger.addFilter(self._erase_line)
        return self

    def __exit__(self, *_: object) -> None:
        logger.removeFilter(self._erase_line)
        if self._is_stale:
            self._draw()
        if self._figures and self._place == "terminal":
            print(file=sys.stderr)

    def show(self, record: Mapping[str, Any]) -> None:
        """Updates the display with a line of metrics.jsonl."""
        if not self._is_enabled:
            return
        self._figures.update(flatten_record(record))
        self._is_stale = True
        now = time.monotonic()
        self._start = self._start or (record["round"], now)
        if now >= self._next_draw:
            self._next_draw = now + _PAUSE_S[self._place]
            self._draw()

    def _erase_line(self, _: object) -> bool:
        """Erases the progress line, to make room for a line of the log."""
        sys.stderr.write(_ERASE)
        self._is_stale = bool(self._figures)
        return True

    def _format_line(self) -> str:
        now = self._figures["round"]
        parts = [f"round {now}/{self._last_round}"]
        if self._start and self._start[0] < now < self._last_round:
            left = round((time.monotonic() - self._start[1]) / (now - self._start[0]) * (self._last_round - now))
            parts.append(f"{left // 3600}:{left // 60 % 60:02}:{left % 60:02} left")
        parts += [f"{key} {self._figures[key]:.4g}" for key in metric_columns(self._figures)]
        return "".join(letter if letter.isprintable() else "?" for letter in "  ".join(parts))

    def _draw(self) -> None:
        self._is_stale = False
        line = self._format_line()
        if self._place == "log":
            print(line, file=sys.stderr, flush=True)
        elif self._place == "terminal":
            try:
                width = os.get_terminal_size(sys.stderr.fileno()).columns or 80
            except OSError:
                width = 80
            print(_ERASE + line[:width - 1], end="", file=sys.stderr, flush=True)
        else:
            from IPython.display import display
            bar = f'<progress value="{self._figures["round"]}" max="{self._last_round}"></progress>'
            content = {"text/plain": line, "text/html": f"{bar} <code>{html.escape(line)}</code>"}
            if self._display is None:
                self._display = display(content, raw=True, display_id=True)
            else:
                self._display.update(content, raw=True)
