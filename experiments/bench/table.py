"""What experiments/bench/table.sh runs: measures Gossamer beside other programs and prints a table."""
from __future__ import annotations

import argparse
import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Value:
    """One measurement of a row. `peer` is the baseline's value, or None if there is no baseline."""
    row: str
    unit: str
    ours: float
    peer: float | None
    command: str


class Skipped(Exception):
    """Raised if this machine lacks something that a group of benchmarks needs."""


MODELS = [("logistic", 10), ("logistic", 64), ("mlp", 10), ("mlp", 64), ("lenet", 10), ("lenet", 64),
          ("cnn", 10), ("cnn", 64), ("char_lstm", 10), ("resnet18", 10), ("resnet18", 64)]
SUM_BYTES = [65536, 4194304, 16777216, 100000000]
# 784 x 3500 + 3500 x 2000 + ...: 10 M parameters.
WIDE = ["--model.name", "mlp", "--model.mlp.hidden", "3500,2000"]
WIDE_BYTES = 4 * (784 * 3500 + 3500 + 3500 * 2000 + 2000 + 2000 * 10 + 10)


def run_for_json_rows(words: list[str], accepted: tuple[int, ...] = (0,)) -> list[dict]:
    """Runs a benchmark with an output file as its last argument, and returns the JSON rows that it writes."""
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "rows.json")
        done = subprocess.run(words + [path], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        if done.returncode == 77:
            raise Skipped(done.stderr.strip() or " ".join(words))
        if done.returncode not in accepted:
            sys.exit(f"{' '.join(words)}: exit code {done.returncode}\n{done.stderr}")
        with open(path) as file:
            return json.load(file)


def write_mobile_net(path: str) -> None:
    """Writes a TorchScript model of depthwise separable convolutions with batch norm, for images of 3x32x32."""
    try:
        from torch import nn
        from torch.jit._script import script
    except ImportError as error:
        raise Skipped(f"the TorchScript file: {error}") from error

    def unit(inputs: int, outputs: int, kernel: int, stride: int, groups: int) -> list[nn.Module]:
        return [nn.Conv2d(inputs, outputs, kernel, stride, kernel // 2, groups=groups, bias=False),
                nn.BatchNorm2d(outputs), nn.ReLU()]

    layers = unit(3, 32, 3, 1, 1)
    channels = 32
    for outputs, stride in [(64, 1), (128, 2), (128, 1), (256, 2), (256, 1), (512, 2), (512, 1)]:
        layers += unit(channels, channels, 3, stride, channels) + unit(channels, outputs, 1, 1, 1)
        channels = outputs
    net = nn.Sequential(*layers, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(channels, 10))
    script(net).save(path)


def measure_training(gossamer: str) -> list[Value]:
    values = []

    def add(name: str, keys: list[str], batch: int) -> None:
        words = [gossamer, "bench", "train", "--run.threads", "1", "--client.batch_size", str(batch), *keys]
        row = run_for_json_rows(words + ["--json"])[0]
        # Both use one thread, so on a quiet machine CPU time equals wall time.
        values.append(Value(f"train {name}, B = {batch}", "samples per processor second",
                            row["samples_per_processor_s"], row["reference_samples_per_processor_s"],
                            f"gossamer-bench-reference {name} {batch}"))

    for name, batch in MODELS:
        add(name, ["--model.name", name], batch)
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "mobile_net.pt")
        try:
            # Import torch only in a helper process, since the peak memory measured for a child includes its parent's.
            with ProcessPoolExecutor(1) as pool:
                pool.submit(write_mobile_net, path).result()
        except Skipped as reason:
            print(f"skipped: {reason}", file=sys.stderr)
            return values
        add("mobile_net.pt", ["--model.file", path], 10)
    return values


def round_seconds(gossamer: str, keys: list[str]) -> float:
    """Returns the mean time of a simulation's rounds, without the first."""
    with tempfile.TemporaryDirectory() as folder:
        run = Path(folder, "run")
        subprocess.run([gossamer, "simulate", "-q", "--run.threads", "2", "--server.checkpoint_every", "0",
                        "--run.out", str(run), *keys], check=True)
        ends = [json.loads(line)["wall_s"] for line in (run / "metrics.jsonl").read_text().splitlines()]
    return (ends[-1] - ends[0]) / (len(ends) - 1)


def measure_logistic_round(gossamer: str) -> Value:
    rounds = 500
    ours = round_seconds(gossamer, ["--data.dataset", "mnist", "--data.clients", "1000", "--cohort.size", "10",
                                    "--model.name", "logistic", "--client.batch_size", "10", "--run.eval_every", "1",
                                    "--client.local_epochs", "1", "--run.rounds", str(rounds)])
    tuned = dict(os.environ, MALLOC_MMAP_THRESHOLD_=str(1 << 30), MALLOC_TRIM_THRESHOLD_=str(1 << 30),
                 OPENBLAS_NUM_THREADS="1", OMP_NUM_THREADS="1")
    if {"avx512f", "avx512dq", "avx512bw", "avx512vl"} <= set(Path("/proc/cpuinfo").read_text().split()):
        tuned["OPENBLAS_CORETYPE"] = "SKYLAKEX"
    command = "gossamer-bench-reference logistic 10 5 5000 1 60"
    program, *arguments = command.split()

    def time_half_of_clients(_: int) -> float:
        said = subprocess.check_output([str(Path(gossamer).with_name(program)), *arguments], input="go 0\n" * rounds,
                                       text=True, env=tuned)
        return statistics.mean(map(float, said.split()[1:]))

    with ThreadPoolExecutor(2) as pool:
        peer = max(pool.map(time_half_of_clients, range(2)))
    return Value("a round of logistic on MNIST, two threads", "ms", 1e3 * ours, 1e3 * peer, f"two of {command}")


def measure_cohort_scaling(gossamer: str) -> list[Value]:
    def seconds(cohort: int, *model: str) -> float:
        return round_seconds(gossamer, ["--data.clients", str(cohort), "--cohort.size", str(cohort), "--run.rounds",
                                        "3", "--data.digits.samples_per_client", "1", "--server.evaluate", "never",
                                        "--client.lr", "0.001", "--model.name", *model])

    return [Value(f"a round of {cohort:,} clients, logistic", "s", seconds(cohort, "logistic"), None, "")
            for cohort in (1_000, 10_000, 100_000)] + [
            Value(f"a round of 4 clients, {millions} M parameters", "s",
                  seconds(4, "mlp", "--model.mlp.hidden", f"{width},{width}"), None, "")
            for millions, width in ((1, 680), (10, 2790), (100, 9610))]


def measure_cnn_round(gossamer: str) -> list[Value]:
    os.environ["REPEATS"] = "1"
    row = run_for_json_rows(["experiments/bench/cnn_round.sh"], (0, 1))[0]
    return [Value("a round of the CNN on MNIST, two threads", "s", row["round_s"], row["tuned_loop_s"],
                  "two of gossamer-bench-reference cnn 10 5 5000 1"), measure_logistic_round(gossamer)]


def measure_ddp(_: str) -> list[Value]:
    os.environ["REPEATS"] = "1"
    return [Value(f"a step of sync_sgd, {row['model']}, B = {row['batch_size']}", "ms", row["step_ms"],
                  row["ddp_step_ms"], f"experiments/bench/ddp_reference.py {row['model']}:{row['batch_size']}")
            for row in run_for_json_rows(["experiments/bench/ddp.sh"], (0, 1))]


def measure_all_reduce(gossamer: str) -> list[Value]:
    words = ["mpirun", "--oversubscribe", "-n", "2", gossamer, "bench", "allreduce", "--kept_memory", "--bytes",
             ",".join(map(str, SUM_BYTES)), "--json"]
    try:
        rows = run_for_json_rows(words)
    except FileNotFoundError as error:
        raise Skipped(str(error)) from error
    times = {(row["implementation"], row["bytes"]): row["p50_us"] for row in rows}
    pairs = [("ring_mpi", "mpi_allreduce"), ("ring_zmq_tcp", "gloo"), ("ring_zmq_tcp", "sockets")]
    return [Value(f"sum of {size} bytes, {ours} and {peer}", "us", times[ours, size], times[peer, size],
                  "gossamer bench allreduce")
            for ours, peer in pairs for size in SUM_BYTES if (ours, size) in times and (peer, size) in times]


def peak_mb(process: subprocess.Popen) -> float:
    """Waits for the end of a process, and returns its peak resident memory in 10^6 bytes."""
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != 0:
        sys.exit(f"{process.args!r}: exit code {process.returncode}")
    return usage.ru_maxrss * 1024e-6


def free_address() -> str:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"tcp://127.0.0.1:{probe.getsockname()[1]}"


def fleet_peak_memory(gossamer: str, keys: list[str]) -> tuple[float, float]:
    """Returns the peak memory of a server and of the larger of its two clients."""
    with tempfile.TemporaryDirectory() as folder:
        address = free_address()
        common = ["-q", "--data.clients", "2", "--cohort.size", "2", "--run.rounds", "4", "--client.lr", "0.01", *keys]
        server = subprocess.Popen([gossamer, "server", *common, "--server.listen", address, "--run.out",
                                   os.path.join(folder, "run")], stdout=subprocess.DEVNULL)
        clients = [subprocess.Popen([gossamer, "client", *common, "--server.connect", address, "--client.id", str(k)],
                                    stdout=subprocess.DEVNULL) for k in range(2)]
        of_clients = max(peak_mb(client) for client in clients)
        return peak_mb(server), of_clients


def unshared_mb(process: int) -> float:
    lines = Path(f"/proc/{process}/smaps_rollup").read_text().splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith("Private_Dirty:")) * 1024e-6


