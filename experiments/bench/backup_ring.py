#!/usr/bin/env python3
"""Times a ring of four under mpirun whose rank 1 is four times slower, with and without a backup worker.

    experiments/bench/backup_ring.py [--repeats N] [--slow-rank R]

The slow rank is stopped and continued by signals, every few milliseconds. The two kinds of run take turns.
Ends with 77 if MNIST is missing, with 1 if the backup worker is less than twice as fast.
"""
import argparse
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROGRAM = os.environ.get("GOSSAMER", str(ROOT / "build/release/gossamer"))
RANKS, SLOWDOWN, ROUNDS = 4, 4, 10
RUNNING_S = 0.002  # how long the slow rank runs between two stops
MPIRUN = ["env", "OMPI_MCA_oob_tcp_if_include=lo", "mpirun", "-n", str(RANKS), "--allow-run-as-root",
          "--oversubscribe", "--bind-to", "none", "--mca", "btl_tcp_if_include", "lo"]
SETTINGS = ["--data.dataset", "mnist", "--model.name", "mlp", "--topology.name", "ring", "--client.batch_size", "10",
            "--client.local_steps", "1000", "--run.rounds", str(ROUNDS), "--run.eval_every", str(ROUNDS), "-q"]


def run_as_straggler(command: list[str]) -> int:
    """Runs a rank at a quarter of the CPU share of the others, which are slower already if they share a core."""
    share = min(1, len(os.sched_getaffinity(0)) / RANKS) / SLOWDOWN
    with subprocess.Popen(command) as rank:
        while rank.poll() is None:
            rank.send_signal(signal.SIGSTOP)
            time.sleep(RUNNING_S * (1 / share - 1))
            rank.send_signal(signal.SIGCONT)
            time.sleep(RUNNING_S)
    return rank.returncode


def time_and_accuracy(backups: int, slow_rank: int) -> tuple[float, float]:
    """Returns the seconds per round, without the first and the last, and the test accuracy."""
    with tempfile.TemporaryDirectory() as folder:
        out = Path(folder) / "run"
        subprocess.run([*MPIRUN, sys.executable, __file__, "rank", str(slow_rank), PROGRAM, "train", *SETTINGS,
                        "--sync.backup_workers", str(backups), "--run.out", str(out)], check=True, timeout=600)
        rounds = [json.loads(line) for line in (out / "metrics.jsonl").read_text().splitlines()]
    return (rounds[-2]["time_s"] - rounds[0]["time_s"]) / (ROUNDS - 2), rounds[-1]["test_accuracy"]


def main() -> int:
    if sys.argv[1:2] == ["rank"]:
        if os.environ["OMPI_COMM_WORLD_RANK"] == sys.argv[2]:
            return run_as_straggler(sys.argv[3:])
        os.execvp(sys.argv[3], sys.argv[3:])
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--slow-rank", type=int, default=1, choices=range(RANKS))
    arguments = parser.parse_args()
    probe = [str(ROOT / "experiments/needs_data.sh"), PROGRAM, "simulate", *SETTINGS, "--dry-run"]
    if status := subprocess.run(probe, stdout=subprocess.DEVNULL).returncode:
        return 77 if status == 77 else 1
    turns = [[time_and_accuracy(backups, arguments.slow_rank) for backups in (0, 1)] for _ in range(arguments.repeats)]
    for name, runs in zip(("bsp", "one backup worker"), zip(*turns)):
        seconds, accuracy = (statistics.median(values) for values in zip(*runs))
        print(f"{name:18} {seconds:.2f} s per round, test accuracy {accuracy:.2%}")
    ratios = sorted(bsp[0] / backup[0] for bsp, backup in turns)
    print(f"{statistics.median(ratios):.2f} times as fast ({ratios[0]:.2f} to {ratios[-1]:.2f})")
    return 0 if statistics.median(ratios) >= 2 else 1


if __name__ == "__main__":
    sys.exit(main())
