#!/usr/bin/python3
"""The guesses of gossamer init under other optimizers and algorithms, and with a user's module."""

import json
import pathlib
import re
import subprocess
import unittest

import numpy
import torch

from fleets import LIMIT_S, PROGRAM, address_of, lacks
from init_test import Init, keys_in

RING = "--topology.name ring --algorithm.name sync_sgd".split()


def edit(old, new):
    file = pathlib.Path("it.ini")
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new, 1))


def save(module, name="net.pt"):
    torch.jit._script.script(module).save(name)
    return "--model.file", name


class WithRows(Init):
    def setUp(self):
        super().setUp()
        numbers = numpy.random.default_rng(5)
        self.x = numbers.normal(size=(1000, 8)).astype("float32")
        self.y = (self.x[:, :3].argmax(1)).astype("int64")
        numpy.savez("rows.npz", x_train=self.x[:800], y_train=self.y[:800], x_test=self.x[800:], y_test=self.y[800:])
        numpy.savez("images.npz", x_train=numbers.integers(0, 256, (400, 16, 16), "uint8"), y_train=self.y[:400])


class Guesses(WithRows):
    def test_a_choice_gives_one_recipe_for_init_and_for_the_run(self):
        choices = {
            "--client.optimizer adam": {"client.lr": "0.003", "client.momentum": None},
            "--client.optimizer adamw": {"client.lr": "0.003", "client.weight_decay": "0.01"},
            "--client.optimizer adagrad": {"client.lr": "0.01", "client.lr_schedule": "cosine"},
            "--client.momentum 0.8": {"client.lr": "0.04"},
            "--algorithm.name scaffold": {"client.lr": "0.1", "client.momentum": "0"},
            "--algorithm.name fedsgd": {"client.lr": "0.1", "client.batch_size": "0", "client.momentum": "0.9"},
            "--algorithm.name fedsgd --server.optimizer yogi": {"client.lr": "0.3", "client.momentum": "0"},
            "--algorithm.name easgd": {"client.local_steps": "20", "client.momentum": "0", "client.lr": "0.1"},
            "--algorithm.name easgd --client.local_steps 200": {"client.lr": "0.02"},
            "--client.local_steps 7": {"client.local_steps": "7"},
            "--cohort.size 2": {"cohort.size": "2"},
            " ".join(RING): {"client.local_steps": "0", "client.local_epochs": "1", "client.lr": "0.02"}}
        self.init("images.npz")
        of_run = {choice: self.resolved(*choice.split()) for choice in choices}
        for choice, wanted in choices.items():
            with self.subTest(choice):
                self.assert_has(of_run[choice], wanted)
                self.init("images.npz", *choice.split())
                of_init = self.resolved()
                self.assertNotIn("warning", self.said)
                self.assert_has(of_init, {key: value for key, value in of_run[choice].items()
                                          if key.startswith(("client.", "cohort.", "run."))})

    def test_no_method_is_refused_for_a_guess(self):
        self.init("images.npz", "--model.name", "logistic", "--data.clients", "24")
        text = pathlib.Path("it.ini").read_text()
        pathlib.Path("plain.ini").write_text(text[:text.index("[guess.")])
        choices = [(f"--{kind['chooser']}", method["name"])
                   for kind in json.loads(self.gossamer("list", "--json"))["registries"] for method in kind["methods"]
                   if kind["chooser"] in ("algorithm.name", "client.optimizer", "sync.mode", "topology.name")]
        self.assertGreater(len(choices), 30)
        for choice in choices:
            plain, guessed = (subprocess.run([PROGRAM, "simulate", file, "--dry-run", "-v", *choice],
                                             capture_output=True, text=True, timeout=LIMIT_S)
                              for file in ("plain.ini", "it.ini"))
            self.assertLessEqual(guessed.returncode, plain.returncode, f"{choice}: {guessed.stderr}")

    def test_the_model_of_an_earlier_run_is_kept(self):
        self.init("rows.npz", "--run.rounds", "2", "--model.mlp.hidden", "7")
        self.trained()
        self.assert_has(self.init("rows.npz", "--model.initial", "out/model.safetensors"), {"model.mlp.hidden": "7"})

    def test_flags_and_edited_values_win(self):
        self.init("rows.npz")
        edit("lr = 0.2\n", "lr = 0.07\n")
        edit("local_epochs = 1", "local_epochs = 3")
        self.assert_has(self.resolved(*RING), {"client.lr": "0.07", "client.local_epochs": "3"})
        self.assert_has(self.resolved("--client.lr", "0.5", "--client.optimizer", "adam"), {"client.lr": "0.5"})
        edit("[guess.client]", "[client]\nlr = 0.2\n[guess.client]")
        self.assert_has(self.resolved("--client.optimizer", "adam"), {"client.lr": "0.2"})
        edit("[guess.adam]", "[guess.adm]")
        self.assertIn("expected one of client, cohort", self.gossamer("simulate", "it.ini", code=2))

    def test_a_cohort_and_a_round_that_the_algorithm_fixes(self):
        self.init("rows.npz", "--data.clients", "32")
        self.assert_has(self.resolved(), {"cohort.size": "20"})
        self.assert_has(self.resolved(*RING), {"cohort.size": "0", "cohort.fraction": "1"})
        epochs = self.resolved("--algorithm.name", "downpour")
        steps = self.resolved("--algorithm.name", "dc_asgd")
        self.assertEqual(int(steps["run.rounds"]), int(epochs["run.rounds"]) * int(epochs["client.local_steps"]))
        self.assertEqual(int(epochs["run.rounds"]), 20 * int(self.resolved()["run.rounds"]))

    def test_a_run_stores_plain_values_and_resumes_from_either_file(self):
        self.init("rows.npz", "--run.rounds", "4", "--client.lr_schedule", "constant")
        adamw = "--client.optimizer", "adamw"
        whole = self.trained(*adamw)
        self.assertNotIn("[guess", pathlib.Path("out/config.ini").read_text())
        for words in (["it.ini", "--run.out", "out", *adamw], ["out/config.ini"]):
            self.trained(*adamw, "--run.rounds", "3")
            said = self.gossamer("simulate", *words, "--run.resume", "--run.rounds", "4")
            self.assertIn(whole["model_sha256"], pathlib.Path("out/summary.json").read_text())
            shown_kb = float(re.search(r"round 4/4 .* (\S+) kB", said)[1])
            self.assertAlmostEqual(shown_kb * 1000 / (whole["bytes_up"] + whole["bytes_down"]), 1, delta=.05)

    def test_a_file_of_an_earlier_init_keeps_its_meaning(self):
        plain = "[data]\npath = rows.npz\nclients = 2\n[client]\nlr = 0.2\n[cohort]\nfraction = 1\n"
        for heading in "# Written by gossamer init. `gossamer simulate --help` explains every setting.\n", "":
            pathlib.Path("it.ini").write_text(heading + plain)
            self.assert_has(self.resolved("--client.optimizer", "adam", *RING),
                            {"client.lr": "0.2", "client.local_steps": "10"})

    def test_an_experiment_takes_the_file(self):
        self.init("rows.npz", "--run.rounds", "1")
        with open("it.ini", "a") as file:
            file.write("[sweep.optimizers]\neach.client.optimizer = sgd, adam\n")
        self.gossamer("experiment", "run", "it.ini", "--seeds", "1", "--runs", "runs", "--out", "report")
        rates = {keys_in(file.read_text())["client.lr"] for file in pathlib.Path("runs").glob("*/config.ini")}
        self.assertEqual(rates, {"0.2", "0.003"})


