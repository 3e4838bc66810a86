#!/usr/bin/env python3
"""A run that is killed at any of its file replacements, and resumed, ends with the files of the uninterrupted run.
Repeating its command once more changes none of them.

    GOSSAMER=PROGRAM GOSSAMER_KILLING_RENAME=LIBRARY killed_runs_test.py [unittest's arguments]
"""

import hashlib
import json
import os
import pathlib
import signal
import subprocess
import unittest

from fleets import PROGRAM, Runs, address_of, summary_in

LIBRARY = os.environ["GOSSAMER_KILLING_RENAME"]  # tests/support/killing_rename.cpp
# These runs overfit after round 4, so their best model is not the last.
SMALL = ("--model.name mlp --model.mlp.hidden 8 --data.digits.samples_per_client 10 --data.digits.test_samples 20 "
         "--data.clients 2 --cohort.fraction 1 --client.lr 0.3 --client.local_epochs 3 --run.metric loss "
         "--run.threads 1 --server.checkpoint_every 2 --run.resume")
ENDS_BETWEEN_CHECKPOINTS = f"{SMALL} --run.rounds 5 --algorithm.name scaffold"
ENDS_AT_A_CHECKPOINT = f"{SMALL} --run.rounds 6 --model.personal fc2 --compression.up top_k"

TIMES = {"time_s", "wall_s", "samples_per_s", "train_s", "compress_s", "exchange_s", "evaluate_s", "slow_rounds",
         "straggler"}
MEMORY = {"rss_mb", "peak_rss_mb", "spilled_mb"}


def results_in(folder):
    """Returns the bytes of each file by name. Of the checkpoints, only unfinished files count."""
    files = [*folder.glob("*"), *folder.glob("checkpoint/*.tmp")]
    return {str(file.relative_to(folder)): file.read_bytes() for file in files if file.is_file()}


def fields_of(value, name, ignored=()):
    """Returns the values within a JSON value by their paths."""
    if not isinstance(value, (dict, list)) or not value:
        return {name: value}
    parts = value.items() if isinstance(value, dict) else enumerate(value)
    return {path: leaf for key, part in parts if key not in ignored
            for path, leaf in fields_of(part, f"{name}/{key}", ignored).items()}


def comparable(results, ignored):
    fields = {}
    for name, content in results.items():
        if name == "summary.json":
            fields |= fields_of(json.loads(content), name, ignored)
        elif name.endswith(".jsonl"):
            fields |= fields_of([json.loads(line) for line in content.splitlines()], name, ignored)
        elif name == "config.ini":
            fields |= fields_of(content.decode().splitlines(), name)
        elif name in ("curve.svg", ".lock"):
            fields[name] = "present"
        else:
            fields[name] = content
    return fields


def differences(expected, found):
    def shown(fields, name):
        value = fields.get(name, "missing")
        return f"sha256 {hashlib.sha256(value).hexdigest()[:8]}" if isinstance(value, bytes) else value

    return [f"{name}: {shown(found, name)} instead of {shown(expected, name)}" for name in sorted({*expected, *found})
            if expected.get(name, "missing") != found.get(name, "missing")]


class KilledRuns(Runs):
    ignored = TIMES | MEMORY | {"processes"}  # their times, since the last resumption

    def new_folder(self):
        """The paths are equally long, since ranks send them, and that counts in bytes_control."""
        return self.top / f"run-{self.new_path().name:0>4}"

    def killer(self, folder, rename):
        """Returns a launcher that kills before that rename, after it if it is negative, and never if it is 0."""
        return ("env", f"LD_PRELOAD={LIBRARY}", f"KILL_AT_RENAME={rename}", f"RENAMES_LOG={folder}.renames")

    def renames_in(self, folder):
        return [pathlib.Path(line).name for line in pathlib.Path(f"{folder}.renames").read_text().splitlines()]

    def check(self, keys):
        whole = self.new_folder()
        self.complete(keys, whole, self.killer(whole, 0))
        self.assertIn(summary_in(whole)["best_round"], range(3, summary_in(whole)["rounds"]))
        expected, renames = comparable(self.results(whole), self.ignored), self.renames_in(whole)
        self.assertLessEqual({"round-000002.ckpt", "round-000004.ckpt", "best_model.pt", "summary.json"}, {*renames})
        print(f"\n{self.id()}: {len(renames) + 1} kills", flush=True)
        for rename in (*range(1, len(renames) + 1), -len(renames)):
            when = "before" if rename > 0 else "after"
            with self.subTest(f"{when} rename {abs(rename)}, {renames[abs(rename) - 1]}"):
                folder = self.new_folder()
                self.kill(keys, folder, self.killer(folder, rename))
                self.assertEqual(self.renames_in(folder), renames[:abs(rename)])
                said = self.complete(keys, folder)
                resumed = self.results(folder)
                found = [f"resumed: {line}" for line in differences(expected, comparable(resumed, self.ignored))]
                said += self.complete(keys, folder)
                found += [f"repeated: {line}" for line in differences(resumed, self.results(folder))]
                if found:
                    self.fail("\n".join(["", *found, said]))

    def results(self, folder):
        return results_in(folder)

    def complete(self, keys, folder, launcher=()):
        return self.finish(self.begin(keys, folder, launcher))

    def kill(self, keys, folder, launcher):
        self.finish(self.begin(keys, folder, launcher), code=-signal.SIGKILL)


