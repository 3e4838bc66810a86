"""A script as a row of an experiment, and the costs of a loop."""
import csv
import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import numpy as np

import gossamer

EXPERIMENT = """
[experiment]
seeds = 2
[data]
clients = 6
partition = dirichlet
digits.samples_per_client = 30
digits.test_samples = 200
[model]
name = logistic
[guess]
client.batch_size = 0
client.local_epochs = 3
[run]
rounds = 8
[method.built_in]
search.client.lr = 1e38, 0.0001, 0.1
[method.mine]
script = {here}/mine.py
search.client.lr = 1e38, 0.0001, 0.1
[sweep.main]
each.method = built_in, mine
"""
SCRIPT = """
import numpy as np
import gossamer

with open("starts", "a") as starts:
    starts.write("x")
run = gossamer.experiment_run()

def probabilities(model, x):
    logits = x.reshape(len(x), -1) @ model["w"] + model["b"]
    return (p := np.exp(logits - logits.max(1, keepdims=True))) / p.sum(1, keepdims=True)

def train(work):
    from parts.rule import SCALE
    model, (x, y) = work.arrays(), run.clients[work.client]
    for _ in range(work.config["client.local_epochs"]):
        error = np.float32(SCALE * work.lr / len(x)) * (probabilities(model, x) - np.eye(10, dtype="f4")[y])
        model = {"w": model["w"] - x.reshape(len(x), -1).T @ error, "b": model["b"] - error.sum(0)}
    work.submit(model)

def test(model):
    return {"accuracy": np.mean(probabilities(model, run.test.x).argmax(1) == run.test.y), "ink": run.test.x.sum()}

gossamer.simulate(train, {"w": np.zeros((784, 10), "f4"), "b": np.zeros(10, "f4")}, workers=0, evaluate=test,
                  examples=[len(y) for _, y in run.clients], config={"run.out": "elsewhere"})
"""


def with_config(entries):
    return SCRIPT.replace('"run.out": "elsewhere"', entries)


def records_in(folder):
    return [json.loads(line) for line in (folder / "metrics.jsonl").read_text().splitlines()]


class Scripts(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.top / "a b/parts").mkdir(parents=True)
        (self.top / "bin").mkdir()
        (self.top / "bin/python3").write_text(f'#!/bin/sh\nexec "{sys.executable}" "$@"\n')
        (self.top / "bin/python3").chmod(0o755)
        self.write({"own.experiment": EXPERIMENT, "mine.py": SCRIPT, "parts/rule.py": "SCALE = 1", "other.py": ""})

    def write(self, files):
        for name, text in files.items():
            (self.top / "a b" / name).write_text(text)

    def call(self, *flags, code=0, allowed=("--script", "a b/mine.py")):
        (self.top / "starts").write_text("")
        path = f"{self.top / 'bin'}:{os.environ['PATH']}"
        done = subprocess.run([os.environ["GOSSAMER"], "experiment", "run", "a b/own.experiment", "-q",
                               "--out", "report", *allowed, *flags], cwd=self.top, capture_output=True, text=True,
                              timeout=240, env={**os.environ, "PATH": path, "PYTHONDONTWRITEBYTECODE": "1"})
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.starts = len((self.top / "starts").read_text())
        return done.stdout + done.stderr

    def test_fedavg_as_a_script_ties_and_is_cached_by_its_sources(self):
        said = self.call()
        self.assertEqual(self.starts, 3 + 2)
        self.assertNotIn("differ", said)
        with (self.top / "report/main.csv").open() as file:
            rows = list(csv.DictReader(file))
        self.assertEqual({row["client.lr"] for row in rows}, {"0.1"})
        for built_in, mine in zip(rows[:2], rows[2:]):
            theirs, ours = (records_in(self.top / row["folder"]) for row in (built_in, mine))
            for field in "samples", "clients":
                self.assertEqual([line[field] for line in ours], [line[field] for line in theirs])
            self.assertAlmostEqual(ours[-1]["time_s"], theirs[-1]["time_s"], 2)
            self.assertAlmostEqual(ours[-1]["test_accuracy"], theirs[-1]["test_accuracy"], delta=0.05)
        inks = {line["test_metrics"]["ink"] for run in self.top.glob("runs/experiments/*/metrics.jsonl")
                for line in records_in(run.parent) if line.get("test_metrics")}
        self.assertEqual(len(inks), 1 + 2)  # the held-out examples of the search, and a test set per seed
        self.assertFalse((self.top / "elsewhere").exists())

        self.write({"other.py": "print()"})
        self.assertEqual((self.call(), self.starts), (said, 0))
        self.write({"parts/rule.py": "SCALE = 0.1"})
        self.assertNotEqual(self.call(), said)
        self.assertEqual(self.starts, 5)

    def test_a_metric_of_a_script_shares_the_column_and_the_panel_of_its_name(self):
        more = "[picture.curves]\nof = main\n"
        self.write({"mine.py": SCRIPT.replace('"ink": run.test.x.sum()', '"f1": 0.25'),
                    "own.experiment": EXPERIMENT + more})
        said = self.call("--seeds", "1", "--set", "client.lr=0.1 run.metric=f1 measures=final test_f1")
        self.assertRegex(said, "mine +0.250")
        with (self.top / "report/curves.csv").open() as file:
            self.assertEqual(len({(row["series"], row["y_axis"]) for row in csv.DictReader(file)}), 2)
        self.assertEqual((self.top / "report/curves.svg").read_text().count("test F1"), 1)

    def test_no_row_takes_guesses_that_a_script_may_ignore(self):
        self.write({"own.experiment": EXPERIMENT + "[guess.client]\noptimizer = adamw\nclip_gradients = 5\n"})
        said = self.call("--seeds", "1", "--set", "client.lr=0.1 client.weight_decay=0.01")
        for words in ("client.optimizer = sgd, in place of adamw", "client.clip_gradients = 0, in place of 5",
                      "mine.py follows these only if it reads them from work.config: client.weight_decay = 0.01\n"):
            self.assertIn(words, said)
        files = self.top.glob("runs/*/*/config.ini")
        self.assertEqual(sum("data.partition=dirichlet" in file.read_text() for file in files), 1)

    def test_a_file_alone_starts_no_code(self):
        for allowed in (), ("--script", "a b/other.py"):
            self.assertIn("add --script a b/mine.py", self.call(code=2, allowed=allowed))
        self.assertIn("no such file", self.call("--set", "script=mine.py;ls", code=2))
        self.assertFalse((self.top / "runs").exists())

    def test_mistakes_of_a_script_are_named(self):
        flags = "--set", "each.method=mine", "--jobs", "1"
        without_examples = "import gossamer, numpy\ngossamer.simulate(print, {'w': numpy.zeros(1)}, examples=[1] * 6)"
        for script, words in ((with_config('"client.lr": 0.5'), "client.lr = 0.5: the experiment varies"),
                              (with_config('"run": {"seed": 9}'), "run.seed = 9: the experiment varies"),
                              (without_examples, "a search must not see the test set"),
                              (SCRIPT.replace("work.submit(", "{0: work}[work.client == 3].submit("), "KeyError"),
                              ("pass", "has not called gossamer.simulate()"),
                              ("1 / 0", "output.txt: ZeroDivisionError")):
            with self.subTest(words):
                self.write({"mine.py": script})
                self.assertIn(words, self.call(*flags, code=3))
        with self.assertRaisesRegex(gossamer.UsageError, "no experiment has started this script"):
            gossamer.experiment_run()

    def test_other_settings_and_warnings_of_a_script_stand_under_the_table(self):
        self.write({"mine.py": with_config('"run.rounds": 4, "server.status_listen": "127.0.0.1:1"')})
        said = self.call("--seeds", "1", "--set", "client.lr=0.1")
        for words in ("run.rounds differs: 8 (built_in), 4 (mine)", "samples differ 2.0-fold",
                      "A warning of mine: server.status"):
            self.assertIn(words, said)


