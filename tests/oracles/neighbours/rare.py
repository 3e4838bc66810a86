"""A probe that gives only the settings that privacy needs, on files of which one has something rare in one example."""
import contextlib
import dataclasses
import random
import re
import stat
import zipfile
from pathlib import Path

import pairs
from drawing import as_words
from inputs import write
from probes import SIDES, Probe, Refused, check_modes
from processes import Finding
from releases import OWNER_ONLY, differences, releases_of, summary_of

# What is rare, and the form of the files. A value is rare by its size, and shows in means and scales.
PLANTS = (("class", "sites"), ("class", "npy"), ("category", "csv"), ("class", "pictures"), ("value", "csv"),
          ("character", "play"), ("colour", "pictures"), ("category", "sites"), ("class", "csv"), ("value", "npy"),
          ("class", "leaf"))
STARTS = ("flags", "init", "earlier run")
MEASURING = ({"data.missing": "mean"}, {"data.standardize": "shared"}, {"data.standardize": "true"})
NO_EXCUSES = {"classes", "categories", "channels", "picture_size", "fill", "vocabulary", "row_count"}
NAMES = ("data.classes", "data.columns", "data.pictures.channels", "data.pictures.size")
RARE_CHARACTER = "~"


class RareDraw:
    """The sides have equally many examples, since that number is public."""

    def __init__(self, schema, seed):
        self.rng = rng = random.Random(f"{seed} rare")
        self.rare, form = PLANTS[seed % len(PLANTS)]
        self.start = rng.choice(STARTS[1:] if self.rare == "value" else STARTS)
        is_table = form in ("csv", "sites")
        self.files = pairs.Files(form, has_test=rng.random() < 0.5, has_owners=form in ("sites", "leaf"),
                                 has_category=self.rare == "category" or (is_table and rng.random() < 0.3),
                                 has_names=form == "pictures" or (is_table and rng.random() < 0.7))
        self.keys = {"privacy.mechanism": "gaussian", "privacy.clip_norm": 2e-5, "privacy.noise_multiplier": 1e4,
                     "privacy.placement": rng.choice(schema.values("privacy.placement"))}
        if self.keys["privacy.placement"] == "distributed":
            self.keys["privacy.secure_aggregation"] = "bonawitz"
        self.plain = {"data.dataset": pairs.DATASET.get(form, "shakespeare"), "data.path": "data"}
        self.small = {"run.rounds": 2, "run.threads": 1, "cohort.fraction": 1}
        if form == "play":
            self.small.update({"model.name": "char_lstm", "data.shakespeare.window": 8, "run.rounds": 1,
                               "client.batch_size": 2, "client.local_steps": 1})
            self.keys["privacy.noise_multiplier"] = 100  # more is refused for a model of this size
        else:
            self.small["model.name"] = "logistic"
            self.small.update({} if self.files.has_owners else {"data.clients": 4})
        if self.rare == "value":
            self.small.update(rng.choice(MEASURING))
        if rng.random() < 0.3:
            self.small["run.tensorboard"] = "true"
        if form != "play" and self.keys["privacy.placement"] == "example" and rng.random() < 0.5:
            self.small.update({"model.name": "mlp", "model.mlp.hidden": 5, "model.personal": "fc2"})  # client files
        self.draw_examples()

    def draw_examples(self):
        rng = self.rng
        if self.rare == "character":
            self.first = "".join(f"ROLE {turn % 4}:\n{' '.join(rng.choices(['up', 'down', 'left'], k=9))}\n\n"
                                 for turn in range(12))
            self.second = self.first.replace("u", RARE_CHARACTER, 1)
            return
        self.first, self.test = pairs.ordinary_rows(rng, 96), pairs.ordinary_rows(rng, 30)
        self.second, at = list(self.first), rng.randrange(len(self.first))
        change = {"class": {"label": pairs.CLASSES}, "category": {"category": pairs.PLANTED_WORD},
                  "value": {"values": pairs.PLANTED}, "colour": {"has_colour": True}}[self.rare]
        self.second[at] = dataclasses.replace(self.first[at], **change)
        if self.small.get("data.missing"):
            for rows in (self.first, self.second):
                rows[at - 1] = dataclasses.replace(rows[at - 1], values=(float("nan"), *rows[at - 1].values[1:]))

    def write(self, side):
        if self.rare == "character":
            write(Path("data/input.txt"), getattr(self, side))
        else:
            self.files.write(Path("data"), getattr(self, side), self.test)

    def public(self):
        """What a user knows without the rows, and the remedies for settings that a private run refuses."""
        classes = range(pairs.CLASSES + (self.rare == "class"))
        names = ",".join(map(self.files.class_name, classes)) if self.files.has_names else len(classes)
        columns = ",".join(self.files.columns() + ["kind=low|high"] * self.files.has_category)
        return {"data.classes": names, "data.columns": columns, "data.pictures.channels": 1,
                "data.pictures.size": pairs.SIDE, "data.fill": 0,
                "data.standardize": "false", "data.shared_scale": "", "data.split": "content",
                "server.evaluate": "never", "server.weighting": "uniform", "privacy.sampling_rate": 0.5,
                "client.batch_size": 2, "run.metric": "accuracy"}

    def follow(self, refusal):
        """Gives the names that the refusal asks for, or else its first remedy. Returns whether a setting is new."""
        public = self.public()
        named = [key for key in re.findall(r"[a-z]+\.[a-z_.]*[a-z]", refusal) if key in public and key not in self.keys]
        self.keys.update({key: public[key] for key in [key for key in named if key in NAMES] or named[:1]})
        return bool(named)


