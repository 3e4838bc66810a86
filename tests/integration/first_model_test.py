#!/usr/bin/python3
"""Compares the models of gossamer init with scikit-learn's linear ones, on the same test rows, and prints both."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import unittest

import numpy
import pandas
from sklearn import datasets, impute, linear_model, metrics, pipeline, preprocessing

import hospitals_test
import init_test
import private_init_test

SEEDS = range(1, 6)
HEART = pathlib.Path(os.environ.get("GOSSAMER_DATA", hospitals_test.ROOT.parent / "shared/data")).resolve() / "heart"
needs_heart = unittest.skipUnless(HEART.is_dir(), f"{HEART} is missing")


def linear_score(measure, x, y, tested):
    last = linear_model.LinearRegression() if measure == "r2" else linear_model.LogisticRegression(max_iter=1000)
    model = pipeline.make_pipeline(impute.SimpleImputer(), preprocessing.StandardScaler(), last)
    model.fit(x[~tested], y[~tested])
    if measure == "auc":
        return metrics.roc_auc_score(y[tested], model.decision_function(x[tested]))
    return model.score(x[tested], y[tested])


class FirstModel(init_test.Init):
    def compare(self, name, config, measure, x, y, slack):
        """Returns our mean over the seeds."""
        ours, theirs = [], []
        for seed in SEEDS:
            said = self.gossamer("simulate", config, f"--run.seed={seed}", "--run.out=out", "--run.overwrite",
                                 "--run.threads=1", "-v")
            summary = json.loads(pathlib.Path("out/summary.json").read_text())
            held_out = re.search(r"held-out examples, .*: ([\d,]+)", said)[1].split(",")
            tested = numpy.isin(numpy.arange(1, len(y) + 1), [int(row) for row in held_out])
            self.assertEqual(tested.sum(), sum(site["examples"] for site in summary["sites"].values()))
            scored = self.gossamer("evaluate", "out/config.ini", "--model", "out/model.safetensors")
            ours.append(float(re.search(rf"(?m)^test_{measure} (.*)", scored)[1]))
            theirs.append(linear_score(measure, x, y, tested))
        print(f"\n{name}: {measure} {numpy.mean(ours):.3f} ({min(ours):.3f} to {max(ours):.3f}), "
              f"scikit-learn {numpy.mean(theirs):.3f}", flush=True)
        self.assertGreaterEqual(numpy.mean(ours), numpy.mean(theirs) - slack)
        return numpy.mean(ours)

    def test_tables_of_scikit_learn(self):
        for name, measure, slack in (("breast_cancer", "accuracy", .02), ("wine", "accuracy", .02),
                                     ("diabetes", "r2", .05)):
            table = getattr(datasets, f"load_{name}")(as_frame=True)
            for index in (True, False):
                with self.subTest(name=name, index=index):
                    table.frame.to_csv(f"{name}.csv", index=index)
                    self.gossamer("init", f"{name}.csv", "--overwrite")
                    self.compare(name + " with its index" * index, f"{name}.ini", measure, table.data.values,
                                 table.target.values, slack)

    @needs_heart
    def test_four_hospitals(self):
        self.gossamer("init", str(HEART))
        config = pathlib.Path("heart.ini")
        config.write_text(config.read_text().replace("# merge_classes", "merge_classes"))
        rows = pandas.concat(pandas.read_csv(file, header=None, na_values="?")
                             for file in sorted(HEART.glob("*.data"))).values
        self.assertGreaterEqual(self.compare("heart", "heart.ini", "auc", rows[:, :13], rows[:, 13] > 0, .02), .85)

    @needs_heart
    def test_the_hospitals_choose_a_round_with_nearly_the_best_auc(self):
        self.gossamer("init", str(HEART), "--data.merge_classes", "healthy=0,disease=1+2+3+4", "--out", "it.ini")
        for seed in SEEDS:
            chosen = self.trained(f"--run.seed={seed}")
            exact = self.trained(f"--run.seed={seed}", "--server.evaluate=server")
            self.assertEqual((chosen["metric"], chosen["model_sha256"]), ("mean_site_auc", exact["model_sha256"]))
            lines = pathlib.Path("out/metrics.jsonl").read_text().splitlines()
            found = json.loads(lines[chosen["best_round"] - 1])["test_auc"]
            print(f"\nseed {seed}: round {chosen['best_round']} has an AUC of {found:.4f}, "
                  f"round {exact['best_round']} of {exact['best_metric']:.4f}", end="")
            with self.subTest(seed):
                self.assertGreater(found, exact["best_metric"] - .01)


class RealFleet(hospitals_test.Page):
    @needs_heart
    def test_the_page_on_the_real_files(self):
        self.enterContext(contextlib.chdir(self.top))
        shutil.copytree(HEART, "heart", copy_function=shutil.copyfile)
        os.chmod("heart", 0o755)
        for name, site in self.follow_page()["sites"].items():
            print(f"\n{name}, simulated and in the fleet: {site}", end="")


class PrivateModel(private_init_test.Page):
    def mean_of(self, name, simulate, metric):
        scores = []
        for seed in SEEDS:
            self.shell(f"{simulate} --run.seed {seed} --run.out out --run.overwrite --run.threads 1")
            self.assert_private("out")
            scores.append(self.score("gossamer evaluate out/config.ini --model out/model.safetensors", metric))
        print(f"\n{name}, epsilon 4: {metric} {numpy.mean(scores):.3f} ({min(scores):.3f} to {max(scores):.3f})")
        return numpy.mean(scores)

    @needs_heart
    def test_four_hospitals(self):
        (self.top / "heart").symlink_to(HEART)
        for name, simulate in self.commands()[0].items():
            self.assertGreaterEqual(self.mean_of(f"heart, {name}", simulate, "auc"), .82)

    def test_tables_of_scikit_learn(self):
        for name, rows, metric, least in (("breast_cancer", 150, "auc", .95), ("digits", 500, "accuracy", .85)):
            table = getattr(datasets, f"load_{name}")(as_frame=True)
            table.frame.to_csv(self.top / "table.csv", index=False)
            # In place of an expert's knowledge: from 0 to the next power of two.
            ends = 2 ** numpy.ceil(numpy.log2(table.data.max().replace(0, 1)))
            columns = ",".join(f"{column}=0..{end}" for column, end in ends.items())
            self.shell(f"gossamer init table.csv --overwrite --private 4 --data.clients 4 --rows {rows} "
                       f"--data.label target --data.classes {len(table.target_names)} --data.columns '{columns}'")
            self.assertGreaterEqual(self.mean_of(name, "gossamer simulate table.ini", metric), least)


if __name__ == "__main__":
    unittest.main()
