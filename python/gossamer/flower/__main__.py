"""Runs a Flower project's ServerApp and ClientApp: simulated, or at a server and its sites."""

import argparse
import contextlib
import logging
import os
import pkgutil
import re
import signal
import tomllib
from concurrent.futures import Executor
from pathlib import Path
from typing import Any, NoReturn

from flwr.common import Context, RecordDict
from flwr.common.config import flatten_dict

from .. import errors, questions
from ..log import logger
from ..questions.site import answer_successive_runs
from ..simulation.placement import Placement, default_workers
from . import nodes, runs, seeding, stock
from .apps import Project, read_toml, to_app
from .grid import NodesGrid
from .real_nodes import RealNodes, site_functions
from .simulated_nodes import SimulatedNodes

_DEFAULT_CLIENTS = 10
_PAIR = r"""[\w.-]+=(?:"[^"]*"|'[^']*'|[^\s"']+)"""


def _parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m gossamer.flower", description=__doc__)
    parser.add_argument("folder", type=Path, help="the project, with its pyproject.toml")
    parser.add_argument("settings", nargs="*", metavar="NAME=VALUE", help="Gossamer's settings, or config=FILE")
    parser.add_argument("--clients", type=int, help=f"by default the project's num-supernodes, or {_DEFAULT_CLIENTS}")
    parser.add_argument("--workers", type=int, help="processes for simulated clients, by default one per core; with 0 "
                        "they run in the server's")
    parser.add_argument("--executor", metavar="MODULE:NAME", help="returns a concurrent.futures.Executor that starts "
                        "the workers, such as mpi4py.futures:MPIPoolExecutor")
    role = parser.add_mutually_exclusive_group()
    role.add_argument("--serve", metavar="ADDRESS", help="run the ServerApp for real sites")
    role.add_argument("--join", metavar="ADDRESS", help="run the ClientApp as a site")
    for name, use in (("run", "overrides the project's configuration"), ("node", "added to Context.node_config")):
        parser.add_argument(f"--{name}-config", action="append", default=[], metavar="KEY=VALUE", help=use)
    parser.add_argument("--engine", action="store_true",
                        help="replace a stock strategy by Gossamer's rounds, with compression, privacy and checkpoints")
    return parser.parse_intermixed_args()


def _split_pairs(texts: list[str]) -> list[tuple[str, str]]:
    for text in texts:
        if "=" not in text:
            raise errors.UsageError(f"{text}: expected NAME=VALUE")
    return [text.partition("=")[::2] for text in texts]


def _parse_value(key: str, text: str) -> Any:
    """Parses a command-line value as TOML, or else takes it as text."""
    try:
        return tomllib.loads(f"value = {text}")["value"]
    except tomllib.TOMLDecodeError:
        if re.fullmatch(r"(?i)true|false|none|[-+]?[\d.]*\d[\d.]*(e[-+]?\d+)?|.*=.*", text):
            raise errors.UsageError(f"{key}={text}: expected TOML, such as false, 0.5, or a text in quotes") from None
        return text


def _flower_config(texts: list[str]) -> dict[str, Any]:
    """Parses config arguments as Flower does: each has several KEY=VALUE pairs, or names a TOML file."""
    values: dict[str, Any] = {}
    for text in texts:
        if text.endswith(".toml") and "=" not in text:
            values |= flatten_dict(read_toml(Path(text)))
            continue
        pairs = re.findall(_PAIR, text) if re.fullmatch(rf"\s*{_PAIR}(\s+{_PAIR})*\s*", text) else [text]
        values |= flatten_dict({key: _parse_value(key, value) for key, value in _split_pairs(pairs)})
    return values


class _EngineGridStub:
    def __init__(self, clients: int) -> None:
        self.get_node_ids = lambda: list(range(clients))  # the same ids as in each Context

    def __getattr__(self, name: str) -> NoReturn:
        raise errors.UsageError(f"the app uses grid.{name}, so leave out --engine; it replaces {stock.STOCK}")


