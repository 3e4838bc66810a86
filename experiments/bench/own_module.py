#!/usr/bin/env python3
"""The steps of a module of add_model() against a plain libtorch loop, in turns on one thread.

    experiments/bench/own_module.py BUILD

BUILD has the executables `plain` and `own_module` of examples/own_module. The time of a run of one epoch is subtracted,
so that the start does not count.
"""
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

CONFIG = Path(__file__).resolve().parents[2] / "examples/own_module/stripes.ini"
EXAMPLES, EPOCHS, TURNS = 4000, 10, 15
# The program tunes its threads and its allocator like this, so the plain loop gets the same.
TUNED = {"OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1", "MALLOC_MMAP_THRESHOLD_": str(2**30),
         "MALLOC_TRIM_THRESHOLD_": str(2**30)}
if "avx512vl" in Path("/proc/cpuinfo").read_text():
    TUNED["OPENBLAS_CORETYPE"] = "SKYLAKEX"


def training_seconds(command: list[str], epochs: int) -> float:
    with tempfile.TemporaryDirectory() as folder:
        begin = time.perf_counter()
        subprocess.run([*command, str(epochs)], cwd=folder, env=os.environ | TUNED, check=True, capture_output=True)
        return time.perf_counter() - begin


def examples_per_second(command: list[str]) -> float:
    return EXAMPLES * EPOCHS / (training_seconds(command, EPOCHS + 1) - training_seconds(command, 1))


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build = Path(sys.argv[1]).resolve()
    federated = [str(build / "own_module"), "simulate", str(CONFIG),
                 *"--data.clients 1 --run.rounds 1 --run.threads 1 --client.local_epochs".split()]
    ratios = []
    for _ in range(TURNS):
        plain, ours = examples_per_second([str(build / "plain")]), examples_per_second(federated)
        ratios.append(ours / plain)
        print(f"plain libtorch {plain:,.0f} examples/s, Gossamer {ours:,.0f}", flush=True)
    print(f"ratio {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")


if __name__ == "__main__":
    main()
