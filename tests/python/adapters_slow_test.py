"""The adapters of Keras, Flax NNX, Opacus and PEFT."""

import functools
import os
import pathlib
import subprocess
import sys
import types
import unittest

import numpy as np

from adapter_runs import X, Simulations, filled, needs
from federations import Federations
from gossamer import adapters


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
