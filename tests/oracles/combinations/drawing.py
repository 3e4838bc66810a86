"""Random configurations from the program's own schema (gossamer list --json)."""
import random
import re
from pathlib import Path

# Keys that the oracle sets itself, or that name devices, addresses and secrets.
NOT_DRAWN = re.compile(r"run\.(out|name|resume|overwrite|seeds|rounds|device|timestamps)$|security\.|"
                       r"run\.(replaced_compressor|overridden_lines)$|distillation\.teacher|devices\.emulated$|"
                       r"client\.(id|processes|standby|state_dir)$|server\.(id|end_clients|strategy)$|"
                       r"data\.(path|own|first_clients)$|site\.|"
                       r"model\.(file_checksum|frozen_checksum|out)$|privacy\.(insecure_seed|not_covered|signed)$|"
                       r"topology\.min_peers$|.*(listen|connect|second|timeout_s)$")
SUM_KEYS = re.compile(r"privacy\.(secure_aggregation|(least_)?colluding|lost|least_cohort|sum_bits)$")

# A run of a few hundredths of a second. These keys give way to features, and to refusals that name them.
SMALL = {"run.rounds": 6, "run.threads": 1, "server.checkpoint_every": 2, "data.clients": 4, "cohort.fraction": 1,
         "data.digits.samples_per_client": 12, "data.digits.test_samples": 24, "model.name": "mlp",
         "model.mlp.hidden": 6, "client.batch_size": 4, "client.lr": 0.02, "compression.min_size": 16,
         "sync.buffer": 2, "server.krum.bad_clients": 0,
         "server.multi_krum.bad_clients": 0, "algorithm.codistillation.burn_in_rounds": 1, "topology.degree": 2}

# The schema knows no values for free text. Keys that are not listed get ANY_TEXT.
TEXTS = {"topology.tree.fanout": ["1", "3", "2,2", "1,2"], "topology.tree.sync": ["ssp", "async", "buffered"],
         "topology.graph": ["torus", "exponential", "random_regular", "complete"], "model.mlp.hidden": ["5,4", "17"],
         "model.personal": ["fc2", "fc1", "norm"], "compression.skip": ["fc1", "fc2"], "data.drop": ["a"],
         "data.classes": ["10", "3"], "data.columns": ["c,a,b"], "data.label": ["label", "kind"],
         "client.class_weights": ["balanced", "1,2,0.5", "1,2,3,4,5,4,3,2,1,0.5"],
         "data.merge_classes": ["x=0+2,y=1", "2,1,0"], "data.test_path": ["{inputs}/csv/test.csv"],
         "data.partition_file": ["{inputs}/lists.json", "{inputs}/parts.json"], "data.offsets": ["a=3", "b=1,c=-2"],
         "pipeline.cuts": ["fc1", "fc2", "fc1,fc2"],
         "data.checksum": ["new"], "pruning.skip": ["fc1", "fc2"],
         "compression.qsgd.schedule": ["1:8,3:4,5:2", "2:2,4:8"],
         "split.cut": ["fc1", "auto"], "run.reduce": ["client:sum", "client:max"],
         "run.metric": ["mean_site_auc", "loss", "auc",
                        "average_precision", "balanced_accuracy", "f1", "r2", "rmse", "mae", "iou",
                        "top5_accuracy"],
         "devices.trace": ["{inputs}/devices.csv", "{inputs}/batteries.csv"]}
MANY_PEERS_SHARE = 0.2  # of the runs with peers
ANY_TEXT = ["1", "2", "0.5", "a"]
ROW_SETS = ("csv", "npy", "leaf")
EXPORTED = Path(__file__).resolve().parents[2] / "integration" / "exported" / "2.9"


def as_words(keys):
    return [word for key, value in keys.items() for word in ("--" + key, str(value))]