class Lookup(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.table = torch.nn.Embedding(5, 3)

    def forward(self, x):
        return self.table(x.long()).mean(1)


class Modules(WithRows):
    def test_a_deep_module_learns(self):
        layers = [part for width in [8] + [32] * 5 for part in (torch.nn.Linear(width, 32), torch.nn.ReLU())]
        self.init("rows.npz", "--run.rounds", "30", *save(torch.nn.Sequential(*layers, torch.nn.Linear(32, 3))))
        self.assertNotIn("look trained", self.said)
        self.assert_has(self.resolved("--client.optimizer", "sgd"), {"client.weight_decay": "0"})
        self.assert_has(self.resolved("--client.momentum", "0.9"), {"client.optimizer": "sgd"})
        self.assertGreater(self.trained()["final_test_accuracy"], .8)
        self.assertNotIn("warning", self.said)

    def test_a_tiny_module_for_images_takes_longer_steps(self):
        for width, trains_body, rate in (8, True, "0.01"), (64, True, "0.001"), (64, False, "0.001"):
            body = torch.nn.Linear(256, width).requires_grad_(trains_body)
            layers = torch.nn.Flatten(), body, torch.nn.ReLU(), torch.nn.Linear(width, 3)
            self.init("images.npz", *save(torch.nn.Sequential(*layers)))
            self.assert_has(self.resolved(), {"client.optimizer": "adamw", "client.lr": rate})

    def test_no_file_is_written_for_a_module_that_does_not_fit(self):
        self.assertIn("net.pt", self.gossamer("init", "rows.npz", *save(torch.nn.Linear(9, 3)), code=4))
        # Only the real values are beyond the table.
        numpy.savez("ids.npz", x_train=numpy.full((40, 4), 7), y_train=self.y[:40])
        self.assertIn("fails on a batch of the data", self.gossamer("init", "ids.npz", *save(Lookup()), code=2))
        pathlib.Path("t.csv").write_text("not read")
        private = ("init t.csv --data.dataset csv --private 3 --rows 99 --data.clients 2 --data.label y "
                   "--data.classes a,b --data.columns u=0..1,v=0..1").split()
        self.gossamer(*private, *save(torch.nn.Linear(3, 2)), code=4)
        self.assertEqual(list(self.top.glob("*.ini")), [])
        self.gossamer(*private, *save(torch.nn.Linear(2, 2)))


class TrainedStart(WithRows):
    LOST = r"ends below the weights that it began with: .* against accuracy (9|100).*client.lr = 3"

    def setUp(self):
        super().setUp()
        net = torch.nn.Sequential(torch.nn.Linear(8, 32), torch.nn.LayerNorm(32), torch.nn.ReLU(),
                                  torch.nn.Linear(32, 3))
        optimizer = torch.optim.Adam(net.parameters(), .02)
        for _ in range(100):
            optimizer.zero_grad()
            torch.nn.functional.cross_entropy(net(torch.tensor(self.x[:800])), torch.tensor(self.y[:800])).backward()
            optimizer.step()
        self.init("rows.npz", "--run.rounds", "1", *save(net))

    def test_it_gets_a_low_rate_and_a_warning_if_it_is_lost(self):
        self.assertIn("look trained", self.said)
        self.assertGreater(self.trained()["final_test_accuracy"], .9)
        self.assertNotIn("warning", self.said)
        for more in [], ["--distillation.teacher", "net.pt"], RING:
            self.trained("--client.lr", "3", *more)
            self.assertRegex(self.said, self.LOST)

    @unittest.skipIf(lacks("ZeroMQ"), "built without ZeroMQ")
    def test_sites_take_the_servers_recipe_and_compare_for_themselves(self):
        address = address_of(self.free_port())
        server = self.launch("server it.ini --data.clients 1 --client.optimizer adam --client.lr 3 "
                             f"--server.listen {address}")
        site = self.launch(f"client it.ini --data.clients 1 --client.id 0 --server.connect {address}")
        self.finish(server, site)
        self.assertRegex(site.said(), self.LOST)

    @unittest.skipIf(lacks("MPI"), "built without MPI")
    def test_a_job_says_each_thing_once(self):
        numpy.savez("rows.npz", x_train=self.x, y_train=self.y, spare=self.y)
        said = self.finish(self.launch(f"train it.ini {' '.join(RING)} --client.lr 3",
                                       ("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", "3")))
        self.assertRegex(said, self.LOST)
        lines = said.splitlines()
        self.assertIn("warning: spare: not used", said)
        self.assertEqual(len(lines), len({line.split(": ")[-1] for line in lines}), said)


if __name__ == "__main__":
    unittest.main()
