#!/usr/bin/python3
"""The oracle of reused settings: a run's config.ini with flags is the run's first command with those flags.

It draws settings A and flags B. The config.ini of A with B, or edited to B's values, resolves as A with B does, or
both are refused. The config.ini alone, and the short text of --dry-run, resolve as A does.
"""
import argparse
import collections
import json
import os
import re
import sys
from pathlib import Path

from drawing import NOT_DRAWN, SMALL, Draw, Schema, as_words
from inputs import scratch_with_inputs
from processes import LIMIT_S, Finding, Process, load, settle_environment, worker_pool
from ways import REFUSALS, Plan, error_of

# Settings that rules choose are left open, unlike in the oracle of combinations.
OPEN = ("client.lr", "cohort.fraction", "compression.min_size", "run.rounds", "server.checkpoint_every", "sync.buffer")
INIT_DATA = (["whole.csv"], ["gaps"], ["sites", "--data.client_column", "site"], ["mnist"], ["npy"], ["pictures"])
EPSILON = {"privacy.mechanism": "gaussian", "privacy.clip_norm": 1, "privacy.target_epsilon": 4}
PUBLIC_TABLE = {"data.classes": 3, "data.columns": "a,b,c,d,e,f,kind=high|low", "data.standardize": "false",
                "data.missing": "drop"}
# The usual next steps. Any other setting is drawn as often as all of them.
STEPS = ({"run.rounds": 40}, {"run.rounds": 3}, {"run.seed": 5}, {"data.clients": 3}, {"privacy.target_epsilon": 9},
         {"server.optimizer": "adam"}, {"client.optimizer": "adam"}, {"compression.up": "int8"},
         {"compression.up": "dgc"}, {"compression.up": "none"}, {"sync.mode": "async"}, {"sync.mode": "buffered"},
         {"topology.name": "ring"}, {"topology.name": "parameter_server"}, {"algorithm.name": "sync_sgd"},
         {"algorithm.name": "fedavg"}, {"data.path": "{inputs}/whole.csv"}, {"client.batch_size": 3},
         {**EPSILON, "privacy.placement": "client"}, {**EPSILON, "privacy.placement": "example", **PUBLIC_TABLE})
# A run finds these, and gives no reason.
FOUND = re.compile(r".*checksum$|data\.measured_fill|privacy\.not_covered|model\.arrays")
MOST_LINES = 60