class Schema:
    def __init__(self, listed, known=None):
        """`known`: the keys of an older program, if `listed` is a newer one's."""
        self.keys = {spec["key"]: spec for spec in listed["keys"] if known is None or spec["key"] in known}
        self.choosers = [registry["chooser"] for registry in listed["registries"] if registry["chooser"] in self.keys]
        self.features = {feature["name"]: feature for feature in listed.get("features", [])}

    def accepted(self, feature, key):
        """Returns the values of a setting that the table allows with a feature."""
        return next(rule["accepted"] for rule in self.features[feature]["requirements"] if rule["key"] == key)

    def applies(self, key, keys):
        spec = self.keys.get(key)
        return spec and (not spec["choosers"] or any(
            keys.get(chooser, self.keys[chooser]["default"]) == spec["method"] for chooser in spec["choosers"]))

    def values(self, key):
        """Values other than the default that make a difference in a small run."""
        spec = self.keys[key]
        if spec["kind"] == "flag":
            values = ["true", "false", *spec["choices"]]
        elif spec["choices"] or spec["kind"] == "text":
            values = spec["choices"] or TEXTS.get(key, ANY_TEXT)
        else:
            default = float(spec["default"])
            low = spec["minimum"] if spec["minimum"] is not None else -1
            high = spec["maximum"] if spec["maximum"] is not None else float("inf")
            if spec["kind"] == "integer":
                numbers = [0, 1, 2, 3, 5, int(low), int(low) + 1]
            else:
                numbers = [0, 0.25, 0.5, 1, 2] + [default / 2, default * 2] * (0 < default < 1e6)
            values = [f"{number:g}" for number in sorted(set(numbers)) if number != default and number <= high
                      and (number > low if spec["minimum_excluded"] else number >= low)]
        return [value for value in values if value != spec["default"]] or [spec["default"]]