def measure_client_memory(gossamer: str, processes: int, standby: bool = False) -> list[Value]:
    """Measures a client's unshared memory while it waits for the last client, and after some rounds of lenet."""
    with tempfile.TemporaryDirectory() as folder, ExitStack() as running:
        address = free_address()

        def start(command: str, *words: str) -> tuple[int, Path]:
            log = running.enter_context(tempfile.NamedTemporaryFile())
            process = running.enter_context(subprocess.Popen(
                [gossamer, command, "--data.clients", str(processes + 1), "--cohort.fraction", "1", "--model.name",
                 "lenet", "--run.rounds", "100000", *words], stdout=log, stderr=log))
            running.callback(process.terminate)
            return process.pid, Path(log.name)

        def wait_for_log_text(log: Path, text: str, times: int) -> None:
            deadline = time.monotonic() + 120
            while log.read_text().count(text) < times:
                if time.monotonic() > deadline:
                    sys.exit(f"waited in vain for '{text}':\n{log.read_text()}")
                time.sleep(0.05)

        _, server_log = start("server", "--server.listen", address, "--run.out", f"{folder}/run")
        client, client_log = start("clients", "--server.connect", address, "--ids", f"1-{processes}",
                                   "--client.standby", str(standby).lower())
        wait_for_log_text(client_log, " as client ", processes)
        if processes > 1:
            client = int(subprocess.check_output(["pgrep", "--newest", "--parent", str(client)]))
        waiting = unshared_mb(client)
        start("client", "--server.connect", address, "--client.id", "0")
        wait_for_log_text(server_log, "train loss", 5)
        training = unshared_mb(client)
    row = "unshared memory of " + ("a client" if processes == 1 else f"one of {processes} clients")
    row += " with client.standby" if standby else ""
    return [Value(f"{row}, before its first work", "MB", waiting, None, ""),
            Value(f"{row}, training lenet", "MB", training, None, "")]


