"""JAX's trees."""

import collections
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, Federations
from gossamer import adapters

try:
    import jax
    import jax.numpy as jnp
except ImportError:
    jax = None

Layer = collections.namedtuple("Layer", "kernel bias")


def tree(value):
    return {"layers": [Layer(jnp.full((2, 3), value, jnp.float32), jnp.full(3, value, jnp.bfloat16))],
            "step": jnp.array(value, jnp.int32), "base": jnp.ones(2), "activation": "relu"}


@unittest.skipIf(jax is None, "JAX is not installed")
class Trees(Federations):
    def assert_equal_trees(self, found, expected):
        self.assertEqual(jax.tree.structure(found), jax.tree.structure(expected))
        for one, other in zip(jax.tree.leaves(found), jax.tree.leaves(expected)):
            self.assertEqual((type(one), getattr(one, "dtype", None)), (type(other), getattr(other, "dtype", None)))
            self.assertTrue(np.all(one == other))

    def test_names_and_roles(self):
        self.assertEqual([spec[:3] for spec in adapters.describe(tree(0)).specs], [
            ("base", "float32", "parameter"), ("layers.0.kernel", "float32", "parameter"),
            ("layers.0.bias", "bfloat16", "parameter"), ("step", "int32", "buffer")])
        self.refused(gossamer.TensorError, "tensor a.b: two paths", adapters.describe,
                     {"a.b": jnp.ones(1), "a": {"b": jnp.ones(1)}})
        self.refused(gossamer.TensorError, "entry 'b' has type float", adapters.describe, {"w": np.ones(1), "b": 0.0})
        self.refused(gossamer.TensorError, "tensor key: type key", adapters.describe, {"key": jax.random.key(0)})

    def test_a_run_returns_new_trees(self):
        start, roles = tree(0), {"base": "frozen"}
        step = jax.jit(lambda layers: jax.tree.map(lambda leaf: leaf + 1, layers), donate_argnums=0)
        server = self.serve(start, roles=roles, evaluate=lambda model: {"loss": model["layers"][0].bias[0]})
        client = self.join(start, roles=roles)
        for work in client:
            with self.assertRaisesRegex(gossamer.UsageError, r"write params = work.load\(params\)"):
                work.load(start)
            model = work.load(start)
            self.assert_equal_trees(model, tree(work.round - 1))
            work.submit({**model, "layers": step(model["layers"]), "step": model["step"] + 1}, examples=1)
        run = server.result(LIMIT_S)
        for found, value in ((run.model, 2), (client.model, 2), (start, 0)):
            self.assert_equal_trees(found, tree(value))
        self.assertEqual([line["test_loss"] for line in run.records], [1, 2])


if __name__ == "__main__":
    unittest.main()
