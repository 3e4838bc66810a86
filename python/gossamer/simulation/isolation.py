"""Keeps one call of a user's function from changing the next, so that results do not depend on the workers."""

import contextlib
import copy
import functools
import pickle
import random
import secrets
import sys
import weakref
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import numpy as np

from .. import devices, frozen, log
from ..adapters import is_instance_of
from .variables import reachable_values

_MODES = ("training", "deterministic", "use_running_average")  # what train() and eval() set in PyTorch and NNX
_OPACUS_DRAWS = {"opacus.optimizers": "add_noise", "opacus.utils.uniform_sampler": "__iter__"}  # module: method
_MOST_CHECKS = 100  # leak checks per process, since each takes as long as a small client


def candidate_models(function: Any, model: object) -> list[Any]:
    """Returns the values that may be the function's models."""
    return [*reachable_values(function), model] if sys.modules.keys() & {"torch", "keras", "flax", "sklearn"} else []


def seed_generators(seed: int, models: Iterable[object]) -> None:
    for model in models:
        _seed_layers(model, seed)
    if keras := sys.modules.get("keras"):
        keras.utils.set_random_seed(seed)  # also seeds TensorFlow
    elif tensorflow := sys.modules.get("tensorflow"):
        tensorflow.random.set_seed(seed)
    random.seed(seed)
    np.random.seed(seed)
    _seed_torch(seed)


def _seed_torch(seed: int) -> None:
    if torch := sys.modules.get("torch"):
        # Without accelerators, avoids torch.manual_seed(), which formats a stack trace per kind of device.
        (torch if devices.of_torch() else torch.default_generator).manual_seed(seed)


@contextlib.contextmanager
def secret_draws_for_opacus() -> Iterator[None]:
    """Reseeds PyTorch in secret before Opacus first draws a lot or noise from it, since `run.seed` is public."""
    reseed_once = functools.cache(lambda: _seed_torch(secrets.randbits(63)))

    def reseeding(draw: Callable[..., Any]) -> Callable[..., Any]:
        def method(owner: Any, *arguments: Any, **named: Any) -> Any:
            if owner.generator is None:
                reseed_once()
            return draw(owner, *arguments, **named)
        return method

    with contextlib.ExitStack() as restore:
        for module, name in _OPACUS_DRAWS.items():
            for kind in vars(sys.modules[module]).values() if module in sys.modules else ():
                if isinstance(kind, type) and kind.__module__.startswith(module) and (draw := vars(kind).get(name)):
                    restore.callback(setattr, kind, name, draw)
                    setattr(kind, name, reseeding(draw))
        yield


def generator_states() -> list[object]:
    """Returns values that change with each draw from a global generator of Python, NumPy or PyTorch."""
    states: list[object] = [random.getstate(), pickle.dumps(np.random.get_state())]
    if torch := sys.modules.get("torch"):
        states.append(torch.get_rng_state().numpy().tobytes())
    for module in devices.of_torch().values():
        if devices.is_device_initialized(module) and hasattr(module, "get_rng_state"):
            states += [module.get_rng_state(index).numpy().tobytes() for index in range(module.device_count())]
    return states


def _seed_layers(model: Any, seed: int) -> None:
    """Seeds the layers of a Keras or NNX model, in which each layer such as dropout has its own generator."""
    if is_instance_of(model, "keras", "Layer"):
        seeds = np.random.default_rng(seed)
        for variable in model.variables:
            if variable.name == "seed_generator_state":
                variable.assign([int(seeds.integers(2 ** 31)), 0])
    elif (nnx := sys.modules.get("flax.nnx")) and isinstance(model, nnx.Module):
        jax = sys.modules["jax"]
        for index, (_, node) in enumerate(nnx.iter_graph(model)):
            if isinstance(node, nnx.RngStream):
                key = jax.random.fold_in(jax.random.key(seed, impl=jax.random.key_impl(node.key[...])), index)
                node.key[...] = jax.random.split(key, node.key[...].shape)
                node.count[...] = node.count[...] * 0


def _restore_device_generator(module: Any, state: Any, index: int) -> None:
    with contextlib.suppress(RuntimeError):  # the device may be broken, which is reported elsewhere
        module.set_rng_state(state, index)


@contextlib.contextmanager
def preserve_generators() -> Iterator[None]:
    """Restores the global generators of Python, NumPy and PyTorch, which calls in the user's own process seed."""
    with contextlib.ExitStack() as restore:
        restore.callback(random.setstate, random.getstate())
        restore.callback(np.random.set_state, np.random.get_state())
        if torch := sys.modules.get("torch"):
            restore.callback(torch.set_rng_state, torch.get_rng_state())
        for module in devices.of_torch().values():
            # Restores the user's last seed, with which a device that starts later must begin.
            if not devices.is_device_initialized(module):
                restore.callback(module.manual_seed_all, sys.modules["torch"].initial_seed())
            elif hasattr(module, "get_rng_state"):
                for index in range(module.device_count()):
                    restore.callback(_restore_device_generator, module, module.get_rng_state(index), index)
        yield


