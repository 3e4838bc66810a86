#!/usr/bin/python3
"""Runs that build on the files of earlier ones: model.initial, run.resume, and an experiment's teacher."""

import contextlib
import csv
import json
import pathlib
import random
import shutil
import subprocess
import unittest

import numpy as np
import torch

from fleets import LIMIT_S, PROGRAM, Runs, address_of, model_in

TABLE = "--data.dataset csv --data.clients 2 --cohort.fraction 1 --run.threads 1"
LINEAR = f"{TABLE} --model.name logistic"
STILL = "--data.path heavy.csv --run.rounds 1 --server.lr 1e-30 --run.out second --run.overwrite"
INITIAL = "--model.initial first/model.safetensors"


class InFolder(Runs):
    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(self.top))
        draw = random.Random(4)
        for name, least in ("all.csv", 40), ("heavy.csv", 100):
            weights = [round(draw.uniform(least, 140)) for _ in range(120)]
            rows = [f"{kg},{draw.gauss(170, 9):.0f},{int(kg > 110)}\n" for kg in weights]
            pathlib.Path(name).write_text("kg,cm,label\n" + "".join(rows))

    def say(self, words):
        done = subprocess.run([PROGRAM, *words.split()], capture_output=True, text=True, timeout=LIMIT_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout + done.stderr


class Scales(InFolder):
    def first(self, keys):
        self.say(f"simulate {keys} --data.path all.csv --run.rounds 3 --client.lr 0.05 --run.out first")

    def assert_predicts_as_before(self, said, ending="safetensors"):
        self.assertNotIn("it was trained on other", said)
        outputs = []
        for run in "first", "second":
            self.say(f"predict --model {run}/model.{ending} --input heavy.csv --out out.csv")
            with open("out.csv", newline="") as file:
                outputs.append([float(row[-1]) for row in list(csv.reader(file))[1:]])
        self.assertGreater(np.std(outputs[0]), 0.01)
        np.testing.assert_allclose(*outputs, rtol=1e-4)

    def test_a_shared_scale_is_kept_also_by_sites(self):
        keys = f"{LINEAR} --data.standardize shared --data.target number --data.standardize_target --data.label kg"
        self.first(keys)
        for more in "", "--data.mean 3 --data.deviation 2":
            self.assert_predicts_as_before(self.say(f"simulate {keys} {STILL} {INITIAL} {more}"))
        self.assertIn("other scales", self.say(f"simulate {keys} {STILL} {INITIAL} --data.shared_scale="))

        keys += " --data.path heavy.csv --run.rounds 2"
        address = address_of(self.free_port())
        self.finish(self.launch(f"server {keys} {INITIAL} --run.out fleet --server.listen {address}"),
                    *(self.launch(f"client {keys} --client.id {k} --server.connect {address}") for k in range(2)))
        self.say(f"simulate {keys} {INITIAL} --run.out simulated")
        self.assertEqual(model_in(self.top / "fleet"), model_in(self.top / "simulated"))

    def test_a_run_without_a_scale_takes_that_of_the_file(self):
        self.first(f"{LINEAR} --data.standardize true")
        for file in "model.safetensors", "model.pt":
            self.assert_predicts_as_before(self.say(f"simulate {LINEAR} {STILL} --model.initial first/{file}"))

    def test_a_trained_module_keeps_its_scale(self):
        torch.manual_seed(1)
        torch.jit._script.script(torch.nn.Linear(2, 2)).save("net.pt")
        self.first(f"{TABLE} --model.file net.pt --data.standardize true")
        self.assert_predicts_as_before(self.say(f"simulate {TABLE} {STILL} --model.file first/model.pt"), "pt")

    def test_another_scale_or_fill_gets_a_warning_with_its_remedy(self):
        keys = f"{TABLE} --model.name mlp --model.mlp.hidden 4 --data.standardize true --data.missing mean"
        self.first(keys)
        again = f"simulate {keys} {STILL} {INITIAL} --dry-run"
        self.assertNotIn("it was trained on other", self.say(f"{again} --data.path all.csv"))
        for more in "", "--pipeline.stages 2 --data.clients 1 --server.lr 1":
            self.assertRegex(self.say(f"{again} {more}"), "warning: .*other scales.*give data.standardize = false")
        self.assertRegex(self.say(f"{again} --data.standardize false"), r"warning: .*missing ones; data.fill = \d")


class Resuming(InFolder):
    def test_the_configuration_of_a_run_resumes_in_its_folder(self):
        keys = f"simulate {LINEAR} --data.path all.csv --data.standardize true --run.resume"
        self.assertIn("no checkpoint in first, so the run begins at round 1",
                      self.say(f"{keys} --run.rounds 3 --run.out first"))
        said = self.say("simulate first/config.ini --run.resume --run.rounds 5")
        self.assertIn("the run in first resumes from its checkpoint of round 3\n", said)
        self.assertFalse(pathlib.Path("runs").exists())
        self.say(f"{keys} --run.rounds 5 --run.out whole")
        self.assertEqual(model_in(self.top / "first"), model_in(self.top / "whole"))
        self.assertNotIn("run.resume", self.say("simulate first/config.ini"))
        self.assertEqual(model_in(self.top / "runs/run"), model_in(self.top / "whole"))


class Teachers(InFolder):
    def test_an_experiment_runs_again_for_a_new_teacher_only(self):
        pathlib.Path("own.experiment").write_text(
            "data.dataset = csv\ndata.path = all.csv\ndata.standardize = true\ndata.clients = 2\ncohort.fraction = 1\n"
            "model.name = logistic\nrun.rounds = 1\ndistillation.teacher = teacher.safetensors\n"
            "[sweep.main]\neach.client.lr = 0.1\n")
        for seed in 1, 2:
            self.say(f"simulate {LINEAR} --data.path all.csv --data.standardize true --run.rounds 1 "
                     f"--run.seed {seed} --run.out {seed}")
        for seed, runs in (1, 1), (2, 2), (1, 2):
            shutil.copy(f"{seed}/model.safetensors", "teacher.safetensors")
            self.say("experiment run own.experiment --jobs 1 --runs kept")
            summaries = [json.loads(file.read_text()) for file in pathlib.Path("kept").glob("*/summary.json")]
            self.assertEqual(len({summary["model_sha256"] for summary in summaries}), runs)


if __name__ == "__main__":
    unittest.main()
