"""The adapter for Flax NNX modules. This file is imported only if the user has imported Flax NNX."""

import copy
from collections.abc import Mapping
from typing import Any

from flax import nnx

from ..layout import Array
from . import Entries, jax_trees, rebind_functions

_SHARED = nnx.Not((nnx.RngState, nnx.Intermediate, nnx.Cache))


def _state_tree(module: Any, wanted: Any) -> Any:
    return nnx.to_pure_dict(nnx.state(module, wanted))


def entries_of(module: Any) -> Entries:
    """Returns the variables by their paths. A tied one has its first path only."""
    trained = jax_trees.entries_of(_state_tree(module, nnx.Param))
    return {name: (tensor, "parameter" if name in trained else "buffer")
            for name, (tensor, _) in jax_trees.entries_of(_state_tree(module, _SHARED)).items()}


def copied(module: Any) -> Any:
    nodes = dict(nnx.iter_graph(other := copy.deepcopy(module)))
    copies = {id(one): nodes[path] for path, one in nnx.iter_graph(module) if isinstance(one, nnx.Module)}
    for one in list(copies.values()):
        vars(one).update(rebind_functions(vars(one), copies))
    return other


def stored(module: Any, values: Mapping[str, Array]) -> Any:
    nnx.update(module, jax_trees.stored(_state_tree(module, _SHARED), values))
    return module
