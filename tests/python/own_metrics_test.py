"""A loop's own metrics: the best model, early stopping, reductions, and who evaluates."""

import concurrent.futures
import json
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, PRIVATE, Federations

SIZES = [1, 2, 3, 4]
CURVE = [0.1, 0.4, 0.3, 0.8, 0.6, 0.7, 0.2, 0.9, 0.5]  # by round, from 0 on
VALUES = [6.0, -2.0, 8.0, 1.0]  # by client
SECURE = {"privacy.secure_aggregation": "bonawitz"}
REDUCE = {"run.reduce": "total:sum, least:min,most:max"}
REDUCED = {"total": 13, "least": -2, "most": 8, "mean": 3, "dp_epsilon": 8}


def zero():
    return {"w": np.zeros(4, np.float32)}


def round_of(model):
    return round(float(model["w"][0]))


def own_values(work):
    return dict.fromkeys(REDUCED, VALUES[work.client])


def train(work):
    work.submit({"w": work.arrays()["w"] + 1}, examples=SIZES[work.client],
                metrics={"iou": CURVE[work.round], **own_values(work)})


def evaluate(model):
    return dict.fromkeys(("dice", "auc", "hd95", "dice_loss"), CURVE[round_of(model)])


def evaluate_client(work):
    return {"examples": SIZES[work.client], **evaluate(work.arrays()), **own_values(work)}


class Simulations(Federations):
    def simulate(self, *config, function=train, model=None, examples=SIZES, **named):
        keys = {"run.out": self.folder, "run.rounds": 8, "cohort.fraction": 1}
        is_resumed = any("run.resume" in part for part in config)
        return gossamer.simulate(function, zero() if model is None else model, examples=examples, workers=0,
                                 config=[keys, {"run.overwrite": not is_resumed}, *config], progress=False, **named)

    def assert_ends(self, run, stopped_by, rounds, best):
        self.assertEqual([run.summary[name] for name in ("stopped_by", "rounds", "best_round", "best_metric")],
                         [stopped_by, rounds, best, CURVE[best]])
        self.assertEqual((round_of(run.model), round_of(run.best_model)), (rounds, best))


