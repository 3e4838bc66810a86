"""Three ways to compare the runs on two neighbouring files. Each works in the current directory."""
import dataclasses
import math
import random
import re
import stat
import struct
from pathlib import Path

import pairs
from drawing import as_words
from pair_draws import NOISY_SUMS, PairDraw
from processes import Finding, Process, wait_until
from releases import OWNER_ONLY, differences, releases_of, rounds_of, settings_of, summary_of, weights_of
from wiretap import Wiretap

REFUSALS = (2, 4)
FAILURE = 3
TOO_FEW = (r"cohort\.min_size|no update counted: (none arrived in time|clients gave up)|"
           r"(no update counted|rounds was given up): .* is given up: .*(clients|lost)")
SIDES = ("first", "second")
UMASK = 0o022
MOST_FLOATS = 200_000  # larger models are only planned
# The norm in which a mechanism bounds a contribution. Every norm bounds the largest value.
NORMS = {"gaussian": lambda values: math.hypot(*values), "laplace": lambda values: math.fsum(map(abs, values))}
# The values that may differ if summary.json lists a name in not_covered.
EXCUSES = {"records": r".* time_s$", "test_rows": r".*(test_(accuracy|loss)|\.ckpt best/(rounds|last))$",
           "states": r".*\.ckpt client"}
OPERATOR_ONLY = r".* (bytes_up|reclipped)$"  # part of "records" if the server is trusted


class Refused(Exception):
    """The configuration is refused, or too large."""

    def __init__(self, line, code=None):
        super().__init__(line)
        self.code = code


def check_modes(out):
    for file in sorted(path for path in out.rglob("*") if path.is_file()):
        is_model = re.match(r"(best_)?model\.", file.name)
        wanted = 0o600 if OWNER_ONLY.match(file.name) else 0o666 & ~UMASK if is_model else None
        if wanted not in (None, mode := stat.S_IMODE(file.stat().st_mode)):
            raise Finding(f"{file.relative_to(out)} has the mode {mode:o}, not {wanted:o}")


class Probe:
    def __init__(self, become, schema, seed, module):
        self.become = become
        self.draw = self.make_draw(schema, seed, module)
        self.keys = self.draw.keys

    def describe(self):
        return str(self.draw.files)

    def write_files(self):
        for side in SIDES:
            self.draw.files.write(Path(side), getattr(self.draw, side), self.draw.test)

    def check_end(self, process):
        errors = process.errors()
        has_too_few = process.code == FAILURE and re.search(TOO_FEW, errors)
        if (process.code in REFUSALS or has_too_few) and "internal error" not in errors:
            raise Refused(errors.strip().splitlines()[-1], process.code)
        if process.code != 0:
            raise Finding(f"exit code {process.code}: {errors.strip().splitlines()[-1:]}")

    def run_to_end(self, words, log, output=None):
        process = Process(self.become, words, log, output)
        try:
            wait_until(lambda: process.poll() is not None, "its end", lambda: [process.ended])
        finally:
            process.kill()
        self.check_end(process)

    def check_size(self):
        if self.keys.get("model.name", "mlp") in ("mlp", "logistic"):
            return
        with open("plan", "w") as plan:
            self.run_to_end(["simulate", "--dry-run", "-v", *as_words({**self.keys, "data.path": "first"})], "plan.log",
                            plan.fileno())
        if int(re.search(r"(\d+) floats a model", Path("plan").read_text())[1]) > MOST_FLOATS:
            raise Refused("too large")

    def simulate(self, side, out, more=None):
        keys = {**self.keys, "data.path": side, "run.out": out, **(more or {})}
        self.run_to_end(["simulate", *as_words(keys)], f"{out}.log")
        return Path(out)

    def named(self, out):
        """The names in not_covered, which have to stand at the start of the run as well."""
        limits = summary_of(out).get("not_covered") or {}
        for name, line in limits.items():
            if line not in Path(f"{out}.log").read_text():
                raise Finding(f"summary.json lists {name} as not covered, and the log does not")
        return set(limits)


