"""Tests of Keras models on the back end in KERAS_BACKEND. adapters_slow_test.py runs them on each."""

import unittest

import keras
import numpy as np
from safetensors.numpy import load_file

import gossamer
from federations import Federations
from gossamer import adapters

X = np.random.default_rng(0).normal(3, 2, (3, 16, 4)).astype(np.float32)
Y = X.sum(2, keepdims=True)


def halved(x):
    return x / 2


def cubic(wanted, found):
    return keras.ops.abs(wanted - found) ** 3 / 100


def compiled(model):
    model.compile(keras.optimizers.Adam(0.01), cubic)
    return model


def sequence(dropout):
    layers = keras.layers
    return compiled(keras.Sequential([
        keras.Input((4,)), layers.Dense(3, halved, trainable=False), layers.BatchNormalization(trainable=False),
        layers.BatchNormalization(momentum=0.5), layers.Dropout(dropout, seed=1), layers.Dense(1)]))


class Own(keras.Model):
    """Keras cannot save and load it."""

    def __init__(self, base):
        super().__init__()
        self.bases, self.blocks = {"only": base}, [keras.layers.Dense(2), keras.layers.Dense(1)]
        self.gain = self.add_weight(shape=(), initializer="ones")
        self.last = keras.layers.Lambda(lambda x: keras.ops.tanh(x) * self.gain)

    def call(self, x):
        return self.last(self.blocks[1](self.blocks[0](self.bases["only"](x))))