class Case:
    def __init__(self, become, schema, seed, folder):
        self.become, self.schema, self.inputs = become, schema, folder / "inputs"
        self.draw = Draw(schema, seed, self.inputs)
        self.counts = collections.Counter()
        self.shown = ""

    def program(self, words):
        """Returns the output, or None and the refusal."""
        with open("output", "w") as output:
            process = Process(self.become, words, "log", output.fileno())
        if process.poll(LIMIT_S) is None:
            process.kill()
            raise Finding("hangs")
        refusal = error_of(process)
        if process.code not in (0, *REFUSALS):
            raise Finding(f"exit code {process.code}: {refusal}")
        return (None if process.code else Path("output").read_text()), refusal

    def dry_run(self, words):
        return self.program(["simulate", *words, "--dry-run", "-v"])

    def first_command(self):
        """Returns a command that is accepted, and the text of its config.ini."""
        start = []
        if self.draw.rng("init").random() < 0.3:
            place, *flags = self.draw.pick("init", INIT_DATA)
            if self.program(["init", f"{self.inputs}/{place}", *flags, "--out", "init.ini", "--overwrite"])[0] is None:
                raise Finding(f"init refuses {place}")
            start = ["init.ini"]
        for _ in range(self.draw.most_refusals):
            keys = {key: value for key, value in self.draw.all_keys().items()
                    if key in self.draw.keys or key not in OPEN}
            if start:
                keys = {key: value for key, value in keys.items() if key not in SMALL or key in self.draw.keys}
                keys = {key: value for key, value in keys.items() if not key.startswith(("data.", "model."))}
            elif self.draw.rng("target").random() < 0.5 and keys.get("privacy.mechanism", "none") != "none":
                keys = {"privacy.target_epsilon": 30, **keys}
                keys.pop("privacy.noise_multiplier", None)
            # A flag may replace a method whose settings a file has, but not one whose settings are flags too.
            Path("a.ini").write_text("".join(f"{key} = {value}\n" for key, value in keys.items()))
            words = [*start, *as_words(keys)] if start else ["a.ini"]
            text, refusal = self.dry_run(words)
            if text:
                self.counts["from init"] += bool(start)
                return words, keys, text
            self.draw.follow(refusal)
        return None, None, None

    def flags(self, number, first):
        rng = self.draw.rng(f"flags {number}")
        if rng.random() < 0.5:
            return {key: str(value).format(inputs=self.inputs) for key, value in rng.choice(STEPS).items()}
        keys = [key for key in self.schema.keys if not NOT_DRAWN.match(key) and self.schema.applies(key, first)]
        chosen = rng.sample(keys, rng.choice([1, 1, 2])) + rng.sample(self.schema.choosers, rng.choice([0, 1]))
        return {key: rng.choice(self.schema.values(key)).format(inputs=self.inputs) for key in chosen}

    def compare(self, what, found, expected):
        if not found[0] and not expected[0]:
            self.counts["both refused"] += 1
            return
        if not found[0] or not expected[0]:
            raise Finding(f"{what}: {found[1] or 'accepted'}; the first command: {expected[1] or 'accepted'}")
        ours, theirs = Plan.parse(found[0]).keys, Plan.parse(expected[0]).keys
        if differences := [f"{key} = {ours.get(key)}, not {theirs.get(key)}" for key in sorted({*ours, *theirs})
                           if ours.get(key) != theirs.get(key)]:
            raise Finding(f"{what}: {'; '.join(differences)}")
        self.counts["equal"] += 1
        self.counts["private"] += ours["privacy.mechanism"] != "none"

    def check_short_text(self, words, text):
        short = self.program(["simulate", *words, "--dry-run"])[0]
        settings = short.partition("# a round")[0]
        if len(settings.splitlines()) > MOST_LINES:
            raise Finding(f"--dry-run has {len(settings.splitlines())} lines of settings")
        named = {*Plan.parse(short).keys, *re.findall(r"^# \w+ +(\S+) = .*  # \w", short, re.M)}
        if silent := [key for key, value in Plan.parse(text).keys.items()
                      if value != self.schema.keys[key]["default"] and key not in named and not FOUND.match(key)]:
            raise Finding(f"--dry-run gives no reason for {', '.join(silent)}")
        Path("short.ini").write_text(short)
        self.compare("the text of --dry-run", self.dry_run(["short.ini"]), (text, ""))

    def check_edit(self, text, flags, expected):
        """An edit counts as a flag, except that it drops no method's settings, and is not known to be public."""
        stored = Plan.parse(text).keys
        if len(flags) > 1 or not expected[0] or Plan.parse(expected[0]).keys["privacy.mechanism"] != "none":
            return
        (key, value), = flags.items()
        if stored.get(key, value) == value or any(key in spec["choosers"] for spec in self.schema.keys.values()):
            return
        section, name = map(re.escape, key.split(".", 1))
        Path("edited.ini").write_text(re.sub(rf"(?ms)(^\[{section}\]$.*?^{name} =)[^\n]*", rf"\1 {value}", text, 1))
        self.compare(f"edited to {key} = {value}", self.dry_run(["edited.ini"]), expected)

    def run(self, only_flags):
        words, keys, text = self.first_command()
        if not words:
            return
        self.shown = " ".join([*(word for word in words[:1] if word == "init.ini"), *as_words(keys)])
        Path("config.ini").write_text(text)
        self.compare("alone", self.dry_run(["config.ini"]), (text, ""))
        for number in range(3):
            flags = self.flags(number, Plan.parse(text).keys)
            is_typed = words != ["a.ini"]
            if is_typed and any(chooser in flags and chooser not in keys
                                for key in keys for chooser in self.schema.keys[key]["choosers"]):
                continue
            expected = self.dry_run([*words, *as_words(flags)])
            self.compare("with " + " ".join(as_words(flags)), self.dry_run(["config.ini", *as_words(flags)]), expected)
            if not only_flags:
                self.check_edit(text, flags, expected)
        if not only_flags:
            self.check_short_text(words, text)


def judge(seed):
    become, schema, folder, only_flags = SHARED
    work = folder / f"seed-{seed}"
    work.mkdir(exist_ok=True)
    os.chdir(work)
    case = Case(become, schema, seed, folder)
    try:
        case.run(only_flags)
    except Finding as finding:
        return case.counts, f"seed {seed}: {finding}\n  A: {case.shown}"
    return case.counts, ""


def main():
    global SHARED
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda path: Path(path).resolve())
    parser.add_argument("seeds", help="such as 7 or 1-100")
    parser.add_argument("--keep", type=lambda path: Path(path).resolve(), help="a folder for the files of all seeds")
    parser.add_argument("--only-flags", action="store_true", help="no edits, and no check of the short --dry-run")
    arguments = parser.parse_args()
    settle_environment(arguments.program)
    first, _, last = arguments.seeds.partition("-")
    become = load(arguments.program)
    counts, findings = collections.Counter(), 0
    with scratch_with_inputs(arguments.keep) as folder:
        with open(folder / "list.json", "w") as output:
            Process(become, ["list", "--json"], folder / "list.log", output.fileno()).poll(LIMIT_S)
        SHARED = become, Schema(json.loads((folder / "list.json").read_text())), folder, arguments.only_flags
        with worker_pool(2) as pool:
            for own, finding in pool.imap(judge, range(int(first), int(last or first) + 1)):
                counts.update(own)
                if finding:
                    findings += 1
                    print(finding, flush=True)
    print(f"{findings} findings; " + ", ".join(f"{count} {what}" for what, count in sorted(counts.items())))
    return 1 if findings or not counts["equal"] else 0


if __name__ == "__main__":
    sys.exit(main())
