"""What experiments/bench/python_table.sh runs: starts the subjects, gives them turns, and prints a table."""

import argparse
import contextlib
import importlib.metadata
import json
import os
import select
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple

from python_task import Case, require_loopback_only

PATIENCE_S = 600
ENVIRONMENT = {"MALLOC_MMAP_THRESHOLD_": str(1 << 30), "MALLOC_TRIM_THRESHOLD_": str(1 << 30),
               "OPENBLAS_NUM_THREADS": "1", "OMP_NUM_THREADS": "1",
               "FLWR_TELEMETRY_ENABLED": "0", "FLWR_DISABLE_UPDATE_CHECK": "1",
               "RAY_USAGE_STATS_ENABLED": "0", "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0"}


class LaunchPlan(NamedTuple):
    name: str
    case: Case
    commands: list[str]  # a script of this folder with its arguments, for each process
    timers: int = 1  # processes that take turns
    polls: bool = False  # the subject would use the CPU between its turns, so it is suspended then


def plans_for_rounds(case: Case) -> list[LaunchPlan]:
    # Give Flower a tenth of the rounds, since with the small model they take much longer than other systems'.
    few = case._replace(rounds=max(1, case.rounds // 10))
    plans = [LaunchPlan("bare loop", case, ["subjects bare 0", "subjects bare 1"], 2),
             LaunchPlan("Gossamer", case, ["subjects simulate"]),
             LaunchPlan("pfl-research, two processes", case, ["subjects pfl 2 0", "subjects pfl 2 1"], 2),
             LaunchPlan("pfl-research, one process", case, ["subjects pfl 1 0"]),
             LaunchPlan("Flower", few, ["flower simulation"], polls=True)]
    return [plan for plan in plans if case.model != "cnn" or "one process" not in plan.name]


def plans_for_flower_apps(examples: int) -> list[LaunchPlan]:
    case = Case("logistic", 100, 3, examples, 10_000, cohort=100)
    return [LaunchPlan("Gossamer's Grid", case, ["flower through_gossamer"]),
            LaunchPlan("Flower", case, ["flower simulation"], polls=True)]


def plans_for_client_batches(clients: int) -> list[LaunchPlan]:
    case = Case("mlp", clients, 3000 // clients, 50, cohort=clients)
    few = case._replace(rounds=max(1, case.rounds // 6))
    return [LaunchPlan("bare vmap loop", case, ["subjects bare_vmap 100"]),
            LaunchPlan("Gossamer, batches of 100", case, ["subjects simulate 100"]),
            LaunchPlan("Gossamer, batches of 50", case, ["subjects simulate 50"]),
            LaunchPlan("Gossamer, single calls", few, ["subjects simulate"]),
            LaunchPlan("pfl-research, two processes", few, ["subjects pfl 2 0", "subjects pfl 2 1"], 2)]


def plans_for_large_arrays(case: Case) -> list[LaunchPlan]:
    def gossamer_plan(name: str, port: int, settings: str = "") -> LaunchPlan:
        address = f"tcp://127.0.0.1:{port}"
        return LaunchPlan(name, case, [f"subjects serve {address} {settings}", *[f"subjects join {address}"] * 2])

    return [gossamer_plan("Gossamer", 5555),
            gossamer_plan("Gossamer without its journal", 5556, "server.journal=false"),
            LaunchPlan("Flower, start_server", case, ["flower legacy_server", *["flower legacy_client"] * 2]),
            LaunchPlan("Flower, SuperLink", case, ["flower deployment"], polls=True),
            LaunchPlan("NVFlare", case, ["nvflare"], polls=True)]


def plans_for_model_size(kind: str, sites: int, tiny: bool) -> list[LaunchPlan]:
    case = Case(kind, sites, 1, floats=250_000 if tiny else 120_000_000)

    def fleet_plan(name: str, prefix: str, arguments: str) -> LaunchPlan:
        joins = [f"sizes {prefix}join {client} {arguments}" for client in range(sites)]
        return LaunchPlan(name, case, [f"sizes {prefix}serve {arguments}", *joins], sites)

    plans = [fleet_plan("plain sockets", "plain_", "5554"), fleet_plan("no journal", "", "5555"),
             fleet_plan("journal", "", "5556 journal"), LaunchPlan("writing and syncing alone", case, ["sizes write"]),
             fleet_plan("keys, no journal", "", "5557 keys"), LaunchPlan("cipher alone", case, ["sizes cipher"] * 2, 2)]
    return plans[:2] if sites > 2 else plans if kind == "float32" else plans[:4]


def plan_groups(tiny: bool) -> dict[str, list[LaunchPlan]]:
    small = Case("logistic", 1000, 20 if tiny else 50, 60, 10_000)
    return {"cnn": plans_for_rounds(Case("cnn", 100, 1, *((10, 200) if tiny else (600, 10_000)))),
            "logistic": plans_for_rounds(small),
            "untested": plans_for_rounds(small._replace(tests=0))[:2],
            "strategy": [LaunchPlan("Gossamer", small, ["subjects simulate"]),
                         LaunchPlan("Gossamer, with update()", small, ["subjects simulate_with_strategy"])],
            "app-10": plans_for_flower_apps(10),
            "app-60": plans_for_flower_apps(60),
            "clients": [LaunchPlan(f"Gossamer, {clients:,} clients", small._replace(clients=clients, parts=100),
                                   ["subjects simulate"]) for clients in (100, 100_000)],
            "batches-100": plans_for_client_batches(100),
            "batches-1000": plans_for_client_batches(1000),
            "sizes": plans_for_model_size("float32", 2, tiny),
            "sizes-bfloat16": plans_for_model_size("bfloat16", 2, tiny),
            "sizes-6": plans_for_model_size("float32", 6, tiny),
            "large": plans_for_large_arrays(Case("large", 2, 1, floats=250_000 if tiny else 62_500_000))}


def process_tree(pid: int) -> list[int]:
    """Returns the ids of a process and all its descendants."""
    found = [pid]
    for path in Path(f"/proc/{pid}/task").glob("*/children"):
        with contextlib.suppress(OSError):
            found += [below for child in path.read_text().split() for below in process_tree(int(child))]
    return found


class TimedProcesses:
    def __init__(self, plan: LaunchPlan, ends: contextlib.ExitStack) -> None:
        self.plan = plan
        self.seconds: list[float] = []
        self.processor_s: list[float] = []
        self.accuracy = 0.0
        self.peaks_mb: dict[int, float] = {}
        folder = ends.enter_context(tempfile.TemporaryDirectory(prefix="b"))  # Ray's sockets need a short path
        self._log = Path(folder, "log")
        listener = ends.enter_context(socket.socket(socket.AF_UNIX))
        listener.bind(f"{folder}/turns")
        listener.listen()
        environment = {**os.environ, **ENVIRONMENT, "BENCH_CASE": json.dumps(plan.case),
                       "BENCH_SOCKET": f"{folder}/turns"}
        if plan.case.floats:  # memory that the allocator keeps would count as model copies
            del environment["MALLOC_MMAP_THRESHOLD_"], environment["MALLOC_TRIM_THRESHOLD_"]
        with open(self._log, "w") as log:
            self._processes = [
                subprocess.Popen([sys.executable, Path(__file__).with_name(f"python_{script}.py"), *words], cwd=folder,
                                 env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
                for script, *words in map(str.split, plan.commands)]
        ends.callback(self._kill_processes)
        self._timers = [self._wait_until_readable(listener).accept()[0] for _ in range(plan.timers)]
        self._collect_timings()

    def _pids(self) -> list[int]:
        return [pid for process in self._processes if process.returncode is None for pid in process_tree(process.pid)]

    def _signal(self, number: int) -> None:
        for pid in self._pids():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def _kill_processes(self) -> None:
        self._signal(signal.SIGSTOP)  # so that no process starts another
        self._signal(signal.SIGKILL)
        for process in self._processes:
            process.wait()

    def _failure_exit(self) -> SystemExit:
        return SystemExit(f"{self.plan.name} has failed:\n{self._log.read_text()[-4000:]}")

    def _wait_until_readable(self, file: Any) -> Any:
        for _ in range(PATIENCE_S):
            if select.select([file], [], [], 1)[0]:
                return file
            if any(process.poll() is not None for process in self._processes):
                break
        raise self._failure_exit()

    def _collect_timings(self) -> float:
        lines = [self._wait_until_readable(timer).recv(100).split() for timer in self._timers]
        if not all(lines):
            raise self._failure_exit()
        if self.plan.polls:
            self._signal(signal.SIGSTOP)
        for pid in self._pids():
            with contextlib.suppress(OSError, IndexError):
                status = Path(f"/proc/{pid}/status").read_text()
                self.peaks_mb[pid] = int(status.split("VmHWM:")[1].split()[0]) * 1024e-6
        self.accuracy = float(lines[0][1])
        return max(float(line[0]) for line in lines)

    def _processor_s(self) -> float:
        ticks = 0
        for pid in self._pids():
            with contextlib.suppress(OSError):  # user and system time, with those of ended children
                ticks += sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]))
        return ticks / os.sysconf("SC_CLK_TCK")

    def peak_memory_text(self) -> str:
        """Returns each process's peak MB, and in brackets its growth in copies of the float32 model."""
        def text(pid: int, peak: float) -> str:
            before = self._log.with_name(f"before-{pid}")
            if not before.exists():
                return f"{peak:.0f}"
            return f"{peak:.0f} ({(peak - float(before.read_text())) / 4e-6 / self.plan.case.floats:.2f})"
        return ", ".join(text(*entry) for entry in list(self.peaks_mb.items())[:12])

    def time_one_turn(self) -> None:
        self._signal(signal.SIGCONT)
        time.sleep(0.5)  # let the previous subject go idle, and this one run its overdue timers
        before = self._processor_s()
        for timer in self._timers:
            timer.send(b"g")
        self.seconds.append(self._collect_timings())
        self.processor_s.append((self._processor_s() - before) / self.plan.case.rounds)


def measure_group(group: str, plans: list[LaunchPlan], repeats: int) -> list[dict[str, Any]]:
    with contextlib.ExitStack() as ends:
        subjects = [TimedProcesses(plan, ends) for plan in plans]
        for _ in range(repeats):
            for subject in subjects:
                subject.time_one_turn()
                print(f"{group}, {subject.plan.name}: {subject.seconds[-1]:.4g} s", file=sys.stderr)
        memory = [subject.peak_memory_text() for subject in subjects]
    first = statistics.median(subjects[0].seconds)
    for subject, peaks in zip(subjects, memory):
        times = [1e3 * seconds for seconds in subject.seconds]
        low, median, high = min(times), statistics.median(times), max(times)
        print(f"| {group} | {subject.plan.name} | {median:.1f} ({low:.1f} to {high:.1f}) | "
              f"{median / 1e3 / first:.2f} | {1e3 * statistics.median(subject.processor_s):.1f} | "
              f"{subject.accuracy:.3f} | {peaks} |", flush=True)
    return [{"group": group, "subject": subject.plan.name, "round_s": subject.seconds, "accuracy": subject.accuracy,
             "processor_s": subject.processor_s, "peaks_mb": list(subject.peaks_mb.values())} for subject in subjects]


def main() -> None:
    parser = argparse.ArgumentParser(prog="experiments/bench/python_table.sh")
    parser.add_argument("--tiny", action="store_true", help="little data and a small model, to check the scripts")
    parser.add_argument("--only", action="append", metavar="SUBJECT", help="subjects whose names begin so")
    parser.add_argument("--json", help="writes all values to this file")
    parser.add_argument("groups", nargs="*", metavar="GROUP", help=", ".join(plan_groups(False)))
    arguments = parser.parse_args()
    require_loopback_only()
    known = plan_groups(arguments.tiny)
    if unknown := [group for group in arguments.groups if group not in known]:
        parser.error(f"{unknown[0]}: expected {', '.join(known)}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # ends the subjects
    packages = ("torch", "flwr", "ray", "pfl", "nvflare")
    print(", ".join(f"{name} {importlib.metadata.version(name)}" for name in packages))
    print("| Group | Subject | Round, ms | Over the first | Processor ms | Accuracy | "
          "Peak MB (copies) per process |\n|---|---|---:|---:|---:|---:|---|", flush=True)
    rows = []
    for group in arguments.groups or known:
        if plans := [plan for plan in known[group] if plan.name.startswith(tuple(arguments.only or [""]))]:
            rows += measure_group(group, plans, int(os.environ.get("REPEATS", "5")))
        if arguments.json:
            Path(arguments.json).write_text(json.dumps(rows, indent=2) + "\n")


if __name__ == "__main__":
    main()