def _modules_of(model: Any) -> list[Any]:
    if (nnx := sys.modules.get("flax.nnx")) and isinstance(model, nnx.Module):
        return [node for _, node in nnx.iter_graph(model) if isinstance(node, nnx.Module)]
    layers = model._flatten_layers() if is_instance_of(model, "keras", "Layer") else []
    return [*layers, *model.modules()] if is_instance_of(model, "torch.nn", "Module") else layers


def _checksums(value: Any, depth: int = 3) -> list[object]:
    """Returns checksums of the arrays in an attribute, except for those that are loaded or seeded."""
    if isinstance(value, (list, tuple, dict)) and depth:
        parts = list(value.values() if isinstance(value, dict) else value)[:8]  # samples a longer container
        return [mark for part in parts for mark in _checksums(part, depth - 1)]
    if is_instance_of(value, "torch.nn", "Parameter") or (
            is_instance_of(value, "keras", "Variable") and value.name != "rnn_state"):
        return []
    try:
        return ([frozen.checksum_of(value)]
                if hasattr(type(value), "dtype") or is_instance_of(value, "flax.nnx", "Cache") else [])
    except Exception:  # such as a sparse tensor
        return [type(value)]


def warn_of_leaked_attributes(seen: list[tuple[weakref.ref[Any], int, Any]], client: int, model: Any) -> None:
    """Warns of model attributes that another client has changed. Restoring them could undo a one-time setup."""
    if len(seen) >= _MOST_CHECKS or not (modules := _modules_of(model)):
        return
    now: dict[tuple[int, str], object] = {}
    for own in map(vars, modules):
        unsaved = {name: own["_buffers"].get(name) for name in own.get("_non_persistent_buffers_set", ())}
        for name, value in (own | unsaved | {"_buffers": None, "_self_unconditional_dependency_names": None}).items():
            # Skips the weights that weight_norm and pruning recompute in each pass.
            if not any(name + end in own.get("_parameters", ()) for end in ("_v", "_orig")):
                now[id(own), name] = repr(value) if type(value) in (int, float) else _checksums(value)
    seen.append((weakref.ref(model), client, {key: marks for key, marks in now.items() if marks}))
    _, first_client, first = next(one for one in seen if one[0]() is model)
    if first_client != client and (names := {key[1] for key in now if now[key] != first.get(key, [])}):
        log.warn_once(f"{type(model).__name__} passes {', '.join(sorted(names))} from one client to the next; unless "
                      "each call sets that anew, turn the cache off, or build the model in the function")


def _optimizers_of(model: Any) -> Iterator[Any]:
    for layer in model._flatten_layers() if is_instance_of(model, "keras", "Layer") else ():
        for value in vars(layer).values():
            held = value.values() if isinstance(value, dict) else value if isinstance(value, (list, tuple)) else [value]
            yield from (one for one in held if is_instance_of(one, "keras", "Optimizer"))


def _reset_if_built(optimizer: Any) -> None:
    """Resets a Keras optimizer if it is built: only its first step tells which weights it trains."""
    if optimizer.built:
        config = optimizer.get_config()
        if isinstance(config.get("learning_rate"), dict):  # a custom schedule cannot be found by its name
            config["learning_rate"] = lambda: 0.0
        (fresh := type(optimizer).from_config(config)).build(optimizer._trainable_variables)
        optimizer.set_weights([variable.numpy() for variable in fresh.variables])


class ModelStateSnapshot(contextlib.ExitStack):
    """Restores the modes of modules, unset gradients, estimators, and the optimizers of Keras models."""

    def __init__(self, values: Iterable[object], check: Callable[[object], object] = id) -> None:
        super().__init__()
        self._check, self._models = check, dict[int, object]()
        self.callback(self._models.clear)
        for value in values:
            self.add(value)

    def add(self, model: Any) -> None:
        if id(model) in self._models:
            return
        self._check(self._models.setdefault(id(model), model))
        for own in (module.__dict__ for module in _modules_of(model)):
            self.callback(own.update, {name: own[name] for name in _MODES if name in own})
            for parameter in own.get("_parameters", {}).values():
                if is_instance_of(parameter, "torch.nn", "Parameter") and parameter.grad is None:
                    self.callback(setattr, parameter, "grad", None)
        if is_instance_of(model, "sklearn.base", "BaseEstimator") and vars(model).keys() & {"coef_", "coefs_"}:
            self.callback(setattr, model, "__dict__", copy.deepcopy(vars(model)))
        if is_instance_of(model, "keras", "Model") and model.built and getattr(model, "optimizer", None):
            if not model.optimizer.built:
                model.optimizer.build(model.trainable_variables)
        for optimizer in _optimizers_of(model):
            for variable in optimizer.variables:
                self.callback(variable.assign, np.array(variable.numpy()))
            if not optimizer.built:
                self.callback(_reset_if_built, optimizer)