class FollowedMetric(Simulations):
    def test_decides_the_best_model_and_patience(self):
        for name, direction, rounds, best in (("dice", "auto", 5, 3), ("auc", "auto", 5, 3),
                                              ("dice_loss", "auto", 4, 2), ("hd95", "min", 4, 2), ("auc", "min", 4, 2),
                                              ("test_dice", "auto", 5, 3), ("train_iou", "auto", 5, 3)):
            with self.subTest(name=name, direction=direction):
                run = self.simulate({"run.metric": name, "run.metric_direction": direction, "run.patience": 2},
                                    evaluate=evaluate)
                self.assert_ends(run, "patience", rounds, best)
                self.assertIn(name, run.curve().partition(":")[0])
        self.assertNotIn("WARNING", self.logged())

    def test_is_of_the_clients_evaluation_or_without_any_of_their_training(self):
        for more in ({}, SECURE):
            run = self.simulate({"run.metric": "auc", "run.patience": 2}, more, evaluate_client=evaluate_client)
            self.assertEqual((run.summary["rounds"], round_of(run.best_model)), (5, 3))
        for more in ({}, {"topology.name": "ring"}, {"server.shards": 2}):
            run = self.simulate({"run.metric": "iou", "run.patience": 2}, more)
            self.assertEqual((run.summary["rounds"], round_of(run.best_model)), (5, 3))

    def test_the_loss_is_that_of_training_if_nobody_evaluates(self):
        run = self.simulate({"run.metric": "loss", "run.patience": 2}, function=lambda work: work.submit(
            {name: array + 1 for name, array in work.arrays().items()}, metrics={"loss": abs(work.round - 3)}))
        self.assertEqual((run.summary["stopped_by"], run.summary["best_round"]), ("patience", 3))

    def test_a_target_ends_the_run_in_either_direction(self):
        self.assert_ends(self.simulate({"run.metric": "dice", "run.target_metric": 0.8}, evaluate=evaluate),
                         "target_metric", 3, 3)
        self.assert_ends(self.simulate({"run.metric": "dice_loss", "run.target_metric": 0.25}, evaluate=evaluate),
                         "target_metric", 6, 6)

    def test_lasts_over_a_resumption(self):
        keys, again = {"run.metric": "dice", "run.patience": 3}, {"run.resume": True}
        self.simulate(keys, {"run.rounds": 4}, evaluate=evaluate)
        self.assert_ends(self.simulate(keys, again, evaluate=evaluate), "patience", 6, 3)
        keys = {"run.metric": "dice", "run.target_metric": 0.75}
        self.simulate(keys, evaluate=evaluate)
        self.assert_ends(self.simulate(keys, again, evaluate=evaluate), "target_metric", 3, 3)
        self.assert_ends(self.simulate(keys, again, {"run.target_metric": 0.85}, evaluate=evaluate),
                         "target_metric", 7, 7)
        self.assertNotIn("anew", self.log.text)
        turned = self.simulate({"run.metric": "dice", "run.metric_direction": "min"}, again, evaluate=evaluate)
        self.assert_ends(turned, "rounds", 8, 8)
        self.assertIn("followed the largest dice so far", self.log.text)

    def test_a_name_that_is_not_reported_is_warned_of(self):
        run = self.simulate({"run.metric": "iou", "run.reduce": "totl:sum"}, evaluate=evaluate)
        self.assertRegex(self.log.text, "WARNING run.metric = iou: has no value in round 1.*test_dice.*train_iou")
        self.assertIn("WARNING run.reduce: no round has a metric named totl", self.log.text)
        self.refused(gossamer.UsageError, "no round has a value of run.metric = iou", lambda: run.best_model)

    def test_refusals(self):
        for line, keys in (("run.metric_direction = max or min", {"run.metric": "hd95"}),
                           ("run.metric_direction = max or min", {"run.metric": "neg_log_loss"}),
                           ("send no metrics", {"run.metric": "train_iou", **PRIVATE}),
                           ("run.patience = 2", {"run.metric": "iou", "run.patience": 2, **PRIVATE}),
                           ("run.target_metric = 0.5", {"run.target_metric": 0.5}),
                           ("use mean or sum", {"run.reduce": "most:max", **SECURE}),
                           ("always means", {"run.reduce": "loss:max"}),
                           ("NAME:mean", {"run.reduce": "most"}), ("NAME:mean", {"run.reduce": "a:sum,a:min"}),
                           ("only used with server.evaluate = clients", {"server.evaluate_fraction": 0.5}),
                           ("use server.evaluate = server", {"run.eval_initial": True})):
            with self.subTest(keys=keys):
                self.refused(gossamer.ConfigError, line, self.simulate, keys)
        for line, keys in (("changing subsets", SECURE), ("of a tree", {"topology.name": "tree"})):
            self.refused(gossamer.ConfigError, line, self.simulate, {"server.evaluate_fraction": 0.5}, keys,
                         evaluate_client=evaluate_client)


class MissingValues(Simulations):
    def test_a_round_without_a_sites_value_is_not_the_best(self):
        def values(work):
            return {"error": first if (work.client, work.round) == (1, 1) else [9, 90, 9, 9][work.client] - work.round}

        def test(work):
            work.arrays()
            return {"examples": 3, "other": np.nan if (work.client, work.round) == (0, 3) else 1, **values(work)}

        def step(work):
            work.submit({"w": work.arrays()["w"] + 1}, metrics=values(work))

        gossamer.log.warn_once.cache_clear()
        for first, keys, function in ((np.inf, {}, test), (np.nan, {"run.reduce": "error:max"}, test),
                                      (None, {"topology.name": "tree", "topology.tree.fanout": 2}, test),
                                      (np.inf, SECURE, test), (np.nan, {"run.reduce": "error:sum", **SECURE}, test),
                                      (np.inf, {}, None), (np.nan, {"topology.name": "ring"}, None)):
            with self.subTest(first=first, keys=keys, evaluates=bool(function)):
                run = self.simulate({"run.metric": "error", "run.patience": 1, "run.rounds": 3}, keys, function=step,
                                    evaluate_client=function)
                self.assertEqual(run.summary["best_round"], 3)
        self.assertEqual(self.logged().count("round 1: 1 of the clients did not evaluate the model, or reported no"), 7)
        self.assertEqual(self.log.text.count("WARNING metric error = inf is left out"), 1)

    def test_a_sites_loss_is_recorded_unless_it_is_secret(self):
        def step(work):
            work.submit({"w": work.arrays()["w"] + 1}, metrics={"loss": work.client, "secret": np.nan})

        for keys in PRIVATE, SECURE:
            self.assertNotIn("metric secret", self.logged())
            self.assertNotIn("site_metrics", self.simulate({"run.rounds": 1}, keys, function=step).records[0])
        self.assertEqual(self.simulate({"run.rounds": 1}, function=step).records[0]["site_metrics"],
                         {str(client): {"loss": client} for client in range(4)})
        self.assertNotIn("site_metrics", self.simulate({"run.rounds": 1}, function=step, examples=[1] * 101).records[0])


