#!/usr/bin/env python3
"""A pipeline of two ranks beside one process, and beside torch.distributed.pipelining over Gloo.

All train an MLP of 7.6 M parameters, cut into halves of equal work, by plain SGD on batches of 512 in 8 micro-batches,
with one thread per process. The subjects take turns; a turn's figure is the median step after a warm-up. PyTorch
gets the allocator thresholds that Gossamer chooses for itself. Needs the current PyTorch and two idle cores, for about
three minutes. Ends with 1 if a bar is missed:

  at least 1.4 times as fast as one process with the same micro-batches (the ceiling is 16 / 9)
  ahead of the faster one of PyTorch's two schedules
"""
import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

BATCH, MICRO_BATCHES, STEPS, ROUNDS, CUT = 512, 8, 3, 4, 4
MPIRUN = ["mpirun", "--allow-run-as-root", "--oversubscribe", "--bind-to", "core", "-n", "2"]
ALLOCATOR = {"MALLOC_MMAP_THRESHOLD_": str(1 << 30), "MALLOC_TRIM_THRESHOLD_": str(1 << 30)}


def hidden_widths(width: int) -> list[int]:
    """Returns the layers' widths. The last is wider to balance the two stages, since the first layer computes no
    gradient of its input."""
    return [width] * 6 + [width * 3 // 2]


def measure_gossamer(args: argparse.Namespace, command: list[str], schedule: str | None) -> float:
    keys = {"model.name": "mlp", "model.mlp.hidden": ",".join(map(str, hidden_widths(args.width))), "data.clients": 1,
            "data.digits.samples_per_client": BATCH * STEPS, "client.batch_size": BATCH, "run.rounds": ROUNDS,
            "run.threads": 1, "server.evaluate": "never", "server.checkpoint_every": 0}
    if schedule:
        keys |= {"pipeline.cuts": f"fc{CUT}", "pipeline.micro_batches": MICRO_BATCHES, "pipeline.schedule": schedule}
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([*command, "-q", f"--run.out={folder}", *(f"--{key}={value}" for key, value in keys.items())],
                       check=True)
        ends = [json.loads(line)["wall_s"] for line in Path(folder, "metrics.jsonl").read_text().splitlines()]
    return float(statistics.median(after - before for before, after in zip(ends, ends[1:])) / STEPS)


def run_pytorch_rank(args: argparse.Namespace) -> None:
    import torch
    from torch.distributed import pipelining
    rank = int(os.environ["OMPI_COMM_WORLD_RANK"])
    torch.distributed.init_process_group("gloo", f"file://{args.meet}", rank=rank, world_size=2)
    sizes = [784, *hidden_widths(args.width), 10]
    layers = [layer for pair in zip(sizes, sizes[1:]) for layer in (torch.nn.Linear(*pair), torch.nn.ReLU())][:-1]
    part = torch.nn.Sequential(*(layers[2 * CUT:] if rank else layers[:2 * CUT]))
    optimizer = torch.optim.SGD(part.parameters(), lr=0.1)
    features, labels = torch.rand(BATCH, 784), torch.randint(10, (BATCH,))
    seconds = {}
    for name, kind in (("gpipe", pipelining.ScheduleGPipe), ("1f1b", pipelining.Schedule1F1B)):
        stage = pipelining.PipelineStage(part, rank, 2, torch.device("cpu"))
        schedule = kind(stage, MICRO_BATCHES, torch.nn.functional.cross_entropy)
        ends = []
        for _ in range(ROUNDS):
            for _ in range(STEPS):
                optimizer.zero_grad()
                if rank == 0:
                    schedule.step(features)
                else:
                    schedule.step(target=labels, return_outputs=False)
                optimizer.step()
            ends.append(time.perf_counter())
        seconds[f"PyTorch, {name}"] = statistics.median(after - before for before, after in zip(ends, ends[1:])) / STEPS
    if rank == 0:
        print(json.dumps(seconds))
    torch.distributed.destroy_process_group()


def measure_pytorch(args: argparse.Namespace) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as folder:
        command = [*MPIRUN, sys.executable, __file__, f"--width={args.width}", f"--meet={folder}/store"]
        said = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True,
                              env=os.environ | ALLOCATOR | {"GLOO_SOCKET_IFNAME": "lo"}).stdout
    return dict(json.loads(said.splitlines()[-1]))


def print_table(args: argparse.Namespace) -> bool:
    alone, cluster = [args.program, "simulate"], [*MPIRUN, args.program, "train"]
    turns = [{"one process, micro-batches": measure_gossamer(args, alone, "1f1b"),
              "two ranks, 1f1b": measure_gossamer(args, cluster, "1f1b"),
              **measure_pytorch(args), "two ranks, gpipe": measure_gossamer(args, cluster, "gpipe"),
              "one process, whole batches": measure_gossamer(args, alone, None)} for _ in range(args.turns)]
    medians = {}
    for name in turns[0]:
        steps = [1000 * turn[name] for turn in turns]
        medians[name] = statistics.median(steps)
        print(f"{name:28} {medians[name]:6.1f} ms per step ({min(steps):.1f} to {max(steps):.1f})")
    bars = [("one process", medians["one process, micro-batches"], 1.4),
            ("PyTorch", min(medians["PyTorch, gpipe"], medians["PyTorch, 1f1b"]), 1)]
    ratios = [(name, step / medians["two ranks, 1f1b"], least) for name, step, least in bars]
    for name, ratio, least in ratios:
        print(f"1f1b against {name}: {ratio:.2f} (at least {least}) {'ok' if ratio >= least else 'MISSED'}")
    return all(ratio >= least for _, ratio, least in ratios)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", default="build/release/gossamer")
    parser.add_argument("--turns", type=int, default=4)
    parser.add_argument("--width", type=int, default=1024)
    parser.add_argument("--meet", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    for variable in ("OPENBLAS_CORETYPE", "OPENBLAS_L2_SIZE"):
        os.environ.pop(variable, None)
    os.environ["OMP_NUM_THREADS"] = "1"
    if arguments.meet is None:
        sys.exit(0 if print_table(arguments) else 1)
    run_pytorch_rank(arguments)
