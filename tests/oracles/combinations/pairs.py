#!/usr/bin/python3
"""Each pair of features in `gossamer list --json` trains for two rounds if the table allows it.

Every other pair is refused with the table's line, and each remedy in that line is accepted. Pairs with a loop of
one's own run through the Python package.
"""
import argparse
import collections
import json
import os
import re
import subprocess
import sys
from pathlib import Path

from drawing import as_words
from inputs import scratch_with_inputs
from processes import LIMIT_S, Finding, Process, load, settle_environment, worker_pool
from remedies import followed, remedies_in
from ways import Fleet, Plan, Simulation, error_of

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "python"))
import own_loops  # noqa: E402

# None of these can change a verdict.
SHORT = {"run.rounds": own_loops.ROUNDS, "run.threads": 1}
FEW_DIGITS = {"data.digits.samples_per_client": 10, "data.digits.test_samples": 16}


def name_of(pair):
    return "+".join(pair["features"])


def words_of(pair, settings):
    if pair["runs_in"] == "data_parallel":
        return as_words(settings)
    has_digits = pair["runs_in"] != "loop" and "data.dataset" not in settings
    return as_words({**SHORT, **(FEW_DIGITS if has_digits else {}), **settings})


def verdict_of(pair, settings, program):
    """Returns the exit code and the error of a loop, or of the program's plan, which goes to output.txt."""
    command = {"simulation": "simulate", "zmq": "server"}.get(pair["runs_in"])
    become = program if command else own_loops.become
    words = [command or pair["runs_in"], *words_of(pair, settings), *["--dry-run"] * bool(command)]
    with open("output.txt", "w") as output:
        process = Process(become, words, "errors.txt", output.fileno())
    if process.poll(LIMIT_S) is None:
        process.kill()
        raise Finding("hangs")
    return process.code, error_of(process)


def check_remedies(pair, become):
    remedies = remedies_in(pair["refusal"])
    if not remedies:
        raise Finding(f"'{pair['refusal']}' names no setting as a remedy")
    for remedy in remedies:
        ways = followed(pair["settings"], remedy, pair["examples"])
        code, error = verdict_of(pair, ways[0], become)
        if code != 0 and (ways[0] == ways[1] or verdict_of(pair, ways[1], become)[0] != 0):
            raise Finding(f"'{pair['refusal']}' advises {remedy}, which gives '{error}'")


def check_run(pair, become):
    way = {"simulation": Simulation, "zmq": Fleet}[pair["runs_in"]]
    with way(become, Plan.parse(Path("output.txt").read_text()), "run") as run:
        run.start(words_of(pair, pair["settings"]))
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
        code, error = verdict_of(pair, pair["settings"], become)
        if (code, error) != (0 if pair["allowed"] else 2, pair["refusal"]):
            raise Finding(f"exit code {code} with '{error}'; the table has '{pair['refusal']}'")
        if not pair["allowed"]:
            check_remedies(pair, become)
        elif pair["runs_in"] in ("simulation", "zmq"):
            check_run(pair, become)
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
    for pair in pairs:
        pair["examples"] = [feature["example"] for feature in table["features"] if feature["name"] in pair["features"]]
    counts = collections.Counter()
    with scratch_with_inputs(arguments.keep) as folder:
        CONTEXT = load(arguments.program), folder
        with worker_pool(arguments.jobs) as pool:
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
