#!/usr/bin/python3
"""Each pair of features in `gossamer list --json` trains for two rounds if the table allows it.

Every other pair is refused with the table's line. Pairs with a loop of one's own run through the Python package.
"""
import argparse
import collections
import json
import multiprocessing
import os
import re
import subprocess
import sys
from pathlib import Path

from drawing import as_words
from inputs import scratch_with_inputs
from processes import LIMIT_S, Finding, Process, load, settle_environment
from ways import Fleet, Plan, Simulation, error_of

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "python"))
import own_loops  # noqa: E402

# None of these can change a verdict.
SHORT = {"run.rounds": own_loops.ROUNDS, "run.threads": 1}
FEW_DIGITS = {"data.digits.samples_per_client": 10, "data.digits.test_samples": 16}


def name_of(pair):
    return "+".join(pair["features"])


def is_accepted(pair, become, words):
    """Runs one process, whose output goes to output.txt, and compares its verdict with the table's."""
    with open("output.txt", "w") as output:
        process = Process(become, words, "errors.txt", output.fileno())
    if process.poll(LIMIT_S) is None:
        process.kill()
        raise Finding("hangs")
    if (process.code, error := error_of(process)) != (0 if pair["allowed"] else 2, pair["refusal"]):
        raise Finding(f"exit code {process.code} with '{error}'; the table has '{pair['refusal']}'")
    return pair["allowed"]


def check_program(pair, become):
    command, way = {"simulation": ("simulate", Simulation), "zmq": ("server", Fleet)}[pair["runs_in"]]
    has_digits = "data.dataset" not in pair["settings"]
    words = as_words({**SHORT, **(FEW_DIGITS if has_digits else {}), **pair["settings"]})
    if not is_accepted(pair, become, [command, *words, "--dry-run"]):
        return
    with way(become, Plan.parse(Path("output.txt").read_text()), "run") as run:
        run.start(words)
        end = run.finish()
    if end.code != 0:
        raise Finding(f"exit code {end.code}: {end.error}")
    if end.summary["rounds"] != own_loops.ROUNDS or not end.summary["bytes_up"]:
        raise Finding(f"{end.summary['rounds']} rounds, and {end.summary['bytes_up']} bytes up")


def try_pair(pair):
    """Returns the pair and its finding, if it has one."""
    become, folder = CONTEXT
    (folder / name_of(pair)).mkdir()
    os.chdir(folder / name_of(pair))
    Path("teacher.pt").symlink_to(folder / "inputs/images_norm.pt")
    try:
        if pair["runs_in"] in ("loop", "data_parallel"):
            short = SHORT if pair["runs_in"] == "loop" else {}
            is_accepted(pair, own_loops.become, [pair["runs_in"], *as_words({**short, **pair["settings"]})])
        else:
            check_program(pair, become)
    except Finding as finding:
        return pair, str(finding)
    return pair, None


def parse_arguments():
    def path(text):
        return Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=path, help="gossamer in its build folder, beside libgossamer.so")
    parser.add_argument("--only", default="", help="a regular expression for names such as tree+pruning")
    parser.add_argument("--every", type=int, default=1, help="take only every Nth pair")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--keep", type=path, help="a new folder that keeps inputs, runs, commands and logs")
    return parser.parse_args()


def main():
    global CONTEXT
    arguments = parse_arguments()
    settle_environment(arguments.program)
    os.environ["GOSSAMER_LIBRARY"] = str(arguments.program.with_name("libgossamer.so"))
    table = json.loads(subprocess.run([arguments.program, "list", "--json"], check=True, capture_output=True).stdout)
    # A pair has no settings if its features need different values of one.
    pairs = [pair for pair in table["pairs"] if pair["settings"] and re.search(arguments.only, name_of(pair))]
    counts = collections.Counter()
    with scratch_with_inputs(arguments.keep) as folder:
        CONTEXT = load(arguments.program), folder
        with multiprocessing.get_context("fork").Pool(arguments.jobs) as pool:
            for pair, finding in pool.imap_unordered(try_pair, pairs[::arguments.every]):
                outcome = "ran" if pair["allowed"] else "refused"
                counts["with findings" if finding else f"{pair['runs_in']} {outcome}"] += 1
                if finding:
                    print(f"{name_of(pair)}:", *as_words(pair["settings"]))
                    print("    FOUND", finding)
                    print("    to repeat it:", Path(__file__).resolve(), arguments.program,
                          f"--only '^{re.escape(name_of(pair))}$' --keep pair", flush=True)
    for name, count in sorted(counts.items()):
        print(f"{count:6} {name}")
    if not counts:
        sys.exit("no pair was tried")
    sys.exit(1 if counts["with findings"] else 0)


if __name__ == "__main__":
    main()
