"""run(), serve() and simulate() for Flower's apps and models."""

import functools
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .. import client, server, simulation
from ..config import Config, settings_of
from ..errors import ConfigError, UsageError
from ..evaluation import Evaluate
from ..layout import Array
from ..log import logger
from ..requests import count_of
from ..run import Run
from .apps import app_of, is_one_client
from .bridge import Bridge, Values
from .models import arrays_of, roles_of


def _with_all_clients(config: Config) -> list[Any]:
    """Adds Flower's default cohort. A file means the same as everywhere, and a size excludes a fraction."""
    is_chosen = any(setting.startswith(("config=", "cohort.size=")) for setting in settings_of(config))
    return [None if is_chosen else {"cohort.fraction": 1}, config]


def run(app: Any, address: str | None, model: object = None, *, config: Config = None,
        run_config: Mapping[str, Any] | None = None, node_config: Values = None, train_config: Values = None,
        evaluate_config: Values = None, weighted_by_key: str = "num-examples", arrayrecord_key: str = "arrays",
        configrecord_key: str = "config") -> dict[str, Array] | None:
    """Takes part in the run at `address`, and returns its final model if the server sends it.

    `app` is a ClientApp, a client_fn, a NumPyClient, or the folder of a Flower project. `model` gives the order of the
    arrays, and is checked against the run's. `config` has Gossamer's keys; the other arguments have Flower's meanings.
    `train_config` and `evaluate_config` may be functions of the round, and `node_config` of the client.
    """
    arrays = None if model is None else arrays_of(model)
    bridge = Bridge(app_of(app, run_config), None if arrays is None else list(arrays), node_config, train_config,
                    evaluate_config, weighted_by_key, arrayrecord_key, configrecord_key)
    site = client.join(address, arrays, config=config,
                       evaluate_client=bridge.evaluate if bridge.app.evaluates else None)
    for work in site:
        with work:
            bridge.train(work)
    return site.model


def serve(model: object, listen: str | None = None, *, config: Config = None, roles: Mapping[str, str] | None = None,
          evaluate: Evaluate | None = None, listening: Callable[[str], object] | None = None,
          progress: bool | None = None) -> Run:
    """gossamer.serve() with Flower's cohort, for a module, a state_dict, an ArrayRecord or a list of arrays.

    All entries travel, as in Flower. `evaluate` gets a dict of arrays, and the result's model is one.
    """
    return server.serve(arrays_of(model), listen, config=_with_all_clients(config), roles=roles_of(model, roles),
                        evaluate=evaluate, listening=listening, progress=progress)


def simulate(app: Any, model: object, *, clients: int | None = None, examples: Sequence[int] | None = None,
             config: Config = None, run_config: Mapping[str, Any] | None = None, node_config: Values = None,
             train_config: Values = None, evaluate_config: Values = None, weighted_by_key: str = "num-examples",
             arrayrecord_key: str = "arrays", configrecord_key: str = "config", roles: Mapping[str, str] | None = None,
             evaluate: Evaluate | None = None, workers: int | None = None, threads: int = 1,
             progress: bool | None = None) -> Run:
    """gossamer.simulate() with the arguments of run() and serve().

    Give the number of `clients`, or the `examples` of each if virtual time matters. The weights come from the replies.
    """
    if is_one_client(app):
        raise UsageError(f"the app is one {type(app).__name__}, which all clients would share; expected a client_fn")
    if (clients is None) == (examples is None):
        raise UsageError("expected either clients, a number, or examples, a list with a number per client")
    arrays = arrays_of(model)
    bridge = Bridge(app_of(app, run_config), list(arrays), node_config, train_config, evaluate_config, weighted_by_key,
                    arrayrecord_key, configrecord_key)
    start = functools.partial(simulation.simulate, bridge.train, arrays, roles=roles_of(model, roles),
                              examples=[1] * count_of("clients", clients) if examples is None else examples,
                              evaluate=evaluate, evaluate_client=bridge.evaluate if bridge.app.evaluates else None,
                              workers=workers, threads=threads, progress=progress)
    try:
        return start(config=_with_all_clients(config))
    except ConfigError as error:
        # Only the library knows which runs rule this out. If the user has set the key, it is refused again.
        if not str(error).startswith("server.evaluate = clients: "):
            raise
        logger.warning("the app's evaluation cannot be used; pass evaluate= to test at the server (%s)", error)
    return start(config=[{"server.evaluate": "never"}, *_with_all_clients(config)])