class Command(contextlib.ExitStack):
    def __init__(self, args: argparse.Namespace) -> None:
        super().__init__()
        self._args, self._project = args, Project(args.folder, _flower_config(args.run_config))
        self._settings = [value if key == "config" else {key: value} for key, value in _split_pairs(args.settings)]
        self._node_config = _flower_config(args.node_config)
        if args.serve and args.clients is None:
            raise errors.UsageError("--serve needs --clients, the number of sites")
        for flag in ("workers", "executor"):
            if (args.serve or args.join) and getattr(args, flag) is not None:
                raise errors.UsageError(f"--{flag} is for simulated clients; leave it out")
        if self._node_config and args.serve or "partition-id" in self._node_config and not args.join:
            raise errors.UsageError("--node-config is a site's, and simulated ones have their own partition-id")
        if args.join and args.run_config:
            raise errors.UsageError("--run-config is the server's, which sends it to the sites; leave it out")
        self._clients = args.clients if args.clients is not None else self._project.supernodes() or _DEFAULT_CLIENTS
        if self._clients < 1:
            raise errors.UsageError(f"--clients {self._clients}: expected at least 1")

    def run(self) -> None:
        nodes.set_global_sender(nodes.SERVER_NODE)
        if self._args.join and self._args.engine:
            runs.run(self._args.folder, self._args.join, config=[{"site.script": self._args.folder}, self._settings],
                     node_config=self._node_config)
        elif self._args.join:
            answer_successive_runs(self._args.join, lambda: site_functions(self._make_node()), self._settings)
        elif self._args.engine:
            self._run_with_engine()
        else:
            self._run_with_grid()

    def _make_node(self) -> nodes.Node:
        self._import_component("clientapp")
        return nodes.Node(self._project, self._node_config)

    def _import_component(self, component: str) -> Any:
        if self._args.join or self._args.serve:
            return self._project.component(component)
        with seeding.watch_seeding():
            return self._project.component(component)

    def _make_executor(self) -> Executor | None:
        if (name := self._args.executor) is None:
            return None
        try:
            make = pkgutil.resolve_name(name)
        except (ImportError, AttributeError, ValueError) as error:
            raise errors.UsageError(f"--executor {name}: {error}") from None
        if not callable(make) or not isinstance(executor := make(), Executor):
            raise errors.UsageError(f"--executor {name}: expected a class or function that returns an Executor")
        # Does not wait after a failure, since Ctrl-C may have ended the executor's processes.
        self.push(lambda failure, *_: executor.shutdown(wait=failure is None))
        return executor

    def _make_nodes(self) -> nodes.Nodes:
        if self._args.serve:
            sites = questions.sites(self._args.serve, [{"data.clients": self._clients}, self._settings])
            return RealNodes(self.enter_context(sites), self._project.run_config)
        node, executor, workers, threads = self._make_node(), self._make_executor(), self._args.workers, 1
        if executor is None:
            workers = min(default_workers(1) if workers is None else workers, self._clients)
            threads = max(1, len(os.sched_getaffinity(0)) // max(1, workers))
        placement = Placement(workers, threads, None, None, executor)
        logger.info("simulating with --clients %d --workers %d", self._clients, placement.workers)
        simulated = self.enter_context(SimulatedNodes(node, self._project.run_config, self._clients, placement))

        def interrupt(*_: object) -> None:
            simulated.stop()  # fails the open messages, or Flower's older server would wait for its round
            raise KeyboardInterrupt

        if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
            signal.signal(signal.SIGINT, interrupt)
        return simulated

    def _call_server_app(self, app: Any, grid: object) -> None:
        app(grid, Context(run_id=nodes.RUN_ID, node_id=nodes.SERVER_NODE, node_config={}, state=RecordDict(),
                          run_config=dict(self._project.run_config)))

    def _run_with_grid(self) -> None:
        def start(original: Any, strategy: Any, *arguments: Any, **named: Any) -> Any:
            if stock.is_supported_strategy(strategy):
                logger.info("with --engine this %s gets Gossamer's rounds", type(strategy).__name__)
            return original(strategy, *arguments, **named)

        if self._settings and not self._args.serve:
            raise errors.UsageError(f"{self._args.settings[0]}: a simulated app has Gossamer's settings only with "
                                    "--engine; the app's own go after --run-config")
        app = self._import_component("serverapp")
        logger.info("this run has Flower's rounds, and so none of Gossamer's compression, privacy or resuming")
        grid = NodesGrid(self._make_nodes(), self._project)
        with stock.intercept_start(start):
            self._call_server_app(app, grid)
        grid.close()

    def _run_with_engine(self) -> None:
        def run(model: Any, settings: dict[str, Any], **named: Any) -> Any:
            given: list[Any] = [self._settings]
            if rounds.runs:
                given.append(stock.next_run_settings(rounds.runs, runs.read_settings(given)))
            if not self._args.serve:
                return runs.simulate(self._args.folder, model, clients=self._clients, config=[settings, given],
                                     node_config=self._node_config, workers=self._args.workers, executor=executor,
                                     **named)
            at_sites = {"server.evaluate": "clients"} if to_app(self._args.folder, None).evaluates else None
            return runs.with_evaluation_if_possible(lambda evaluation: runs.serve(
                model, self._args.serve, config=[at_sites, evaluation, settings, {"data.clients": self._clients},
                                                 given], **named))

        executor = self._make_executor()
        rounds = stock.EngineRounds(run, self._clients, self._project.run_config)
        with stock.intercept_start(rounds):
            self._call_server_app(self._import_component("serverapp"), _EngineGridStub(self._clients))
        if not rounds.runs:
            raise errors.UsageError(f"--engine has found no strategy to replace; it knows {stock.STOCK}")
        print(*rounds.runs, sep="\n")


def main() -> None:
    logger.addHandler(logging.StreamHandler())
    logger.setLevel(logging.INFO)
    logger.propagate = False
    try:
        with Command(_parse_arguments()) as command:
            command.run()
    except errors.Error as error:
        errors.exit_with(error)


if __name__ == "__main__":
    main()