class Sensitivity(Probe):
    """Without noise, one step moves the released sum by at most the sensitivity that the accountant assumes.

    The model shows the sum if all that follows the noise is linear. So only keys that act before it are drawn.
    """
    CLIP = 0.02

    def make_draw(self, schema, seed, module):
        draw = PairDraw(schema, seed, module)
        fixed = {"run.rounds": 1, "privacy.clip_norm": self.CLIP, "privacy.noise_multiplier": 0, "sync.mode": "bsp",
                 "server.optimizer": "sgd", "server.aggregator": "mean", "client.lr": 0.5}
        sections = r"data\.|model\.|client\.|privacy\.|cohort\.sampler"
        if draw.placement == "example":
            fixed.update({"privacy.sampling_rate": 1, "privacy.lot_size": 5, "client.local_steps": 1,
                          "client.optimizer": "sgd", "client.nesterov": "false"})
        else:
            sections += r"|algorithm\."
        if draw.placement in NOISY_SUMS:
            sections += r"|compression\.(?!down)" * (draw.placement == "central")  # else decoding follows the noise
            fixed.update({"privacy.total_weight": 4, "privacy.insecure_seed": 5})  # the same secret cohort
        if draw.placement == "distributed" and draw.rng.random() < 0.7:
            # Without noise another encoding is used. The same noise in both runs cancels.
            fixed.update({"privacy.noise_multiplier": 0.1, "privacy.sum_bits": draw.rng.choice([24, 32])})
        draw.add_features(sections, fixed)
        # The list of clients is public, and cohorts that are drawn from it would differ. So would the shares of noise.
        draw.draw_rows(may_add_client=draw.keys["cohort.fraction"] == 1 and not fixed["privacy.noise_multiplier"])
        return draw

    def gain(self, out):
        """The model's step per unit of the released sum."""
        settings, cohort = settings_of(out), max(1, rounds_of(out)[0]["clients"])
        if self.draw.placement in NOISY_SUMS:
            is_poisson = settings["cohort.sampler"] == "poisson"
            share = float(settings["cohort.fraction"]) if is_poisson else cohort / int(settings["data.clients"])
            return float(settings["server.lr"]) / (share * float(settings["privacy.total_weight"]))
        gain = float(settings["server.lr"]) / cohort
        if self.draw.placement == "example":
            gain *= float(settings["client.lr"]) / float(settings["privacy.lot_size"])
        return gain

    def moved(self, first, second):
        """In units of the sensitivity."""
        norm = NORMS.get(self.keys["privacy.mechanism"], lambda values: max(map(abs, values)))
        change = [a - b for a, b in zip(weights_of(first / "model.pt"), weights_of(second / "model.pt"), strict=True)]
        sensitivity = self.CLIP * (2 if self.draw.placement == "client" else 1)
        return norm(change) / self.gain(first) / (sensitivity * self.draw.steps)

    def check(self):
        self.write_files()
        self.check_size()
        first, second = (self.simulate(side, f"{side}-run") for side in SIDES)
        if "split" in self.named(first):
            return "named"
        moved = self.moved(first, second)
        if moved <= 1.02:  # the model's floats are rounded
            return "tight" if moved > 0.9 else "within"
        # Secret random numbers move the sum too, and tell nothing.
        chance = self.moved(first, self.simulate("first", "again"))
        if moved > 1.02 + 2 * chance:
            raise Finding(f"one unit moves the released sum by {moved:.2f} times the sensitivity")
        return "random"


class CommonPass(Sensitivity):
    """DP-SGD in one pass per lot, on a module whose code mixes the examples of a batch."""

    def make_draw(self, schema, seed, module):
        draw = PairDraw(schema, seed, module, placements=("example",), forms=("npy",))
        draw.files = pairs.Files("npy", has_test=True, has_owners=False)
        draw.keys = {"data.dataset": "npy", "data.classes": pairs.CLASSES, "data.clients": 1, "cohort.fraction": 1,
                     "run.rounds": 1, "model.file": f"{module}.mixing", "client.local_steps": 1, "client.lr": 0.5,
                     "privacy.mechanism": "gaussian", "privacy.placement": "example", "privacy.clip_norm": self.CLIP,
                     "privacy.noise_multiplier": 0, "privacy.sampling_rate": 1, "privacy.lot_size": 5}
        draw.draw_rows(may_add_client=False)
        return draw

    def check(self):
        verdict = super().check()
        if verdict != "tight" or "example by example" in Path("second-run.log").read_text():
            raise Finding(f"the common pass has not run, or has not added the planted row ({verdict})")
        return verdict


