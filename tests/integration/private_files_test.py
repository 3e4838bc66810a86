#!/usr/bin/python3
"""Private runs on a user's files: the limits that they name, the refusals, and the budget that they plan.

    GOSSAMER=PROGRAM private_files_test.py [TEST...]
"""
import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PROGRAM = str(Path(os.environ["GOSSAMER"]).resolve())
SMALL = "--model.name logistic --run.rounds 2 --run.threads 1 --cohort.fraction 1 "
NOISE = "--privacy.mechanism gaussian --privacy.clip_norm 0.5 --privacy.noise_multiplier 2 --privacy.placement "
LOTS = " --privacy.sampling_rate 0.2 --privacy.lot_size 8 "
TABLE = " --data.dataset csv --data.clients 3 --data.classes no,yes --data.path "
WHOLE = SMALL + NOISE + "example" + LOTS + TABLE + "whole.csv "
TESTED = SMALL + NOISE + "example" + LOTS + TABLE + "tested "
MODULES = """
import torch
from torch import nn
class Lookup(nn.Module):
    def __init__(self):
        super().__init__()
        self.table = nn.Embedding(20, 2)
    def forward(self, x):
        return self.table(x[:, 0].abs().long())
torch.jit._script.script(Lookup()).save("lookup.pt")
frozen = nn.Sequential(nn.Linear(2, 3).requires_grad_(False), nn.Linear(3, 2))
torch.jit._script.script(frozen).save("frozen.pt")
torch.jit._script.script(nn.Sequential(nn.Linear(2, 3), nn.BatchNorm1d(3), nn.Linear(3, 2))).save("norm.pt")
"""


def write_table(file, rows, header="u,v,label"):
    Path(file).parent.mkdir(exist_ok=True)
    Path(file).write_text("\n".join([header, *rows]) + "\n")


def setUpModule():
    folder = tempfile.mkdtemp(prefix="gossamer-private-")
    unittest.addModuleCleanup(shutil.rmtree, folder)
    os.chdir(folder)
    rng = random.Random(11)
    rows = [f"{rng.gauss(i % 2, 1):.3f},{rng.gauss(0, 1):.3f},{('no', 'yes')[i % 2]}" for i in range(150)]
    write_table("whole.csv", rows)
    write_table("owned.csv", [f"{row},n{i % 5},{'ab'[i % 7 > 2]}" for i, row in enumerate(rows)], "u,v,label,who,kind")
    for name, train in (("tested", rows[30:]), ("failing", rows[30:] + ["500,0,yes"])):
        write_table(f"{name}/train.csv", train)
        write_table(f"{name}/test.csv", rows[:30])
    Path("modules.py").write_text(MODULES)  # torch.jit.script reads the source
    subprocess.run([sys.executable, "modules.py"], check=True)


class Runs(unittest.TestCase):
    def start(self, flags, out="run", command="simulate", launcher=""):
        self.out = Path(f"{self.id()}-{out}")
        words = [*launcher.split(), PROGRAM, command, *flags.split(), "--run.out", self.out, "-q"]
        done = subprocess.run(words, capture_output=True, text=True, timeout=120, stdin=subprocess.DEVNULL)
        self.log = done.stderr
        return done.returncode

    def summary(self, flags, out="run", **how):
        self.assertEqual(self.start(flags, out, **how), 0, self.log)
        return json.loads((self.out / "summary.json").read_text())

    def limits(self, flags, out="run", **how):
        """The names that the run has. All but that of states have a warning."""
        limits = self.summary(flags, out, **how)["not_covered"]
        del limits["records"]
        for name, line in limits.items():
            self.assertEqual(line in self.log, name != "states", line)
        return set(limits)

    def refused(self, flags, beginning, **how):
        self.assertEqual(self.start(flags, "refused", **how), 2, self.log)
        self.assertIn("gossamer: " + beginning, self.log)


