"""One step of the program on a randomly composed module equals PyTorch's, with the fast layers and without.

    /usr/bin/python3 tests/oracles/pytorch/oracle.py build/release/gossamer [--modules N] [--only SEED] [--keep FOLDER]

--layers adds the modules of layers.py, and --exported saves all with torch.export. Both need a current PyTorch.

Compared are weights and buffers, the test loss, and the loss of the saved module. A module with dropout cannot equal
PyTorch's step; it has to give one model twice. A warning about the module is a finding, since a fall-back to libtorch's
layers would hide a wrong fast layer. Some modules train with class weights, some with one logit for two classes.
Some have parts that are in eval(), frozen, sparse or without a gradient, and some train with weight decay, with
momentum, or by sync_sgd in a ring.
"""
import argparse
import collections
import importlib
import json
import multiprocessing
import re
import shutil
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parent.parent / "combinations"))
processes = importlib.import_module("processes")

NO_GRADIENT = re.compile(r"gives no gradient to .+ in a trial, but a private step adds noise and weight decay to all "
                         r"parameters \(freeze those that no example reaches\)")


def is_expected(case, line):
    """Whether each clause of a warning is true of the module."""
    source = (case.folder / "net.py").read_text()
    true = {"was traced in evaluation mode": case.form == "traced in evaluation",
            "was exported in evaluation mode": case.form == "exported in evaluation" or ".eval()" in source,
            "trains its part 'part": case.form in ("scripted", "traced") and "nn.Dropout()).eval()" in source,
            "is an unchecked export": case.exported,
            "updates its buffer": case.form == "exported" and "if self.training" in source}
    return all(any(holds and clause.startswith(text) for text, holds in true.items())
               or (case.noises_without_gradient and NO_GRADIENT.fullmatch(clause))
               for clause in line.partition(f"{case.file.name}: ")[2].split("; "))


def serve(program, connection):
    """Runs commands in forks of a process that has the program, but not Python's torch with its settings."""
    become = processes.load(program)
    for words, log in iter(connection.recv, None):
        process = processes.Process(become, words, log)
        code = process.poll(processes.LIMIT_S)
        process.kill()
        connection.send((code, process.errors()))


def start(program):
    """Returns the connection to a process that runs commands."""
    processes.settle_environment(program)
    connection, other_end = multiprocessing.Pipe()
    multiprocessing.Process(target=serve, args=(program, other_end), daemon=True).start()
    other_end.close()
    return connection


def run(connection, case, name, fast, rate):
    """Returns the faults of one run, and the hash of its model."""
    out = case.folder / name
    connection.send((["simulate", "-q", "--data.dataset=npy", f"--data.path={case.folder / 'data.npz'}",
                      "--data.clients=2", "--data.partition=natural", "--cohort.fraction=1", "--run.threads=1",
                      "--run.rounds=1", "--client.batch_size=0", f"--client.lr={rate}", f"--run.out={out}",
                      f"--model.file={case.file}", f"--model.fast_layers={fast}", *case.keys()],
                     f"{out}.log"))
    code, errors = connection.recv()
    if code != 0:
        return [f"exit code {code}: {errors.strip()[:400]}"], None
    summary = json.loads((out / "summary.json").read_text())
    faults = [line for line in errors.splitlines() if "net.pt" in line and not is_expected(case, line)]
    if summary.get("faults"):
        faults.append(f"a client has failed: {errors.strip()[:400]}")
    test_loss = json.loads((out / "metrics.jsonl").read_text().splitlines()[-1])["test_loss"]
    return faults + list(case.faults_of(out / "model.pt", test_loss)), summary["model_sha256"]


def check(connection, case, rate):
    """Returns the findings, and whether the fast layers have left a trace in the rounding."""
    findings, hashes = [], []
    for name, fast in [("fast", "true"), ("plain", "false")] + [("again", "true")] * case.draws:
        faults, model = run(connection, case, name, fast, rate)
        faults = [fault for fault in faults if not ("trial: the gradient of" in fault and case.amplifies_rounding())]
        findings += [f"model.fast_layers = {fast}: {fault}" for fault in faults if name != "again"]
        hashes.append(model)
    if case.draws and hashes[0] != hashes[2]:
        findings.append("one seed gives two models")
    return findings, hashes[0] != hashes[1]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=lambda path: Path(path).resolve())
    parser.add_argument("--first", type=int, default=1, help="seed of the first module")
    parser.add_argument("--modules", type=int, default=50, help="random ones, after those of known.py")
    parser.add_argument("--layers", action="store_true", help="also those of layers.py")
    parser.add_argument("--exported", action="store_true", help="as files of torch.export")
    parser.add_argument("--only", help="seeds, or names of known.py or layers.py, separated by commas")
    parser.add_argument("--keep", type=Path, help="folder for the source, files and runs of each module with a finding")
    arguments = parser.parse_args()
    connection = start(arguments.program)
    reference = importlib.import_module("reference")  # imports torch, so after the fork

    counts = collections.Counter(wrong=0)  # an empty one would take the first flags as they are
    seeds = range(arguments.first, arguments.first + arguments.modules)
    listed = [*reference.KNOWN, *importlib.import_module("layers").NAMES * arguments.layers]
    if arguments.exported:
        listed = [name for name in listed if name not in importlib.import_module("known").NOT_EXPORTED
                  and not name.endswith(":traced")]
    names = arguments.only.split(",") if arguments.only else [*listed, *map(str, seeds)]
    for name in names:
        with tempfile.TemporaryDirectory() as folder:
            case = reference.Case(name, Path(folder), arguments.exported)
            findings, was_fast = check(connection, case, reference.RATE)
            counts.update(wrong=bool(findings), fast=was_fast, traced=case.form.startswith("traced"),
                          draws=case.draws, redrawn=case.redrawn, binary=case.binary, weighted=bool(case.weights),
                          decayed=bool(case.decay), ring=case.in_ring)
            if findings:
                print(f"module {name}, {case.form}:", *case.keys(), *findings,
                      f"repeat: {sys.executable} {sys.argv[0]} {arguments.program} --only {name} --keep kept"
                      + " --exported" * arguments.exported,
                      sep="\n  ", flush=True)
                if arguments.keep:
                    shutil.copytree(folder, arguments.keep / name, dirs_exist_ok=True)
    connection.send(None)
    print(f"{len(names)} modules, {counts['wrong']} with findings; {counts['traced']} traced, {counts['fast']} "
          f"on fast layers, {counts['draws']} with dropout, {counts['binary']} with one logit, {counts['weighted']} "
          f"with class weights, {counts['decayed']} with weight decay, {counts['ring']} in a ring; "
          f"{counts['redrawn']} others were unstable or untrainable")
    if not arguments.only and counts["fast"] < len(names) / 5:
        sys.exit("the fast layers have hardly been used")
    sys.exit(1 if counts["wrong"] else 0)


if __name__ == "__main__":
    main()
