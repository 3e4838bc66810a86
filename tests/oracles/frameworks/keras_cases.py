"""Sequential, functional and subclassed models of Keras 3, on the back end that KERAS_BACKEND names."""
import importlib.util
import random

import keras
import numpy as np

import cases

if importlib.util.find_spec("tensorflow"):  # on any back end, Keras would import it in each worker
    importlib.import_module("tensorflow").get_logger().setLevel("ERROR")


def layers_of(stack):
    layers = []
    for layer in stack:
        common = {"trainable": not layer.is_frozen}
        if layer.kind == "again":
            layers.append(layers[layer.earlier])
        elif layer.kind == "dropout":
            # Without a seed it draws from PyTorch's generator on that back end, as a model's first fit() also does.
            layers.append(keras.layers.Dropout(0.25, seed=0))
        elif layer.kind == "batch norm":
            layers.append(keras.layers.BatchNormalization(momentum=0.7, center=layer.has_bias, **common))
        elif layer.kind == "layer norm":
            layers.append(keras.layers.LayerNormalization(epsilon=0.01, **common))
        else:
            layers.append(keras.layers.Dense(layer.outputs, "tanh", layer.has_bias, "zeros", **common))
    return layers


def reset(optimizer):
    for variable in optimizer.variables:
        variable.assign(np.full(variable.shape, cases.RATE * (variable.name == "learning_rate"), variable.dtype))


class Subclassed(keras.Model):
    def __init__(self, stack, **named):
        super().__init__(**named)
        self.stack = stack
        self.parts = layers_of([cases.Layer(*layer) for layer in stack])

    def build(self, shape):
        for part in self.parts:
            if not part.built:
                part.build(shape)
            shape = part.compute_output_shape(shape)

    def call(self, x):
        for part in self.parts:
            x = part(x)
        return x

    def get_config(self):
        return {**super().get_config(), "stack": [list(layer) for layer in self.stack]}


class Case(cases.Case):
    def __init__(self, seed):
        super().__init__(seed)
        self.layers = self.stack(("dense", "batch norm", "batch norm", "layer norm", "dropout", "again"))
        self.form = self.one_of("functional", "subclassed", *["sequential", "nested"] * ("tied" not in self.features))
        self.fits = self.one_of("fit", "train_on_batch") == "fit"
        # TensorFlow takes a second to trace a model, and does so for each copy.
        self.is_eager = keras.backend.backend() == "tensorflow" and (self.draws("eager", 0.7) or self.builds_inside)
        self.features.update(["eager"] * self.is_eager)
        self.compiles_first = self.draws("compiled before the run", 0.6)

    def compile(self, model):
        model.compile(keras.optimizers.SGD(cases.RATE, momentum=0.5), metrics=["accuracy"], run_eagerly=self.is_eager,
                      loss=keras.losses.SparseCategoricalCrossentropy(from_logits=True))

    def build(self):
        state = random.getstate()
        x = inputs = keras.Input((cases.INPUTS,))
        if self.form == "subclassed":
            model = Subclassed([list(layer) for layer in self.layers])
            model.build(inputs.shape)
        elif self.form == "functional":
            for layer in layers_of(self.layers):
                x = layer(x)
            model = keras.Model(inputs, x)
        else:
            first, *middle, last = layers_of(self.layers)
            middle = [keras.Sequential(middle)] if self.form == "nested" else middle
            model = keras.Sequential([inputs, first, *middle, last])
        model.set_weights([self.values(index, weight.shape) for index, weight in enumerate(model.weights)])
        if self.compiles_first:
            self.compile(model)
        random.setstate(state)
        return model

    def prepare(self, model, seed):
        if model.compiled:
            reset(model.optimizer)

    def train(self, model, client, seed):
        if not model.compiled:
            self.compile(model)
        if not self.compiles_first:  # in place of compiling it again, which is slow
            reset(model.optimizer)
        for index, state in enumerate(one for one in model.variables if one.name == "seed_generator_state"):
            state.assign(np.array([seed, 100 * index], state.dtype))
        if self.fits:
            model.fit(*self.data(client), batch_size=cases.BATCH, shuffle=False, verbose=0)
        else:
            for batch in self.batches(client):
                model.train_on_batch(*batch)
        return model

    def get(self, model):
        return {f"{index}:{weight.name}": np.array(array)
                for index, (weight, array) in enumerate(zip(model.weights, model.get_weights()))}

    def set(self, model, weights):
        model.set_weights(list(weights.values()))

    def outputs(self, model):
        return keras.ops.convert_to_numpy(model(self.data(-1)[0], training=False))

    def from_file(self, path):
        model, saved = self.build(), cases.read_tensors(path)
        if "frozen" in self.features:
            for name, array in saved.items():
                model.weights[int(name[:4])].assign(array)
        else:
            model.set_weights([saved[name] for name in sorted(saved)])
        return model
