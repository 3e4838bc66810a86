#!/usr/bin/python3
"""The oracle of learning: a method that is only named learns about as well as FedAvg, on clients of unequal size.

It draws a federation, and one or two methods of `gossamer list`. After as many examples as FedAvg, their run must be
within 5 points of it and warn of nothing. A pair may be refused. A miss counts if it repeats on three seeds.
"""
import argparse
import collections
import contextlib
import json
import subprocess
import sys
import tempfile
from pathlib import Path

import federations
import numpy as np

sys.path.append(str(Path(__file__).resolve().parents[1] / "combinations"))
from processes import LIMIT_S, Finding, Process, load, settle_environment, worker_pool  # noqa: E402

BOUND = 0.05
# The methods that trail by their nature: how far, and why.
TRAILING = {
    "codistillation": (0.9, "one peer's model is evaluated, and it has seen only that peer's examples"),
    "diloco": (0.25, "each worker's AdamW scales its steps by its own gradients, which suits workers with like data"),
    "fedsgd": (0.15, "it makes one step per epoch"),
    "easgd": (0.15, "among many skewed clients the pull is weak, so a deep network's models drift apart"),
    "eamsgd": (0.25, "likewise, and momentum carries them further"),
}
# What a run may truly say about such a method's outcome. The last three go on to the minimum of the training loss,
# where a network without a penalty has overfitted.
OUTCOMES = {"codistillation": ("has overfitted", "is at chance", "of guessing"),
            **dict.fromkeys(("conjugate_gradient", "feddyn", "lbfgs"), ("has overfitted",))}
# What FedAvg may truly say about a draw. With strong label skew, two sites' values of a feature may barely overlap.
OF_THE_DRAW = ("has overfitted", "may use different units")
# The settings whose methods are drawn, each as often as it stands here.
CHOOSERS = ["algorithm.name"] * 4 + ["sync.mode", "topology.name", "server.optimizer", "client.optimizer",
                                     "sync.correction", "compression.up", "compression.up"]
NEEDS_MPIRUN = "mpi_allreduce"
EPOCHS = 30  # the work, unless gossamer init has chosen it
SEEDS = (1, 2, 3)


class Refused(Exception):
    pass


class Discarded(Exception):
    pass


def draw_methods(rng, registries):
    methods = {}
    for chooser in rng.choice(CHOOSERS, rng.integers(1, 3)):
        default, names = registries[chooser]
        methods[chooser] = rng.choice([name for name in names if name not in (default, NEEDS_MPIRUN)])
    if "sync.correction" in methods:
        methods.setdefault("sync.mode", rng.choice(["async", "buffered"]))
    return methods


