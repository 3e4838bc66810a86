#!/usr/bin/python3
"""Measures, run.metric, class weights and the binary loss as a user meets them.

    GOSSAMER=PROGRAM /usr/bin/python3 measures_test.py [unittest's arguments]

The references are the definitions that scikit-learn documents, written out in NumPy, and PyTorch's losses.
"""

import json
import pathlib
import subprocess
import tempfile
import unittest

import numpy
import torch
from torch.nn import functional

from fleets import PROGRAM


def areas(scores, is_positive):
    """AUC and average precision."""
    positives, negatives = numpy.sort(scores[is_positive]), numpy.sort(scores[~is_positive])
    below, up_to = (numpy.searchsorted(negatives, positives, side) for side in ("left", "right"))
    found = len(positives) - numpy.searchsorted(positives, positives, "left")
    return (below + up_to).mean() / 2 / len(negatives), (found / (found + len(negatives) - below)).mean()


def measures_of(logits, y):
    classes, predicted = logits.shape[1], logits.argmax(1)
    counted = [1] if classes == 2 else range(classes)
    logits = logits.astype(float)
    odds = [logits[:, c] - numpy.logaddexp.reduce(numpy.delete(logits, c, 1), 1) for c in range(classes)]
    auc, precision = numpy.mean([areas(odds[c], y == c) for c in counted if c in y], 0)
    return {"auc": auc, "average_precision": precision,
            "balanced_accuracy": numpy.mean([(predicted[y == c] == c).mean() for c in set(y)]),
            "f1": numpy.mean([2 * sum((y == c) & (predicted == c)) / (sum(y == c) + sum(predicted == c))
                              for c in counted])}


