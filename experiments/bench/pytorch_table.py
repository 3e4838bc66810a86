"""What experiments/bench/pytorch_table.sh runs: Gossamer and the current PyTorch train the same modules in turns."""
from __future__ import annotations

import argparse
import ctypes
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
import warnings
from collections import defaultdict
from pathlib import Path

import torch

from pytorch_loops import Step, operations_per_sample, peers_of
from pytorch_rows import ROWS, Row

WARM_ROUNDS = 1
TIMED_ROUNDS = 2


def processor_clock(process: int) -> int:
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(process, ctypes.byref(clock)) != 0:
        sys.exit(f"process {process} has no clock")
    return clock.value


def our_rate(gossamer: str, row: Row, flags: list[str]) -> float:
    """Samples per second of processor time in whole rounds of a simulation."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("MALLOC_")}
    with tempfile.TemporaryDirectory() as folder, open(Path(folder, "log"), "w+") as log:
        records = Path(folder, "run", "metrics.jsonl")
        words = [gossamer, "simulate", *flags, "--run.rounds", "100", "--run.out", str(records.parent)]
        with subprocess.Popen(words, stdout=log, stderr=log, env=environment) as process:
            clock = processor_clock(process.pid)

            def after(rounds: int) -> tuple[int, float]:
                while process.poll() is None:
                    lines = records.read_text().split("\n")[:-1] if records.exists() else []
                    if lines and (last := json.loads(lines[-1])["round"]) >= rounds:
                        return last, time.clock_gettime(clock)
                    time.sleep(0.002)
                sys.exit(f"{' '.join(words)}: exit code {process.returncode}\n{Path(log.name).read_text()}")

            try:
                first, start = after(WARM_ROUNDS)
                last, end = after(first + TIMED_ROUNDS)
            finally:
                process.kill()
    return (last - first) * row.steps * row.batch / (end - start)


def peer_rate(row: Row, step: Step) -> float:
    x, y = row.data()

    def train(steps: int, seconds: float) -> float:
        start, done = time.process_time(), 0
        while done < steps or time.process_time() - start < seconds:
            chosen = torch.randint(len(x), (row.batch,))
            step(x[chosen], y[chosen])
            done += 1
        return done * row.batch / (time.process_time() - start)

    train(2, 0.3)
    return train(4, 2)


def spread(values: list[float], form: str) -> str:
    return f"{statistics.median(values):{form}} ({min(values):{form}} to {max(values):{form}})"


def main() -> None:
    parser = argparse.ArgumentParser(prog="experiments/bench/pytorch_table.sh")
    parser.add_argument("gossamer", help=argparse.SUPPRESS)
    parser.add_argument("peak", help=argparse.SUPPRESS)
    parser.add_argument("--json", help="writes all values to this file")
    parser.add_argument("rows", nargs="*", metavar="ROW", help=", ".join(ROWS))
    arguments = parser.parse_args()
    if unknown := [name for name in arguments.rows if name not in ROWS]:
        parser.error(f"{unknown[0]}: expected {', '.join(ROWS)}")
    warnings.simplefilter("ignore")
    torch.set_num_threads(1)
    rows = {name: ROWS[name] for name in arguments.rows or ROWS}
    peers = {name: peers_of(row) for name, row in rows.items()}
    rates: dict[str, dict[str, list[float]]] = {name: defaultdict(list) for name in rows}
    peak = 0.0
    with tempfile.TemporaryDirectory() as folder:
        flags = {name: row.write(Path(folder, name)) for name, row in rows.items()}
        for _ in range(int(os.environ.get("REPEATS", "3"))):
            peak = max(peak, float(subprocess.check_output([arguments.peak])))
            for name, row in rows.items():
                rates[name]["Gossamer"].append(our_rate(arguments.gossamer, row, flags[name]))
                for peer, step in peers[name].items():
                    rates[name][peer].append(peer_rate(row, step))
    print(f"PyTorch {torch.__version__}; peak of the core: {peak / 1e9:.0f} GFLOP/s\n")
    print("| Module | B | Gossamer | Peer | Peer's samples | Ratio | Shares of the peak |")
    print("|---|---:|---:|---|---:|---:|---:|")
    for name, row in rows.items():
        ours, operations = rates[name]["Gossamer"], operations_per_sample(row)
        for peer in peers[name]:
            theirs = rates[name][peer]
            shares = ", ".join(f"{statistics.median(side) * operations / peak:.0%}" for side in (ours, theirs))
            print(f"| {row.title} | {row.batch} | {spread(ours, ',.0f')} | {peer} | {spread(theirs, ',.0f')} | "
                  f"{spread([a / b for a, b in zip(ours, theirs)], '.2f')} | {shares} |")
    if arguments.json:
        Path(arguments.json).write_text(json.dumps({"torch": torch.__version__, "peak": peak, "rates": rates}))


if __name__ == "__main__":
    main()
