#!/usr/bin/python3
"""Runs of each topology in which one process is paused, killed, or has its port blocked from the start.

Nothing may hang, and no process may be refused. Each seed has a network namespace of its own.
    tests/network/disturbed_test.py [FIRST-LAST]
"""
import concurrent.futures
import json
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

PROGRAM = str(Path(os.environ.get("GOSSAMER", Path(__file__).parent / "../../build/release/gossamer")).resolve())
CLIENTS, ROUNDS, LIMIT_S, AT_ONCE = 4, 60, 90, 5
RUN = (f"--data.clients {CLIENTS} --model.name logistic --run.rounds {ROUNDS} --data.digits.samples_per_client 20 "
       "--data.digits.test_samples 20 --cohort.fraction 1 --network.emulated_latency_ms 10 --run.threads 1")
WAITS = "--server.client_timeout_s 3 --client.server_timeout_s 12 --server.start_timeout_s 20"
SERVER, GOSSIP = "--cohort.wait_s 8", "--topology.name gossip"
ELASTIC = "--topology.min_peers 2 --server.peers_timeout_s 8"
TOPOLOGIES = {
    "server": SERVER,
    "asynchronous server": f"{SERVER} --sync.mode async --run.rounds {CLIENTS * ROUNDS}",
    "tree": f"{SERVER} --topology.name tree",
    "shards": f"{SERVER} --server.shards 2",
    "ring": "--topology.name ring",
    "stripes": "--algorithm.name sync_sgd --client.local_steps 1 --compression.up one_bit "
               "--compression.all_reduce stripes",
    "all_to_all": "--topology.name all_to_all",
    "grouped_ring": "--topology.name grouped_ring",
    "reduction_tree": "--topology.name reduction_tree",
    "elastic ring": f"--topology.name ring {ELASTIC}",
    "elastic all_to_all": f"--topology.name all_to_all {ELASTIC}",
    "gossip": GOSSIP,
    "gossip on a ring": f"{GOSSIP} --topology.graph ring --compression.up one_bit",
    "asynchronous gossip": f"{GOSSIP} --sync.mode async",
    "gaia": f"{GOSSIP} --topology.gossip.method gaia",
    "mpirun": "",
    "mpirun with a ring": "--algorithm.name sync_sgd --client.local_steps 1",
}
# A pause's seconds: below both time limits, between them, and for good.
DISTURBANCES = {"short pause": 0.5, "long pause": 5, "endless pause": None, "kill": None, "blocked port": None}
# The topologies that outlive a restart of their server, and so a long pause.
PATIENT = {"server", "asynchronous server", "elastic ring", "elastic all_to_all"}


def address(port):
    return f"tcp://127.0.0.1:{port}"


def commands_of(topology):
    """Returns each process's port, or None, and its words."""
    keys = f"{RUN} {TOPOLOGIES[topology]}"
    if topology.startswith("mpirun"):
        return {"root": (None, f"mpirun --allow-run-as-root --oversubscribe -n {CLIENTS} {PROGRAM} train {keys} "
                               "--train.stuck_timeout_s 10 --run.out run")}
    keys += f" {WAITS}"
    found = {"root": (7000, f"{PROGRAM} server {keys} --server.listen {address(7000)} --run.out run")}
    for number in {"tree": (0, 1), "shards": (1,)}.get(topology, ()):
        found[f"inner {number}"] = (7001 + number, f"{PROGRAM} server {keys} --server.id {number} --server.listen "
                                                   f"{address(7001 + number)} --server.connect {address(7000)}")
    for client in range(CLIENTS):
        port = None if SERVER in keys else 7100 + client
        found[f"client {client}"] = (port, f"{PROGRAM} client {keys} --client.id {client} --server.connect "
                                           f"{address(7001 + client // 2 if topology == 'tree' else 7000)}"
                                           + (f" --client.listen {address(port)}" if port else ""))
    return found


def block(port):
    for rule in "add pref 10 lookup local", "del pref 0", f"add pref 5 dport {port} prohibit":
        subprocess.run(["ip", "rule", *rule.split()], check=True)


def wait_for_rounds(root, rounds):
    end, metrics = time.monotonic() + LIMIT_S, Path("run/metrics.jsonl")
    while not metrics.exists() or metrics.read_text().count("\n") < rounds:
        assert root.poll() is None and time.monotonic() < end, "the run has not begun"
        time.sleep(0.005)


