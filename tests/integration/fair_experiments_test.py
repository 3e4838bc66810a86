#!/usr/bin/python3
"""What an experiment chooses for all its rows, what it says under a table, and its files for a paper."""

import re
import statistics
import subprocess
import unittest

from experiment_test import PROGRAM, Experiments, rows_in
from fleets import column_in, setting_in

SMALL = """
[experiment]
seeds = 1
[data]
clients = 20
digits.samples_per_client = 40
digits.test_samples = 100
[model]
name = logistic
[run]
rounds = 3
"""
GUESSES = """
[guess]
client.optimizer = adamw
adamw.lr = 0.002
sgd.lr = 0.02
sgd.momentum = 0.9
steps.local_steps = 6
"""


class Fairness(Experiments):
    def runs_of(self, text):
        self.write(text)
        self.said = self.table("--out", "report")
        return [self.top / row["folder"] for row in rows_in(self.top / "report/main.csv")]

    def notes(self):
        return [line[2:] for line in self.said.splitlines() if line.startswith("- ")]

    def test_a_server_gets_the_cohort_of_a_ring(self):
        server, ring = self.runs_of(SMALL + "[sweep.main]\neach.topology.name = parameter_server, ring\n")
        self.assertEqual(column_in(server, "samples"), [800] * 3)
        self.assertEqual(column_in(ring, "samples"), [800] * 3)
        self.assertIn("Chosen for all rows that take it: cohort.fraction = 1, in place of 0.5", self.notes())
        self.assertNotIn("differ", self.said)

    def test_given_values_stay_and_are_named(self):
        text = (SMALL + "[way.few]\ncohort.fraction = 0.2\n[way.ring]\ntopology.name = ring\n"
                "[sweep.main]\neach.way = few, ring\neach.client.lr = 0.1, 0.2\n")
        self.runs_of(text)
        self.assertEqual(sorted(self.notes()), ["The samples differ 5.0-fold: 480 (few), 2400 (ring)",
                                                "cohort.fraction differs: 0.2 (few), 1 (ring)",
                                                "topology.name differs: parameter_server (few), ring (ring)"])
        for file in "main.md", "main.tex", "results.md":
            self.assertIn("5.0-fold", (self.top / "report" / file).read_text())

    def test_guesses_and_steps_are_chosen_once(self):
        runs = self.runs_of(SMALL + GUESSES + "[sweep.main]\neach.algorithm.name = fedavg, easgd, scaffold\n"
                            "search.client.weight_decay = 0, 0.01\n")
        for key, value in ("client.optimizer", "sgd"), ("client.momentum", "0"), ("client.local_steps", "6"):
            self.assertEqual({setting_in(folder, key) for folder in self.folders()}, {value})
        self.assertEqual({sum(column_in(run, "samples")) for run in runs}, {3 * 20 * 60})

    def test_a_method_keeps_what_defines_it(self):
        fedavg, fedsgd = self.runs_of(SMALL + "[sweep.main]\neach.algorithm.name = fedavg, fedsgd\n")
        self.assertEqual([setting_in(run, "client.batch_size") for run in (fedavg, fedsgd)], ["10", "0"])
        self.assertTrue(any(note.startswith("client.batch_size differs: 10 (") for note in self.notes()), self.said)
        sgd, adamw = self.runs_of(SMALL + GUESSES + "[sweep.main]\neach.client.optimizer = sgd, adamw\n")
        self.assertEqual((setting_in(sgd, "client.momentum"), setting_in(adamw, "client.lr")), ("0.9", "0.002"))

    def test_each_warning_stands_once_also_of_cached_runs(self):
        text = SMALL + "[sweep.main]\nseeds = 2\nclient.local_steps = 1\neach.client.momentum = 0, 0.5, 0.9\n"
        for _ in range(2):
            self.runs_of(text)
            (warning,) = [note for note in self.notes() if "warning" in note]
            self.assertRegex(warning, "^A warning of client.momentum = 0.5; client.momentum = 0.9: client.optim")

    def test_a_setting_may_depend_on_the_seed(self):
        text = SMALL.replace("seeds = 1", "seeds = 3") + "seed = 4\n[sweep.main]\nclient.local_steps = {seed + 1}\n"
        self.assertEqual([setting_in(run, "client.local_steps") for run in self.runs_of(text)], ["5", "6", "7"])
        runs = self.runs_of(text + "[variables]\nseed = 1\n")
        self.assertEqual([setting_in(run, "client.local_steps") for run in runs], ["2"] * 3)

    def test_a_search_tries_all_combinations(self):
        (run,) = self.runs_of(SMALL + "[sweep.main]\nalgorithm.name = fedprox\nsearch.client.lr = 0.00001, 0.1\n"
                              "search.algorithm.fedprox.mu = 15, 0.01, 19\n")
        self.assertEqual(len(self.folders()), 2 * 3 + 1)
        self.assertEqual([setting_in(run, key) for key in ("client.lr", "algorithm.fedprox.mu")], ["0.1", "0.01"])
        self.assertRegex(self.said, r"0.01 \(lowest\) +0.1 \(highest\)")

    def test_a_resumed_run_has_the_time_of_its_last_evaluation(self):
        command = [PROGRAM, "simulate", "-q", "--model.name=logistic", "--data.clients=3", "--server.evaluate=clients",
                   "--server.checkpoint_every=1", "--run.resume"]
        for folder, rounds in ("whole", 4), ("cut", 2), ("cut", 4):
            subprocess.run([*command, f"--run.out={folder}", f"--run.rounds={rounds}"], cwd=self.top, check=True)
        self.assertEqual(column_in(self.top / "cut", "time_s"), column_in(self.top / "whole", "time_s"))