class Costs(unittest.TestCase):
    def run_of(self, samples, config):
        def train(work):
            work.submit({"w": work.arrays()["w"] * 0.5 + work.client}, samples=samples(work))

        free = {"devices.speed": 1, "network": {"latency_ms": 0, "up_mbps": 1e9, "down_mbps": 1e9}}
        folder = self.enterContext(tempfile.TemporaryDirectory())
        return gossamer.simulate(train, {"w": np.zeros(3, "f4")}, examples=[100, 70, 30, 10], workers=0, progress=False,
                                 config={"run": {"rounds": 4, "out": folder}, "cohort.fraction": 1, **free, **config})

    def test_reported_samples_set_the_time(self):
        for config in {}, {"topology.name": "ring"}, {"topology.name": "tree"}, {"network.server_mbps": 1e9}:
            for samples, seconds in (lambda work: 1000, 4000), (lambda work: work.round, 10), (lambda work: None, 400):
                with self.subTest(config=config, seconds=seconds):
                    self.assertAlmostEqual(self.run_of(samples, config).summary["time_s"], seconds, 3)

    def test_samples_as_planned_change_nothing(self):
        for config in ({"sync.mode": "async"}, {"sync.mode": "ssp"}, {"topology.name": "gossip", "sync.mode": "async"},
                       {"cohort.deadline_s": 150, "sync.local_steps": "configured", "sync.late": "finish"},
                       {"energy.modelled": True, "devices.dropout": 0.3}):
            with self.subTest(config):
                runs = [self.run_of(samples, {"client.local_epochs": 2, "run.rounds": 12, **config})
                        for samples in (lambda work: None, lambda work: [200, 140, 60, 20][work.client])]
                silent, told = ([(line["time_s"], line["samples"], line.get("energy_j")) for line in run.records]
                                + [run.model_sha256] for run in runs)
                self.assertEqual(silent, told)

    def test_a_deadline_cuts_off_by_reported_samples(self):
        run = self.run_of(lambda work: 500 if work.client == 3 else 5,
                          {"cohort.deadline_s": 50, "sync.local_steps": "configured"})
        self.assertEqual([line["samples"] for line in run.records], [15] * 4)


if __name__ == "__main__":
    unittest.main()