class BestModel(Simulations):
    def test_is_not_that_of_a_later_run_in_the_folder(self):
        first = self.simulate({"run.metric": "dice"}, evaluate=evaluate)
        self.simulate({"run.metric": "dice_loss"}, evaluate=evaluate)
        self.refused(gossamer.FileError, "was replaced", lambda: first.best_model)
        self.assert_equal_models(gossamer.Run(self.folder).best_model, {"w": np.full(4, 6, np.float32)})

    def test_has_the_frozen_tensors_and_all_types(self):
        def step(work):
            work.submit({name: array + array.dtype.type(1) for name, array in work.arrays().items()})
        model = {**zero(), "base": np.arange(3.0), "half": np.zeros((1, 2), np.float16),
                 "steps": np.zeros((), np.int64)}
        run = self.simulate({"run.metric": "dice", "run.rounds": 4}, function=step, model=model,
                            roles={"base": "frozen"}, evaluate=evaluate)
        self.assert_equal_models(run.best_model, {name: array + array.dtype.type(3 * (name != "base"))
                                                  for name, array in model.items()})
        self.assertFalse(np.shares_memory(run.best_model["base"], run.model["base"]))


class Reductions(Simulations):
    def assert_reduced(self, record, key):
        self.assertEqual({name: record[key][name] for name in REDUCED}, REDUCED)
        self.assertEqual({site: {values[name] for name in REDUCED} for site, values in record[f"site_{key}"].items()},
                         {str(client): {value} for client, value in enumerate(VALUES)})

    def test_in_every_topology(self):
        tree = {"topology.name": "tree", "topology.tree.fanout": "2,2"}
        for keys in ({}, tree, {"server.shards": 2}, {"topology.name": "ring"}, {"compression.up": "fp16"},
                     {"sync.mode": "buffered", "sync.buffer": 4}):
            with self.subTest(keys=keys):
                self.assert_reduced(self.simulate(REDUCE, keys, {"run.rounds": 1}).records[0], "metrics")
        for keys in ({}, tree):
            with self.subTest(keys=keys):
                run = self.simulate(REDUCE, keys, {"run.rounds": 1}, evaluate_client=evaluate_client)
                self.assert_reduced(run.records[0], "test_metrics")

    def test_real_sites_adopt_them(self):
        server = self.serve(zero(), [REDUCE, {"run.metric": "most", "run.metric_direction": "max",
                                              "server.evaluate": "clients"}], clients=4, rounds=1)
        sites = [self.site(train, config={"client.id": k, "run.metric": "dice"}, evaluate_client=evaluate_client)
                 for k in range(4)]
        run = server.result(LIMIT_S)
        self.assertFalse(concurrent.futures.wait(sites, LIMIT_S).not_done)
        self.assert_reduced(run.records[0], "metrics")
        self.assert_reduced(run.records[0], "test_metrics")
        self.assertEqual((run.summary["best_metric"], round_of(run.best_model)), (8, 1))

    def test_an_aggregator_with_many_sites_passes_on_some_values_and_reduces_all(self):
        def report(work):
            work.submit({"w": work.arrays()["w"] + 1}, metrics={f"m{k}": work.client for k in range(30)})
        record = self.simulate({"topology.name": "tree", "topology.tree.fanout": 1, "run.reduce": "m0:max",
                                "run.rounds": 1}, function=report, examples=[1] * 12).records[0]
        self.assertEqual((record["metrics"]["m0"], record["metrics"]["m1"]), (11, 5.5))
        self.assertEqual(record["site_metrics"], {str(k): dict.fromkeys(record["metrics"], k) for k in range(8)})

    def test_a_secure_sum_has_means_and_sums_only(self):
        run = self.simulate(SECURE, {"run.reduce": "total:sum", "run.rounds": 2}, evaluate_client=evaluate_client)
        for key in "metrics", "test_metrics":
            self.assertEqual([run.records[1][key].get(name) for name in ("total", "mean", "dp_epsilon")], [13, 3, None])
            self.assertNotIn(f"site_{key}", run.records[1])
        self.assertIsNone(run.records[1]["train_loss"])
        self.assertEqual(self.log.text.count("WARNING the metric dp_epsilon is not recorded"), 1)

    def test_names_beyond_a_secure_sums_room_are_warned_of(self):
        def names(work):
            return {f"m{work.client}.{k}": 1 for k in range(30)}

        def test(work):
            work.arrays()
            return {"examples": 1, **names(work)}
        self.simulate(SECURE, {"run.rounds": 1}, evaluate_client=test,
                      function=lambda work: work.submit({"w": work.arrays()["w"] + 1}, metrics=names(work)))
        self.assertRegex(self.log.text, "WARNING round 1: .*cannot be read from the secure aggregation.*cannot be read")

    def test_private_clients_send_none(self):
        self.assertNotIn("metrics", json.dumps(self.simulate(REDUCE, PRIVATE, {"run.rounds": 1}).records))