class Drowned(Probe):
    """If the same noise drowns all that is clipped, both runs leave the same files, and none has the planted value.

    This holds for any method after the noise, so keys of all sections are drawn.
    """
    NOISE_SEEDS = (1, 2, 3)
    OF_SERVERS = {"pruning.method", "privacy.secure_aggregation", "algorithm.name", "model.personal",
                  "client.optimizer_state"}
    FIXED = {"run.rounds": 3, "server.checkpoint_every": 2, "privacy.clip_norm": 2e-5,
             "privacy.noise_multiplier": 1e4}

    def make_draw(self, schema, seed, module):
        draw = PairDraw(schema, seed, module)
        fixed = dict(self.FIXED)
        if draw.rng.random() < 0.3:
            draw.add_state()
        if draw.rng.random() < 0.85:
            fixed["devices.speed"] = 1e200  # so times do not follow the numbers of examples
        if draw.placement == "example" and draw.rng.random() < 0.9:
            fixed.update({"privacy.sampling_rate": 0.5, "privacy.lot_size": 2})
        if random.Random(f"{seed} evaluated").random() < 0.3:
            fixed["server.evaluate"] = "server"
        if "pruning.end_round" in draw.keys:
            draw.keys["pruning.end_round"] = 2  # so the mask follows from trained models
        of_peers = random.Random(f"{seed} peers")
        needs_server = draw.placement in NOISY_SUMS or draw.keys.keys() & self.OF_SERVERS
        if not needs_server and of_peers.random() < 0.5:
            draw.add_stragglers_among_peers(of_peers)
            draw.add_features(r"client\.|privacy\.|sync\.staleness$", fixed)
        else:
            draw.add_features("", fixed)
        draw.draw_rows(may_add_client=False,
                       equally_many=draw.placement == "example" and "privacy.sampling_rate" not in fixed)
        return draw

    def run_pair(self, noise):
        more = {"privacy.insecure_seed": noise}
        # Gossiping peers begin at time 0, where even 1e-198 s decide who is first. This jitter rounds times to 0.
        if (self.keys.get("topology.name") == "gossip" and self.keys.get("devices.speed") == 1e200
                and "timing" in self.named(self.simulate("first", f"limits-{noise}", more))):
            self.keys["devices.jitter"] = 100
        return [self.simulate(side, f"{side}-{noise}", more) for side in SIDES]

    def is_named_whole(self, named):
        """Returns whether a named limit lets everything differ for this pair."""
        return named & {"split", "labels"} or ("timing" in named and self.keys.get("devices.speed") != 1e200)

    def search_files(self, out, named):
        for file in sorted(path for path in out.rglob("*") if path.is_file()):
            if "states" in named and file.suffix == ".ckpt":
                continue
            if found := pairs.planted_in(file.read_bytes()):
                raise Finding(f"{file.relative_to(out)} has {found}")

    def excuses(self, named):
        excuses = [EXCUSES[name] for name in named & EXCUSES.keys()]
        return excuses + [OPERATOR_ONLY] * ("records" in named and self.draw.placement == "central")

    def check(self):
        self.write_files()
        self.check_size()
        lasting = None
        # A choice after the noise, such as that of top_k, may flip by chance. A leak shows with any noise.
        for noise in self.NOISE_SEEDS:
            first, second = self.run_pair(noise)
            named = self.named(second)
            check_modes(second)
            if "test_rows" in named and self.keys.get("server.evaluate") != "server":
                raise Finding("the run evaluates on protected examples unasked")
            if self.is_named_whole(named):
                return "named"
            if noise == self.NOISE_SEEDS[0]:
                self.search_files(second, named)
            excuses = self.excuses(named)
            differing = {name for name in differences(first, second)
                         if not any(re.match(excuse, name) for excuse in excuses)}
            lasting = differing if lasting is None else lasting & differing
            if not lasting:
                return "same"
        values = [releases_of(out) for out in (first, second)]
        shown = [name + "".join(f" [{own[name]}]" for own in values if isinstance(own.get(name), (str, int, float)))
                 for name in sorted(lasting, key=lambda name: ("time_s" in name, name))[:4]]
        raise Finding(f"one unit changes {len(lasting)} values in spite of the noise: {', '.join(shown)}")


