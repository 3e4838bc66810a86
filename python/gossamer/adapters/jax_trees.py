"""The adapter for JAX arrays and trees. This file is imported only if the user has imported JAX."""

from collections.abc import Mapping
from typing import Any

import jax
import numpy as np

from ..errors import TensorError
from ..layout import Array
from . import Entries


def _named_leaves(tree: Any) -> tuple[list[tuple[str, Any]], Any]:
    leaves, structure = jax.tree_util.tree_flatten_with_path(tree)
    return [(jax.tree_util.keystr(path, simple=True, separator="."), leaf) for path, leaf in leaves], structure


def entries_of(tree: Any) -> Entries:
    """Returns the arrays by their paths, such as "layers.0.kernel", or nothing if the value is not a model.

    A tree with a JAX array may have leaves that are not arrays, which are static. Any other tree must have only arrays.
    """
    tensors, leaves = {}, _named_leaves(tree)[0]
    for name, leaf in leaves:
        if name in tensors:
            raise TensorError(f"tensor {name}: two paths of the tree have this name; rename one")
        if isinstance(leaf, (jax.Array, np.ndarray, np.generic)):
            tensors[name] = leaf
    is_model = len(tensors) == len(leaves) or any(isinstance(leaf, jax.Array) for leaf in tensors.values())
    return {name: (leaf, None) for name, leaf in tensors.items()} if is_model else {}


def stored(tree: Any, values: Mapping[str, Array]) -> Any:
    """Returns a tree with these values, each on the device of the leaf that it replaces."""
    def new_leaf(name: str, leaf: Any) -> Any:
        if name not in values:
            return leaf
        array = values[name].view(leaf.dtype)
        if not isinstance(leaf, jax.Array):
            return array
        return jax.device_put(array, leaf.sharding if leaf.committed else None)

    leaves, structure = _named_leaves(tree)
    return jax.tree_util.tree_unflatten(structure, [new_leaf(name, leaf) for name, leaf in leaves])