class Draw:
    """The features of one seed. Each choice has a stream of its own, so a new key leaves most seeds as they are."""
    refusal = None  # any is right
    most_refusals = 40
    kept = None  # a feature that is never replaced

    def __init__(self, schema, seed, inputs):
        self.schema, self.seed, self.inputs = schema, seed, inputs
        # A third of the weight each: features that meet many others, the registries, and all other keys.
        named = [self.table, self.module, self.partial_cohort, self.tree, self.peers, self.shards, self.client_state,
                 self.taught, self.eight_bits, self.pruned, self.pipelined, self.split, self.private, self.secure]
        plain = [key for key in schema.keys if not NOT_DRAWN.match(key) and key not in schema.choosers
                 and key != "model.file"]
        features = [(self.rng(feature.__name__).expovariate(1 / len(named)), feature.__name__) for feature in named]
        for keys in (schema.choosers, plain):
            shares = [len(schema.values(key)) + 2 if keys is schema.choosers else 1 for key in keys]
            features += [(self.rng(key).expovariate(share / sum(shares)), key) for key, share in zip(keys, shares)]
        self.candidates = [name for _, name in sorted(features)]
        self.count = self.rng("count").randint(3, 6)
        self.has_state_dir = self.rng("client.state_dir").random() < 0.4
        self.recipe, self.refused = {}, set()
        self.compose()

    def compose(self):
        self.keys, self.small, self.feature_of, self.public = {}, dict(SMALL), {}, {}
        features = self.candidates[:self.count]
        for name in features:
            self.vary(name) if name in self.schema.keys else getattr(self, name)()
            self.feature_of = {**dict.fromkeys(self.keys, name), **self.feature_of}
        kind = "rows" if self.keys.get("data.dataset") in ROW_SETS else "images"
        if "distillation.teacher" in self.keys:
            self.keys["distillation.teacher"] = f"{self.inputs}/{kind}_norm.pt"
        if "module" in features:
            self.keys["model.file"] = f"{self.inputs}/{kind}_{self.pick('module', ['plain', 'norm'])}.pt"
            self.feature_of["model.file"] = "module"
            del self.small["model.name"]
        if self.rng("recipe").random() < 0.5:
            self.begin_with_recipe()
        topology = {**self.small, **self.recipe, **self.keys}.get("topology.name", "parameter_server")
        is_pipelined = self.small["data.clients"] != SMALL["data.clients"]
        has_peers = topology not in ("parameter_server", "tree") and not is_pipelined
        if has_peers and self.rng("many").random() < MANY_PEERS_SHARE:
            self.small["data.clients"] = self.pick("many", [16, 17, 20])

    def begin_with_recipe(self):
        """How people train deep networks. Features may overwrite these keys."""
        optimizers = [{"client.momentum": 0.9, "client.weight_decay": 5e-4}]
        optimizers += [{"client.optimizer": name, "client.lr": 0.003, "client.weight_decay": 0.1}
                       for name in ("adamw", "adam", "amsgrad")]
        jobs = [{}, {"topology.name": "ring", "algorithm.name": "sync_sgd"}, {"topology.name": "ring"},
                {"topology.name": "gossip"}]
        recipe = {**self.pick("recipe", optimizers), **self.pick("job", jobs), "client.clip_gradients": 1,
                  "client.lr_schedule": "cosine", "client.warmup_rounds": 1,
                  **self.pick("round", [{"client.local_steps": 1}, {"client.local_epochs": 1}]),
                  "compression.up": self.pick("recipe", ["none", "int8", "one_bit", "terngrad", "dgc", "powersgd"])}
        if self.rng("kept").random() < 0.7:
            recipe["client.optimizer_state"] = "keep"
        rivals = [name for key, name in self.feature_of.items()
                  if key.startswith(("model.", "data.dataset", "pipeline.", "split."))]
        if self.rng("exported").random() < 0.3 and self.kept not in rivals:
            if rivals:
                self.candidates.remove(rivals[0])
                self.compose()
                return
            recipe["model.file"] = EXPORTED / self.rng("file").choice(["digits.pt2", "modes.pt2"])
        self.recipe = {key: value for key, value in recipe.items() if key not in self.refused and key not in self.keys}

    def rng(self, purpose):
        return random.Random(f"{self.seed} {purpose}")

    def pick(self, purpose, values):
        return max(values, key=lambda value: self.rng(f"{purpose} {value}").random())

    def set(self, key, value):
        """Sets a key unless an earlier feature has, with the method that it belongs to and some of its own keys."""
        if key in self.keys or key not in self.schema.keys:
            return
        spec = self.schema.keys[key]
        if not self.schema.applies(key, {**self.small, **self.keys}):
            self.set(self.pick(key, spec["choosers"]), spec["method"])
            if not self.schema.applies(key, self.keys):
                return
        self.keys[key] = str(value).format(inputs=self.inputs)
        for own, of_method in self.schema.keys.items():
            if key in of_method["choosers"] and of_method["method"] == value and self.rng("own " + own).random() < 0.2:
                self.vary(own)

    def vary(self, key):
        if NOT_DRAWN.match(key) or key in self.keys:
            return
        self.set(key, self.pick(key, self.schema.values(key)))
        if key not in self.keys:
            return
        if SUM_KEYS.match(key):
            self.secure()
        elif key.startswith("privacy."):
            self.private()
        elif key.startswith("compression.") and not self.keys.keys() & {"compression.up", "compression.down"}:
            self.vary("compression.up")
        elif key.startswith("pruning.") and key != "pruning.method":
            self.pruned()
        elif key.startswith("pipeline."):
            self.pipelined()
        elif key.startswith("distillation."):
            self.taught()
        elif key.startswith("split.") and "split.cut" not in self.keys:
            self.split()
        elif key.startswith("attack.") and "attack.name" not in self.keys:
            self.vary("attack.name")
        elif (key, self.keys[key]) == ("data.partition", "file"):
            self.vary("data.partition_file")
        elif key.startswith("data.") and key not in self.schema.choosers and key != "data.clients":
            self.table()

    def table(self):
        self.set("data.dataset", "csv")
        if self.keys["data.dataset"] != "csv":
            return
        file = self.pick("table", ["csv", "whole.csv", "gaps", "sites"])
        self.set("data.path", "{inputs}/" + file)
        if self.rng("site split").random() < 0.3:
            self.set("data.split", "site")
        if file == "gaps":
            self.vary("data.missing")
        elif file == "sites":
            self.set("data.client_column", "site")
        if self.rng("scaled").random() < 0.3:
            self.vary("data.standardize")

    def module(self):
        """Its file depends on the data set, and so is chosen last."""

    def taught(self):
        self.set("distillation.teacher", "chosen last")

    def eight_bits(self):
        self.vary("quantization.method")

    def pruned(self):
        self.vary("pruning.method")

    def pipelined(self):
        if not self.keys.keys() & {"pipeline.stages", "pipeline.cuts"}:
            self.set(*self.pick("cut", [("pipeline.stages", 2), ("pipeline.stages", 3), ("pipeline.cuts", "fc1")]))
        for key in ("pipeline.schedule", "pipeline.micro_batches", "pipeline.compression"):
            if self.rng("with " + key).random() < 0.3:
                self.set(key, self.pick(key, self.schema.values(key)))
        self.small.update({"model.mlp.hidden": "6,5", "data.clients": self.pick("pipelines", [1, 2])})
        if self.rng("ring of pipelines").random() < 0.4:
            self.small["topology.name"] = "ring"
        elif self.rng("sharded pipelines").random() < 0.4:
            self.small["server.shards"] = self.pick("shards", [2, 3])

    def split(self):
        if "split.objective" in self.schema.keys and (
                "split.objective" in self.keys or self.rng("chosen cut").random() < 0.4):
            self.set("split.cut", "auto")
            self.set("split.objective", self.pick("objective", ["latency", "energy"]))
        self.set("split.cut", "norm" if "module" in self.candidates[:self.count] else "fc1")
        self.small["model.mlp.hidden"] = "6,5"  # a layer for the edge between those of a device with its labels
        for key in ("split.labels", "split.compression", "split.exit_weight"):
            if self.rng("own " + key).random() < 0.3:
                self.vary(key)

    def partial_cohort(self):
        self.set("data.clients", self.pick("clients", [4, 5, 6]))
        self.set("cohort.fraction", self.pick("cohort", [0.25, 0.5, 0.7]))
        if "turns" in self.schema.values("cohort.sampler") and self.rng("turns").random() < 0.3:
            self.set("cohort.sampler", "turns")

    def tree(self):
        self.set("topology.name", "tree")
        if self.keys["topology.name"] == "tree" and self.rng("aggregator ranks").random() < 0.3:
            self.set("train.aggregator_ranks", "true")

    def peers(self):
        names = [name for name in self.schema.values("topology.name") if name != "tree"]
        self.set("topology.name", self.pick("peers", names))

    def straggling_peers(self):
        """Without set(), whose further keys could not be dropped."""
        topology = self.pick("ring or gossip", ["ring", "gossip"])
        paces = [{"sync.mode": "ssp", "sync.staleness": self.pick("staleness", "013")},
                 {"sync.mode": "bsp", "sync.backup_workers": self.pick("backups", "12")}]
        paces += [{"sync.mode": "async"}] * (topology == "gossip")
        self.keys.update({"topology.name": topology, **self.pick("pace", paces), "devices.jitter": "1",
                          "network.latency_ms": "0"})
        if self.rng("compressed peers").random() < 0.6:
            self.small["compression.up"] = self.pick("of peers", ["one_bit", "terngrad", "dgc"])

    def shards(self):
        has_copies = self.rng("copies").random() < 0.4
        self.set("server.shards", self.pick("shards", [3, 4] if has_copies else [2, 3]))
        if has_copies:
            self.set("server.replicas", 1)

    def client_state(self):
        states = [{"algorithm.name": "scaffold"}, {"algorithm.name": "feddyn"}, {"algorithm.name": "easgd"},
                  {"client.optimizer_state": "keep", "client.optimizer": "adam"}, {"model.personal": "fc2"},
                  {"client.optimizer_state": "keep", "client.momentum": 0.5}, {"compression.up": "top_k"}]
        for key, value in self.pick("state", states).items():
            self.set(key, value)

    def private(self):
        self.set("privacy.insecure_seed", 7)
        self.set("privacy.mechanism", "gaussian")
        self.set("privacy.placement", self.pick("placement", self.schema.values("privacy.placement")))
        self.set("privacy.clip_norm", 0.1)
        if "privacy.target_epsilon" not in self.keys:
            self.set("privacy.noise_multiplier", 0.5)
        if self.keys["privacy.placement"] == "distributed":
            self.secure()

    def secure(self):
        if "privacy.secure_aggregation" not in self.schema.keys:
            return
        self.set("privacy.secure_aggregation", self.pick("scheme", self.schema.values("privacy.secure_aggregation")))
        self.small["privacy.least_cohort"] = 2  # for partial cohorts and trees
        if self.rng("few bits").random() < 0.3:
            self.set("privacy.sum_bits", 16)

    def all_keys(self):
        keys = {**self.small, **self.public, **self.recipe, **self.keys,
                "run.seed": self.keys.get("run.seed", self.seed)}
        if "model.file" in self.recipe:
            keys.pop("model.name", None)
        return {key: value for key, value in keys.items() if key in self.keys or self.schema.applies(key, keys)
                and (key != "model.mlp.hidden" or "model.name" in keys)}

    def public_names(self):
        """What a private run must be told about the files of inputs.py."""
        keys = self.all_keys()
        if keys.get("privacy.mechanism", "none") == "none":
            return {}
        dataset = keys.get("data.dataset")
        if dataset == "pictures":
            return {"data.classes": ",".join("0123456789"), "data.pictures.channels": 1}
        has_rows = dataset in ROW_SETS and "large" not in keys.get("data.path", "")
        names = {"data.classes": 3 if has_rows else 10}
        if dataset == "csv":
            columns = [*"abcdef", "kind=high|low"]
            others = (keys.get("data.drop"), keys.get("data.label"))
            names["data.columns"] = ",".join(column for column in columns if column.split("=")[0] not in others)
        if keys.get("data.label") == "kind":
            names["data.classes"] = "high,low"
        return names

    def follow(self, refusal):
        """Takes a refusal's advice, or else replaces a feature that it names."""
        named = re.findall(r"[a-z]+\.[a-z_0-9.]*[a-z0-9]", refusal)
        if asked := {key: value for key, value in self.public_names().items()
                     if key in named and key not in self.all_keys()}:
            self.public.update(asked)
            return
        named += ["data.categorical"] * ("data.columns" in named)  # whose categories are not public
        for key in named[:1] + ["cohort.fraction"] * ("cohort.fraction is given too" in refusal):
            if key in self.small and key not in self.keys and key != "run.rounds":
                del self.small[key]
                return
        # Features give way to a recipe, or its peers would hardly ever run.
        in_recipe = [key for key in named if key in self.recipe]
        if in_recipe and {self.feature_of.get(key) for key in named} <= {None, self.kept}:
            self.refused.add(in_recipe[0])
            del self.recipe[in_recipe[0]]
            return
        for key, value in re.findall(r"(?:use|or|with) (\w+\.[\w.]+) = (\w+)", refusal.partition(": ")[2]):
            # A key that came along with the refused one may change too.
            free = key not in self.keys or (key not in self.candidates[:self.count] and self.keys[key] != value
                                            and key in self.feature_of and key != named[0]
                                            and self.feature_of[key] == self.feature_of.get(named[0]))
            if key in self.schema.keys and free and key not in self.recipe and not NOT_DRAWN.match(key):
                self.keys[key] = value
                self.feature_of.pop(key, None)
                return
        # The first key that was drawn goes last, or features that fit few others would never run.
        first = next(name for name in self.candidates if name in self.schema.keys)
        blamed = [self.feature_of[key] for key in named if key in self.feature_of] or self.candidates[:self.count]
        self.candidates.remove(self.pick("dropped", [name for name in blamed if name != first] or blamed))
        self.compose()


