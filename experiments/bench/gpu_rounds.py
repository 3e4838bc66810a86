"""Federated rounds of the program on a GPU, beside FedAvg as a plain loop of PyTorch. scripts/gpu_test.sh runs it.

    PYTHONPATH=python python experiments/bench/gpu_rounds.py GOSSAMER [DEVICE=cuda]

A time is the median of the rounds after the second, without evaluation. The loop runs again before each run of the
program, and keeps all data on the GPU. Its strict form repeats its bits, as the program does. DEVICE=cpu tries the
script on small tasks.
"""
from __future__ import annotations

import copy
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy
import torch
from torch import Tensor, nn

from gpu_tasks import Task, gpt_task, silos_task
from pytorch_loops import flat_cross_entropy

ROUNDS = 7
SILOS_RUNS: dict[str, dict[str, object]] = {
    "FedAvg": {},
    "FedProx": {"algorithm.name": "fedprox"},
    "SCAFFOLD": {"algorithm.name": "scaffold", "client.momentum": 0},
    "EASGD": {"algorithm.name": "easgd", "client.momentum": 0},
    "FedAvg with Adam": {"client.optimizer": "adam", "client.lr": 0.001, "client.momentum": None},
}


def median_ms(ends: list[float]) -> float:
    return 1000 * statistics.median(numpy.diff(ends)[1:].tolist())


def floats_of(module: nn.Module) -> list[Tensor]:
    return [tensor.detach() for tensor in (*module.parameters(), *module.buffers()) if tensor.is_floating_point()]


class Comparison:
    def __init__(self, gossamer: str, device: str, task: Task, folder: Path) -> None:
        self.gossamer, self.device, self.task = gossamer, device, task
        self.keys = task.write(folder) | {"run.device": device, "run.rounds": ROUNDS + 1, "server.evaluate": "never",
                                          "server.checkpoint_every": 0}
        if device != "cpu":
            self.keys["run.precision"] = task.precision
        self.x, self.y = (part.to(device) for part in task.data())

    def program_ms(self, changes: dict[str, object]) -> float:
        words = [word for key, value in (self.keys | changes).items() if value is not None
                 for word in (f"--{key}", str(value))]
        with tempfile.TemporaryDirectory() as run:
            subprocess.run([self.gossamer, "simulate", *words, "--run.out", run], check=True, stdout=sys.stderr)
            records = map(json.loads, Path(run, "metrics.jsonl").read_text().splitlines())
        ends = {record["round"]: record["wall_s"] for record in records}
        return median_ms([ends[number] for number in range(1, ROUNDS + 1)])

    def loop_ms(self, steps: int, is_strict: bool) -> float:
        torch.backends.cuda.matmul.allow_tf32 = torch.backends.cudnn.allow_tf32 = True
        torch.backends.cudnn.benchmark = not is_strict
        torch.use_deterministic_algorithms(is_strict, warn_only=True)
        torch.utils.deterministic.fill_uninitialized_memory = False  # type: ignore[attr-defined]
        model = self.task.module().to(self.device)
        replica, ends = copy.deepcopy(model), []
        optimizer = self.task.optimizer(replica)
        for _ in range(5):
            sums = [torch.zeros_like(tensor) for tensor in floats_of(model)]
            for x, y in zip(self.x, self.y):
                torch._foreach_copy_(floats_of(replica), floats_of(model))
                self.train(replica, optimizer, x, y, steps)
                torch._foreach_add_(sums, floats_of(replica))
            torch._foreach_div_(sums, len(self.x))
            torch._foreach_copy_(floats_of(model), sums)
            sums[0].sum().item()  # waits for the GPU
            ends.append(time.perf_counter())
        return median_ms(ends)

    def train(self, replica: nn.Module, optimizer: torch.optim.Optimizer, x: Tensor, y: Tensor, steps: int) -> None:
        if state := [tensor for one in optimizer.state.values() for tensor in one.values()]:
            torch._foreach_zero_(state)
        batches = list(zip(x.split(self.task.batch), y.split(self.task.batch)))
        for step in range(steps):
            features, labels = batches[step % len(batches)]
            optimizer.zero_grad()
            with torch.autocast(self.device, torch.bfloat16, enabled=self.keys.get("run.precision") == "bfloat16"):
                loss = flat_cross_entropy(replica(features), labels)
            loss.backward()
            optimizer.step()


def print_row(title: str, strict: float, plain: float, ours: float) -> None:
    print(f"| {title} | {ours:,.1f} | {strict:,.1f} | {plain:,.1f} | {strict / ours:.2f} | {plain / ours:.2f} |",
          flush=True)


def main(gossamer: str, device: str = "cuda") -> None:
    os.environ.setdefault("CUBLAS_WORKSPACE_CONFIG", ":4096:8")
    print("| Milliseconds | Gossamer | Strict loop | Plain loop | Speed over strict | Over plain |")
    print("|---|---:|---:|---:|---:|---:|")
    with tempfile.TemporaryDirectory() as folder:
        silos = Comparison(gossamer, device, silos_task(is_small=device == "cpu"), Path(folder, "silos"))
        plain = silos.loop_ms(silos.task.steps, is_strict=False)
        for title, changes in SILOS_RUNS.items():
            strict = silos.loop_ms(silos.task.steps, is_strict=True)
            print_row(f"ResNet-18, a round of {title}", strict, plain, silos.program_ms(changes))

        gpt = Comparison(gossamer, device, gpt_task(is_small=device == "cpu"), Path(folder, "gpt"))
        short, long = ([gpt.loop_ms(steps, is_strict=True), gpt.loop_ms(steps, is_strict=False),
                        gpt.program_ms({"client.local_steps": steps})]
                       for steps in (gpt.task.steps, 3 * gpt.task.steps))
        print_row("GPT-2, a round", *short)
        further_steps = 2 * gpt.task.steps * gpt.task.clients
        print_row("GPT-2, a further step", *((more - less) / further_steps for less, more in zip(short, long)))


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    main(*sys.argv[1:])
