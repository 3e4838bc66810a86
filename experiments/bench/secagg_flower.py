"""`gossamer bench secagg` in turn with Flower's SecAgg+, by processor time: 100 clients, 100,000 values, 32 bits,
and the same neighbours, threshold and lost clients. Flower's workflow and client mod run in this process, without
transport or Ray. Needs the package flwr.

    python3 experiments/bench/secagg_flower.py PROGRAM [--lost 0 10 30] [--json OUT.json]"""
import argparse
import json
import logging
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

# Flower gets the allocator thresholds that Gossamer sets for itself.
SETTINGS = {"FLWR_TELEMETRY_ENABLED": "0", "MALLOC_MMAP_THRESHOLD_": str(1 << 30),
            "MALLOC_TRIM_THRESHOLD_": str(1 << 30)}
if any(os.environ.get(name) != value for name, value in SETTINGS.items()):
    os.execve(sys.executable, sys.orig_argv, os.environ | SETTINGS)

import flwr  # noqa: E402
import numpy as np  # noqa: E402
from flwr.app import ArrayRecord, ConfigRecord, Context, Message, RecordDict  # noqa: E402
from flwr.client.mod import secaggplus_mod  # noqa: E402
from flwr.common import Code, FitIns, FitRes, Status, ndarrays_to_parameters, parameters_to_ndarrays  # noqa: E402
from flwr.common.secure_aggregation.secaggplus_constants import RECORD_KEY_CONFIGS, Key, Stage  # noqa: E402
from flwr.compat.common.recorddict_compat import fitres_to_recorddict  # noqa: E402
from flwr.server import LegacyContext  # noqa: E402
from flwr.server.workflow import SecAggPlusWorkflow, constant  # noqa: E402
from flwr.supercore.task_identity import TaskIdentity  # noqa: E402

FIRST_NODE = 100
Row = dict[str, Any]


class GridAndStrategy:
    """Acts as Flower's grid and strategy for one round. The last clients leave after sending their shares."""

    def __init__(self, row: Row) -> None:
        self.survivors = row["clients"] - row["lost"]
        self.vectors = np.random.default_rng(1).uniform(-1, 1, (row["clients"], row["values"])).astype(np.float32)
        self.contexts = [Context(1, FIRST_NODE + i, {}, RecordDict(), {}) for i in range(row["clients"])]
        self.client_s = np.zeros(row["clients"])
        self.grid_s = 0.0
        self.mean: Any = None

    def configure_fit(self, server_round: int, parameters: Any, manager: Any) -> list[tuple[Any, FitIns]]:
        return [(SimpleNamespace(node_id=context.node_id), FitIns(parameters, {})) for context in self.contexts]

    def aggregate_fit(self, server_round: int, results: Any, failures: Any) -> tuple[None, Row]:
        self.mean = parameters_to_ndarrays(results[0][1].parameters)[0]
        return None, {}

    def train(self, message: Message, context: Context) -> Message:
        parameters = ndarrays_to_parameters([self.vectors[context.node_id - FIRST_NODE]])
        result = FitRes(Status(Code.OK, ""), parameters, 1000, {})
        return Message(fitres_to_recorddict(result, False), reply_to=message)

    def send_and_receive(self, messages: Iterable[Message], timeout: float | None = None) -> list[Message]:
        begin = time.process_time()
        replies = []
        for message in messages:
            client = message.metadata.dst_node_id - FIRST_NODE
            settings = message.content.config_records[RECORD_KEY_CONFIGS]
            if client >= self.survivors and settings[Key.STAGE] == Stage.COLLECT_MASKED_VECTORS:
                continue
            # Copy the content: the mod changes its message, and the workflow shares one content between clients.
            message.content = RecordDict({**message.content, RECORD_KEY_CONFIGS: ConfigRecord(dict(settings))})
            start = time.process_time()
            replies.append(secaggplus_mod(message, self.contexts[client], self.train))
            self.client_s[client] += time.process_time() - start
        self.grid_s += time.process_time() - begin
        return replies


def flower_ms(row: Row) -> tuple[float, float]:
    """Returns the times of a surviving client and of the server."""
    fleet: Any = GridAndStrategy(row)
    state = RecordDict({constant.MAIN_CONFIGS_RECORD: ConfigRecord({constant.Key.CURRENT_ROUND: 1}),
                        constant.MAIN_PARAMS_RECORD: ArrayRecord([np.zeros(1, np.float32)])})
    context = LegacyContext(Context(1, 1, {}, state, {}), strategy=fleet)
    start = time.process_time()
    SecAggPlusWorkflow(row["neighbours"] + 1, row["threshold"])(fleet, context)
    server_s = time.process_time() - start - fleet.grid_s
    if fleet.mean is None or not np.allclose(fleet.mean, fleet.vectors[:fleet.survivors].mean(0), atol=1e-3):
        raise SystemExit("Flower's mean is missing or wrong")
    return 1e3 * float(fleet.client_s[:fleet.survivors].mean()), 1e3 * server_s


def gossamer_row(program: str, lost: int) -> Row:
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "rows.json")
        subprocess.run([program, "bench", "secagg", "--cohort", "100", "--json", str(file)], check=True,
                       stdout=subprocess.DEVNULL)
        return next(row for row in json.loads(file.read_text()) if row["bits"] == 32 and row["lost"] == lost)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("--lost", type=int, nargs="+", choices=[0, 10, 30], default=[0, 10, 30])
    parser.add_argument("--json", type=Path)
    arguments = parser.parse_args()
    logging.getLogger("flwr").setLevel(logging.WARNING)
    TaskIdentity.run_id = TaskIdentity.node_id = TaskIdentity.task_id = 1
    rows = []
    for lost in arguments.lost:
        row = gossamer_row(arguments.program, lost)
        row["flower_version"] = flwr.__version__
        row["flower_client_ms"], row["flower_server_ms"] = flower_ms(row)
        for side in "client", "server":
            ours, theirs = row[f"{side}_ms"], row[f"flower_{side}_ms"]
            print(f"{lost:2} lost, {side}: {ours:.1f} ms, Flower {flwr.__version__} {theirs:.1f} ms, "
                  f"{theirs / ours:.1f} times as long", flush=True)
        rows.append(row)
    if arguments.json:
        arguments.json.write_text(json.dumps(rows, indent=2) + "\n")


if __name__ == "__main__":
    main()