class Measured(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.rng = numpy.random.default_rng(5)

    def write(self, x, y, **more):
        x = x.astype("float32")
        numpy.savez(self.top / "data.npz", **{"x_train": x[:200], "y_train": y[:200], "x_test": x, "y_test": y, **more})

    def start_from(self, weight):
        weight = torch.as_tensor(weight, dtype=torch.float32)
        torch.save({"fc.weight": weight, "fc.bias": torch.zeros(len(weight))}, self.top / "initial.pt")

    def simulate(self, keys, code=0):
        given = {"--data.dataset": "npy", "--data.path": "data.npz", "--data.clients": "1", "--cohort.fraction": "1",
                 "--model.name": "logistic", "--run.rounds": "1", "--run.threads": "1", "--run.out": "run",
                 "--run.overwrite": str("--run.resume" not in keys).lower()}
        words = keys.split()
        given.update(zip(words[::2], words[1::2]))
        self.done = subprocess.run([PROGRAM, "simulate", *(f"{key}={value}" for key, value in given.items())],
                                   cwd=self.top, capture_output=True, text=True, timeout=120)
        self.assertEqual(self.done.returncode, code, self.done.stderr)
        return json.loads((self.top / "run/summary.json").read_text()) if code == 0 else None

    def evaluate(self, keys):
        """The model's outputs are the features."""
        return self.simulate(f"--model.initial initial.pt --client.lr 1e-30 {keys}")

    def rounds(self):
        return [json.loads(line) for line in (self.top / "run/metrics.jsonl").read_text().splitlines()]

    def classes(self, examples, shares, apart=1.0):
        y = self.rng.choice(len(shares), examples, p=shares)
        y[:len(shares)] = range(len(shares))
        return self.rng.normal(size=(examples, len(shares))) + apart * numpy.eye(len(shares))[y], y


class Values(Measured):
    def check(self, x, y, keys, bound, **bounds):
        self.write(x, y)
        self.start_from(numpy.eye(x.shape[1]))
        summary = self.evaluate(keys)
        for name, value in measures_of(x.astype("float32"), y).items():
            self.assertAlmostEqual(summary[f"final_test_{name}"], value, delta=bounds.get(name, bound), msg=name)
            self.assertEqual(self.rounds()[-1][f"test_{name}"], summary[f"final_test_{name}"])
        return summary

    def test_of_two_classes_with_ties(self):
        x, y = self.classes(950, [0.8, 0.2])
        summary = self.check(x.round() + 10, y, "--run.threads 2 --data.clients 2", 1e-9)
        self.assertIn(f"AUC {summary['final_test_auc']:.4f}", self.done.stdout)
        self.assertIsNone(summary["final_test_r2"])

    def test_of_several_classes_from_a_very_confident_model_at_peers(self):
        x, y = self.classes(700, [0.6, 0.3, 0.08, 0.02])
        self.check(x * 500, y, "--data.clients 3 --topology.name ring", 1e-5)

    def test_of_the_five_best_guesses(self):
        for classes, who in (12, "server"), (12, "clients"), (1001, "clients"):
            x, y = self.classes(1100, [1 / classes] * classes, 2)
            self.write(x, y)
            self.start_from(numpy.eye(classes))
            summary = self.evaluate(f"--run.metric top5_accuracy --data.clients 3 --server.evaluate {who}")
            self.assertEqual(summary["best_metric"], (x.argsort()[:, -5:] == y[:, None]).any(1).mean())
        self.write(*self.classes(300, [0.2] * 5))
        self.assertIsNone(self.simulate("")["final_test_top5_accuracy"])
        self.simulate("--run.metric top5_accuracy", code=2)

    def test_of_many_outputs_reach_the_summary_of_a_run_that_ends_early(self):
        x, y = self.classes(2100, [0.1] * 10)
        self.write(x, y)
        self.start_from(numpy.eye(10))
        summary = self.evaluate("--run.rounds 5 --run.patience 1")
        self.assertEqual([line["test_auc"] for line in self.rounds()], [None, None])
        self.assertAlmostEqual(summary["final_test_auc"], measures_of(x, y)["auc"], delta=1e-5)

    def test_of_sites_are_pooled_for_a_rare_class_and_narrow_scores(self):
        x, y = self.classes(12000, [0.9, 0.095, 0.005], 2)
        # A site's 20 rows of the rare class fill about one bin.
        summary = self.check(x * 1e-6, y, "--data.clients 3 --server.evaluate clients", 0.002, average_precision=0.03)
        self.assertEqual(sum(site["examples"] for site in summary["sites"].values()), len(y))
        self.assertLess(summary["bytes_up"], 1000)

    def test_of_numbers_are_the_same_whoever_evaluates(self):
        y = numpy.sort(self.rng.normal(300, 40, 600))  # so that each site's own R^2 is low
        x = (y + self.rng.normal(0, 25, 600))[:, None]
        self.write(x, y.astype("float32"))
        self.start_from([[1]])
        error = x[:, 0] - y
        for who in "server", "clients":
            summary = self.evaluate(f"--data.target number --data.clients 4 --server.evaluate {who}")
            r2 = 1 - (error ** 2).mean() / y.var()
            for name, value in ("r2", r2), ("accuracy", r2), ("rmse", (error ** 2).mean() ** 0.5), (
                    "mae", abs(error).mean()):
                self.assertAlmostEqual(summary[f"final_test_{name}"], value, delta=1e-4, msg=name)
            self.assertEqual(summary["metric"], "r2")
            self.assertRegex(self.done.stdout, r"round 1/1  R\^2 0\.\d+  RMSE 2\d\.\d+  MAE")
            self.assertNotIn("accuracy", self.done.stdout)

    def test_of_a_scaled_target_are_in_its_units(self):
        x = self.rng.normal(size=(300, 1))
        y = 5000 + 800 * x[:, 0] + self.rng.normal(0, 100, 300)
        self.write(x, y.astype("float32"))
        for who in "server", "clients":
            summary = self.simulate("--data.target number --data.standardize_target true --data.clients 2 "
                                    f"--run.rounds 5 --client.lr 0.05 --server.evaluate {who}")
            self.assertAlmostEqual(summary["final_test_rmse"], 100, delta=15)
            self.assertAlmostEqual(summary["final_test_r2"], 1 - summary["final_test_rmse"] ** 2 / y.var(), delta=1e-4)

    def test_of_sites_have_their_names_and_no_auc_with_one_class(self):
        rows = [f"{site},{label + self.rng.normal():.3f},{label}" for site in ("north", "south", "ward")
                for label in ([1] * 80 if site == "ward" else [0, 1] * 40)]
        (self.top / "rows.csv").write_text("\n".join(["site,x,label", *rows, ""]))
        summary = self.simulate("--data.dataset csv --data.path rows.csv --data.client_column site --data.clients 3 "
                                "--data.test_fraction 0.3 --server.evaluate clients --client.class_weights balanced")
        self.assertEqual({name: site["auc"] is None for name, site in summary["sites"].items()},
                         {"north": False, "south": False, "ward": True})
        self.assertIsNone(summary["final_test_auc"])
        own = [summary["sites"][name]["auc"] for name in ("north", "south")]
        self.assertAlmostEqual(summary["final_test_mean_site_auc"], numpy.mean(own))
        self.assertIn("has examples of one class only", self.done.stderr)

    def test_of_small_sites_follow_the_mean_of_their_aucs_or_their_loss(self):
        self.write(*self.classes(200, [0.5, 0.5]))
        for clients, followed, best in (4, "mean_site_auc", max), (25, "loss", min):
            summary = self.simulate(f"--data.clients {clients} --server.evaluate clients --run.metric auc "
                                    "--run.rounds 4 --client.lr 0.1")
            self.assertEqual(summary["metric"], followed)
            self.assertEqual(summary["best_metric"], best(line[f"test_{followed}"] for line in self.rounds()))

    def test_of_protected_rows_are_not_told(self):
        x, y = self.classes(300, [0.5, 0.5])
        numpy.savez(self.top / "data.npz", x_train=x.astype("float32"), y_train=y)
        private = ("--privacy.mechanism gaussian --privacy.placement example --privacy.noise_multiplier 1 "
                   "--privacy.clip_norm 1 --data.classes 2 --server.evaluate server")
        summary = self.simulate(private)
        told = {name for name, value in self.rounds()[0].items() if name.startswith("test_") and value is not None}
        self.assertEqual(told, {"test_accuracy", "test_loss"})
        self.assertIsNone(summary["best_round"])
        for key in "run.metric auc", "client.class_weights balanced":
            self.simulate(f"{private} --{key}", code=2)
            self.assertIn(key.replace(" ", " = "), self.done.stderr)


class ChosenMetric(Measured):
    def test_decides_best_model_and_patience_also_after_resuming(self):
        self.write(*self.classes(400, [0.9, 0.1]))
        keys = "--client.lr 2 --run.metric loss --server.checkpoint_every 1 --run.patience 4"
        whole = self.simulate(f"{keys} --run.rounds 60")
        losses = [line["test_loss"] for line in self.rounds()]
        best = losses.index(min(losses)) + 1
        self.assertEqual([whole[name] for name in ("stopped_by", "rounds", "best_round", "best_metric")],
                         ["patience", best + 4, best, min(losses)])
        self.simulate(f"{keys} --run.rounds {best}")
        weights = torch.load(self.top / "run/model.pt")["fc.weight"]
        resumed = self.simulate(f"{keys} --run.rounds 60 --run.resume true")
        self.assertEqual((resumed["rounds"], resumed["best_round"]), (best + 4, best))
        self.assertTrue(torch.equal(torch.load(self.top / "run/best_model.pt")["fc.weight"], weights))
        other = self.simulate(f"{keys} --run.rounds {best + 5} --run.resume true --run.metric auc")
        self.assertEqual((other["best_round"], other["best_metric"]), (best + 5, other["final_test_auc"]))
        self.assertIn("begin anew", self.done.stderr)

    def test_and_other_keys_are_refused_if_they_do_not_fit_the_data(self):
        self.write(*self.classes(60, [0.4, 0.3, 0.3]))
        for key in "run.metric rmse", "client.class_weights 1,2", "model.loss binary_cross_entropy":
            self.simulate(f"--{key}", code=2)
            self.assertIn(key.replace(" ", " = "), self.done.stderr)


class Losses(Measured):
    def check_step(self, keys, outputs, loss_of):
        x, y = self.classes(40, [0.8, 0.2])
        self.write(x, y)
        weight = torch.tensor(self.rng.normal(size=(outputs, 2)), requires_grad=True)
        self.start_from(weight.detach())
        loss_of(torch.tensor(x) @ weight.T, torch.tensor(y)).backward()
        self.simulate(f"--model.initial initial.pt --client.batch_size 0 --client.lr 0.5 {keys}")
        trained = torch.load(self.top / "run/model.pt")["fc.weight"]
        numpy.testing.assert_allclose(trained, (weight - 0.5 * weight.grad).detach(), atol=1e-4)

    def test_balanced_weights_on_the_fast_path(self):
        self.check_step("--client.class_weights balanced", 2,
                        lambda z, y: functional.cross_entropy(z, y, 1 / y.bincount().double()))

    def test_listed_weights_with_smoothing(self):
        self.check_step("--client.class_weights 0.5,3 --model.label_smoothing 0.2", 2, lambda z, y: (
            functional.cross_entropy(z, y, reduction="none", label_smoothing=0.2) * (0.5 + 2.5 * y)).mean())

    def test_one_logit_with_a_weight_of_the_positive_class(self):
        self.check_step("--model.loss binary_cross_entropy --client.class_weights 1,4", 1, lambda z, y: (
            functional.binary_cross_entropy_with_logits(z[:, 0], y.double(), pos_weight=torch.tensor(4.0))))

    def test_weights_are_divided_by_the_largest_before_examples_are_clipped(self):
        def clipped(z, y):
            x = torch.tensor(numpy.load(self.top / "data.npz")["x_train"]).double()
            norms = (z.softmax(1) - functional.one_hot(y)).norm(dim=1) * ((x ** 2).sum(1) + 1).sqrt()
            factors = torch.minimum((1 + 4.0 * y) / 5, 2 / norms).detach()
            return (functional.cross_entropy(z, y, reduction="none") * factors).mean()

        self.check_step("--client.class_weights 1,5 --privacy.mechanism gaussian --privacy.placement example "
                        "--privacy.noise_multiplier 0 --privacy.clip_norm 2 --client.local_steps 1 --data.classes 2",
                        2, clipped)


if __name__ == "__main__":
    unittest.main()