class Simulate(KilledRuns):
    def begin(self, keys, folder, launcher):
        return self.launch(f"simulate {keys} --run.out {folder}", launcher)

    def test_with_scaffold(self):
        self.check(ENDS_BETWEEN_CHECKPOINTS)

    def test_with_personal_layers_and_residuals(self):
        self.check(ENDS_AT_A_CHECKPOINT)

    def test_a_change_of_course_is_recorded_if_it_takes_effect(self):
        change = "--run.rounds 8 --client.lr 0.05"
        for rename in (1, -1, -2, -3):
            for flags in change, "":
                with self.subTest(rename=rename, flags=flags):
                    folder = self.new_folder()
                    self.complete(ENDS_BETWEEN_CHECKPOINTS, folder)
                    self.kill(f"{folder}/config.ini --run.resume {change}", folder, self.killer(folder, rename))
                    self.complete(f"{folder}/config.ini --run.resume {flags}", folder)
                    record = folder / "changes.jsonl"
                    lines = record.read_text().splitlines() if record.exists() else []
                    self.assertEqual([json.loads(line)["setting"] for line in lines],
                                     ["run.rounds", "client.lr"] if summary_in(folder)["rounds"] == 8 else [])


class Train(KilledRuns):
    ignored = KilledRuns.ignored | {"bytes_control"}  # the ranks greet again at each start

    def begin(self, keys, folder, launcher):
        words = f"train {keys} --run.out {folder}"
        first = ("-n", "1", *launcher, PROGRAM, *words.split())
        return self.launch(words, ("mpirun", "--allow-run-as-root", "--oversubscribe", *first, ":", "-n", "1"))

    def kill(self, keys, folder, launcher):
        self.finish(self.begin(keys, folder, launcher), code=128 + signal.SIGKILL)

    def test_with_scaffold(self):
        self.check(ENDS_BETWEEN_CHECKPOINTS)

    def test_with_personal_layers_and_residuals(self):
        self.check(ENDS_AT_A_CHECKPOINT)


class Fleet(KilledRuns):
    """A server and two clients, each with a working folder and a state folder of its own."""
    # These differ between uninterrupted runs too. `run` is the random id in sent_models.jsonl.
    ignored = KilledRuns.ignored | {"bytes_control", "run"}

    def setUp(self):
        super().setUp()
        self.address = address_of(self.free_port())
        self.clients = []

    def sites_of(self, folder):
        return [pathlib.Path(f"{folder}.site-{client}") for client in range(2)]

    def start_client(self, client, site):
        site.mkdir(exist_ok=True)
        return self.launch(f"client --server.connect {self.address} --client.id {client}",
                           ("env", "-C", site, f"GOSSAMER_STATE={site}/state"))

    def begin(self, keys, folder, launcher):
        self.clients = self.clients or [self.start_client(*each) for each in enumerate(self.sites_of(folder))]
        return self.launch(f"server {keys} --server.listen {self.address} --run.out {folder}", launcher)

    def end_clients(self):
        while self.clients:
            self.clients.pop().kill()

    def complete(self, keys, folder, launcher=()):
        server = self.begin(keys, folder, launcher)
        try:
            return self.finish(server, *self.clients)
        except subprocess.TimeoutExpired as error:
            self.fail(f"{error}\n" + "".join(started.said() for started in (server, *self.clients)))
        finally:
            server.kill()
            self.end_clients()

    def results(self, folder):
        """A site that gets its model again writes a second folder, which counts unless it has the same model."""
        found = results_in(folder)
        for client, site in enumerate(self.sites_of(folder)):
            models = dict.fromkeys((run / "model.safetensors").read_bytes() for run in sorted(site.glob("runs/*")))
            found |= {f"model {number} of site {client}": model for number, model in enumerate(models, 1)}
        return found


class Server(Fleet):
    def test_with_personal_layers_and_residuals(self):
        self.check(ENDS_AT_A_CHECKPOINT)


class ServerAndClients(Fleet):
    def kill(self, keys, folder, launcher):
        super().kill(keys, folder, launcher)
        self.end_clients()

    def test_with_scaffold(self):
        self.check(ENDS_BETWEEN_CHECKPOINTS)


if __name__ == "__main__":
    unittest.main()
