"""The adapter of scikit-learn."""

import copy
import unittest
import warnings

import numpy as np

import gossamer
from adapter_runs import X, Simulations, filled, needs
from federations import PRIVATE
from gossamer import adapters

LABELS = np.arange(12) % 3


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


if __name__ == "__main__":
    unittest.main()
