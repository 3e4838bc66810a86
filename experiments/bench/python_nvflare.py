"""NVIDIA FLARE's job for python_table.py. Its simulator starts a process for each client, connected over TCP."""

import os
from typing import Any

from nvflare.apis.dxo import DXO, DataKind, MetaKey, from_shareable
from nvflare.apis.executor import Executor
from nvflare.app_common.abstract.fl_model import FLModel
from nvflare.app_common.workflows.fedavg import FedAvg
from nvflare.job_config.api import FedJob
from nvflare.recipe import SimEnv

from python_task import TurnTimer, case, large_model, require_loopback_only, shift

ENDLESS = 1_000_000
# The polling period. No setting shortens a simulated client's 0.5 s wait without a task, or the server monitor's 0.2 s.
POLL_S = 0.01


class Client(Executor):
    """A client as an Executor. A script for the Client API would wait in two more loops with a period of 0.5 s."""

    def execute(self, task_name: str, shareable: Any, fl_ctx: Any, abort_signal: Any) -> Any:
        arrays = from_shareable(shareable).data
        shift(arrays.values())
        return DXO(DataKind.WEIGHTS, arrays, {MetaKey.NUM_STEPS_CURRENT_ROUND: 1}).to_shareable()


class Server(FedAvg):
    def load_model(self) -> Any:
        self._turns = TurnTimer()
        return FLModel(params=large_model())

    def save_model(self, model: Any) -> None:
        """Checks the model and ends the round's timing. NVFlare calls it after each round; it writes nothing."""
        step = model.params["layer0"][-1] / (self.current_round + 1)
        if model.meta["nr_aggregated"] != case().clients or abs(step - 0.001) > 1e-6:
            print("the server's model is wrong", flush=True)
            os._exit(1)
        self._turns.end_round()


def main() -> None:
    os.environ["TMPDIR"] = os.getcwd()  # python_table.py removes this folder
    job = FedJob("bench", min_clients=case().clients)
    job.to_server(Server(num_clients=case().clients, num_rounds=ENDLESS, persistor_id="", task_check_period=POLL_S))
    job.to_server({"server": {"task_request_interval": POLL_S, "heart_beat_timeout": 3600}})
    job.to_clients(Client())
    SimEnv(num_clients=case().clients, workspace_root=os.getcwd()).deploy(job)


if __name__ == "__main__":
    require_loopback_only()
    __import__("python_nvflare").main()  # imported, since a job refers to its classes by module name
