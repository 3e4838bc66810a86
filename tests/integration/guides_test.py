"""Runs the first commands of the guides, and compares their output with the page's."""

import json
import pathlib
import random
import re
import shutil
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/python"))
from pages import Page, PageTest  # noqa: E402

ACCURACY = re.compile(r"^done: .*test accuracy ([\d.]+)%", re.MULTILINE)


def form(line):
    """Returns the line without its figures, which differ between machines."""
    line = re.sub(r"\d[\d.]*( ([kMG]?B|ms|s|min)\b)?", "N", line.replace("curve.svg, ", ""))
    return re.sub(r"( N)+ left$", "", " ".join(line.split()))


class Guides(PageTest):
    def follow(self, name, change=lambda script: script, points=3):
        """Runs the first block of commands. Accuracies must be within `points` of those in the block after it."""
        blocks = self.code(name)
        first = [block.info for block in blocks].index("sh")
        commands, shown = blocks[first:first + 2]
        said = self.shell(change(commands.text))
        self.assertEqual(shown.info, "text")
        for line in set(shown.lines) - {"..."}:
            self.assertIn(form(line), list(map(form, said.splitlines())), said)
        if points:
            for expected, found in zip(ACCURACY.findall(shown.text), ACCURACY.findall(said), strict=True):
                self.assertAlmostEqual(float(found), float(expected), delta=points)
        self.assertNotIn("warning", said)
        return said

    def assert_draws(self, file, *labels):
        for label in labels:
            self.assertIn(label, (self.top / file).read_text())

    def virtual_seconds(self, run):
        last = (self.top / "runs" / run / "metrics.jsonl").read_text().splitlines()[-1]
        return round(json.loads(last)["time_s"])

    def test_cluster(self):
        shutil.copytree(ROOT / "experiments/cluster", self.top / "experiments/cluster")
        self.follow("cluster")

    def test_fleet(self):
        self.follow("fleet", lambda script: script + "\nwait $!")

    def test_devices(self):
        # A busy machine may not keep up, and says so.
        self.follow("devices", lambda script: f"({script}\n) 2>&1 | grep -v 'devices.emulated = true: [te]'")
        models = [json.loads((self.top / "runs" / run / "summary.json").read_text())["model_sha256"]
                  for run in ("predicted", "real")]
        self.assertEqual(models[0], models[1])

    def test_peers(self):
        self.follow("peers")
        self.assertEqual([self.virtual_seconds(run) for run in ("server", "ring")], [7, 3])

    def test_bad_clients(self):
        self.follow("bad_clients")

    def test_secure_aggregation(self):
        self.follow("secure_aggregation", lambda script: script + " 2>&1 | sed 's/; without .*/; .../'")

    def test_shards(self):
        self.follow("shards", lambda script: script + "\nwait")

    def test_experiments(self):
        if "built with Chart.js" not in self.shell("gossamer --version"):
            self.skipTest("built without Chart.js")
        self.save(Page("docs/experiments.md"), "experiment compressors.experiment")
        self.follow("experiments")
        self.assert_draws("report/curves.svg", "int8", "terngrad", "one")

    def test_sync_modes(self):
        self.follow("sync_modes", points=None)
        self.assertEqual([self.virtual_seconds(run) for run in ("wait", "backup", "buffered")], [23, 8, 9])
        self.assert_draws("stragglers.svg", "wait", "backup", "buffered")

    def test_simulation(self):
        self.follow("simulation")
        self.assertEqual([self.virtual_seconds(run) for run in ("even", "uneven")], [29, 85])
        self.assert_draws("curve.svg", "uneven")

    def test_pipelines(self):
        self.follow("pipelines")

    def test_small_models_keep_their_accuracy(self):
        if "built with ONNX" not in self.shell("gossamer --version"):
            self.skipTest("built without ONNX")
        self.follow("small_models")

    def test_a_client_that_never_counts_is_named_once(self):
        run = ("gossamer simulate --model.name logistic --data.clients 4 --cohort.fraction 1 --run.rounds 25 "
               "--data.partition quantity_skew --data.alpha 5 --client.batch_size 1 --sync.backup_workers 1")
        by_epochs = self.shell(run + " --client.local_epochs 1")
        self.assertEqual(len(re.findall(r"warning: client \d was too late", by_epochs)), 1)
        self.assertNotIn("too late", self.shell(run + " --client.local_steps 8"))
        self.assertNotIn("too late", self.shell(run))

    def test_easgd_names_its_own_momentum(self):
        said = self.shell("gossamer simulate --algorithm.name easgd --client.momentum 0.9 || echo exit code $?")
        self.assertIn("algorithm.eamsgd.momentum to 0.9\nexit code 2", said)

    def test_a_private_run_without_metrics_draws_epsilon(self):
        self.shell("env -u GOSSAMER_RANK_SOCKET " + self.code("privacy_guarantees")[0].text.replace("4000", "400")
                   + " --server.evaluate never")
        self.assert_draws("runs/run/curve.svg", "epsilon")
        self.assertNotIn("no data", (self.top / "runs/run/curve.svg").read_text())

    def test_compression(self):
        self.follow("compression")

    def test_privacy(self):
        self.follow("privacy_guarantees", points=8)  # the noise has no seed

    def test_algorithms(self):
        self.follow("algorithms")
        self.assert_draws("algorithms.svg", "fedavg", "easgd")

    def test_non_iid(self):
        self.follow("non_iid")

    def test_published_data(self):
        for site, counts in ("east", (30, 10)), ("north", (40, 40)), ("west", (30, 90)):
            for name, shade, count in zip(("benign", "malignant"), (60, 190), counts):
                (folder := self.top / "scans" / site / name).mkdir(parents=True)
                for i in range(count):
                    (folder / f"{i}.pgm").write_bytes(b"P5 8 8 255\n" + bytes([shade] * 63 + [i]))
        self.follow("published_data", points=None)

    def test_fedavg_and_easgd_on_a_table_with_label_skew(self):
        rng = random.Random(0)
        rows = [(site, rng.random() < (0.9 if site < 2 else 0.1)) for site in range(4) for _ in range(100)]
        (self.top / "patients.csv").write_text("hospital,dose,outcome\n" + "".join(
            f"h{site},{rng.gauss(4 * is_ill, 1):.2f},{'ill' if is_ill else 'well'}\n" for site, is_ill in rows))
        said = self.shell(next(block.text for block in self.code("non_iid") if "patients.csv" in block.text))
        self.assertEqual([float(accuracy) > 90 for accuracy in ACCURACY.findall(said)], [True] * 6, said)
        self.assert_draws("curves.svg", "fedavg", "easgd")

    def test_monitoring(self):
        port = self.address.rpartition(":")[2]
        self.follow("monitoring", lambda script: script.replace("400", "3").replace("8080", port), points=None)

    def test_troubleshooting(self):
        self.assertIn("exit code 2", self.follow("troubleshooting", lambda script: script + " || echo exit code $?"))

    def test_the_quoted_messages_exist(self):
        folders = "cli client comms core datasets engine models python scripts server".split()
        files = [file for folder in folders for file in (ROOT / folder).rglob("*")]
        source = "".join(file.read_text() for file in files if file.suffix in {".cpp", ".h", ".py", ".sh"})
        source = re.sub(r'"\s*\n\s*f?"', "", source)
        quoted = re.findall(r'^\| "(.*?)" \|', Page("docs/troubleshooting.md").text, re.MULTILINE)
        self.assertGreater(len(quoted), 20)
        self.assertEqual([message for message in quoted if message not in source], [])


if __name__ == "__main__":
    unittest.main()
