"""run(), serve() and simulate() for Flower's apps and models."""

import functools
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Executor
from typing import Any

from .. import client, server, simulation
from ..config import Config, settings_of
from ..errors import ConfigError, UsageError
from ..evaluation import Evaluate
from ..handle import Handle
from ..layout import Array
from ..log import logger
from ..requests import DECLARE, checked_count
from ..run import Run
from ..strategy import Strategy
from . import seeding
from .apps import is_client_instance, to_app
from .attempts import Attempts
from .bridge import Bridge, Values
from .models import copy_model, frozen_arrays, roles_of


def _with_cohort_default(config: Config) -> list[Any]:
    """Adds Flower's default of all clients per round, unless the config has a file or sets cohort.size.

    A file must mean the same as outside Flower, and a size excludes a fraction."""
    is_chosen = any(setting.startswith(("config=", "cohort.size=")) for setting in settings_of(config))
    return [None if is_chosen else {"cohort.fraction": 1}, config]


def read_settings(config: Config, examples: Sequence[int] | None = None) -> Mapping[str, Any]:
    """Returns the resolved settings, which may be in files. No run begins, since no model is declared."""
    with Handle("serve" if examples is None else "simulate", config, False, examples) as handle:
        while handle.next().task != DECLARE:
            pass
        return handle.config


def run(app: Any, address: str | None, model: object = None, *, config: Config = None,
        run_config: Mapping[str, Any] | None = None, node_config: Values = None, train_config: Values = None,
        evaluate_config: Values = None, weighted_by_key: str = "num-examples", arrayrecord_key: str = "arrays",
        configrecord_key: str = "config", roles: Mapping[str, str] | None = None) -> dict[str, Array] | None:
    """Joins a run with a Flower client, and trains until the run ends.

    The server sends no Flower configuration, so each site gives its own. `partition-id` is the client's id, which the
    server assigns unless `config` sets `client.id`. An exception in the app is logged, and the site misses that round.
    It is raised after `cohort.max_failures` in a row unless the run is private, or at the end if all rounds failed.

    Args:
        app: A `ClientApp` of either API, a `client_fn`, a `NumPyClient`, or the folder of a Flower project.
        address: The server, as in `gossamer.join()`.
        model: A model as in `serve()`, which is checked against the run's. It gives the order of the arrays, which a
            client that takes them by position needs if the model has names and buffers. It also gives the
            frozen tensors, which do not travel.
        config: Gossamer's settings, as in `gossamer.join()`.
        run_config: `Context.run_config`. It overrides a project's `[tool.flwr.app.config]`.
        node_config: Added to `partition-id` and `num-partitions` in `Context.node_config`; a dict, or a function of the
            client's id.
        train_config: The configuration in training messages; a dict, or a function of the round. The Message API also
            gets `server-round`.
        evaluate_config: The same for evaluation messages.
        weighted_by_key: The metric that weights a reply, as in Flower's `FedAvg`.
        arrayrecord_key: The name of the model's record in a message, as in `FedAvg`.
        configrecord_key: The name of the configuration's record in a message, as in `FedAvg`.
        roles: The server's `roles`, if they name frozen tensors.

    Returns:
        The final model as arrays by name, or `None` if the server has sent none.

    Raises:
        AppError: The app has replied with an error, or without a record that FedAvg needs.
        UsageError: The app has no plain `@app.train()` function, or has an `@app.query()` function.
    """
    arrays = None if model is None else copy_model(model)
    roles = {} if arrays is None else roles_of(model, arrays, roles, settings=None)
    bridge = Bridge(to_app(app, run_config), None if arrays is None else list(arrays), arrays or {}, node_config,
                    train_config, evaluate_config, weighted_by_key, arrayrecord_key, configrecord_key)
    site = client.join(address, arrays, config=config, roles=roles,
                       evaluate_client=Attempts(bridge.evaluate) if bridge.app.evaluates else None)
    train = Attempts(bridge.train)
    for work in site:
        with work:
            train(work)
    train.raise_if_all_failed()
    return site.model


def serve(model: object, listen: str | None = None, *, config: Config = None, roles: Mapping[str, str] | None = None,
          evaluate: Evaluate | None = None, listening: Callable[[str], object] | None = None,
          progress: bool | None = None, strategy: Strategy | None = None) -> Run:
    """Runs the server for Flower clients, like `gossamer.serve()`.

    As in Flower, all entries of the model travel, and all clients train in each round unless `config` sets a cohort or
    names a file.

    Args:
        model: The initial model: a PyTorch module, a `state_dict`, an `ArrayRecord`, `Parameters`, or a list or dict of
            arrays. A list's arrays are named `"0"`, `"1"` and so on.
        listen: The address, as in `gossamer.serve()`.
        config: Gossamer's settings, as in `gossamer.serve()`.
        roles: The roles of tensors. A module and the names `running_mean` and `running_var` mark buffers, which are
            averaged apart from the parameters; for a list, write `{"2": "buffer"}`. In a private run a module's
            parameters with `requires_grad=False` are frozen, so that they get no noise. Sites then need the model.
        evaluate: Tests the global model, which it gets as a dict of arrays.
        listening: Called with the server's address once clients can connect.
        progress: Whether to show progress, as in `gossamer.serve()`.
        strategy: A `gossamer.Strategy`, not one of Flower's. A plan's settings join the message's configuration.

    Returns:
        The finished run, whose `model` is a dict of arrays.
    """
    arrays = copy_model(model)
    roles = roles_of(model, arrays, roles, lambda: read_settings(config))
    return server.serve(arrays, listen, config=_with_cohort_default(config), roles=roles,
                        evaluate=evaluate, listening=listening, progress=progress, strategy=strategy)