def disturb(rng, topology, disturbance, processes):
    """Returns the victim's name, and the exit codes of those that are not stopped for good."""
    commands = commands_of(topology)
    names = [name for name, (port, _) in commands.items() if port or disturbance != "blocked port"]
    victim = "root" if rng.random() < 0.3 else rng.choice(names)
    if disturbance == "blocked port":
        block(commands[victim][0])
    for name, (_, words) in commands.items():
        with open(f"{name}.log", "w") as log:
            processes[name] = subprocess.Popen(words.split(), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    awaited = dict(processes)
    if disturbance != "blocked port":
        wait_for_rounds(processes["root"], rng.randint(1, 10))
        process = processes[victim].pid
        if topology.startswith("mpirun"):
            ranks = "".join(file.read_text() for file in Path(f"/proc/{process}/task").glob("*/children"))
            process = int(rng.choice(ranks.split()))
        elif DISTURBANCES[disturbance] is None:
            del awaited[victim]
        os.kill(process, signal.SIGKILL if disturbance == "kill" else signal.SIGSTOP)
        if seconds := DISTURBANCES[disturbance]:
            time.sleep(seconds)
            os.kill(process, signal.SIGCONT)
    end = time.monotonic() + LIMIT_S
    return victim, {name: one.wait(max(0, end - time.monotonic())) for name, one in awaited.items()}


def check(seed):
    rng = random.Random(seed)
    topology, disturbance = list(TOPOLOGIES)[seed % len(TOPOLOGIES)], list(DISTURBANCES)[seed % len(DISTURBANCES)]
    is_job = topology.startswith("mpirun")
    if is_job and disturbance == "blocked port":  # Open MPI chooses its ports
        disturbance = "endless pause"
    print(f"seed {seed}: {topology}, {disturbance}", end="", flush=True)
    # Open MPI names its shared memory after a process id, which is the same in each namespace.
    subprocess.run("ip link set lo up && mount -t tmpfs none /dev/shm", shell=True, check=True)
    processes = {}
    try:
        victim, codes = disturb(rng, topology, disturbance, processes)
        print(f" of {victim}: exit codes {sorted(set(codes.values()))}")
        allowed = {0, 3}
        if disturbance == "short pause" or disturbance == "long pause" and (is_job or topology in PATIENT):
            allowed = {0}
        elif is_job:
            allowed = {137} if disturbance == "kill" else {3}
        assert set(codes.values()) <= allowed, f"expected exit codes in {allowed}, got {codes}"
        assert not any("refused a client" in log.read_text() for log in Path().glob("*.log")), "a process is refused"
        if codes.get("root") == 0:
            summary = json.loads(Path("run/summary.json").read_text())
            assert summary["stopped_by"] == "rounds", summary["stopped_by"]
            is_lost_to_root = not DISTURBANCES[disturbance] and (topology != "tree" or victim.startswith("inner"))
            assert summary["faults"] or not is_lost_to_root, "the summary lacks the loss"
    except (AssertionError, subprocess.TimeoutExpired):
        for log in sorted(Path().glob("*.log")):
            print(f"\n{log}:", *log.read_text().splitlines()[-8:], sep="\n")
        raise


def run_in_namespace(seed):
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        # The end of the namespace's first process ends all others.
        unshare = ["unshare", "-rnpf", "--mount-proc", "--kill-child"]
        variables = {"GOSSAMER": PROGRAM, "GOSSAMER_STATE": f"{folder}/state", "TMPDIR": folder}
        return subprocess.run([*unshare, os.path.abspath(__file__), "--inside", str(seed)], cwd=folder, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=os.environ | variables)


def main():
    if sys.argv[1:2] == ["--inside"]:
        return check(int(sys.argv[2]))
    if subprocess.run("unshare -rnpf --mount-proc ip rule list".split(), capture_output=True).returncode != 0:
        print("skipped: this machine allows no network namespaces")
        sys.exit(77)
    first, last = map(int, (sys.argv[1] if len(sys.argv) > 1 else "1-100").split("-"))
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        for result in pool.map(run_in_namespace, range(first, last + 1)):
            print(result.stdout, end="", flush=True)
            failed += result.returncode != 0
    print(f"{last - first + 1 - failed} passed, {failed} failed")
    sys.exit(failed > 0)


if __name__ == "__main__":
    main()