class Limits(Runs):
    def test_a_run_with_all_given_warns_of_nothing(self):
        self.assertEqual(self.limits(TESTED), set())
        self.assertEqual(self.log, "")
        self.assertTrue((self.out / "best_model.pt").exists())
        self.assertIsNone(self.summary(SMALL + TABLE + "whole.csv", "open")["not_covered"])

    def test_a_first_model_from_a_file_is_named(self):
        self.summary(TESTED, "first")
        self.assertEqual(self.limits(f"{TESTED} --model.initial {self.out}/model.safetensors"), {"initial"})

    def test_held_out_rows_choose_no_model(self):
        self.assertEqual(self.limits(WHOLE + "--server.evaluate server"), {"test_rows"})
        self.assertFalse((self.out / "best_model.pt").exists())
        self.assertEqual(self.limits(WHOLE, "unseen"), set())
        self.refused(WHOLE + "--run.patience 3", "run.patience = 3: ")
        self.refused(WHOLE + "--run.target_accuracy 0.7", "run.target_accuracy = 0.7: ")

    def test_a_stored_run_keeps_the_names_that_it_has_read(self):
        flags = SMALL + NOISE + "example --data.dataset csv --data.path owned.csv --data.client_column who"
        self.summary(f"{flags} --data.classes no,yes --data.columns u,v,kind=a|b --server.evaluate server")
        config = self.out / "config.ini"  # as version 0.4.0 wrote it
        config.write_text(config.read_text().replace("not_covered = ", "not_covered = categories,classes,"))
        for rounds, start in (3, config), (4, flags):
            self.assertEqual(self.limits(f"{start} --run.resume --run.rounds {rounds}"),
                             {"categories", "classes", "clients", "test_rows"})
        self.refused(str(config), "the model of a private run must not")

    def test_categories_beside_listed_ones(self):
        flags = WHOLE + "--data.path owned.csv --data.categorical kind --data.columns u,who=n0|n1,kind"
        self.refused(flags, "the model of a private run must not")
        self.assertEqual(self.limits(flags + "=a|b", "listed"), set())

    def test_a_person_in_several_shares(self):
        flags = SMALL + NOISE + "central" + TABLE + "owned.csv --data.client_column who --data.partition iid"
        self.assertIn("shares", self.limits(flags + " --data.columns u,v"))

    def test_running_times(self):
        self.assertEqual(self.limits(TESTED + "--sync.mode async"), {"timing"})

    def test_states_in_checkpoints(self):
        flags = SMALL + TABLE + "tested " + NOISE
        momentum = " --client.momentum 0.5 --client.optimizer_state keep"
        self.assertEqual(self.limits(flags + "client" + momentum), {"states"})
        self.assertEqual(self.limits(flags + "central --compression.up top_k", "central"), {"states"})
        self.assertEqual(self.limits(flags + "client --compression.up top_k", "noisy"), set())
        self.assertEqual(self.limits(flags + "client --server.checkpoint_every 0" + momentum, "unsaved"), set())

    def test_seeds_spend_as_much_as_one_longer_run(self):
        longer = self.summary(TESTED + "--run.rounds 6", "longer")["epsilon"]
        self.assertEqual(self.start(TESTED + "--run.seeds 3"), 0, self.log)
        line = json.loads(Path(f"{self.out}-seed2/summary.json").read_text())["not_covered"]["repeats"]
        self.assertIn(line, self.log)
        self.assertAlmostEqual(float(line.split()[-1]), longer + 0.005, delta=0.005)

    def test_only_batch_norm_is_called_so(self):
        flags = (SMALL + NOISE + "client" + TABLE + "tested ").replace("--model.name logistic", "")
        self.summary(flags + "--model.file frozen.pt")
        self.assertNotIn("batch norm", self.log)
        self.refused(flags + "--model.file norm.pt --client.batch_size 0", "model.file = norm.pt: training changes the")


class UnderMpirun(Runs):
    def test_the_coordinator_gets_no_state_without_noise(self):
        flags = SMALL + TABLE + "tested " + NOISE + "client --algorithm.name easgd --server.checkpoint_every 1"
        how = {"command": "train", "launcher": "mpirun --allow-run-as-root --oversubscribe -n 2"}
        self.refused(flags, "client.state_dir is missing: ", **how)
        self.refused(flags + " --run.resume", "client.state_dir is missing: ", **how)
        self.assertEqual(self.limits(flags + " --client.state_dir states", **how), set())
        self.assertEqual(self.start(flags + " --run.resume --run.rounds 3", **how), 2, self.log)
        self.assertIn("client.state_dir is missing: ", self.log)
        self.assertNotIn(b"client 0 0", b"".join(file.read_bytes() for file in self.out.glob("checkpoint/*")))


