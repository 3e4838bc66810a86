"""The adapters of Keras, Flax NNX, scikit-learn, Opacus and PEFT."""

import copy
import functools
import importlib.util
import os
import pathlib
import subprocess
import sys
import types
import unittest
import warnings

import numpy as np

import gossamer
from federations import PRIVATE, Federations
from gossamer import adapters

X = np.random.default_rng(1).normal(size=(3, 12, 4))
LABELS = np.arange(12) % 3


def needs(package):
    return unittest.skipUnless(importlib.util.find_spec(package), f"{package} is not installed")


def filled(model, value, layout):
    return adapters.write(model, layout, lambda hosts: [host.fill(value) for host in hosts])


class Simulations(Federations):
    def setUp(self):
        super().setUp()
        gossamer.log.warn_once.cache_clear()

    def simulate(self, train, model, workers=0, rounds=2, config={}):
        folder = self.top / str(len(list(self.top.iterdir())))
        return gossamer.simulate(train, model, examples=[1, 1, 1], workers=workers, progress=False,
                                 config={"run.rounds": rounds, "cohort.fraction": 1, "run.out": str(folder), **config})


@needs("keras")
class Keras(unittest.TestCase):
    def check(self, back_end):
        done = subprocess.run([sys.executable, pathlib.Path(__file__).with_name("keras_models.py")], text=True,
                              env={**os.environ, "KERAS_BACKEND": back_end}, capture_output=True)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_on_torch(self):
        self.check("torch")

    def test_on_jax(self):
        self.check("jax")

    def test_on_tensorflow(self):
        self.check("tensorflow")


@needs("flax")
class Nnx(Simulations):
    def test_a_module_is_loaded_in_place_and_does_not_depend_on_the_workers(self):
        import jax
        from flax import nnx, traverse_util
        from safetensors.numpy import load_file

        def built():
            rngs = nnx.Rngs(0)
            net = nnx.Sequential(nnx.Linear(4, 4, rngs=rngs), nnx.Dropout(0.5, rngs=rngs),
                                 nnx.BatchNorm(4, rngs=rngs), nnx.Linear(4, 4, use_bias=False, rngs=rngs))
            net.layers[3].kernel = net.layers[0].kernel
            return net

        def train(work):
            work.load(net)
            gradients = nnx.grad(lambda net: (net(X[work.client]) ** 2).mean())(net)
            nnx.update(net, jax.tree.map(lambda one, step: one - step / 10, nnx.state(net, nnx.Param), gradients))
            work.submit(net)
        net = built()
        layout = adapters.describe(net)
        self.assertEqual({spec.name.removeprefix("layers."): spec.role[0] for spec in layout.specs},
                         {"0.bias": "p", "0.kernel": "p", "2.bias": "p", "2.mean": "b", "2.scale": "p", "2.var": "b"})
        runs = [self.simulate(train, net, workers) for workers in (0, 2)]
        self.assertEqual(runs[0].model_sha256, runs[1].model_sha256)
        self.assertIs(runs[0].model.layers[3].kernel, runs[0].model.layers[0].kernel)
        self.assertFalse(net.layers[2].mean[...].any())
        saved = load_file(runs[1].folder / "model.safetensors")
        nnx.update(net, nnx.restore_int_paths(traverse_util.unflatten_dict(saved, sep=".")))
        self.assertTrue(net.layers[2].mean[...].all())
        np.testing.assert_equal(adapters.read(net, layout), adapters.read(runs[1].model, layout))
        self.assertNotIn("to the next", self.logged())

    def test_a_copy_computes_with_its_own_weights(self):
        from flax import nnx
        net = nnx.Linear(1, 1, rngs=nnx.Rngs(0))
        net.twice, layout = lambda x: 2 * net(x), adapters.describe(net)
        self.assertEqual(filled(adapters.copied(net, layout), 3, layout).twice(np.ones(1)).item(), 12)

    def test_a_module_in_a_partial_or_an_object_is_seeded_and_its_cache_named(self):
        from flax import nnx

        def built():
            net = nnx.Linear(1, 1, rngs=nnx.Rngs(0))
            net.noise, net.last = nnx.Rngs(0), nnx.Cache(net.bias[...])
            return net

        def train(net, work):
            net.bias[...] = net.last[...] = work.load(net).noise.normal((1,))
            work.submit(net)

        class Site:
            def __call__(self, work):
                train(self.net, work)
        site, net = Site(), built()
        site.net = built()
        functions = (lambda work: train(net, work), functools.partial(train, built()), site)
        self.assertEqual(len({self.simulate(function, built()).model_sha256 for function in functions}), 1)
        self.assertIn("Linear passes last from one client", self.logged())