def simulate(app: Any, model: object, *, clients: int | None = None, examples: Sequence[int] | None = None,
             config: Config = None, run_config: Mapping[str, Any] | None = None, node_config: Values = None,
             train_config: Values = None, evaluate_config: Values = None, weighted_by_key: str = "num-examples",
             arrayrecord_key: str = "arrays", configrecord_key: str = "config", roles: Mapping[str, str] | None = None,
             evaluate: Evaluate | None = None, workers: int | None = None, threads: int = 1,
             progress: bool | None = None, devices: Sequence[int | str] | None = None,
             executor: Executor | None = None, strategy: Strategy | None = None) -> Run:
    """Simulates a federation of Flower clients, like `gossamer.simulate()`.

    Clients evaluate after each round if the app can, unless `evaluate` is given. The run's loss and accuracy come from
    the app's metrics `loss`, `accuracy` or `acc`, also with the prefix `train_`, `eval_`, `test_` or `val_`. The
    accuracy may be a percentage, so it is also recorded under its own name, `accuracy` as `app_accuracy`.

    Args:
        app: A `ClientApp` of either API, a `client_fn`, or the folder of a Flower project.
        model: The initial model, as in `serve()`.
        clients: The number of clients. Each then counts as one example in virtual time.
        examples: Each client's number of examples, in place of `clients`, if virtual time matters. The weights of the
            updates come from the replies in either case.
        config: Gossamer's settings, as in `serve()`.
        run_config: As in `run()`.
        node_config: As in `run()`.
        train_config: As in `run()`.
        evaluate_config: As in `run()`.
        weighted_by_key: As in `run()`.
        arrayrecord_key: As in `run()`.
        configrecord_key: As in `run()`.
        roles: As in `serve()`.
        evaluate: Tests the global model at the server, as in `serve()`.
        workers: The most worker processes, as in `gossamer.simulate()`.
        threads: The number of OpenMP and BLAS threads in each worker.
        progress: Whether to show progress, as in `gossamer.serve()`.
        devices: GPUs for the workers, as in `gossamer.simulate()`.
        executor: Starts the workers on other machines, as in `gossamer.simulate()`.
        strategy: As in `serve()`.

    Returns:
        The finished run, whose `model` is a dict of arrays. Its `failures` list the app's errors.

    Raises:
        UsageError: The app is a single client object or is not supported, or not exactly one of `clients` and
            `examples` is given.
    """
    if is_client_instance(app):
        raise UsageError(f"the app is one {type(app).__name__}, which all clients would share; expected a client_fn")
    if (clients is None) == (examples is None):
        raise UsageError("expected either clients, a number, or examples, a list with a number per client")
    arrays = copy_model(model)
    sizes = [1] * checked_count("clients", clients) if examples is None else examples
    roles = roles_of(model, arrays, roles, lambda: read_settings(config, [1] * len(sizes)))
    with seeding.watch_seeding():
        app = to_app(app, run_config)
    bridge = Bridge(app, list(arrays), frozen_arrays(arrays, roles), node_config, train_config,
                    evaluate_config, weighted_by_key, arrayrecord_key, configrecord_key)
    start = functools.partial(simulation.simulate, bridge.train, arrays, roles=roles, examples=sizes,
                              evaluate=evaluate, evaluate_client=bridge.evaluate if bridge.app.evaluates else None,
                              workers=workers, threads=threads, progress=progress, devices=devices, executor=executor,
                              strategy=strategy)
    return with_evaluation_if_possible(lambda evaluation: start(config=[evaluation, *_with_cohort_default(config)]))


def with_evaluation_if_possible(start: Callable[[Config], Run]) -> Run:
    """Calls `start`; if the run rules out the clients' evaluation, calls it again with that turned off."""
    try:
        return start(None)
    except ConfigError as error:
        # Only the library knows which runs rule it out. If the user has set server.evaluate, the retry fails too.
        if (error._code, error._subject) != ("setting", "server.evaluate"):
            raise
        logger.warning("the app's evaluation cannot be used; pass evaluate= to test at the server (%s)", error)
    return start({"server.evaluate": "never"})