class Split(Runs):
    SEEDED = WHOLE + "--privacy.insecure_seed 4 "

    def test_is_for_private_runs_on_files(self):
        self.refused(SMALL + TABLE + "whole.csv --data.split content", "data.split = content: ")
        self.refused(SMALL + NOISE + "client --data.split content", "data.split = content: ")

    def test_a_run_from_before_the_key_goes_on_by_position(self):
        by_position = self.SEEDED + "--data.split position "
        straight = self.summary(by_position + "--run.rounds 4", "straight")
        self.summary(by_position)
        config = self.out / "config.ini"
        config.write_text(re.sub(r"(?m)^(split|not_covered|repeats) = .*\n", "", config.read_text()))
        self.assertIn("split", self.limits(f"{config} --run.resume --run.rounds 3"))
        resumed = self.summary(self.SEEDED + "--run.resume --run.rounds 4")
        self.assertEqual(resumed["model_sha256"], straight["model_sha256"])

    def test_a_new_run_goes_on_by_content(self):
        straight = self.summary(self.SEEDED + "--run.rounds 4", "straight")
        self.summary(self.SEEDED)
        resumed = self.summary(self.SEEDED + "--run.resume --run.rounds 4")
        self.assertEqual(resumed["model_sha256"], straight["model_sha256"])
        self.assertNotIn("split", resumed["not_covered"])


class Noise(Runs):
    def test_a_failing_example_adds_nothing(self):
        flags = (SMALL + NOISE + "example --privacy.sampling_rate 1 --privacy.lot_size 120 --privacy.insecure_seed 4"
                 + TABLE).replace("--model.name logistic", "--model.file lookup.pt")
        without = self.summary(flags + "tested", "without")
        self.assertEqual(self.summary(flags + "failing --privacy.noise_multiplier 0", "quiet")["model_sha256"],
                         self.summary(flags + "tested --privacy.noise_multiplier 0", "plain")["model_sha256"])
        first, second = (self.summary(flags + f"failing --data.clients 1 --privacy.insecure_seed {seed}", seed)
                         for seed in (4, 5))
        self.assertIn("an example counts as 0", self.log)
        self.assertNotEqual(first["model_sha256"], second["model_sha256"])
        self.assertEqual(first["epsilon"], without["epsilon"])

    def test_more_than_the_floats_can_hold_is_refused(self):
        self.refused(TESTED + "--privacy.noise_multiplier 900000", "privacy.noise_multiplier = ")

    def test_poisson_cohorts_with_the_default_rate(self):
        flags = SMALL + NOISE + "example" + TABLE + "tested --cohort.sampler poisson"
        self.assertGreater(self.summary(flags)["epsilon"], 0)

    def test_the_chosen_noise_lasts_for_all_rounds(self):
        flags = ("--model.name logistic --data.digits.samples_per_client 2 --data.digits.test_samples 10 "
                 "--run.threads 1 --run.eval_every 1000 --server.checkpoint_every 0 --privacy.mechanism gaussian "
                 "--privacy.placement client --privacy.clip_norm 1 --privacy.target_epsilon 5 --data.clients 40 ")
        for name, more in (("buffered", "--sync.mode buffered --sync.buffer 6 --run.rounds 40"),
                           ("alone", "--sync.mode buffered --sync.buffer 3 --data.clients 1 --run.rounds 10"),
                           ("async", "--sync.mode async --cohort.size 12 --run.rounds 39"),
                           ("ssp", "--sync.mode ssp --data.clients 3 --devices.distribution pareto --run.rounds 10"),
                           ("backups", "--cohort.size 1 --sync.backup_workers 15 --run.rounds 30")):
            with self.subTest(name):
                summary = self.summary(flags + more, name)
                self.assertEqual(summary["stopped_by"], "rounds")
                self.assertLessEqual(summary["epsilon"], 5)


if __name__ == "__main__":
    unittest.main()
