#!/usr/bin/python3
"""gossamer experiment, on a few drawn digits. The classes Quick and Slow are two tests of ctest."""

import csv
import json
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import unittest

from fleets import lacks

PROGRAM = os.environ["GOSSAMER"]
LIMIT_S = 240  # a test that waits so long has failed

BASE = """
[experiment]
seeds = 2
[variables]
steps = 8
tau = 2
[data]
clients = 2
digits.samples_per_client = 40
digits.test_samples = 100
[model]
name = logistic
[client]
local_steps = {tau}
[cohort]
fraction = 1
[run]
rounds = {steps // tau}
"""

METHODS = """
[method.slow]
label = <b>slow</b> | "low"
client.lr = 0.001
[method.tuned]
search.client.lr = 1e38, 0.1, 0.00001
[sweep.main]
each.method = slow, tuned
"""


def claim(name, expect, *lines):
    return "\n".join([f"[claim.{name}]", f"text = {name}", f"expect = {expect}", *lines, ""])


def rows_in(path):
    with path.open(newline="") as file:
        return list(csv.DictReader(file))


def summary_in(folder):
    return json.loads((folder / "summary.json").read_text())


class Experiments(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, text):
        (self.top / "own.experiment").write_text(text)

    def call(self, *words, code=0, launcher=()):
        done = subprocess.run([*launcher, PROGRAM, "experiment", *words], cwd=self.top, capture_output=True, text=True,
                              timeout=LIMIT_S, env={**os.environ, "GOSSAMER_DATA": "nowhere"})
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def table(self, *flags, **more):
        return self.call("run", "own.experiment", "-q", *flags, **more).stdout

    def folders(self, runs="runs/experiments"):
        return sorted(config.parent for config in (self.top / runs).glob("*/config.ini"))

    def models(self, runs="runs/experiments"):
        return {folder.name: summary_in(folder)["model_sha256"] for folder in self.folders(runs)}

    def refused(self, text, *words, flags=(), code=2):
        self.write(text)
        done = self.call("run", "own.experiment", *flags, code=code)
        self.assertEqual((done.stdout, done.stderr.count("\n")), ("", 1), done.stderr)
        for word in words:
            self.assertIn(word, done.stderr)
        self.assertFalse((self.top / "runs").exists())


