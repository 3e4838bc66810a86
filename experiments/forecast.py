#!/usr/bin/python3
"""Draws private runs of a logistic model on MNIST, and compares their warnings with their accuracies.

Fails unless nine in ten of the runs below 30% were warned, none above 70% was, and each kind has 15 runs.
"""
import argparse
import json
import math
import os
import random
import re
import subprocess
import sys
import tempfile
from pathlib import Path

Settings = dict[str, object]
EXAMPLES = 60000


def draw_settings(seed: int) -> Settings:
    rng = random.Random(seed)

    def log_uniform(low: float, high: float) -> float:
        return float(f"{math.exp(rng.uniform(math.log(low), math.log(high))):.2g}")

    placement = rng.choice(["example"] * 3 + ["central"] * 4 + ["client", "distributed"])
    clients = rng.choice({"example": [2, 4, 8, 20], "distributed": [10, 20, 50]}.get(placement, [20, 100, 300, 1000]))
    settings: Settings = {
        "run.seed": seed, "privacy.insecure_seed": seed, "run.rounds": rng.choice([3, 5, 10, 20]),
        "data.clients": clients, "client.local_steps": rng.choice([3, 6]), "client.lr": log_uniform(0.03, 0.5),
        "privacy.mechanism": "gaussian", "privacy.placement": placement,
        "privacy.target_epsilon": log_uniform(1, 16), "privacy.clip_norm": log_uniform(0.03, 10)}
    if placement == "example":
        lot = rng.choice([10, 50, 200])
        settings |= {"privacy.lot_size": lot, "privacy.sampling_rate": lot * clients / EXAMPLES,
                     "client.lr": log_uniform(0.05, 4), "client.local_steps": rng.choice([5, 20])}
    elif placement == "distributed":
        settings["privacy.secure_aggregation"] = "bonawitz"
    elif rng.random() < 0.1:
        settings["privacy.mechanism"] = "laplace"
    if placement in ("example", "client") and 4 <= clients <= 100 and rng.random() < 0.5:
        return settings | {"topology.name": rng.choice(["ring", "gossip"])}
    fraction = rng.choice([0.1, 0.3, 1]) if clients > 50 else 1
    if placement == "central" and fraction < 1:
        settings["cohort.sampler"] = rng.choice(["uniform", "poisson"])
    return settings | {"cohort.fraction": fraction}


def simulate_run(program: str, mnist: str, settings: Settings) -> tuple[float, str]:
    """Returns the final accuracy, and the forecast's warning, which may be empty."""
    with tempfile.TemporaryDirectory() as folder:
        common = {"data.dataset": "mnist", "data.path": mnist, "model.name": "logistic", "run.threads": 1,
                  "run.eval_every": 1000, "server.checkpoint_every": 0, "run.out": f"{folder}/run"}
        words = [f"--{key}={value}" for key, value in (common | settings).items()]
        done = subprocess.run([program, "simulate", *words], capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(f"{' '.join(words)}\n{done.stderr}")
        accuracy = json.loads(Path(folder, "run/summary.json").read_text())["final_test_accuracy"]
    return accuracy, "".join(re.findall(r"unlikely to learn.*", done.stderr))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--mnist", default=os.environ.get("GOSSAMER_DATA", "data") + "/mnist", help="its folder")
    parser.add_argument("--first", type=int, default=1, help="seed; those from 1000 on have set the thresholds")
    parser.add_argument("--runs", type=int, default=60)
    parser.add_argument("--follow", action="store_true", help="repeat each warned run with the advised settings")
    arguments = parser.parse_args()
    if not Path(arguments.mnist).exists():
        print(f"skipped: {arguments.mnist} is missing; scripts/get_data.sh fetches it")
        sys.exit(77)
    bad: list[bool] = []
    middle: list[bool] = []
    good: list[bool] = []
    for seed in range(arguments.first, arguments.first + arguments.runs):
        settings = draw_settings(seed)
        accuracy, warning = simulate_run(arguments.program, arguments.mnist, settings)
        (bad if accuracy < 0.3 else good if accuracy > 0.7 else middle).append(bool(warning))
        print(f"{seed:4} {settings['privacy.placement']:12} {accuracy:6.1%} {warning}", flush=True)
        advice = dict(re.findall(r"(\w+\.\w+) = ([\w.+-]+)", warning.partition("; ")[2]))
        if arguments.follow and advice:
            print(f"{'as advised':>17} {simulate_run(arguments.program, arguments.mnist, settings | advice)[0]:6.1%}")
    for name, warned in ("below 30%", bad), ("between", middle), ("above 70%", good):
        print(f"{name}: {sum(warned)} of {len(warned)} warned")
    sys.exit(10 * sum(bad) < 9 * len(bad) or any(good) or min(len(bad), len(good)) < 15)


if __name__ == "__main__":
    main()