class Models(Federations):
    def simulate(self, train, model, workers):
        return gossamer.simulate(train, model, examples=[1, 1, 1], workers=workers, progress=False, config={
            "run.rounds": 2, "cohort.fraction": 1, "run.out": str(self.top / str(workers))})

    def assert_close(self, found, expected):
        for one, other in zip(found, expected, strict=True):
            np.testing.assert_allclose(one, other, atol=1e-5)

    def test_only_the_state_of_a_layer_is_named_as_a_leak(self):
        def train(work):
            work.load(model).fit(X[work.client, :, None], Y[work.client], batch_size=16, verbose=0)
            model(X[work.client, :, None])
            work.submit(model)
        model = compiled(keras.Sequential([keras.Input((1, 4), 16), keras.layers.Dropout(0.5),
                                           keras.layers.SimpleRNN(1, stateful=True)]))
        self.simulate(train, model, 0)
        self.assertIn("Sequential passes states from one client", self.logged())

    def test_names_and_roles(self):
        specs = adapters.describe(sequence(0.5)).specs
        self.assertEqual(specs, adapters.describe(sequence(0.5)).specs)
        self.assertEqual([spec.role[0] for spec in specs], list("ffffffppbbpp"))
        self.assertEqual(specs[8].name, "0008.batch_normalization.moving_mean")
        self.refused(gossamer.TensorError, "has no weights", adapters.describe,
                     keras.Sequential([keras.layers.Dense(1)]))

    def test_a_model_built_in_the_function_equals_the_mean_by_hand(self):
        model = sequence(0)
        start = expected = model.get_weights()

        def trained(client, load):
            own = sequence(0)
            own.set_weights(start)
            load(own)
            own.train_on_batch(X[client], Y[client])
            return own
        for _ in range(2):
            local = [trained(client, lambda own: own.set_weights(expected)).get_weights() for client in range(3)]
            expected = [np.mean(one, 0) for one in zip(*local)]
        run = self.simulate(lambda work: work.submit(trained(work.client, work.load)), model, 0)
        self.assert_close(run.model.get_weights(), expected)
        self.assert_close(model.get_weights(), start)
        for name, array in load_file(run.folder / "model.safetensors").items():
            model.weights[int(name[:4])].assign(array)
        self.assert_close(model.get_weights(), expected)

    def test_dropout_and_adam_do_not_depend_on_the_workers(self):
        keras.utils.set_random_seed(0)
        model = sequence(0.5)

        def train(work):
            work.load(model).fit(X[work.client], Y[work.client], batch_size=8, shuffle=False, verbose=0)
            work.submit(model)
        runs = [self.simulate(train, model, workers) for workers in (0, 2)]
        self.assert_close(runs[0].model.get_weights(), runs[1].model.get_weights())
        self.assertGreater(abs(runs[1].model.get_weights()[-2] - model.get_weights()[-2]).max(), 0.01)

    def test_a_copy_of_a_subclass_trains_alike_and_alone(self):
        model = Own(sequence(0.5))
        model(X[0])
        model.blocks[0].trainable = False
        model.blocks[1].enable_lora(1)
        compiled(model).fit(X[0], Y[0], validation_data=(X[1], Y[1]), verbose=0)
        layout, before = adapters.describe(model), model.get_weights()
        other = adapters.copied(model, layout)
        self.assertEqual(adapters.describe(other).specs, layout.specs)
        other.fit(X[1], Y[1], batch_size=8, shuffle=False, verbose=0)
        self.assert_close(model.get_weights(), before)
        model.fit(X[1], Y[1], batch_size=8, shuffle=False, verbose=0)
        self.assert_close(other.get_weights(), model.get_weights())
        model.blocks[0].trainable = True
        self.refused(gossamer.TensorError, "trainable = False", adapters.read, model, layout)

    def test_a_copy_has_the_same_metrics(self):
        model = keras.Sequential([keras.Input((4,)), keras.layers.Dense(1, "sigmoid")])
        metrics = keras.metrics
        model.compile("sgd", "bce", metrics=[metrics.AUC(), metrics.AUC(curve="PR"), metrics.PrecisionAtRecall(0.5)])
        x = X.reshape(-1, 4) - 3
        y = (x[:, :1] > 0).astype(np.float32)
        expected = model.evaluate(x, y, verbose=0)
        self.assert_close(adapters.copied(model, adapters.describe(model)).evaluate(x, y, verbose=0), expected)

    def test_a_copy_of_a_deep_graph_can_be_saved(self):
        first = last = keras.Input((4,))
        shared = keras.layers.Dense(4)
        for _ in range(30):
            last = keras.layers.ReLU()(shared(last)) + first
        model = keras.Model(first, last / 100)
        other = adapters.copied(model, adapters.describe(model))
        other.save(self.top / "model.keras")
        found = keras.saving.load_model(self.top / "model.keras")
        self.assert_close(keras.ops.convert_to_numpy(found(X[0])), keras.ops.convert_to_numpy(model(X[0])))

    def test_each_optimizer_of_a_model_is_reset(self):
        model, kinds = sequence(0), keras.optimizers
        model.critics = [kinds.Adagrad(0.1), kinds.Nadam(kinds.schedules.CosineDecay(0.1, 5))]

        def train(work):
            bias = work.load(model).layers[-1].bias
            for optimizer in model.critics:
                optimizer.apply([keras.ops.ones(1)], [bias])
            work.submit(model, metrics=dict.fromkeys(("least", "most"), bias.numpy()))

        for workers in 1, 0:
            run = gossamer.simulate(train, model, examples=[1] * 3, workers=workers, progress=False, config={
                "run": {"rounds": 1, "out": self.top / str(workers), "reduce": "least:min,most:max"},
                "cohort.fraction": 1})
            least, most = run.records[0]["metrics"].values()
            self.assertTrue(least == most < 0, (least, most))

    def test_a_copy_has_the_vocabulary(self):
        model = keras.Sequential([keras.Input((1,), dtype="int32"), keras.layers.IntegerLookup(vocabulary=[7, 5]),
                                  keras.layers.Embedding(3, 1), keras.layers.Activation(halved)])
        other = adapters.copied(model, adapters.describe(model))
        self.assertEqual(other.layers[0].get_vocabulary(), [-1, 7, 5])
        self.assert_close(other.get_weights(), model.get_weights())

    def test_a_private_name_that_keras_lacks_is_named(self):
        layout = adapters.describe(model := sequence(0))
        del model.optimizer._trainable_variables_indices
        self.refused(gossamer.UsageError, "no _trainable_variables_indices", adapters.copied, model, layout)
        vars(model).pop("_non_trainable_variables")
        self.refused(gossamer.UsageError, "_variables; Gossamer is tested with keras 3", adapters.describe, model)

    def test_normalization_uses_the_loaded_statistics(self):
        model = keras.Sequential([keras.Input((1,)), keras.layers.Normalization()])
        adapters.write(model, adapters.describe(model), lambda hosts: [host.fill(4) for host in hosts])
        self.assert_close(model.predict_on_batch(np.array([[10.0]])), [[3]])

    def test_bfloat16(self):
        model = keras.Sequential([keras.Input((1,)), keras.layers.Dense(1, dtype="bfloat16")])
        layout = adapters.describe(model)
        adapters.write(model, layout, lambda hosts: [host.fill(0x4040) for host in hosts])
        self.assertEqual([float(one.item()) for one in model.get_weights()], [3, 3])
        self.assertEqual([host.item() for host in adapters.read(model, layout)], [0x4040, 0x4040])


if __name__ == "__main__":
    unittest.main()