class Quick(Experiments):
    def test_the_fifth_of_cifar10_is_told_from_other_data(self):
        words = "run", "fedavg_vs_easgd", "--only", "curves", "--plan"
        self.assertIn("get_data.sh cifar10_fifth nowhere/cifar10 downloads", self.call(*words, code=4).stderr)
        folder = self.top / "nowhere/cifar10"
        folder.mkdir(parents=True)
        ten = b"".join(bytes([label]) * 3073 for label in range(10))
        for name in "test_batch", *(f"data_batch_{i}" for i in range(1, 6)):
            (folder / f"{name}.bin").write_bytes(ten)
        self.assertRegex(self.call(*words).stderr, "has 10 test examples.*the 2000 of get_data.sh cifar10_fifth")
        (folder / "test_batch.bin").write_bytes(ten * 200)
        self.assertEqual(self.call(*words).stderr, "")

    def test_published_tables_list_what_was_not_run(self):
        self.write(BASE + "[sweep.main]\neach.tau = 2, 4, 8\n[sweep.other]\neach.client.lr = 0.01\n"
                   + claim("some", "main >= 0%") + claim("none", "best other >= 0%"))
        self.table("--seeds", "1", "--only", "main", "--set", "each.tau=2,4")
        self.call("report", "own.experiment", "--seeds", "1", "--out", "report")
        page = self.top / "experiments/results/README.md"
        page.parent.mkdir(parents=True)
        page.write_text("<!-- experiment own: main -->\n<!-- end -->\n")
        script = shutil.copy(pathlib.Path(__file__).parents[2] / "experiments/publish.py", self.top / "experiments")
        subprocess.run([sys.executable, script, self.top / "report"], check=True, timeout=LIMIT_S)
        self.assertIn("| some |  | 2 of 3 cases | holds |\n"
                      "| some (tau = 8) |  |  | not run |\n"
                      "| none |  |  | not run |\n", page.read_text())
        self.table("--seeds", "1", "--only", "other", "--out", "single")
        refused = subprocess.run([sys.executable, script, self.top / "single"], capture_output=True, text=True,
                                 timeout=LIMIT_S)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("no folder of an experiment", refused.stderr)

    def test_search_verdicts_and_nothing_twice(self):
        claims = {
            "better": ("main(tuned) > main(slow)", "holds"),
            "worse": ("main(tuned) < main(slow)", "fails (known): too slow", "known_to_fail = too slow"),
            "close": ("main(tuned) > main(slow)", "tie", "tolerance = 95%"),
            "margin": ("main(slow) >= main(tuned) - 95%", "holds"),
            "picked": ("worst main < best main", "holds"),
            "bytes": ("main(slow) = main(tuned)", "holds", "measure = total bytes_up"),
            "loss": ("best main < main(slow)", "holds", "measure = final test_loss"),
        }
        text = BASE + METHODS + "".join(claim(name, expect, *more) for name, (expect, _, *more) in claims.items())
        self.write(text)
        first = self.table("--out", "out")
        verdicts = {row["claim"]: row for row in rows_in(self.top / "out/verdicts.csv")}
        self.assertEqual({name: row["verdict"] for name, row in verdicts.items()},
                         {name: verdict for name, (_, verdict, *_) in claims.items()})

        runs = rows_in(self.top / "out/main.csv")
        self.assertEqual([(row["method"], row["client.lr"], row["run.seed"]) for row in runs],
                         [("slow", "0.001", "1"), ("slow", "0.001", "2"), ("tuned", "0.1", "1"), ("tuned", "0.1", "2")])
        slow, tuned = ([100 * summary_in(self.top / row["folder"])["final_test_accuracy"] for row in pair]
                       for pair in (runs[:2], runs[2:]))
        self.assertEqual(verdicts["better"]["measured"], " against ".join(
            f"{statistics.mean(values):.2f} ± {statistics.stdev(values):.2f}%" for values in (tuned, slow)))
        held_out = [folder for folder in self.folders()
                    if "validation_fraction = 0.1\n" in (folder / "config.ini").read_text()]
        self.assertEqual((len(self.folders()), len(held_out)), (7, 3))
        self.assertFalse(set(held_out) & {self.top / row["folder"] for row in runs})
        if not lacks("Chart.js"):
            self.assertNotIn("<b>slow", (self.top / "out/index.html").read_text())
        self.assertIn('| \\<b>slow\\</b> \\| "low" |', (self.top / "out/main.md").read_text())

        made = [(folder / "summary.json").stat().st_mtime_ns for folder in self.folders()]
        self.assertEqual(self.table(), first)
        lead = statistics.mean(tuned) - statistics.mean(slow)
        bands = statistics.stdev(tuned) + statistics.stdev(slow)
        self.write(text + claim("inside", f"main(tuned) > main(slow) + {lead - 0.9 * bands}%")
                   + claim("outside", f"main(tuned) > main(slow) + {lead + 1.1 * bands}%"))
        last = self.table(code=3).splitlines()
        self.assertEqual([line.split()[-1] for line in last if line.startswith(("inside", "outside"))],
                         ["tie", "fails"])
        self.assertEqual([(folder / "summary.json").stat().st_mtime_ns for folder in self.folders()], made)

    def test_readers_get_units_and_bounds_and_csv_keeps_its_digits(self):
        self.write(BASE + "[sweep.main]\nmeasures = total bytes_up, final round, final time_s, round to 0.01\n"
                   + claim("least", "main >= 3%", "measure = final test_accuracy", "tolerance = 0.5%")
                   + claim("range", "main = 4", "measure = final round", "tolerance = 1"))
        self.table("--out", "out")
        sent = float(rows_in(self.top / "out/main.csv")[0]["total bytes_up"])
        self.write((self.top / "own.experiment").read_text() + claim("near", f"main <= {1.0002 * sent}"))
        self.table("--out", "out")
        page = (self.top / "out/results.md").read_text()
        self.assertIn("| total bytes up | final round | final time | rounds to 1% |", page)
        self.assertRegex(page, rf"\| {sent / 1000:.3g} kB \| 4 \| [\d. ±]+ s \| 1 \|")
        self.assertRegex(page, r"final test accuracy: [\d. ±]+%; required: at least 2.50% \| holds")
        self.assertIn("final round: 4; required: from 3 to 5 | holds", page)
        self.assertNotRegex(page, r"up: (\S+) kB; required: at most \1 kB")
        self.assertRegex(rows_in(self.top / "out/verdicts.csv")[2]["measured"], rf"^{sent:.0f} ± 0 against \d+$")

    def test_faults_of_the_file_take_one_line(self):
        text = BASE + METHODS
        self.refused(text.replace("client.lr = 0.001", "client.rl = 0.001"), "own.experiment:22", "client.lr")
        self.refused(text + claim("x", "main(tuned) >= 97"), "97%")
        self.refused(text.replace("digits.", "#") + "data.dataset = mnist\n", "get_data.sh mnist nowhere/mnist",
                     code=4)


