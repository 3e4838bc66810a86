"""The memory of a Python server and its sites over three rounds without training, in copies of the float32 model.

    PYTHONPATH=python GOSSAMER_LIBRARY=build/release/libgossamer.so python3 experiments/bench/large_models.py [CASE...]

PARAMETERS (120000000) is the model's size. The run folder is in TMPDIR (/var/tmp), which has to be on a disk.
"""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

import gossamer

PARAMETERS, TENSORS, SAMPLE_S = int(os.environ.get("PARAMETERS", 120_000_000)), 25, 0.005


class Case(NamedTuple):
    sites: int
    settings: dict[str, Any] = {}
    is_killed: bool = False  # kill the server in round 2, once all updates but one are in its journal


MEDIAN = {"server.aggregator": "median"}
CASES = {"mean-2": Case(2), "mean-8": Case(8), "killed-2": Case(2, {}, True), "killed-8": Case(8, {}, True),
         "median": Case(6, MEDIAN), "median-int8": Case(6, {**MEDIAN, "compression.up": "int8"}),
         "median-mixing": Case(6, {**MEDIAN, "server.neighbour_mixing": 1}),
         "adam": Case(2, {"server.optimizer": "adam"}),
         "central-noise": Case(2, {"privacy.mechanism": "gaussian", "privacy.placement": "central",
                                   "privacy.clip_norm": 1, "privacy.noise_multiplier": 0.01,
                                   "privacy.insecure_seed": 5}),
         "secure-sum": Case(3, {"privacy.secure_aggregation": "bonawitz"})}


def process_memory_bytes(pid: int, field: str) -> int:
    """Returns a field of /proc/PID/status in bytes; 0 once the process has ended."""
    found = Path(f"/proc/{pid}/status").read_text().partition(field + ":")[2].split()
    return 1024 * int(found[0]) if found else 0


def run_participant(folder: str, name: str, client: int) -> None:
    """Runs one process of a case. Client -1 is the server."""
    case, address = CASES[name], f"ipc://{folder}/socket"
    model = {f"layer{k}": np.full(PARAMETERS // TENSORS, k, np.float32) for k in range(TENSORS)}
    own = process_memory_bytes(os.getpid(), "RssAnon")
    Path(folder, f"own-{os.getpid()}").write_text(str(own))
    if client < 0:
        gossamer.serve(model, address, progress=False, config=[case.settings, {
            "data.clients": case.sites, "cohort.fraction": 1, "run.rounds": 3, "run.out": f"{folder}/run",
            "run.resume": True, "server.journal": case.is_killed, "server.client_timeout_s": 600}])
        return
    private = {key: value for key, value in case.settings.items() if key.startswith("privacy.")}
    for work in gossamer.join(address, model, examples=1,
                              config=[private, {"client.id": client, "client.server_timeout_s": 600}]):
        while case.is_killed and (client, work.round) == (0, 2) and not Path(folder, "killed").exists():
            time.sleep(0.1)
        for array in work.load(model).values():
            array[::97] += np.random.default_rng([client, work.round]).random(len(array[::97]), np.float32)
        work.submit(model)


def measure_case(name: str, folder: str, ends: contextlib.ExitStack) -> str:
    def start(client: int) -> subprocess.Popen[bytes]:
        process = ends.enter_context(subprocess.Popen([sys.executable, __file__, "--part", folder, name, str(client)]))
        ends.callback(process.kill)
        return process

    case, killed, journal = CASES[name], Path(folder, "killed"), Path(folder, "run", "journal.bin")
    servers, sites = [start(-1)], [start(client) for client in range(case.sites)]
    anonymous, resident, together = dict[int, int](), dict[int, int](), 0
    while pids := [process.pid for process in servers + sites if process.poll() is None]:
        if any(process.returncode for process in servers[-1:] + sites):
            raise SystemExit(f"{name}: a process has failed")
        now = {pid: process_memory_bytes(pid, "RssAnon") for pid in pids}
        together = max(together, sum(now.values()))
        for pid in pids:
            anonymous[pid] = max(anonymous.get(pid, 0), now[pid])
            resident[pid] = max(resident.get(pid, 0), process_memory_bytes(pid, "VmHWM"))
        if not killed.exists() and journal.exists() and journal.stat().st_size > (2 * case.sites - 1) * 4 * PARAMETERS:
            servers[0].kill()
            servers[0].wait()
            servers.append(start(-1))
            killed.touch()
        time.sleep(SAMPLE_S)
    if killed.exists() != case.is_killed:
        raise SystemExit(f"{name}: the server was not killed")

    def peak_memory_cells(processes: list[subprocess.Popen[bytes]]) -> str:
        most = max(anonymous[one.pid] - int(Path(folder, f"own-{one.pid}").read_text()) for one in processes)
        return f"{most / 4 / PARAMETERS:.2f} | {max(resident[one.pid] for one in processes) / 1e9:.2f}"
    summary = json.loads(Path(folder, "run", "summary.json").read_text())
    return (f"{peak_memory_cells(servers)} | {peak_memory_cells(sites)} | {together / 2 ** 30:.1f} | "
            f"{summary['model_sha256'][:12]}")


def main() -> None:
    if unknown := set(sys.argv[1:]) - set(CASES):
        raise SystemExit(f"{min(unknown)}: expected {', '.join(CASES)}")
    print("| Case | Server: copies | peak resident GB | Site: copies | peak resident GB | All: GiB | Model | CPU s |\n"
          "|---|---:|---:|---:|---:|---:|---|---:|")
    for name in sys.argv[1:] or CASES:
        before = sum(os.times()[2:4])
        with tempfile.TemporaryDirectory(dir=os.environ.get("TMPDIR", "/var/tmp")) as folder:
            with contextlib.ExitStack() as ends:
                row = measure_case(name, folder, ends)
        print(f"| {name} | {row} | {sum(os.times()[2:4]) - before:.0f} |", flush=True)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--part"]:
        run_participant(sys.argv[2], sys.argv[3], int(sys.argv[4]))
    else:
        main()
