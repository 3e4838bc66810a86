"""The cost of server.replicas = 1: bytes and time per round of three shards whose clients do not train.

    PYTHONPATH=python GOSSAMER_LIBRARY=build/release/libgossamer.so python3 experiments/bench/copies.py [FLOATS]
"""

import concurrent.futures
import multiprocessing
import os
import statistics
import sys
import tempfile

import numpy as np

import gossamer

CLIENTS, SHARDS, ROUNDS, REPEATS = 4, 3, 30, 3
COLUMNS = ("bytes_down", "bytes_up", "bytes_control", "wall_s", "processor_s")


def run_participant(folder: str, floats: int, replicas: int, number: int) -> None:
    """Runs one process: a shard if `number` is below SHARDS, else a client."""
    address = f"ipc://{folder}/shard0"
    if number >= SHARDS:
        for work in gossamer.join(address, config={"client.id": number - SHARDS}):
            work.submit({name: array + np.float32(1) for name, array in work.arrays().items()}, examples=1)
        return
    keys = {"run.out": f"{folder}/run", "run.rounds": ROUNDS, "data.clients": CLIENTS, "cohort.fraction": 1,
            "server.shards": SHARDS, "server.replicas": replicas}
    further = {"server.id": number, "server.connect": address} if number > 0 else None
    gossamer.serve({"w": np.zeros(floats, np.float32)}, f"ipc://{folder}/shard{number}", config=[keys, further],
                   progress=False)


def processor_seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


def measure_round_costs(floats: int, replicas: int) -> dict[str, float]:
    """Returns bytes and times per round. The wall time leaves out the first round, which waits for the processes."""
    before = processor_seconds()
    with tempfile.TemporaryDirectory() as folder:
        with concurrent.futures.ProcessPoolExecutor(SHARDS + CLIENTS, multiprocessing.get_context("fork")) as pool:
            for part in [pool.submit(run_participant, folder, floats, replicas, n) for n in range(SHARDS + CLIENTS)]:
                part.result()
        records = gossamer.Run(f"{folder}/run").records
    figures = {name: statistics.mean(record[name] for record in records) for name in COLUMNS[:3]}
    figures["wall_s"] = (records[-1]["wall_s"] - records[0]["wall_s"]) / (ROUNDS - 1)
    figures["processor_s"] = (processor_seconds() - before) / ROUNDS
    return figures


def main() -> None:
    floats = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
    runs = [[measure_round_costs(floats, replicas) for replicas in (0, 1)] for _ in range(REPEATS)]
    print("| per round | without copies | with copies |\n|---|---:|---:|")
    for name in COLUMNS:
        without, with_copies = (statistics.median(pair[replicas][name] for pair in runs) for replicas in (0, 1))
        print(f"| {name} | {without:.4g} | {with_copies:.4g} |")


if __name__ == "__main__":
    main()
