"""Flower's apps for python_table.py, and their launchers: python_flower.py FUNCTION"""

import functools
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import time
from typing import Any

import flwr
from flwr.app import Array, ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

from python_task import (TurnTimer, case, large_model, mnist, network, examples_of_client, require_loopback_only, shift,
                         accuracy_in_two_threads, train)

ENDLESS = 1_000_000
PROJECT = """
[project]
name = "bench"
version = "1.0.0"
description = ""
dependencies = []
[tool.flwr.app]
publisher = "bench"
[tool.flwr.app.components]
serverapp = "python_flower:server_app"
clientapp = "python_flower:client_app"
"""
CONNECTION = """
[superlink]
default = "bench"
[superlink.bench]
address = "127.0.0.1:8000"
insecure = true
"""

client_app = ClientApp()
server_app = ServerApp()
kept_network = functools.cache(network)


def to_array_record(arrays: dict[str, Any]) -> Any:
    return ArrayRecord({name: Array(array) for name, array in arrays.items()})


@client_app.train()
def train_client(message: Any, context: Any) -> Any:
    if case().model == "large":
        arrays = {name: array.numpy() for name, array in message.content["arrays"].items()}
        shift(arrays.values())
        record = to_array_record(arrays)
    else:
        net = kept_network()
        net.load_state_dict(message.content["arrays"].to_torch_state_dict())
        train(net, *examples_of_client(mnist("train"), context.node_config["partition-id"]))
        record = ArrayRecord(net.state_dict())
    return Message(RecordDict({"arrays": record, "metrics": MetricRecord({"num-examples": 1})}), reply_to=message)


class StrictFedAvg(FedAvg):
    def aggregate_train(self, server_round: int, replies: Any) -> Any:
        """Ends the process if a client has failed, since such a round would look fast."""
        replies = list(replies)
        if len(replies) != min(case().cohort, case().clients) or any(reply.has_error() for reply in replies):
            print(f"{len(replies)} replies", *(reply.error for reply in replies if reply.has_error()), flush=True)
            os._exit(1)
        return super().aggregate_train(server_round, replies)


@server_app.main()
def main(grid: Any, context: Any) -> None:
    turns, net = TurnTimer(), None if case().model == "large" else network()

    def evaluate(number: int, arrays: Any) -> None:
        if number > 0 and net is None:
            turns.end_round()
        elif number > 0 and net is not None:
            net.load_state_dict(arrays.to_torch_state_dict())
            turns.end_round(accuracy_in_two_threads(net))

    cohort = min(case().cohort, case().clients)
    strategy = StrictFedAvg(fraction_train=cohort / case().clients, fraction_evaluate=0, min_train_nodes=cohort,
                            min_available_nodes=case().clients)
    strategy.start(grid, to_array_record(large_model()) if net is None else ArrayRecord(net.state_dict()), ENDLESS,
                   evaluate_fn=evaluate)


def simulation() -> None:
    import ray._private.node
    from flwr.simulation import run_simulation
    # Ray's dashboard process asks clouds' metadata addresses even if usage statistics are off.
    setattr(ray._private.node.Node, "start_api_server", lambda *_, **__: None)
    run_simulation(server_app, client_app, case().clients, backend_config={
        "client_resources": {"num_cpus": 1, "num_gpus": 0}, "init_args": {"num_cpus": 2, "_temp_dir": os.getcwd()}})


def through_gossamer() -> None:
    pathlib.Path("pyproject.toml").write_text(PROJECT)
    os.execv(sys.executable, [sys.executable, "-m", "gossamer.flower", ".", f"--clients={case().clients}"])


def wait_for_port(port: int) -> None:
    while True:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.2)


def deployment() -> None:
    """Runs the apps on a SuperLink and two SuperNodes."""
    home, app = pathlib.Path("home").absolute(), pathlib.Path("app")
    for path, text in ((home / "config.toml", CONNECTION), (app / "pyproject.toml", PROJECT)):
        path.parent.mkdir()
        path.write_text(text)
    shutil.copy(__file__, app)
    os.environ["FLWR_HOME"] = str(home)
    link = subprocess.Popen(["flower-superlink", "--insecure", "--disable-runtime-dependency-installation"])
    wait_for_port(8000)
    for port in ("9094", "9095"):
        subprocess.Popen(["flower-supernode", "--insecure", "--superlink", "127.0.0.1:8000", "--port", port])
    subprocess.run(["flwr", "run", str(app), "bench"], check=True)
    link.wait()


def legacy_server() -> None:
    """Runs start_server(), which is deprecated, but keeps its processes and connections from round to round."""
    turns = TurnTimer()
    strategy = flwr.server.strategy.FedAvg(
        fraction_evaluate=0, accept_failures=False,
        evaluate_fn=lambda number, *_: turns.end_round() if number > 0 else None,
        initial_parameters=flwr.common.ndarrays_to_parameters(list(large_model().values())))
    flwr.server.start_server(server_address="127.0.0.1:8080", config=flwr.server.ServerConfig(ENDLESS),
                             strategy=strategy)


def legacy_client() -> None:
    class Client(flwr.client.NumPyClient):
        def fit(self, arrays: Any, config: Any) -> tuple[Any, int, dict[str, Any]]:
            shift(arrays)
            return arrays, 1, {}

    wait_for_port(8080)
    flwr.client.start_client(server_address="127.0.0.1:8080", client=Client().to_client(), insecure=True)


if __name__ == "__main__":
    require_loopback_only()
    # Call the function through the imported module. Ray pickles the apps for each message, and only an imported
    # module's functions are pickled by name and so keep their caches.
    getattr(__import__("python_flower"), sys.argv[1])()