class Paper(Experiments):
    TEXT = (SMALL.replace("seeds = 1", "seeds = 3") +
            "[m.a]\nlabel = [50% & $a_b$] \\x~^#{1}<|>\nsearch.client.lr = 0.01, 0.1\n"
            "[m.b]\ncompression.up = one_bit\n[sweep.main]\neach.m = a, b\n[picture.curves]\nof = main\n")

    def ticks_of(self, name):
        return re.findall(r">\s*([0-9.]+)\s*</t(?:span|ext)>", (self.top / name).read_text())

    def test_tables_and_figures(self):
        self.write(self.TEXT + "[picture.split]\nof = main\nshow = partition\n")
        self.table("--out", ".")
        runs, means = rows_in(self.top / "main.csv"), rows_in(self.top / "main-means.csv")
        self.assertEqual([(row["m"], row["client.lr"], row["seeds"]) for row in means],
                         [("a", "0.1", "3"), ("b", "", "3")])
        for row in means:
            values = [float(run["final test_accuracy"]) for run in runs if run["m"] == row["m"]]
            self.assertAlmostEqual(float(row["final test_accuracy mean"]), statistics.mean(values))
            self.assertAlmostEqual(float(row["final test_accuracy deviation"]), statistics.stdev(values))
        label = (r"{[}50\% \& \$a\_b\$] \textbackslash{}x\textasciitilde{}\textasciicircum{}\#\{1\}"
                 r"\textless{}\textbar{}\textgreater{} & ")
        self.assertRegex((self.top / "main.tex").read_text(), re.escape(label) + r"[\d.]+ \$\\pm\$ [\d.]+\\% \\\\\n")
        self.assertIn(label + r"0.1 (highest) \\", (self.top / "main-tuned.tex").read_text())
        for name in "curves.pdf", "split.pdf":
            self.assertTrue((self.top / name).read_bytes().startswith(b"%PDF"))
        self.assertIn("examples", (self.top / "split.svg").read_text())

    def test_ranges_of_axes(self):
        self.write(self.TEXT + "x_range = 100:500\ny_range = 1000%:5000\n")
        said = self.call("run", "own.experiment", "--out", ".").stderr
        self.assertIn("shows no curve, since test accuracy (%) goes from", said)
        ticks = sorted(map(float, self.ticks_of("curves.svg")))
        self.assertEqual((ticks[0], ticks[-1]), (100, 5000))
        run = rows_in(self.top / "main.csv")[0]["folder"]
        subprocess.run([PROGRAM, "plot", "-q", run, "--y", "test_loss", "--y_range", ":80", "--x_range", "10:20"],
                       cwd=self.top, check=True)
        self.assertLessEqual({"10", "20", "80"}, set(self.ticks_of("curve.svg")))

    def test_bad_ranges_are_refused(self):
        for text in "5", "9:1", "a:b", "1:2, 3:4", "nan:1":
            self.refused(self.TEXT + f"y_range = {text}\n", f"y_range = {text}: expected LOW:HIGH")

    def test_logarithmic_panels_have_equal_scales(self):
        self.write(self.TEXT + "x = bytes\nlog = true\npanels = m\n")
        self.table("--out", ".")
        ticks = self.ticks_of("curves.svg")
        self.assertEqual([tick for tick in ticks if ticks.count(tick) % 2], [])
        self.assertGreater(len(ticks), 8)


if __name__ == "__main__":
    unittest.main()
