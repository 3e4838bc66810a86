"""A model per client: submit(start=), plan_evaluation(), and the clients' tensors in a Run."""

import copy
import pickle
import unittest

import numpy as np

import combinations
import gossamer
import simulations
import strategies
from federations import LIMIT_S, Federations
from strategy_test import SECURE, with_methods

MODEL = {"w": np.zeros(64, np.float32), "count": np.zeros((), np.int64), "half": np.zeros(2, np.float16)}
STEP = np.resize(np.float32([0.25, -0.25]), 64)  # terngrad and one_bit send it exactly
FAR = np.random.default_rng(0).normal(0, 10, (4, 64)).astype(np.float32)


class OwnModels(gossamer.Strategy):
    def __init__(self):
        self.own = [{"w": row, "count": 5} for row in FAR]

    def plan(self, round, clients):
        return {client: self.own[client] for client in clients}

    def aggregate(self, round, model, replies):
        for reply in replies:
            self.own[reply.client] = {name: old + reply.update[name] for name, old in self.own[reply.client].items()}
        return replies[0].update


class Tested(OwnModels):
    def plan_evaluation(self, round, clients):
        return self.plan(round, clients[round:])


def trained(work):
    return {"w": work.settings["w"] + STEP, "count": np.int64(work.settings["count"] + 1),
            "half": work.arrays()["half"] + np.float16(1)}


def train(work):
    work.submit(trained(work), 1, start=work.settings)


def evaluate(work):
    work.arrays()
    return {"examples": 1, "loss": work.settings["w"][0]}


class Runs(Federations):
    def simulate(self, function, config=None, model=MODEL, **named):
        return simulations.simulate(self.folder, function, [{"run.overwrite": True}, config], model=model, **named)


class Starts(Runs):
    COMPRESSED = [{"compression": {way: name, "min_size": 10}}
                  for way, name in (("up", "terngrad"), ("down", "one_bit"))]

    def test_the_update_is_the_change_since_the_start(self):
        for config in None, *self.COMPRESSED:
            run = self.simulate(train, config, strategy=(strategy := OwnModels()))
            np.testing.assert_allclose([own["w"] for own in strategy.own], FAR + 4 * STEP, atol=1e-3)
            self.assertEqual((strategy.own[1]["count"], run.model["half"][0]), (9, 4))
        self.assertNotIn("start=", self.log.text)

    def test_only_a_compressed_run_from_far_away_gets_a_warning(self):
        def from_state(work):
            work.state["w"] = work.state.get("w", FAR[work.client]) * np.float32(1.01)
            work.submit(work.arrays() | work.state)

        def from_global(work):
            work.submit(work.arrays() | {"w": work.arrays()["w"] + STEP})

        for config in None, *self.COMPRESSED:
            for function, strategy, is_far in [(lambda work: work.submit(trained(work)), OwnModels(), True),
                                               (from_state, strategies.Median(), True),
                                               (from_global, OwnModels(), False)]:
                self.log.text = ""
                self.simulate(function, config, strategy=strategy)
                self.assertEqual(self.log.text.count("start="), bool(config and is_far))

    def test_a_wrong_start_is_named(self):
        for start, line in [(lambda own: own, "shares its memory"), (lambda _: {"v": STEP}, "no tensor v"),
                            (lambda _: {"w": STEP[:1]}, "tensor w has the shape [1]")]:
            self.refused(gossamer.Error, line, self.simulate,
                         lambda work: work.submit(own := work.arrays(), start=start(own)))