class Evaluations(Simulations):
    def test_a_fraction_is_drawn_anew_and_repeats_after_a_resumption(self):
        def asked(*config):
            calls = {}

            def note(work):
                calls.setdefault(round_of(work.arrays()), []).append(work.client)
                return {"examples": 1, "client": work.client}
            run = self.simulate({"server.evaluate_fraction": 0.4}, *config, examples=[1] * 10, evaluate_client=note,
                                function=lambda work: work.submit({"w": work.arrays()["w"] + 1}))
            for number, clients in calls.items():
                self.assertEqual(len(set(clients)), 4)
                self.assertAlmostEqual(run.records[number - 1]["test_metrics"]["client"], np.mean(clients))
                self.assertEqual(run.records[number - 1]["absent_clients"], 0)
            return {number: frozenset(clients) for number, clients in calls.items()}
        whole = asked()
        self.assertGreater(len(set(whole.values())), 4)
        self.assertEqual({**asked({"run.rounds": 3}), **asked({"run.resume": True})}, whole)

    def test_the_initial_model_is_round_0_once_and_never_the_best(self):
        keys = {"run.eval_initial": True, "run.metric": "dice_loss"}
        self.simulate(keys, {"run.rounds": 2}, evaluate=evaluate)
        run = self.simulate(keys, {"run.rounds": 4, "run.resume": True}, evaluate=evaluate)
        self.assertEqual([(line["round"], line["test_metrics"]["dice"]) for line in run.records],
                         list(enumerate(CURVE[:5])))
        self.assert_ends(run, "rounds", 4, 2)
        server = self.serve(zero(), [keys, {"run.overwrite": True}], evaluate=evaluate)
        self.site()
        self.assertEqual([line["test_metrics"]["dice"] for line in server.result(LIMIT_S).records], CURVE[:3])


class Messages(Simulations):
    def test_name_nothing_of_the_program(self):
        with self.assertRaisesRegex(gossamer.ConfigError, "^the model: training changes the statistics"):
            self.simulate(PRIVATE, {"run.rounds": 1}, model={**zero(), "running_mean": np.zeros(1, np.float32)},
                          function=lambda work: work.submit({name: one + 1 for name, one in work.arrays().items()}))
        self.refused(gossamer.ConfigError, "or run.overwrite = true, or run.resume = true", self.simulate,
                     {"run.overwrite": False})


if __name__ == "__main__":
    unittest.main()