@needs("sklearn")
class Estimators(Simulations):
    def setUp(self):
        super().setUp()
        self.enterContext(warnings.catch_warnings(action="ignore"))  # of fits that have not converged

    def test_fit_starts_from_the_loaded_weights(self):
        from sklearn.linear_model import LogisticRegression
        model = LogisticRegression(max_iter=1).fit(X[0], LABELS)
        expected = copy.deepcopy(model).set_params(warm_start=True)
        for _ in range(2):
            local = [copy.deepcopy(expected).fit(x, LABELS) for x in X]
            expected.coef_ = np.mean([one.coef_ for one in local], 0)
            expected.intercept_ = np.mean([one.intercept_ for one in local], 0)
        run = self.simulate(lambda work: work.submit(work.load(model).fit(X[work.client], LABELS)), model)
        np.testing.assert_allclose(run.model.predict_proba(X[0]), expected.predict_proba(X[0]), atol=1e-5)

    def test_no_client_depends_on_an_earlier_one(self):
        from sklearn.linear_model import SGDClassifier
        from sklearn.neural_network import MLPClassifier
        for model, method in ((SGDClassifier(), "partial_fit"), (MLPClassifier(3, max_iter=2), "partial_fit"),
                              (MLPClassifier(3, max_iter=2, early_stopping=True, validation_fraction=0.5,
                                             warm_start=True), "fit")):
            def train(work):
                work.submit(getattr(work.load(model), method)(X[work.client], LABELS))
            model.fit(X[0], LABELS)
            self.assertEqual(self.simulate(train, model, 0).model_sha256, self.simulate(train, model, 2).model_sha256)

    def test_an_mlp_takes_data_that_lack_a_class_and_no_new_start(self):
        from sklearn.neural_network import MLPClassifier
        model = MLPClassifier(3, max_iter=1).fit(X[0], LABELS)
        layout = adapters.describe(model)
        filled(model, 2, layout).partial_fit(X[1], LABELS % 2)
        np.testing.assert_allclose(adapters.read(model, layout)[0], 2, atol=0.01)
        self.refused(gossamer.TensorError, "set warm_start=True", adapters.read, model.fit(X[0], LABELS), layout)

    def test_other_classes_are_refused_and_do_not_stay(self):
        from sklearn.linear_model import LogisticRegression
        model = LogisticRegression().fit(X[0], LABELS % 2)
        layout = adapters.describe(model)
        filled(model, 1, layout).fit(X[1], LABELS % 2 + 1)
        self.refused(gossamer.TensorError, "classes_ = [1, 2] after fit(), [0, 1] in the run", adapters.read, model,
                     layout)
        self.assertEqual(filled(model, 1, layout).classes_.tolist(), [0, 1])

    def test_a_failed_fit_of_the_last_client_does_not_cost_the_run(self):
        from sklearn.linear_model import LogisticRegression
        model = LogisticRegression().fit(X[0], LABELS)

        def train(work):
            work.submit(work.load(model).fit(X[work.client], LABELS + (work.client == 2)))
        self.assertEqual({failure.client for failure in self.simulate(train, model, 0).failures}, {2})
        self.assertEqual(model.classes_.tolist(), [0, 1, 2])

    def test_a_client_with_other_classes_is_refused(self):
        from sklearn.linear_model import LogisticRegression
        own, other = (LogisticRegression().fit(X[0], LABELS + shift) for shift in (0, 1))
        with self.assertRaisesRegex(gossamer.ClientError, "tensor classes_"):
            self.simulate(lambda work: work.submit(work.load(other)), own)

    def test_no_setting_reaches_the_next_client(self):
        from sklearn.linear_model import SGDClassifier
        model, found = SGDClassifier(random_state=np.random.RandomState(0)).fit(X[0], LABELS), set()

        def train(work):
            found.add((model.alpha, model.random_state.rand()))
            work.submit(work.load(model).set_params(alpha=0.5).partial_fit(X[work.client], LABELS))
        self.simulate(train, model)
        self.assertEqual(len(found), 1)

    @needs("pandas")
    def test_columns_in_another_order_are_refused(self):
        import pandas
        from sklearn.linear_model import LogisticRegression
        frames = [pandas.DataFrame(x, columns=list(names)) for x, names in zip(X, ("abcd", "bacd", "abcd"))]

        def failures(first):
            model = LogisticRegression().fit(first, LABELS)
            return self.simulate(lambda work: work.submit(work.load(model).fit(frames[work.client], LABELS)), model,
                                 rounds=1).failures
        (failure,) = failures(frames[0])
        self.assertIn("the columns are ['b', 'a', 'c', 'd'] after fit(), ['a', 'b', 'c', 'd'] in", failure.reason)
        self.assertEqual(failures(X[0]), [])
        self.assertIn("WARNING the order of the clients' columns is not checked", self.logged())

    def test_rows_of_another_type_get_advice(self):
        from sklearn.linear_model import SGDClassifier

        def train(work):
            work.submit(work.load(model).partial_fit(np.float32(X[work.client]), LABELS))
        model = SGDClassifier().fit(np.float32(X[0]), LABELS)
        self.assertEqual(self.simulate(train, model).failures, [])
        if model.coef_.dtype == np.float32:  # older versions convert all rows to float64
            model = SGDClassifier().fit(X[0], LABELS)
            self.refused(gossamer.ClientError, "made-up rows of the data's type", self.simulate, train, model)

    def test_a_rate_that_restarts_in_a_private_run_is_warned_of(self):
        from sklearn.linear_model import SGDClassifier
        for rate, config in ("optimal", {}), ("constant", PRIVATE), ("optimal", PRIVATE):
            self.assertNotIn("step count", self.logged())
            model = SGDClassifier(learning_rate=rate, eta0=0.1).fit(X[0], LABELS)
            self.simulate(lambda work: work.submit(work.load(model)), model, config=config)
        self.assertIn("WARNING private clients do not send the estimator's step count", self.logged())

    def test_what_cannot_be_federated(self):
        from sklearn import linear_model, tree
        for line, model in (("first call model.fit(x, y)", linear_model.SGDClassifier()),
                            ("expected average=False", linear_model.SGDClassifier(average=True).fit(X[0], LABELS)),
                            ("expected a linear or MLP", tree.DecisionTreeClassifier().fit(X[0], LABELS))):
            self.refused(gossamer.TensorError, line, adapters.describe, model)
        adapters.describe(linear_model.Ridge().fit(X[0], LABELS))
        self.assertIn("Ridge() cannot start from the loaded weights", self.logged())