def measure_memory(gossamer: str) -> list[Value]:
    small_server, small_client = fleet_peak_memory(gossamer, ["--model.name", "lenet"])
    wide_server, wide_client = fleet_peak_memory(gossamer, WIDE)
    copies = WIDE_BYTES * 1e-6
    return [*measure_client_memory(gossamer, 1), *measure_client_memory(gossamer, 1, standby=True),
            *measure_client_memory(gossamer, 10),
            Value("memory of a client with lenet", "MB", small_client, None, ""),
            Value("memory of a server with lenet", "MB", small_server, None, ""),
            Value("copies of a model of 10 M parameters, server", "", (wide_server - small_server) / copies, None, ""),
            Value("copies of a model of 10 M parameters, client", "", (wide_client - small_client) / copies, None, "")]


GROUPS: dict[str, Callable[[str], list[Value]]] = {
    "train": measure_training, "round": measure_cnn_round, "ddp": measure_ddp, "sums": measure_all_reduce,
    "memory": measure_memory, "growth": measure_cohort_scaling}


def median_and_range(values: list[float]) -> str:
    return f"{statistics.median(values):.4g} ({min(values):.4g} to {max(values):.4g})"


def main() -> None:
    parser = argparse.ArgumentParser(prog="experiments/bench/table.sh")
    parser.add_argument("gossamer", help=argparse.SUPPRESS)
    parser.add_argument("--json", help="writes all values to this file")
    parser.add_argument("groups", nargs="*", metavar="GROUP", help=", ".join(GROUPS))
    arguments = parser.parse_args()
    unknown = [group for group in arguments.groups if group not in GROUPS]
    if unknown:
        parser.error(f"{unknown[0]}: expected {', '.join(GROUPS)}")
    chosen = arguments.groups or list(GROUPS)
    rows: dict[str, list[Value]] = {}
    repeats = int(os.environ.get("REPEATS", "3"))
    for _ in range(repeats):
        for group in list(chosen):
            try:
                for value in GROUPS[group](arguments.gossamer):
                    rows.setdefault(value.row, []).append(value)
            except Skipped as reason:
                print(f"skipped {group}: {reason}", file=sys.stderr)
                chosen.remove(group)
    print("| Measurement | Unit | Gossamer | Peer | Ratio | Command of the peer |\n|---|---|---:|---:|---:|---|")
    summary = []
    for name, values in rows.items():
        ours, peers = [value.ours for value in values], [value.peer for value in values if value.peer is not None]
        ratio = ""
        if peers:
            faster = statistics.median(ours) / statistics.median(peers)
            ratio = f"{faster if values[0].unit.startswith('samples') else 1 / faster:.2f}"
        print(f"| {name} | {values[0].unit} | {median_and_range(ours)} | "
              f"{median_and_range(peers) if peers else ''} | {ratio} | "
              f"{values[0].command and f'`{values[0].command}`'} |")
        summary.append({"row": name, "unit": values[0].unit, "ours": ours, "peer": peers, "command": values[0].command})
    if arguments.json:
        with open(arguments.json, "w") as file:
            file.write(json.dumps(summary, indent=2) + "\n")


if __name__ == "__main__":
    main()