class Tapped(Drowned):
    """The same for a server that is not trusted and two sites with their own files. Its frames and log count too."""

    def make_draw(self, schema, seed, module):
        draw = PairDraw(schema, seed, module, placements=("example", "client", "distributed"),
                        forms=("csv", "npy", "images"))
        draw.files.has_owners = draw.natural = False
        for key in ("data.partition", "data.client_column"):
            draw.keys.pop(key, None)
        fixed = {**self.FIXED, "data.own": "true", "data.clients": 2, "cohort.fraction": 1, "sync.mode": "bsp",
                 "server.shards": 1, "server.start_clients": 0}
        if draw.placement == "example":
            fixed.update({"privacy.sampling_rate": 0.5, "privacy.lot_size": 2})
        if "privacy.secure_aggregation" in draw.keys:
            fixed.update({"privacy.secure_aggregation": "bonawitz", "privacy.least_cohort": 2})
        if draw.rng.random() < 0.5:
            draw.add_state()
        if "pruning.end_round" in draw.keys:
            draw.keys["pruning.end_round"] = 2
        draw.add_features(r"(?!topology|devices|network|train)", fixed)
        draw.draw_rows(may_add_client=False)
        return draw

    def write_files(self):
        super().write_files()
        for other in ("server", "site"):
            self.draw.files.write(Path(other), pairs.ordinary_rows(self.draw.rng, 60), self.draw.test)

    def run_fleet(self, side, out, more):
        """Returns the bytes that each connection has brought to the server."""
        words = as_words({**self.keys, **more})
        with Wiretap() as tap:
            processes = [Process(self.become, ["server", *words, "--data.path", "server", "--run.out", out,
                                               "--server.listen", tap.server_address], f"{out}.log")]
            for number, path in enumerate((side, "site")):
                own = ["--data.path", path, "--client.id", str(number), "--server.connect", tap.client_address]
                processes.append(Process(self.become, ["client", *words, *own], f"{out}-{number}.log",
                                         environment={"GOSSAMER_STATE": str(Path(f"{out}-states").resolve())}))

            def is_over():
                tap.move()
                return any(process.poll() for process in processes) or processes[0].poll() == 0

            try:
                wait_until(is_over, "the server's end", tap.watched)
            finally:
                ended = [process for process in processes if process.poll() is not None]
                for process in processes:
                    process.kill()
        for process in sorted(ended, key=lambda process: process.code not in REFUSALS):
            self.check_end(process)
        return [bytes(heard) for heard in tap.heard.values()]

    def leaks_in(self, streams, out):
        rows = len(self.draw.second)
        found = [f"a frame has {pairs.planted_in(stream)}" for stream in streams if pairs.planted_in(stream)]
        found += ["a frame has the number of rows" for stream in streams if struct.pack("<d", rows) in stream]
        if in_log := pairs.planted_in(Path(f"{out}.log").read_bytes()):
            found.append(f"the server's log has {in_log}")
        return found

    def run_pair(self, noise):
        for side in SIDES:
            streams = self.run_fleet(side, f"{side}-{noise}", {"privacy.insecure_seed": noise})
        if leaks := self.leaks_in(streams, f"second-{noise}"):
            raise Finding(leaks[0])
        return [Path(f"{side}-{noise}") for side in SIDES]

    def is_named_whole(self, named):
        return named & {"timing", "labels"}

    def excuses(self, named):
        # Real times, heartbeats, and the order in which frames arrive. The journal is searched, and not compared.
        return [r".* (time_s|bytes_control)$", r"journal\.bin"]


class Cut(Tapped):
    """The same for split learning. Labels and the number of rows are not covered, so neighbours share them."""

    def make_draw(self, schema, seed, module):
        draw = PairDraw(schema, seed, module, placements=("example",), forms=("npy",))
        draw.files = pairs.Files("npy", has_test=True, has_owners=False)
        draw.keys = {**self.FIXED, "data.dataset": "npy", "data.classes": pairs.CLASSES, "data.own": "true",
                     "data.clients": 2, "cohort.fraction": 1, "model.name": "mlp", "model.mlp.hidden": 5,
                     "privacy.mechanism": "gaussian", "privacy.placement": "example", "split.cut": "fc1"}
        draw.first, draw.test = pairs.ordinary_rows(draw.rng, 45), pairs.ordinary_rows(draw.rng, 30)
        draw.second = [dataclasses.replace(draw.first[0], values=pairs.PLANTED), *draw.first[1:]]
        return draw

    def is_named_whole(self, named):
        if "labels" not in named:
            raise Finding("the run does not name its labels as not covered")
        return False

    def leaks_in(self, streams, out):
        return [leak for leak in super().leaks_in(streams, out) if "number of rows" not in leak]


class Control(Tapped):
    """Without privacy the wiretap has to see the planted row and the number of rows; else it is blind."""

    def make_draw(self, schema, seed, module):
        draw = PairDraw(schema, seed, module, placements=("client",))
        draw.files = pairs.Files("npy", has_test=True, has_owners=False)
        draw.natural = True  # for planted rows of all classes
        draw.keys = {"data.dataset": "npy", "data.own": "true", "data.clients": 2, "cohort.fraction": 1,
                     "run.rounds": 1, "model.name": "logistic", "client.batch_size": 0}
        draw.draw_rows(may_add_client=False)
        return draw

    def check(self):
        self.write_files()
        leaks = self.leaks_in(self.run_fleet("second", "open", {}), "open")
        if len(set(leaks)) != 2:
            raise Finding(f"without privacy the wiretap sees only {leaks}")
        return "seen"
