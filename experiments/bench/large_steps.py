"""Steps of two ranks beside PyTorch's DDP with its best size of buckets, on the modules of pytorch_rows.py.

    tests/network/hosts.sh --rate 1000 --burst 2 2 PYTHON experiments/bench/large_steps.py ROW [--program GOSSAMER]

With --program, its sync_sgd runs under mpirun on two hosts. Without, gossamer.torch.DistributedDataParallel runs on
one, and the subjects alternate in each step. Images have their channels last. A figure is the median of five turns.
"""
from __future__ import annotations

import argparse
import json
import os
import shlex
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import torch
from torch import distributed

import gossamer.torch
from pytorch_loops import make_plain_step
from pytorch_rows import ROWS, Row
from pytorch_table import median_and_range

TURNS, WARM_STEPS, STEPS = 5, 2, 8
BUCKETS_MB = (4, 25)
ON_HOST = os.environ["GOSSAMER_ON_HOST"]


def step_seconds_at_rank(row: Row, rank: int, store: str, has_wrapper: bool) -> dict[str, float]:
    os.environ["GLOO_SOCKET_IFNAME"] = "lo" if has_wrapper else "eth0"
    distributed.init_process_group("gloo", f"file://{store}", rank=rank, world_size=2)
    layout = torch.channels_last if len(row.example) == 3 else torch.contiguous_format

    def net() -> torch.nn.Module:
        return row.module().to(memory_format=layout)  # type: ignore[call-overload, unused-ignore]

    modules: dict[str, torch.nn.Module] = {
        f"DDP, {size} MB": torch.nn.parallel.DistributedDataParallel(net(), gradient_as_bucket_view=True,
                                                                     bucket_cap_mb=size) for size in BUCKETS_MB}
    if has_wrapper:
        modules["Gossamer"] = gossamer.torch.DistributedDataParallel(net(), "tcp://127.0.0.1:5001", rank=rank,
                                                                     world_size=2)
    steps = {name: make_plain_step(row, module, layout) for name, module in modules.items()}
    seconds: dict[str, list[float]] = {name: [] for name in steps}
    x, y = (tensor[rank::2].split(row.batch) for tensor in row.data())
    for number in range(WARM_STEPS + STEPS):
        for name, step in steps.items():
            distributed.barrier()
            start = time.perf_counter()
            step(x[number], y[number])
            seconds[name].append(time.perf_counter() - start)
    distributed.barrier()
    return {name: statistics.mean(own[WARM_STEPS:]) for name, own in seconds.items()}


def python_step_seconds(store: Path, hosts: list[str]) -> dict[str, float]:
    words = ["env", "OMP_NUM_THREADS=1", *(f"MALLOC_{kind}_THRESHOLD_={1 << 30}" for kind in ("MMAP", "TRIM")),
             sys.executable, "-B", *sys.argv, f"--store={store}"]
    ranks = [subprocess.Popen([ON_HOST, host, shlex.join([*words, f"--rank={rank}"])], stdout=subprocess.PIPE)
             for rank, host in enumerate(hosts)]
    return dict(json.loads([rank.communicate()[0] for rank in ranks][0].splitlines()[-1]))


def program_step_seconds(program: Path, flags: list[str], out: Path) -> float:
    """Returns the time of a step in the second round, including its share of that round's other work."""
    keys: dict[str, object] = dict(zip(flags[::2], flags[1::2]))
    keys |= {"--data.clients": 2, "--cohort.size": 2, "--algorithm.name": "sync_sgd", "--topology.name": "ring",
             "--client.local_steps": STEPS, "--run.rounds": 3, "--run.out": out}
    subnet = os.environ["GOSSAMER_SUBNET"]
    launcher = (f"mpirun --allow-run-as-root --mca plm ^slurm --mca plm_rsh_agent {ON_HOST} --mca pml ob1 --mca btl "
                f"tcp,self --mca btl_tcp_if_include {subnet} --mca oob_tcp_if_include {subnet} --host host0,host1 "
                "--bind-to none -n 2")
    words = [str(program.resolve()), "train", "-q", *(str(word) for pair in keys.items() for word in pair)]
    subprocess.run([ON_HOST, "host0", launcher, shlex.join(words)], check=True, stdout=subprocess.DEVNULL)
    ends = {one["round"]: one["wall_s"] for one in map(json.loads, (out / "metrics.jsonl").read_text().splitlines())}
    return float(ends[2] - ends[1]) / STEPS


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("row", choices=ROWS)
    parser.add_argument("--program", type=Path)
    parser.add_argument("--rank", type=int, help=argparse.SUPPRESS)
    parser.add_argument("--store", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    row, program = ROWS[arguments.row], arguments.program
    if arguments.store:
        return print(json.dumps(step_seconds_at_rank(row, arguments.rank, arguments.store, not program)))
    turns = []
    with tempfile.TemporaryDirectory() as folder:
        flags = row.write(Path(folder)) if program else []
        for turn in range(TURNS):
            turns.append(python_step_seconds(Path(folder, f"store{turn}"), ["host0", "host1" if program else "host0"]))
            if program:
                turns[-1]["Gossamer"] = program_step_seconds(program, flags, Path(folder, f"run{turn}"))
    for name in turns[0]:
        print(f"{name}: {median_and_range([1000 * one[name] for one in turns], '.0f')} ms per step; Gossamer has",
              median_and_range([one[name] / one["Gossamer"] for one in turns], ".3f"), "of its speed")


if __name__ == "__main__":
    main()