class Evaluations(Runs):
    def test_chosen_clients_test_the_models_of_the_round(self):
        simulated = self.simulate(train, {"run.out": self.top / "other"}, strategy=Tested(), evaluate_client=evaluate)
        server = self.serve(copy.deepcopy(MODEL), {"server.evaluate": "clients"}, 4, 4, strategy=Tested())
        for client in range(4):
            self.site(train, evaluate_client=evaluate, config={"client.id": client})
        for run in simulated, server.result(LIMIT_S):
            *losses, last = (record.get("test_loss") for record in run.records)
            np.testing.assert_allclose(losses, [FAR[done:, 0].mean() + done * STEP[0] for done in (1, 2, 3)], 1e-5)
            self.assertEqual((last, run.records[0].get("absent_clients", 0)), (None, 0))

    def test_a_run_resumes_after_its_exception(self):
        class Failing(Tested):
            def plan_evaluation(self, round, clients):
                return self.plan(round, clients) if round != fails_in else 1 / 0

        def served(strategy):
            server = self.serve(copy.deepcopy(MODEL), keys | {"run.out": self.top / "served"}, 4, strategy=strategy)
            sites = [self.site(train, evaluate_client=evaluate, config={"client.id": k}) for k in range(4)]
            for site in sites:
                site.exception(LIMIT_S)
            return server.result(LIMIT_S)

        keys = {"server.evaluate": "clients", "run.rounds": 4, "run.resume": True, "run.overwrite": False}
        for run in served, lambda strategy: self.simulate(train, keys, strategy=strategy, evaluate_client=evaluate):
            fails_in = 3
            self.assertRaises(ZeroDivisionError, run, Failing())
            fails_in = 0
            np.testing.assert_allclose([record["test_loss"] for record in run(Failing()).records],
                                       FAR[:, 0].mean() + STEP[0] * np.arange(1, 5), 1e-5)

    def test_with_other_features(self):
        for number, more in enumerate([{"pruning.method": "magnitude", "pruning.sparsity": 0.5},
                                       {"compression.down": "int8"},
                                       {"server.evaluate_fraction": 0.75, "run.eval_every": 2}]):
            keys = {"run.rounds": 4, "cohort.fraction": 0.5, "server.evaluate": "clients", **more}
            runs = [way(self.top / f"{way.__name__}{number}", keys, parts="plan choice plan_evaluation start")
                    for way in (combinations.simulate, combinations.federate)]
            self.assertEqual(runs[0].records[-1]["test_loss"] - runs[1].records[-1]["test_loss"], 0)

    def test_trees_and_secure_sums_refuse_it(self):
        for config in SECURE, {"topology.name": "tree", "topology.tree.fanout": 2}:
            self.refused(gossamer.ConfigError, "plan_evaluation()", self.simulate, train, config,
                         strategy=with_methods(plan_evaluation=print), evaluate_client=evaluate)


class Personal(Runs):
    def test_a_run_has_each_clients_tensors_and_state(self):
        def count(work):
            if work.client == 1:
                return work.skip()
            work.state["rows"] = np.full(3_000_000 if is_large else 1, work.round, np.float32)
            work.submit({name: values + values.dtype.type(work.client) for name, values in work.arrays().items()})

        for config, is_large in [({"run.client_state_mb": 1}, True), ({"topology.name": "gossip"}, False),
                                 (None, False), ({"run.resume": True, "run.overwrite": False}, False)]:
            run = self.simulate(count, config, roles={"half": "personal"})
            for one in run, pickle.loads(pickle.dumps(run)):
                np.testing.assert_equal([one.personal(k) for k in range(4)], [{"half": [n, n]} for n in (0, 0, 8, 12)])
                np.testing.assert_equal([one.state(1), one.state(3)], [{}, {"rows": 4}])
        self.refused(gossamer.UsageError, "expected 0 to 3", run.personal, 4)
        self.refused(gossamer.UsageError, "only the result of simulate()", gossamer.Run(run.folder).state, 0)

    def test_all_tensors_may_be_personal_if_extras_travel(self):
        def count(work):
            own = work.arrays()["w"] + np.float32(work.client)
            work.submit({"w": own}, 1, extra={"first": own[:1]})

        means, roles, models = [], {"*": "personal"}, [{"w": np.zeros(2, np.float32)} for _ in range(3)]
        methods = {"extra": {"first": 1}, "update": lambda _, __, old, mean: means.extend(mean.extra["first"]) or old}
        for rounds in 2, 3:
            keys = {"run": {"rounds": rounds, "resume": True, "overwrite": False, "out": self.top / "simulated"}}
            run = self.simulate(count, keys, models[2], roles=roles, strategy=with_methods(**methods), workers=1)
        self.assertEqual((means, run.personal(2)["w"][0]), ([1.5, 3, 4.5], 6))
        server = self.serve(models[2], clients=2, roles=roles, strategy=with_methods(**methods))
        sites = [self.site(count, models[k], roles=roles, config={"client.id": k}) for k in range(2)]
        server.result(LIMIT_S)
        self.assertEqual((means[3:], sites[1].result(LIMIT_S)["w"][0]), ([0.5, 1], 2))
        self.assertNotRegex(self.logged(), "no parameter|no final model")


if __name__ == "__main__":
    unittest.main()
