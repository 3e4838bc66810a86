"""One step of DP-SGD without noise on a randomly composed module equals PyTorch's on single examples.

    /usr/bin/python3 tests/oracles/pytorch/private_steps.py build/release/gossamer [--modules N] [--only SEEDS]

A module may get one pass per example for a reason that its code shows. A common pass that fails its trial, or fails
later, is a finding, since the single passes would hide a wrong batching rule.
"""
import argparse
import collections
import importlib
import re
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
oracle = importlib.import_module("oracle")

SINGLE_PASSES = re.compile(r"than a plain step: (?:.*(is used outside of its layer)|.*(is tied to a view)|"
                           r"(?:this use of )?(\S+) is not known to keep|(the module has a hook)|"
                           r"(the input of a layer is overwritten))")
NAMED = ["attention", "sparse_embedding", "traced_dropout", "frozen_norm_before_lstm"]  # of known.py


def check(connection, case, rate):
    """Returns the findings, and the reason for single passes."""
    faults, model = oracle.run(connection, case, "first", "true", rate)
    if case.draws and oracle.run(connection, case, "again", "true", rate)[1] != model:
        faults.append("one seed gives two models")
    faults += re.findall(r".*its batched pass has failed.*", (case.folder / "first.log").read_text())
    reasons = [match[match.lastindex] for match in map(SINGLE_PASSES.search, faults) if match]
    return [fault for fault in faults if not SINGLE_PASSES.search(fault)], reasons[0] if reasons else "one pass"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=lambda path: Path(path).resolve())
    parser.add_argument("--first", type=int, default=1, help="seed of the first module")
    parser.add_argument("--modules", type=int, default=12)
    parser.add_argument("--only", help="seeds, or names of known.py or layers.py, separated by commas")
    parser.add_argument("--exported", action="store_true", help="as files of torch.export")
    arguments = parser.parse_args()
    connection = oracle.start(arguments.program)
    rate = importlib.import_module("reference").RATE
    seeds = range(arguments.first, arguments.first + arguments.modules)
    names = arguments.only.split(",") if arguments.only else [*NAMED, *map(str, seeds)]
    ways, wrong = collections.Counter(), 0
    for name in names:
        with tempfile.TemporaryDirectory() as folder:
            case = importlib.import_module("private_cases").PrivateCase(name, Path(folder), arguments.exported)
            findings, way = check(connection, case, rate)
            ways[way] += 1
            if findings:
                wrong += 1
                print(f"module {name}, {case.form}:", *findings, (case.folder / "net.py").read_text().split("class")[1],
                      f"repeat: {sys.executable} {sys.argv[0]} {arguments.program} --only {name}"
                      + " --exported" * arguments.exported,
                      sep="\n  ", flush=True)
    connection.send(None)
    print(f"{len(names)} modules, {wrong} with findings;", "; ".join(f"{n}: {way}" for way, n in ways.most_common()))
    if not arguments.only and ways["one pass"] < len(names) / 3:
        sys.exit("the common pass has hardly been used")
    sys.exit(1 if wrong else 0)


if __name__ == "__main__":
    main()
