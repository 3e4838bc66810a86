#!/usr/bin/env python3
"""Checks that each method of `gossamer list` learns MNIST with the 2NN if only its name is set.

    experiments/every_method.py [--out DIR] [KEY | KEY=NAME]...

KEY chooses among methods, such as algorithm.name or compression.up. Without any: the keys of DEFAULT_KEYS. A run stops
at 90%. A method that needs another topology passes if its refusal names the key, and it learns with that key.
Ends with 77 if MNIST is missing, with 1 if a method fails.
"""
import argparse
import json
import os
import re
import subprocess
import sys
from pathlib import Path

PROGRAM = os.environ.get("GOSSAMER", str(Path(__file__).resolve().parents[1] / "build/release/gossamer"))
TARGET = 0.9
DEFAULT_KEYS = ["algorithm.name", "compression.up", "client.optimizer", "server.optimizer", "server.aggregator"]
COMMON = ["--data.dataset", "mnist", "--model.name", "mlp", "--run.target_accuracy", str(TARGET),
          "--server.checkpoint_every", "0", "--run.overwrite", "-q"]
# Methods that are slow by nature, and the settings with which they reach the target (docs/algorithms.md).
SLOW = {"algorithm.name=codistillation": "--data.clients 4"}


def method_names_by_setting() -> dict[str, list[str]]:
    listed = subprocess.run([PROGRAM, "list"], capture_output=True, text=True, check=True).stdout
    names = {}
    for heading, lines in re.findall(r"^\w+ \((.+)\)\n((?:  .*\n)+)", listed, re.MULTILINE):
        for key in re.findall(r"\w+\.[\w.]+", heading):
            names[key] = re.findall(r"^  (\w+)", lines, re.MULTILINE)
    return names


def simulate(folder: Path, keys: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run([PROGRAM, "simulate", "--run.out", str(folder), *COMMON, *keys],
                          capture_output=True, text=True, check=False)


def check_method_learns(method: str, out: Path) -> bool:
    """Runs the method KEY=NAME, prints its line, and returns whether it has passed."""
    folder = out / method.replace("=", "-")
    more = SLOW.get(method, "").split()
    run = simulate(folder, [f"--{method}", *more])
    advice = re.search(r"use (topology\.name|sync\.mode) = (\w+)", run.stderr)
    if run.returncode == 2 and advice:
        more += [f"--{advice[1]}", advice[2]]
        run = simulate(folder, [f"--{method}", *more])
    if run.returncode != 0:
        print(f"{method:40} FAILED with exit code {run.returncode}: {run.stderr.strip()}", flush=True)
        return False
    summary = json.loads((folder / "summary.json").read_text())
    reached = bool(summary["final_test_accuracy"] >= TARGET)
    print(f"{method:40} {summary['final_test_accuracy']:.2%} in round {summary['rounds']}", *more,
          *([] if reached else ["FAILED"]), flush=True)
    return reached


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--out", type=Path, default=Path("runs/every_method"))
    parser.add_argument("choices", nargs="*", metavar="KEY[=NAME]", default=DEFAULT_KEYS)
    arguments = parser.parse_args()
    probe = [str(Path(__file__).resolve().with_name("needs_data.sh")), PROGRAM, "simulate", *COMMON, "--dry-run"]
    if status := subprocess.run(probe, stdout=subprocess.DEVNULL).returncode:
        return 77 if status == 77 else 1
    names = method_names_by_setting()
    methods = []
    for choice in arguments.choices:
        key = choice.partition("=")[0]
        if not names.get(key):
            parser.error(f"{key}: expected one of {', '.join(names)}")
        methods += [choice] if "=" in choice else [f"{key}={name}" for name in names[key]]
    failed = [method for method in methods if not check_method_learns(method, arguments.out)]
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