class Case:
    def __init__(self, shared, seed):
        self.become, registries, self.folder, arguments = shared
        rng = np.random.default_rng(seed)
        self.federation = federations.draw(rng)
        self.data = federations.write(rng, self.federation)
        self.methods = dict(arguments.name) or draw_methods(rng, registries)
        self.named = [word for key, name in self.methods.items() for word in ("--" + key, name)]
        self.words = []
        self.results = []

    def program(self, words):
        process = Process(self.become, words, "log")
        if process.poll(LIMIT_S) is None:
            process.kill()
        lines = process.errors().splitlines()
        if process.code == 2:
            raise Refused(lines[-1])
        if process.code != 0:
            raise Finding(f"exit code {process.code}: {lines[-1:]}")
        return [line for line in lines if "warning:" in line]

    def prepare(self):
        path, flags = self.data
        if self.federation.has_module:
            kind = "images" if self.federation.has_images else "rows"
            flags = [*flags, "--model.file", str(self.folder / f"{kind}{self.federation.classes}.pt")]
        else:
            flags = [*flags, "--model.name", "mlp", "--model.mlp.hidden", "32"]  # the default takes ten times as long
        self.words = ["--data.path", path, *flags]
        if self.federation.has_init:
            self.program(["init", path, *flags, "--out", "run.ini"])
            self.words = ["run.ini"]

    def simulate(self, named, seed, rounds):
        """Returns the rounds' metrics, the examples that they have trained on, and the warnings."""
        work = ["--run.rounds", str(rounds), "--run.eval_every", str(max(1, rounds // 20))] if rounds else []
        warnings = self.program(["simulate", *self.words, *named, *work, "--run.seed", str(seed), "--run.threads", "1",
                                 "--server.checkpoint_every", "0", "--run.out", "out", "--run.overwrite"])
        lines = [json.loads(line) for line in Path("out/metrics.jsonl").read_text().splitlines()]
        return lines, sum(line["samples"] for line in lines), warnings

    def train(self, named, seed, examples):
        """Returns the accuracies, examples and warnings of a run that trains on about so many examples."""
        lines, done, warnings = self.simulate(named, seed, 0 if self.federation.has_init else 3)
        # The work of init's file counts as it is, unless it is more than FedAvg's.
        is_enough = self.federation.has_init and (examples is None or done < 1.25 * examples)
        for _ in range(4):
            if is_enough:
                break
            rounds = max(1, min(round(len(lines) * examples / max(done, 1)), 100 * len(lines)))
            if rounds == len(lines):
                break
            lines, done, warnings = self.simulate(named, seed, rounds)
            is_enough = 0.8 * examples < done < 1.25 * examples or len(lines) < rounds
        return [line["test_accuracy"] for line in lines if line.get("test_accuracy") is not None], done, warnings

    def miss(self, seed):
        """Returns what is wrong with the run of this seed, if anything."""
        work = None if self.federation.has_init else EPOCHS * sum(self.federation.sizes)
        plain, examples, warnings = self.train([], seed, work)
        if any(text in line for line in warnings for text in OF_THE_DRAW):
            raise Discarded
        if warnings:
            return "FedAvg: " + warnings[0]
        last = plain[-max(2, len(plain) // 4):]
        if min(last) < 1 / self.federation.classes + 0.2 or max(last) - min(last) > 0.03:
            raise Discarded
        named, done, warnings = self.train(self.named, seed, examples)
        self.results.append(f"{named[-1]:.1%} after {done} examples, FedAvg {plain[-1]:.1%} after {examples}")
        allowed = [text for name in self.methods.values() for text in OUTCOMES.get(name, ())]
        warnings = [line for line in warnings if not any(text in line for text in allowed)]
        bound = max(TRAILING.get(name, (BOUND,))[0] for name in self.methods.values())
        return warnings[0] if warnings else "trails" if named[-1] < plain[-1] - bound else None

    def judge(self):
        self.prepare()
        try:
            for seed in SEEDS:
                if not (miss := self.miss(seed)):
                    return "learned"
        except Discarded:
            return "discarded"
        except Refused as refusal:
            if len(self.methods) > 1 and any(name in str(refusal) for name in self.methods.values()):
                return "refused"
            miss = refusal
        raise Finding(miss)


def judge(seed):
    folder = SHARED[2] / str(seed)
    folder.mkdir()
    with contextlib.chdir(folder):
        case = Case(SHARED, seed)
        try:
            verdict = detail = case.judge()
        except (Finding, Refused) as finding:
            verdict, detail = "findings", f"FINDING: {finding}"
    return verdict, f"seed {seed}: {' '.join(case.named)}; {case.federation}; " + "; ".join([*case.results, detail])


def read_registries(become, folder):
    with open(folder / "list.json", "w") as output:
        Process(become, ["list", "--json"], folder / "list.log", output.fileno()).poll(LIMIT_S)
    listed = json.loads((folder / "list.json").read_text())
    return {spec["key"]: (spec["default"], spec["choices"]) for spec in listed["keys"]}


def main():
    global SHARED
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda path: Path(path).resolve())
    parser.add_argument("seeds", help="such as 7 or 1-100")
    parser.add_argument("--name", action="append", default=[], type=lambda text: text.split("="), metavar="KEY=NAME",
                        help="a method in place of the drawn ones")
    parser.add_argument("--keep", type=lambda path: Path(path).resolve(), help="a new folder for all files")
    parser.add_argument("-v", "--verbose", action="store_true", help="print each seed's result")
    arguments = parser.parse_args()
    settle_environment(arguments.program)
    first, _, last = arguments.seeds.partition("-")
    counts = collections.Counter(findings=0)
    with tempfile.TemporaryDirectory() as scratch:
        folder = arguments.keep or Path(scratch)
        folder.mkdir(exist_ok=True)
        subprocess.run([sys.executable, "-B", Path(__file__).with_name("modules.py"), folder], check=True)
        become = load(arguments.program)
        SHARED = become, read_registries(become, folder), folder, arguments
        with worker_pool(2) as pool:
            for verdict, line in pool.imap(judge, range(int(first), int(last or first) + 1)):
                counts[verdict] += 1
                if verdict == "findings" or arguments.verbose:
                    print(line, flush=True)
    print(", ".join(f"{count} {verdict}" for verdict, count in counts.items()))
    return 1 if counts["findings"] or not counts["learned"] else 0


if __name__ == "__main__":
    sys.exit(main())
