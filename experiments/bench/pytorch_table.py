"""What experiments/bench/pytorch_table.sh runs: Gossamer and the current PyTorch train the same modules in turns."""
from __future__ import annotations

import argparse
import ctypes
import json
import math
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import warnings
from collections import defaultdict
from collections.abc import Collection
from pathlib import Path

import torch
from torch._inductor.cpu_vec_isa import pick_vec_isa

from pytorch_loops import Step, operations_per_sample, baseline_steps
from pytorch_rows import ROWS, Row

WARM_ROUNDS = 1
TIMED_S = 2
SLICE_S = 0.25
# All subjects share one core, and the polling keeps away from it.
TIMED_CORE = {max(os.sched_getaffinity(0))}
OTHER_CORES = os.sched_getaffinity(0) - TIMED_CORE or TIMED_CORE


def processor_clock(process: int) -> int:
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(process, ctypes.byref(clock)) != 0:
        sys.exit(f"process {process} has no clock")
    return clock.value


class BaselineLoop:
    def __init__(self, row: Row, step: Step) -> None:
        self._batch, self._step, (self._x, self._y) = row.batch, step, row.data()
        self.samples, self.seconds = 0, 0.0

    def train_until(self, seconds: float) -> None:
        os.sched_setaffinity(0, TIMED_CORE)
        start = time.process_time() - self.seconds
        while self.seconds < seconds:
            chosen = torch.randint(len(self._x), (self._batch,))
            self._step(self._x[chosen], self._y[chosen])
            self.samples, self.seconds = self.samples + self._batch, time.process_time() - start
        os.sched_setaffinity(0, OTHER_CORES)


def gossamer_rate(gossamer: str, row: Row, flags: list[str], peers: Collection[BaselineLoop] = ()) -> float:
    """Returns the samples per CPU second in whole rounds of a simulation.

    A core's speed changes within seconds, so the simulation is stopped after each slice, and the baselines catch up.
    """
    environment = {name: value for name, value in os.environ.items() if not name.startswith("MALLOC_")}
    with tempfile.TemporaryDirectory() as folder, open(Path(folder, "log"), "w+") as log:
        records = Path(folder, "run", "metrics.jsonl")
        words = [gossamer, "simulate", *flags, "--run.rounds", "100", "--run.out", str(records.parent)]
        with subprocess.Popen(words, stdout=log, stderr=log, env=environment) as process:
            os.sched_setaffinity(process.pid, TIMED_CORE)
            clock = processor_clock(process.pid)

            def wait_for_rounds(rounds: int, start: float = math.inf) -> tuple[int, float]:
                while process.poll() is None:
                    lines = records.read_text().split("\n")[:-1] if records.exists() else []
                    if lines and (last := json.loads(lines[-1])["round"]) >= rounds:
                        return last, time.clock_gettime(clock)
                    spent = time.clock_gettime(clock) - start
                    if any(peer.seconds + SLICE_S < spent for peer in peers):
                        process.send_signal(signal.SIGSTOP)
                        for peer in peers:
                            peer.train_until(spent)
                        process.send_signal(signal.SIGCONT)
                    time.sleep(0.005)
                sys.exit(f"{' '.join(words)}: exit code {process.returncode}\n{Path(log.name).read_text()}")

            try:
                first, start = last, end = wait_for_rounds(WARM_ROUNDS)
                while end - start < TIMED_S:
                    last, end = wait_for_rounds(last + 1, start)
            finally:
                process.kill()
    return (last - first) * row.steps * row.batch / (end - start)


def median_and_range(values: list[float], form: str) -> str:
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
    if not pick_vec_isa():
        sys.exit("torch.compile finds no vector instructions with this compiler, and would be too slow a peer")
    torch.set_num_threads(1)
    rows = {name: ROWS[name] for name in arguments.rows or ROWS}
    peers = {name: baseline_steps(row) for name, row in rows.items()}
    rates: dict[str, dict[str, list[float]]] = {name: defaultdict(list) for name in rows}
    peak = 0.0
    with tempfile.TemporaryDirectory() as folder:
        flags = {name: row.write(Path(folder, name)) for name, row in rows.items()}
        for turn in range(int(os.environ.get("REPEATS", "5"))):
            peak = max(peak, float(subprocess.check_output([arguments.peak])))
            for name, row in rows.items():
                for step in [*peers[name].values()] * (1 if turn else 2):
                    BaselineLoop(row, step).train_until(SLICE_S)
                timed = {peer: BaselineLoop(row, step) for peer, step in peers[name].items()}
                rates[name]["Gossamer"].append(gossamer_rate(arguments.gossamer, row, flags[name], timed.values()))
                for peer, one in timed.items():
                    rates[name][peer].append(one.samples / one.seconds)
    print(f"PyTorch {torch.__version__}; peak of the core: {peak / 1e9:.0f} GFLOP/s\n")
    print("| Module | B | Gossamer | Peer | Peer's samples | Ratio | Shares of the peak |")
    print("|---|---:|---:|---|---:|---:|---:|")
    for name, row in rows.items():
        ours, operations = rates[name]["Gossamer"], operations_per_sample(row)
        for peer in peers[name]:
            theirs = rates[name][peer]
            shares = ", ".join(f"{statistics.median(side) * operations / peak:.0%}" for side in (ours, theirs))
            print(f"| {row.title} | {row.batch} | {median_and_range(ours, ',.1f')} | {peer} | "
                  f"{median_and_range(theirs, ',.1f')} | "
                  f"{median_and_range([a / b for a, b in zip(ours, theirs)], '.2f')} | {shares} |")
    if arguments.json:
        Path(arguments.json).write_text(json.dumps({"torch": torch.__version__, "peak": peak, "rates": rates}))


if __name__ == "__main__":
    main()
