"""A random private configuration from the program's schema, and a pair of neighbouring files for it."""
import random
import re

import pairs
from drawing import NOT_DRAWN

# Keys that describe the files, or that the probes set.
SETTLED = re.compile(r"data\.(dataset|classes|columns|label|drop|client_column|categorical|features|target|fill|digits|"
                     r"emnist|shakespeare|shared_scale)|model\.(file|initial)|devices\.trace|run\.seed|privacy\.("
                     r"mechanism|placement|clip_norm|noise_multiplier|target_epsilon|not_covered|total_weight|"
                     r"secure_aggregation)$")
NOISY_SUMS = ("central", "distributed")
STATES = ({"client.optimizer_state": "keep", "client.momentum": 0.5}, {"compression.up": "top_k"},
          {"algorithm.name": "easgd"}, {"model.personal": "fc1"})


class PairDraw:
    """`keys` and `files`, and the rows `first` and `second`, which are `steps` neighbours apart."""

    def __init__(self, schema, seed, module, placements=None, forms=pairs.FORMS):
        self.schema = schema
        self.has_any_topology = False
        self.rng = rng = random.Random(seed)
        self.placement = rng.choice(placements or schema.values("privacy.placement"))
        form = rng.choice(forms)
        self.files = pairs.Files(form, has_test=rng.random() < 0.5,
                                 has_owners=form in ("sites", "leaf") or (form != "pictures" and rng.random() < 0.6))
        self.keys = {"run.seed": rng.randrange(1000), "run.threads": 1, "data.dataset": pairs.DATASET[form],
                     "privacy.placement": self.placement, "model.name": "mlp", "model.mlp.hidden": 5,
                     "compression.min_size": 8, "cohort.fraction": rng.choice([1, 1, 0.5, 0.25])}
        # The first mechanism suits every placement.
        mechanisms = schema.values("privacy.mechanism")
        self.keys["privacy.mechanism"] = rng.choice(mechanisms[:1] * 2 + mechanisms * (self.placement != "example"))
        self.describe_files()
        if self.placement == "distributed" or (self.placement != "central" and rng.random() < 0.2):
            self.sum_securely()
        # The module fails on the planted row, which must not be among the test examples then.
        if self.files.has_test and not self.files.has_category and rng.random() < 0.3:
            del self.keys["model.name"], self.keys["model.mlp.hidden"]
            self.keys["model.file"] = module
        elif rng.random() < 0.4:
            del self.keys["model.mlp.hidden"]
            self.keys["model.name"] = "logistic"
        # This teacher would carry one example of a batch into the others.
        if not self.files.has_category and random.Random(f"{seed} taught").random() < 0.2:
            self.keys.update({"distillation.teacher": module + ".mixing", "distillation.public": "teacher"})
        # A mask that follows from the initial model leaves the step linear.
        if (pruned := random.Random(f"{seed} pruned")).random() < 0.2 and self.placement != "distributed":
            fits = {"filters": "model.mlp.hidden" in self.keys,
                    "structured_updates": "privacy.secure_aggregation" not in self.keys}
            self.keys["pruning.method"] = pruned.choice(
                [method for method in schema.values("pruning.method") if fits.get(method, True)])
            if self.keys["pruning.method"] != "structured_updates":
                self.keys["pruning.end_round"] = 0
        if "turns" in schema.values("cohort.sampler") and random.Random(f"{seed} turns").random() < 0.25:
            self.keys["cohort.sampler"] = "turns"
        if form == "pictures" and random.Random(f"{seed} scaler").random() < 0.5:
            self.keys.update({"data.pictures.size": 5, "data.pictures.scaler": "fast"})
            self.keys["client.random_resized_crop"] = random.Random(f"{seed} crops").choice([0, 0.3])
        if random.Random(f"{seed} micro-batches").random() < 0.2:
            self.keys["client.micro_batch_size"] = 3
        if form in ("images", "pictures") and rng.random() < 0.5:
            self.keys.update(rng.choice([{"client.random_crop": 1}, {"client.random_flip": "true"}]))

    def describe_files(self):
        rng, files, keys = self.rng, self.files, self.keys
        is_table = keys["data.dataset"] == "csv"
        files.has_names = files.form == "pictures" or (is_table and rng.random() < 0.5)
        files.has_category = is_table and rng.random() < 0.3
        keys["data.classes"] = "ant,bee,cat" if files.has_names else pairs.CLASSES
        if files.form == "pictures":
            keys["data.pictures.channels"] = 1
        if files.has_category:
            keys["data.columns"] = ",".join(files.columns() + ["kind=low|high"])
        if files.form == "csv" and files.has_owners:
            keys["data.client_column"] = "person"
        self.natural = files.has_owners and rng.random() < 0.7
        if not self.natural:
            partitions = self.schema.values("data.partition") + [self.schema.keys["data.partition"]["default"]]
            keys["data.partition"] = rng.choice([name for name in partitions if name != "natural"])
            keys["data.clients"] = rng.choice([1, 4, 4, 6])

    def sum_securely(self):
        self.keys.update({"privacy.secure_aggregation": self.rng.choice(["bonawitz", "bonawitz", "two_servers"]),
                          "cohort.fraction": 1})
        if self.placement == "distributed":
            self.keys["privacy.mechanism"] = "gaussian"
        if self.keys.get("data.clients") == 1:
            self.keys["data.clients"] = 5

    def add_state(self):
        self.keys.update(self.rng.choice(STATES))

    def add_stragglers_among_peers(self, rng):
        """Absent peers are late whatever their data."""
        topology = rng.choice(["ring", "gossip"])
        paces = [("sync.mode", "ssp"), ("sync.backup_workers", 1)]
        if topology == "gossip":  # in lockstep it names no limit, so its times must not matter
            paces += [("sync.mode", "async"), ("sync.mode", "bsp")]
        self.keys.update([rng.choice(paces)])
        self.keys.update({"topology.name": topology, "cohort.fraction": 1, "devices.availability": 0.7,
                          "compression.up": rng.choice(["none", "one_bit", "terngrad", "dgc"])})

    def add_features(self, sections, fixed):
        """One to three methods or keys of these sections. `fixed` keys keep their values."""
        schema, rng = self.schema, self.rng
        self.has_any_topology = re.match(sections, "topology.name")
        free = [key for key in schema.keys if re.match(sections, key) and key not in fixed and key != "data.partition"
                and key != "data.clients" and not SETTLED.match(key) and not NOT_DRAWN.match(key)]
        choosers = [key for key in free if key in schema.choosers]
        for _ in range(rng.randint(1, 3)):
            if rng.random() < 0.6:
                key = rng.choices(choosers, [len(schema.values(key)) for key in choosers])[0]
            else:
                key = rng.choice([key for key in free if schema.applies(key, self.keys)])
            self.keys[key] = rng.choice(schema.values(key))
        self.keys.update(fixed)
        self.keys = {key: value for key, value in self.keys.items() if schema.applies(key, self.keys)}

    def follow(self, refusal):
        """Gives up the partial cohort or the turns, or takes an advised method. Returns whether a key has changed."""
        before = dict(self.keys)
        if refusal.startswith("gossamer: cohort.fraction = "):
            self.keys["cohort.fraction"] = 1
        elif "cohort.sampler = turns" in refusal:
            del self.keys["cohort.sampler"]
        elif advice := re.search(r"not linear.* one of none, (.*), or fewer", refusal):
            self.keys["compression.up"] = self.rng.choice(advice[1].split(", "))
        elif self.has_any_topology and (advice := re.search(r"use topology\.name = (\w+)", refusal)):
            self.keys.setdefault("topology.name", advice[1])
        return self.keys != before

    def draw_rows(self, may_add_client, equally_many=False):
        """`equally_many`: a planted row replaces another, for settings that follow from the public number of rows."""
        rng = self.rng
        self.first, self.test = pairs.ordinary_rows(rng, 173), pairs.ordinary_rows(rng, 30)
        owner, kept, count = 2 * rng.randrange(pairs.OWNERS), self.first, 1
        self.steps = 1
        if self.placement != "example" and self.natural:
            count = 17
            if self.placement in NOISY_SUMS and may_add_client:
                owner += 1
            else:
                kept = [row for row in self.first if row.owner != owner]
        elif equally_many:
            kept, self.steps = self.first[1:], 2
        if self.placement in NOISY_SUMS and owner % 2 == 0:
            self.steps = 2  # a changed client: one is removed, and one added
        self.second = pairs.with_rows(rng, kept, pairs.planted_rows(count, owner))