class Slow(Experiments):
    def test_threads_and_ranks_give_one_table(self):
        self.write(BASE + METHODS + claim("better", "main(tuned) > main(slow)"))
        table = self.table("--jobs", "2", "--set", "run.threads=1")
        self.assertEqual(self.table("--runs", "two", "--jobs", "1", "--set", "run.threads=2"), table)
        self.assertEqual(self.models("two"), self.models())
        mpirun = ("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", "3")
        self.assertEqual(self.table("--runs", "ranks", launcher=mpirun), table)
        self.assertEqual(self.models("ranks"), self.models())

    def interrupt(self, runs, how):
        """Ends the experiment once a run that is not over has a checkpoint."""
        runner = subprocess.Popen([PROGRAM, "experiment", "run", "own.experiment", "--runs", runs, "--jobs", "1"],
                                  cwd=self.top, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                  start_new_session=True)
        self.addCleanup(runner.kill)
        deadline = time.monotonic() + LIMIT_S
        while not (saved := [path for path in (self.top / runs).glob("*/checkpoint/*") if path.suffix != ".tmp"]):
            self.assertLess(time.monotonic(), deadline)
            self.assertIsNone(runner.poll())
            time.sleep(0.002)
        os.killpg(runner.pid, how)
        return runner, runner.communicate(timeout=LIMIT_S), saved[0].parent.parent

    def test_interrupted_and_resumed_gives_the_same_table(self):
        ways = {"ctrl_c": signal.SIGINT, "killed": signal.SIGKILL}
        for algorithm, mode, resumes in (("fedavg", "bsp", True), ("eamsgd", "async", False)):
            self.write(BASE.replace("steps = 8", "steps = 3000").replace("seeds = 2", "seeds = 1") +
                       f"eval_every = 50\n[sweep.main]\nalgorithm.name = {algorithm}\nsync.mode = {mode}\n"
                       "measures = final test_loss, total bytes_up, time to 50%\n")
            table = self.table("--runs", algorithm)
            for name, how in ways.items():
                with self.subTest(algorithm=algorithm, way=name):
                    runs = f"{algorithm}-{name}"
                    runner, (_, said), folder = self.interrupt(runs, how)
                    if name == "ctrl_c":
                        self.assertEqual((runner.returncode, summary_in(folder)["stopped_by"]), (130, "signal"))
                        self.assertIn("the same command resumes", said)
                    with (folder / "metrics.jsonl").open() as file:
                        first_round = file.readline()
                    self.assertEqual(self.table("--runs", runs), table)
                    self.assertEqual(self.models(runs), self.models(algorithm))
                    self.assertEqual((folder / "metrics.jsonl").read_text().startswith(first_round), resumes)

    def test_other_data_makes_other_runs_and_a_moved_file_none(self):
        def write_rows(name, shift):
            (self.top / name).write_text("x,label\n" + "".join(f"{i % 2 + shift},{i % 2}\n" for i in range(40)))

        self.write("[data]\ndataset = csv\npath = {here}/a.csv\nclients = 2\n[run]\nrounds = 2\n"
                   "[sweep.one]\nclient.lr = 0.1\n")
        for name, shift, runs in (("a.csv", 0, 1), ("b.csv", 0, 1), ("a.csv", 1, 2)):
            write_rows(name, shift)
            self.table(*(["--set", "data.path=b.csv"] if name == "b.csv" else []))
            self.assertEqual(len(self.folders()), runs)

    def test_principal_directions_are_those_of_gossamer_pca_and_count_in_epsilon(self):
        private = ("--privacy.mechanism gaussian --privacy.placement example --privacy.clip_norm 1 "
                   "--privacy.noise_multiplier 2 --privacy.insecure_seed 3 --client.batch_size 10 --run.rounds 2 "
                   "--run.seed 1 --model.name logistic").split()
        data = "--data.clients 1 --data.digits.samples_per_client 50 --data.digits.test_samples 20".split()
        words = private + data
        text = "[sweep.main]\n" + "".join(f"{key[2:]} = {value}\n" for key, value in zip(words[::2], words[1::2]))
        self.refused(text + "directions = 5\n", "directions = 5", "epsilon would not cover them")
        self.refused(text + "directions_noise = 4\n", "directions is not set")
        self.refused(text + "directions = 2.5\n", "expected an integer")
        text += "directions = 5\ndirections_noise = 4\n"
        self.refused(text + "privacy.setup_noise = 9\n", "privacy.setup_noise")
        self.write(text)
        self.table()
        for command in (["pca", *data, "--dimensions", "5", "--noise", "4", "--out", "few", "--run.seed", "1",
                         "--privacy.insecure_seed", "3"],
                        ["simulate", "few/data.ini", *private, "--run.out", "by_hand"]):
            subprocess.run([PROGRAM, *command, "-q"], cwd=self.top, check=True, capture_output=True, timeout=LIMIT_S)
        (folder,) = self.folders()
        for field in ("model_sha256", "epsilon"):
            self.assertEqual(summary_in(folder)[field], summary_in(self.top / "by_hand")[field])

    def test_a_diverged_run_is_a_result(self):
        self.write(BASE + "[sweep.main]\nmodel.name = mlp\neach.client.lr = 0.1, 1e+38\n"
                   + claim("stable", "main(0.1) > main(1e+38)") + claim("learns", "main(1e+38) >= 1%"))
        lines = self.table("--seeds", "1", code=3).splitlines()
        self.assertRegex(next(line for line in lines if line.startswith("stable")), "against diverged +holds")
        self.assertRegex(next(line for line in lines if line.startswith("learns")),
                         "diverged; required: at least 1.00% +fails")

    def test_the_accuracy_decides_a_search_in_which_nothing_reaches_the_target(self):
        self.write(BASE + "[sweep.main]\nmeasures = time to 100%\nsearch.client.lr = 0.00001, 0.1\n")
        self.assertRegex(self.table("--seeds", "1"), r"not reached\n[\s\S]*\n0.1 \(highest\)")

    def test_a_section_may_choose_an_earlier_one(self):
        self.write(BASE + "[pace.slow]\nclient.lr = 0.01\n[pace.fast]\nclient.lr = 0.2\n"
                   "[case.a]\npace = slow\n[case.b]\npace = fast\n[sweep.main]\neach.case = a, b\n")
        self.assertIn("4 runs are missing", self.table("--plan"))

    def test_the_example_of_the_manual_can_be_planned(self):
        page = pathlib.Path(__file__).parents[2] / "docs/experiments.md"
        self.write(page.read_text().split("```experiment\n")[1].split("```")[0])
        self.assertIn("24 runs are missing", self.table("--plan"))

    def test_the_report_shows_the_last_form_that_was_run(self):
        self.write(BASE + "[quick]\nseeds = 1\neach.tau = 4, 8\nclaims = short\n[sweep.main]\neach.tau = 2, 4, 8\n"
                   "[picture.curves]\nof = main\nx = steps, bytes\n[picture.tau]\nof = main\nx = tau\n"
                   + claim("short", "main(tau=2|4) > main(tau=8)", "measure = total bytes_up")
                   + claim("long", "main(tau=4) >= 100%") + claim("gone", "main(2) >= 100%"))
        self.assertIn("no experiment has been run", self.call("report", "--out", "out", code=4).stderr)
        self.table("--quick")
        self.call("report", "--out", "out")
        self.assertEqual([(row["claim"], row["verdict"]) for row in rows_in(self.top / "out/own/verdicts.csv")],
                         [("short (tau = 4)", "holds"), ("long", "not judged"), ("gone", "not run")])
        self.assertEqual({row["series"] for row in rows_in(self.top / "out/own/curves.csv")}, {"tau = 4", "tau = 8"})
        self.assertEqual([row["x"] for row in rows_in(self.top / "out/own/tau.csv")], ["4", "8"])
        self.assertIn("4 runs are missing", self.call("report", "own", "--out", "all").stderr)

    def test_panels_share_their_legend(self):
        self.write(BASE + "[sweep.main]\nseeds = 1\neach.tau = 4, 8\neach.client.lr = 0.1, 0.2\n"
                   "[picture.p]\nof = main\npanels = tau\n")
        self.table("--out", "out")
        picture = (self.top / "out/p.svg").read_text()
        for text in "tau = 4", "tau = 8", "client.lr = 0.1", "client.lr = 0.2":
            self.assertEqual(picture.count(f">{text}<"), 1, text)
        self.assertEqual([(row["series"], row["x"]) for row in rows_in(self.top / "out/p.csv")],
                         [(f"client.lr = {rate}, tau = {tau}", str(x + 1))
                          for tau in (4, 8) for rate in (0.1, 0.2) for x in range(8 // tau)])

    def test_more_faults_of_the_file(self):
        text = BASE + METHODS
        for wrong, word in (
                (text.replace("seeds = 2", "seed = 2"), "seeds"),
                (text.replace("slow, tuned", "slow, tunde"), "nearest: tuned"),
                (text.replace("{tau}", "{tua}"), "tua"),
                (text.replace("steps = 8", "steps = {steps + 1}"), "depends on itself"),
                (text.replace("steps // tau", "steps / 3"), "run.rounds"),
                (text.replace("[sweep.main]", "[swep.main]"), "sweep"),
                (text.replace("0.00001", "-1"), "search.client.lr"),
                (text + "algorithm.name = downpour\nsync.mode = bsp\n", "main(method=slow)"),
                (text + "measures = final test_acuracy\n", "nearest: test_accuracy"),
                (text + "[picture.p]\nof = main\nx = byts\n", "nearest: bytes"),
                (text + "[picture.p]\nof = main\npanels = tau\n", "expected an axis of the sweep main"),
                (text + claim("x", "main(fast) > main(slow)"), "no run of main has fast"),
                (text + claim("x", "main(slow) > main(slow)"), "compared with itself"),
                (text + claim("x", "main(slow) > 100%"), "above 100%"),
                (text + claim("x", "main(slow) beats main(tuned)"), ">="),
                (text + "[sweep.b]\nmeasures = best test_loss\n" + claim("x", "main > b"), "different measures"),
                (text.replace("label", "kind = a\nlabel") + "[kind.a]\nkind = b\n[kind.b]\nlabel = b\n", "circle"),
                (BASE, "no sweep")):
            with self.subTest(word):
                self.refused(wrong, "own.experiment", word)
        for flags in (("--seeds", "0"), ("--only", "mian"), ("--set", "step=4"), ("--jobs", "x"), ("--quick",)):
            with self.subTest(flags):
                self.refused(text, flags[0], flags=flags)

    def test_included_experiments_lack_only_their_data(self):
        listed = self.call("list").stdout.split("\n\n")[0].splitlines()[1:]
        self.assertIn("fedavg_vs_easgd", [line.split()[0] for line in listed])
        for name, data, *_ in (line.split() for line in listed):
            with self.subTest(name):
                if data == "digits":
                    self.assertIn("runs are missing, 0 are done", self.call("run", name, "--quick", "--plan").stdout)
                    continue
                self.assertIn("get_data.sh", self.call("run", name, "--quick", code=4).stderr)
        self.assertIn("nearest: fedavg_vs_easgd", self.call("run", "fedavg_easgd", code=2).stderr)


if __name__ == "__main__":
    unittest.main()