def is_given_out(file):
    """Returns whether the file is meant for others than the operator, and they can read it."""
    return not OWNER_ONLY.match(file.name) and (not file.exists() or file.stat().st_mode & stat.S_IROTH)


def contents_of(file):
    if file.suffix != ".pt":
        return file.read_bytes()
    with zipfile.ZipFile(file) as model:
        return b"".join(map(model.read, model.namelist()))


class Rare(Probe):
    """A run is refused until its names are public, and then gives out the same files with and without the rare thing.

    It begins with flags alone, with a file of plain `gossamer init`, or with the config.ini of a run without privacy.
    """
    NOISE_SEEDS = (1, 2, 3)

    def make_draw(self, schema, seed, module):
        return RareDraw(schema, seed)

    def describe(self):
        return f"a rare {self.draw.rare} after {self.draw.start}, {self.draw.files}"

    def prepare(self, side):
        """Returns the words that describe the run, apart from its privacy."""
        draw = self.draw
        draw.write(side)
        if draw.start == "init":
            self.run_to_end(["init", "data", "--out", "plain.ini", *as_words(draw.small)], "init.log")
            return ["plain.ini"]
        words = as_words({**draw.plain, **draw.small})
        if draw.start == "flags":
            return words
        self.run_to_end(["simulate", *words, "--run.out", "plain"], "plain.log")
        return ["plain/config.ini"]

    def refusal_of(self, words, noise):
        """Runs in the folder `noise`. Returns the refusal, or an empty text."""
        out = str(noise)
        try:
            self.run_to_end(["simulate", *words, *as_words(self.keys), "--privacy.insecure_seed", out,
                             "--run.out", out], f"{out}.log")
        except Refused as refusal:
            if any(name in str(refusal) for name in NAMES) and (refusal.code != 2 or Path(out).exists()):
                raise Finding(f"a refusal has the exit code {refusal.code}, or leaves a folder: {refusal}")
            return str(refusal)
        return ""

    def run_pair(self, words, noise):
        while True:
            refusals = []
            for side in SIDES:
                with contextlib.chdir(side):
                    refusals.append(self.refusal_of(words[side], noise))
            if not any(refusals):
                return [Path(side, str(noise)) for side in SIDES]
            refusal = max(refusals)
            asks_for_names = any(name in refusal for name in NAMES)
            if asks_for_names and not all(refusals):
                raise Finding(f"only one of the neighbours is refused: {refusal}")
            if not self.draw.follow(refusal):
                raise Finding(f"refused in spite of public names: {refusal}") if asks_for_names else Refused(refusal)

    def export(self, out):
        """Returns the size of the model as an ONNX file, or 0 if the model or the build has no export."""
        with contextlib.suppress(Refused):
            self.run_to_end(["export", str(out / "model.safetensors"), "--out", f"{out}.onnx"], f"{out}.onnx.log")
            return Path(f"{out}.onnx").stat().st_size
        return 0

    def search(self, out):
        if pairs.PLANTED_WORD in str(self.keys.get("data.classes")):
            return  # a public name, which the other side has too
        files = [file for file in [*sorted(out.rglob("*")), *out.parent.glob(f"{out.name}.onnx")]
                 if file.is_file() and is_given_out(file)]
        if telling := [file.name for file in files if pairs.PLANTED_WORD.encode() in contents_of(file)]:
            raise Finding(f"the text {pairs.PLANTED_WORD} is in {', '.join(telling)}")

    def compare(self, words):
        """Returns a folder of the second side."""
        lasting = None
        for noise in self.NOISE_SEEDS:
            first, second = self.run_pair(words, noise)
            differing = {name for name in differences(first, second) if is_given_out(second / name.split()[0])}
            if lasting is None:
                differing |= {"the export"} if self.export(first) != self.export(second) else set()
                self.search(second)
            lasting = differing if lasting is None else lasting & (differing | {"the export"})
            if not lasting:
                return second
        values = [releases_of(out) for out in (first, second)]
        shown = [name + "".join(f" [{str(own.get(name))[:100]}]" for own in values if name in own)
                 for name in sorted(lasting, key=lambda name: (not name.startswith("model.s"), "floats" in name, name))]
        raise Finding(f"one example changes {len(lasting)} values that are given out: {', '.join(shown[:2])}")

    def check(self):
        words = {}
        for side in SIDES:
            Path(side).mkdir()
            with contextlib.chdir(side):
                words[side] = self.prepare(side)
        out = self.compare(words)
        limits = set(summary_of(out).get("not_covered") or ())
        if listed := limits & (NO_EXCUSES | {"test_rows"}):
            raise Finding(f"not_covered has {', '.join(sorted(listed))}")
        check_modes(out)
        return "same with public names" if self.keys.keys() & set(NAMES) else "same"
