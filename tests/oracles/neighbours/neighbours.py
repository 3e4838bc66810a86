#!/usr/bin/python3
"""The oracle of neighbours: private runs on two files that differ in one protected unit.

Before noise, the unit moves the released sum by at most the sensitivity that the accountant assumes. A value that is
planted in it appears in no file, log or frame of a party that is not trusted. A run is excused only by the limits that
it names at its start and in summary.json, and never for a class, category or character in a file that it gives out.
"""
import argparse
import collections
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.with_name("combinations")))

import pairs  # noqa: E402
from drawing import Schema, as_words  # noqa: E402
from probes import UMASK, CommonPass, Control, Cut, Drowned, Refused, Sensitivity, Tapped  # noqa: E402
from processes import Finding, load, settle_environment  # noqa: E402
from rare import Rare  # noqa: E402

# By seed. Rare is hardly ever refused, so it gets about a quarter of the pairs.
PROBES = (Sensitivity, Drowned) * 2 + (Sensitivity, Rare, Drowned, Sensitivity, Tapped, Drowned)
MOST_SEEDS_PER_PAIR = 4


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda path: Path(path).resolve())
    parser.add_argument("--pairs", type=int, default=45, help="that run; refused ones do not count")
    parser.add_argument("--seed", type=int, default=1, help="the first one; with --pairs 1 it repeats a finding")
    parser.add_argument("--only", choices=sorted({kind.__name__ for kind in PROBES}), help="this probe for each seed")
    parser.add_argument("--schema", help="the output of gossamer list --json, for a program that lacks this flag")
    parser.add_argument("--keep", action="store_true", help="leave the files of findings in place")
    parser.add_argument("--verbose", action="store_true", help="a line for each seed")
    return parser.parse_args()


def read_schema(arguments):
    if arguments.schema:
        return Schema(json.loads(Path(arguments.schema).read_text()))
    return Schema(json.loads(subprocess.run([arguments.program, "list", "--json"], check=True,
                                            stdout=subprocess.PIPE).stdout))


def check_with_advice(probe, folder):
    while True:
        folder.mkdir()
        os.chdir(folder)
        try:
            return probe.check()
        except Refused as refusal:
            if not probe.draw.follow(str(refusal)):
                raise
        shutil.rmtree(folder)


def try_probe(probe, folder, arguments):
    """Returns the verdict."""
    try:
        verdict, remark = check_with_advice(probe, folder), ""
    except Refused as refusal:
        verdict, remark = "refused", str(refusal)
    except Finding as finding:
        verdict, remark = "FINDING", f"{finding}\n    {probe.describe()}\n    {' '.join(as_words(probe.keys))}"
    if verdict == "FINDING" or arguments.verbose:
        print(f"seed {folder.name}, {type(probe).__name__}: {verdict} {remark}", flush=True)
    os.chdir(folder.parent)
    if verdict != "FINDING":
        shutil.rmtree(folder)
    return verdict


def try_all(arguments, root):
    module = str(root / "picky.pt")
    subprocess.run([sys.executable, HERE / "pair_module.py", module, str(pairs.FEATURES), str(pairs.CLASSES)],
                   check=True, env={**os.environ, "LD_LIBRARY_PATH": ""})
    schema, become = read_schema(arguments), load(arguments.program)
    kinds = [kind for kind in PROBES if arguments.only in (None, kind.__name__)]
    passed = True
    if not arguments.only:
        passed &= try_probe(Control(become, schema, 0, module), root / "control", arguments) == "seen"
        passed &= try_probe(CommonPass(become, schema, 0, module), root / "common", arguments) == "tight"
    if not arguments.only and "split.cut" in schema.keys:
        passed &= try_probe(Cut(become, schema, 0, module), root / "cut", arguments) == "same"
    counts, ran, lacks_tight = collections.Counter(), 0, False
    for seed in range(arguments.seed, arguments.seed + MOST_SEEDS_PER_PAIR * arguments.pairs):
        kind = kinds[seed % len(kinds)]
        verdict = try_probe(kind(become, schema, seed, module), root / str(seed), arguments)
        counts[kind.__name__, verdict] += 1
        passed &= verdict != "FINDING"
        ran += verdict != "refused"
        # Few pairs are tight, and each new key shifts the draws.
        lacks_tight = ran >= 40 and Sensitivity in kinds and not counts["Sensitivity", "tight"]
        if ran >= arguments.pairs and not lacks_tight:
            break
    print(f"{ran} pairs:", ", ".join(f"{kind} {verdict} {count}" for (kind, verdict), count in sorted(counts.items())))
    if ran < arguments.pairs:
        print("too many configurations are refused")
        return False
    if lacks_tight:
        print("no pair comes near the sensitivity, so the measure is wrong")
        return False
    return passed


def main():
    arguments = parse_arguments()
    settle_environment(arguments.program)
    os.umask(UMASK)
    root = Path(tempfile.mkdtemp(prefix="gossamer-neighbours-"))
    try:
        return 0 if try_all(arguments, root) else 1
    finally:
        if arguments.keep:
            print("files:", root)
        else:
            shutil.rmtree(root)


if __name__ == "__main__":
    sys.exit(main())
