"""Gossamer's speed on a module's export and on its TorchScript, in turns. It needs the packages of pytorch_table.sh.

    PYTHONPATH=python python experiments/bench/module_files.py build/release/gossamer
"""
from __future__ import annotations

import dataclasses
import sys
import tempfile
import warnings
from pathlib import Path

from pytorch_rows import ROWS, Row, perceptron
from pytorch_table import gossamer_rate, median_and_range

TURNS = 15


def exported_to_scripted_rates(gossamer: str, row: Row, folder: Path) -> list[float]:
    scripted, exported = row.write(folder), dataclasses.replace(row, exported=True).write(folder)
    return [gossamer_rate(gossamer, row, exported) / gossamer_rate(gossamer, row, scripted) for _ in range(TURNS)]


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    warnings.simplefilter("ignore")
    for row in Row("MLP", perceptron, (784,), 10, 3000), ROWS["cnn_1d"], ROWS["resnet"]:
        with tempfile.TemporaryDirectory() as folder:
            print(f"{row.title}: {median_and_range(exported_to_scripted_rates(sys.argv[1], row, Path(folder)), '.2f')}",
                  flush=True)


if __name__ == "__main__":
    main()
