"""The program beside eager PyTorch on a GPU, in each run.precision. scripts/gpu_test.sh runs it.

    PYTHONPATH=python python experiments/bench/gpu_table.py GOSSAMER [DEVICE=cuda]

Rates are samples per second of wall time, in three turns. Both copy each batch from the host.
"""
from __future__ import annotations

import dataclasses
import importlib.util
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import torch

from pytorch_loops import flat_cross_entropy
from pytorch_rows import ROWS, Row
from pytorch_table import median_and_range

TURNS = 3


def gossamer_rate(row: Row, words: list[str]) -> float:
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([*words, "--run.rounds", "3", "--run.out", folder], check=True, stdout=sys.stderr)
        records = map(json.loads, Path(folder, "metrics.jsonl").read_text().splitlines())
    ends = {record["round"]: float(record["wall_s"]) for record in records}
    return row.steps * row.batch / (ends[2] - ends[1])


def pytorch_rate(row: Row, device: str, precision: str) -> float:
    torch.backends.cudnn.benchmark = True
    torch.backends.cuda.matmul.allow_tf32 = torch.backends.cudnn.allow_tf32 = precision != "float32"
    module, (x, y), ends = row.module().to(device), row.data(), []
    optimizer = row.fused_optimizer(module.parameters())
    for _ in range(2):
        for chosen in torch.randint(len(x), (row.steps, row.batch)):
            optimizer.zero_grad()
            with torch.autocast(device, torch.bfloat16, enabled=precision == "bfloat16"):
                loss = flat_cross_entropy(module(x[chosen].to(device)), y[chosen].to(device))
            loss.backward()
            optimizer.step()
        loss.item()  # waits for the device
        ends.append(time.perf_counter())
    return row.steps * row.batch / (ends[1] - ends[0])


def main(gossamer: str, device: str = "cuda") -> None:
    print("| Module | B | Precision | Gossamer | PyTorch | Ratio |\n|---|---:|---|---:|---:|---:|")
    for name in ["gpt", "resnet_224"] if importlib.util.find_spec("torchvision") else ["gpt"]:
        row = dataclasses.replace(ROWS[name], batch=2 if device == "cpu" else 32)
        with tempfile.TemporaryDirectory() as folder:
            words = [gossamer, "simulate", *row.write(Path(folder)), "--run.device", device, "--run.precision"]
            for precision in ["float32"] if device == "cpu" else ["float32", "tf32", "bfloat16"]:
                pairs = [(gossamer_rate(row, [*words, precision]), pytorch_rate(row, device, precision))
                         for _ in range(TURNS)]
                rates = " | ".join(median_and_range(list(side), ",.0f") for side in zip(*pairs))
                ratio = median_and_range([ours / theirs for ours, theirs in pairs], ".2f")
                print(f"| {row.title} | {row.batch} | `{precision}` | {rates} | {ratio} |", flush=True)


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    main(*sys.argv[1:])
