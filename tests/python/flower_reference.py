"""Runs flower_apps.py under Flower's own simulation and FedAvg, and writes models and losses to a folder.

    flower_reference.py FOLDER      in a network namespace with loopback alone: Ray asks clouds' metadata addresses
"""

import json
import os
import pathlib
import socket
import sys

if [name for _, name in socket.if_nameindex()] != ["lo"]:
    sys.exit("flower_reference.py starts Ray; run it in a network namespace that has only loopback")
os.environ.update(FLWR_TELEMETRY_ENABLED="0", RAY_USAGE_STATS_ENABLED="0")


def main(folder):
    import numpy as np
    from flwr.app import ArrayRecord, ConfigRecord
    from flwr.common import ndarrays_to_parameters
    from flwr.server import LegacyContext, ServerConfig, strategy, workflow
    from flwr.serverapp import ServerApp
    from flwr.serverapp.strategy import FedAvg
    from flwr.simulation import run_simulation

    import flower_apps as apps

    def save(name, arrays, losses):
        np.savez(folder / name, **arrays)
        (folder / f"{name}.json").write_text(json.dumps(losses))

    def message_server(grid, context):
        everybody = FedAvg(min_train_nodes=apps.CLIENTS, min_available_nodes=apps.CLIENTS)
        result = everybody.start(grid, ArrayRecord(apps.new_net().state_dict()), apps.ROUNDS,
                                 train_config=ConfigRecord(apps.TRAIN_CONFIG))
        save("message", {name: array.numpy() for name, array in result.arrays.items()},
             [metrics["eval_loss"] for metrics in result.evaluate_metrics_clientapp.values()])

    def numpy_server(grid, context):
        models = []
        everybody = strategy.FedAvg(min_fit_clients=apps.CLIENTS, min_available_clients=apps.CLIENTS,
                                    initial_parameters=ndarrays_to_parameters(apps.new_arrays()),
                                    on_fit_config_fn=lambda _: apps.TRAIN_CONFIG,
                                    evaluate_fn=lambda _, arrays, config: models.append(arrays))
        context = LegacyContext(context, ServerConfig(apps.ROUNDS), everybody)
        workflow.DefaultWorkflow()(grid, context)
        save("numpy", {str(index): array for index, array in enumerate(models[-1])},
             [loss for _, loss in context.history.losses_distributed])

    for function, app in ((message_server, apps.message_app), (numpy_server, apps.numpy_app)):
        server = ServerApp()
        server.main()(function)
        run_simulation(server, app, apps.CLIENTS, backend_config={
            "client_resources": {"num_cpus": 1, "num_gpus": 0},
            "init_args": {"num_cpus": 1, "object_store_memory": 2 ** 27}})


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