class Pipelined(Draw):
    """Random features beside pipelines, which refuse too many of them to be drawn often by chance."""
    kept = "pipelined"

    def compose(self):
        self.candidates = [self.kept, *(name for name in self.candidates if name != self.kept)]
        super().compose()

    def pick(self, purpose, values):
        if purpose == "dropped":
            values = [name for name in values if name != self.kept] or self.candidates[1:self.count]
        return super().pick(purpose, values)


class Straggling(Pipelined):
    """The same beside peers that do not wait for stragglers."""
    kept = "straggling_peers"

    def follow(self, refusal):
        self.feature_of = {key: name for key, name in self.feature_of.items() if name != self.kept}
        super().follow(refusal)


class OnDemand(Draw):
    """Random features beside data that stays in its files."""

    def compose(self):
        replaced = ("module", "taught", "table", "data.dataset", "model.resnet18")  # whose full batches take minutes
        self.candidates = [name for name in self.candidates if not name.startswith(replaced)]
        super().compose()
        self.recipe.pop("model.file", None)
        pictures = {"data.dataset": "pictures", "data.path": f"{self.inputs}/large_pictures", "data.pictures.size": 64,
                    "data.pictures.scaler": "fast", "data.pictures.cache_mb": self.pick("cache", [0, 5, -1])}
        jobs = {"pictures": pictures, "crops": {**pictures, "client.random_resized_crop": 0.3},
                "arrays": {"data.dataset": "npy", "data.path": f"{self.inputs}/large_npy"},
                "tokens": {"data.dataset": "tokens", "data.tokens.window": 8, "model.file": f"{self.inputs}/tokens.pt"}}
        if "data.dataset" not in self.keys:
            self.small.update(jobs[self.pick("files", list(jobs))])
        self.small.update({"client.batch_size": 48, "client.local_steps": 2, "data.test_fraction": 0.05,
                           "client.micro_batch_size": self.pick("micro-batch", [31, 1000])})
        if "model.file" in self.small:
            self.small.pop("model.name", None)

    def table(self):
        """The settings of the data apply to the large sets."""


