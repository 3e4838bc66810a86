"""Keeps one call of a user's function from changing the next, so that results do not depend on the workers."""

import contextlib
import pickle
import random
import sys
from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np

from .. import devices
from ..layout import Array
from . import variables

_MODES = ("training", "deterministic", "use_running_average")  # what train() and eval() set in PyTorch and NNX


def used_by(function: Any, model: object) -> list[Any]:
    """Returns the values that may be the function's models."""
    has_modules = "torch" in sys.modules or "keras" in sys.modules or "flax.nnx" in sys.modules
    return [*variables.reached_by(function), model] if has_modules else []


def seed_generators(seed: int, models: Iterable[object]) -> None:
    for model in models:
        _seed_layers(model, seed)
    if keras := sys.modules.get("keras"):
        keras.utils.set_random_seed(seed)  # and TensorFlow's
    elif tensorflow := sys.modules.get("tensorflow"):
        tensorflow.random.set_seed(seed)
    random.seed(seed)
    np.random.seed(seed)
    if torch := sys.modules.get("torch"):
        # torch.manual_seed() formats a stack trace per kind of device.
        (torch if devices.of_torch() else torch.default_generator).manual_seed(seed)


def generator_states() -> list[object]:
    """Returns values that change with each draw from a global generator of Python, NumPy or PyTorch."""
    states: list[object] = [random.getstate(), pickle.dumps(np.random.get_state())]
    if torch := sys.modules.get("torch"):
        states.append(torch.get_rng_state().numpy().tobytes())
    for module in devices.of_torch().values():
        if devices.has_started(module) and hasattr(module, "get_rng_state"):
            states += [module.get_rng_state(index).numpy().tobytes() for index in range(module.device_count())]
    return states


def _seed_layers(model: Any, seed: int) -> None:
    """In Keras and NNX each layer such as dropout has a generator of its own."""
    keras, nnx = sys.modules.get("keras"), sys.modules.get("flax.nnx")
    if keras and isinstance(model, keras.layers.Layer):
        seeds = np.random.default_rng(seed)
        for variable in model.variables:
            if variable.name == "seed_generator_state":
                variable.assign([int(seeds.integers(2 ** 31)), 0])
    elif nnx and isinstance(model, nnx.Module):
        jax = sys.modules["jax"]
        for index, (_, node) in enumerate(nnx.iter_graph(model)):
            if isinstance(node, nnx.RngStream):
                key = jax.random.fold_in(jax.random.key(seed, impl=jax.random.key_impl(node.key[...])), index)
                node.key[...] = jax.random.split(key, node.key[...].shape)
                node.count[...] = node.count[...] * 0


def _restore_device(module: Any, state: Any, index: int) -> None:
    with contextlib.suppress(RuntimeError):  # it may have broken, which is reported
        module.set_rng_state(state, index)


@contextlib.contextmanager
def kept_generators() -> Iterator[None]:
    """Restores the global generators of Python, NumPy and PyTorch, which a Caller in the user's own process seeds."""
    with contextlib.ExitStack() as restore:
        restore.callback(random.setstate, random.getstate())
        restore.callback(np.random.set_state, np.random.get_state())
        if torch := sys.modules.get("torch"):
            restore.callback(torch.set_rng_state, torch.get_rng_state())
        for module in devices.of_torch().values():
            if not devices.has_started(module):  # it would have started with the seed of torch.manual_seed()
                restore.callback(module.manual_seed_all, sys.modules["torch"].initial_seed())
            elif hasattr(module, "get_rng_state"):
                for index in range(module.device_count()):
                    restore.callback(_restore_device, module, module.get_rng_state(index), index)
        yield


def _modules_of(model: Any) -> Iterable[Any]:
    torch, nnx = sys.modules.get("torch"), sys.modules.get("flax.nnx")
    if torch and isinstance(model, torch.nn.Module):
        return model.modules()
    if nnx and isinstance(model, nnx.Module):
        return [node for _, node in nnx.iter_graph(model) if isinstance(node, nnx.Module)]
    return ()


class Snapshot:
    """Restores the modes of modules, training or evaluation, and the optimizers of compiled Keras models."""

    def __init__(self, values: Iterable[object]) -> None:
        self._modes: dict[int, tuple[object, dict[str, bool]]] = {}
        self._variables: dict[int, tuple[Any, Array]] = {}
        for value in values:
            self.add(value)

    def add(self, model: Any) -> None:
        for module in _modules_of(model):
            own = vars(module)
            self._modes.setdefault(id(module), (module, {name: own[name] for name in _MODES if name in own}))
        keras = sys.modules.get("keras")
        if keras and isinstance(model, keras.Model) and model.built and getattr(model, "optimizer", None):
            if not model.optimizer.built:
                model.optimizer.build(model.trainable_variables)
            for variable in model.optimizer.variables:
                if id(variable) not in self._variables:
                    self._variables[id(variable)] = variable, np.array(variable.numpy())

    def __enter__(self) -> "Snapshot":
        return self

    def __exit__(self, *_: object) -> None:
        for module, modes in self._modes.values():
            vars(module).update(modes)
        for variable, values in self._variables.values():
            variable.assign(values)
        self._modes, self._variables = {}, {}