class Wrappers(Federations):
    @needs("opacus")
    def test_opacus(self):
        import opacus
        import torch
        net = torch.nn.Sequential(torch.nn.Linear(2, 1), opacus.layers.DPLSTM(1, 1))
        layout, wrapped = adapters.describe(net), opacus.GradSampleModule(net)
        self.assertLessEqual(layout.names, set(net.state_dict()))
        for value, model in enumerate((wrapped, wrapped.state_dict())):
            filled(model, value, layout)
            self.assertEqual({one for host in adapters.read(net, layout) for one in host.flat}, {value})
        other = adapters.copied(wrapped, layout)
        other(torch.ones(3, 1, 2))[0].sum().backward()
        self.assertIsNone(net[0].weight.grad_sample)
        self.assertNotIn("state_dict()", self.logged())

    @needs("accelerate")
    def test_a_copy_under_mixed_precision(self):
        import accelerate
        import torch
        net = torch.nn.Linear(1, 1)
        inner, layout = net.forward, adapters.describe(net)
        net.forward = types.MethodType(lambda _, x: inner(x), net)
        accelerate.Accelerator(mixed_precision="bf16", cpu=True).prepare(net)
        self.assertEqual(filled(adapters.copied(net, layout), 3, layout)(torch.ones(1)).item(), 6)

    @needs("peft")
    def test_the_state_dict_of_peft(self):
        import peft
        import torch
        for adapter in ("default", "french"):
            base = torch.nn.ModuleDict({"body": torch.nn.Linear(2, 2), "head": torch.nn.Linear(2, 1)})
            net = peft.get_peft_model(base, peft.LoraConfig(r=1, target_modules=["body"], modules_to_save=["head"]),
                                      adapter)
            layout = adapters.describe(net)
            state = peft.get_peft_model_state_dict(net, adapter_name=adapter)
            np.testing.assert_equal(adapters.read(state, layout), adapters.read(net, layout))
            filled(state, 3, layout)
            self.assertEqual([bool((one == 3).all()) for one in net.parameters()],
                             [one.requires_grad for one in net.parameters()])


if __name__ == "__main__":
    unittest.main()