class Added(Draw):
    """Random features beside the methods of tests/integration/own_module."""

    def compose(self):
        replaced = ("module", "taught", "data.dataset", "client.lr")  # the loop's momentum diverges at high rates
        self.candidates = [name for name in self.candidates if name not in replaced]
        super().compose()
        self.recipe.pop("model.file", None)
        jobs = [{"model.name": "dense"}, {"model.name": "doubled"}, {"model.name": "doubled", "data.dataset": "sums"}]
        if "data.dataset" not in self.keys:
            jobs += [{"model.name": "mixed"}, {"model.name": "mixed", "algorithm.name": "steps"}]
            jobs += [{"model.name": "encoder", **method} for method in (
                {"algorithm.name": "moon"}, {"server.strategy": "fedexp"}, {"server.strategy": "wandering"},
                {"algorithm.name": "reports", "server.strategy": "planning"})]
            jobs += [{"model.name": "tuned", "data.dataset": "visits"}, {"model.name": "vae", "data.dataset": "points"},
                     {"model.name": "gan", "data.dataset": "points", "algorithm.name": "duel"},
                     {"model.name": "listener", "data.dataset": "utterances"}]
        exchanges = [{}, *({"topology.name": name} for name in ("circle", "butterfly")),
                     *({"sync.mode": name} for name in ("barrier", "quorum", "at_once", "leash", "pairs"))]
        self.small.update({**self.pick("added job", jobs), **self.pick("added exchange", exchanges)})


def mended_cases():
    """Returns the lines of mended.txt by their seeds, such as m5 for line 5."""
    lines = Path(__file__).with_name("mended.txt").read_text().splitlines()
    return {f"m{number}": line for number, line in enumerate(lines, 1) if line.startswith("--")}


class Mended(Draw):
    """A line of mended.txt in place of random features."""

    def compose(self):
        flags, _, self.refusal = mended_cases()[self.seed].format(inputs=self.inputs).partition(" => ")
        self.small, self.public = dict(SMALL), {}
        self.has_state_dir = False
        self.keys = {"run.seed": 1, **dict(re.findall(r"--(\S+) (\S+)", flags))}
