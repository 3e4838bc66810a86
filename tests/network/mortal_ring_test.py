#!/usr/bin/python3
"""A ring of eight peers on hosts of their own (hosts.sh), for SECONDS_OF_KILLS (300).

Every 20 s a peer is killed and started again. Between two kills a peer's link is cut, or the server is killed.
No round may be lost, and the accuracy must be that of the undisturbed run. The pauses are printed.
    tests/network/mortal_ring_test.py [OUT_DIR]
"""
import json
import os
import random
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
PROGRAM = str(Path(os.environ.get("GOSSAMER", HERE / "../../build/release/gossamer")).resolve())
PEERS, PERIOD_S, CUT_S, LIMIT_S = 8, 20, 6, 120
MOST_POINTS = 0.5
SERVER = "tcp://10.77.0.18:5555"
TRAINING = ["--data.clients", PEERS, "--topology.name", "ring", "--model.name", "mlp", "--model.mlp.hidden", 32,
            "--data.digits.samples_per_client", 500, "--data.digits.test_samples", 4000, "--client.local_steps", 5,
            "--run.eval_every", 50, "--server.checkpoint_every", 100]
# The latency slows the rounds down, so that two cores are enough.
PLACE = ["--topology.min_peers", 5, "--run.rounds", 1_000_000, "--server.client_timeout_s", 3,
         "--network.emulated_latency_ms", 5, "--security.insecure"]


def require(holds, text):
    if not holds:
        sys.exit("mortal_ring_test.py: " + text)


class Ring:
    def __init__(self, out):
        self.out = out
        self.server = self.start_server()
        self.peers = [self.start_peer(k) for k in range(PEERS)]

    def start(self, host, name, *words):
        command = shlex.join([PROGRAM, *map(str, [*words, *TRAINING, *PLACE])])
        with open(self.out / f"{name}.log", "a") as log:
            return subprocess.Popen([os.environ["GOSSAMER_ON_HOST"], f"host{host}", "exec " + command],
                                    stdout=subprocess.DEVNULL, stderr=log)

    def start_server(self):
        return self.start(PEERS, "server", "server", "--server.listen", SERVER, "--run.out", self.out / "run",
                          "--run.resume")

    def start_peer(self, k):
        return self.start(k, f"peer{k}", "client", "--server.connect", SERVER, "--client.id", k,
                          "--client.listen", f"tcp://10.77.0.{10 + k}:*")

    def newest(self):
        try:
            with open(self.out / "run/metrics.jsonl", "rb") as lines:
                lines.seek(max(0, lines.seek(0, os.SEEK_END) - 8192))
                return json.loads(lines.read().split(b"\n")[-2])
        except (FileNotFoundError, IndexError):
            return {"round": 0, "clients": 0}

    def wait_for(self, clients, after):
        """Returns the seconds until a round behind `after` has so many clients."""
        begin = time.monotonic()
        while (newest := self.newest())["round"] <= after or newest["clients"] != clients:
            require(self.server.poll() is None, f"the server has ended; see {self.out}")
            require(time.monotonic() - begin < LIMIT_S, f"no round of {clients} peers in {LIMIT_S} s")
            time.sleep(0.02)
        return time.monotonic() - begin

    def kill_peer(self, k):
        """Returns the time from the kill to the first round that the others have summed without it."""
        require(self.peers[k].poll() is None, f"peer {k} has ended by itself")
        self.peers[k].kill()
        # The round under way may have its sum already, and lack only the report.
        pause = self.wait_for(PEERS - 1, self.newest()["round"] + 1)
        self.peers[k].wait()
        self.peers[k] = self.start_peer(k)
        self.wait_for(PEERS, self.newest()["round"])
        return pause

    def cut_link(self, k):
        """Its packets vanish, and nobody is told. The peer comes back by itself."""
        subprocess.run(["ip", "link", "set", f"to-host{k}", "nomaster"], check=True)
        pause = self.wait_for(PEERS - 1, self.newest()["round"] + 1)
        time.sleep(max(0, CUT_S - pause))
        subprocess.run(["ip", "link", "set", f"to-host{k}", "master", "bridge"], check=True)
        self.wait_for(PEERS, self.newest()["round"])
        return pause

    def kill_server(self):
        self.server.kill()
        self.server.wait()
        before = self.newest()["round"]
        self.server = self.start_server()
        return self.wait_for(PEERS, before)

    def end(self):
        self.server.send_signal(signal.SIGTERM)
        codes = [process.wait(LIMIT_S) for process in [self.server, *self.peers]]
        require(not any(codes), f"exit codes of the server and the peers: {codes}")


def disturb(ring, seconds, rng):
    pauses = {"kills": [], "cuts": [], "servers": []}
    ring.wait_for(PEERS, 0)
    begin = time.monotonic()
    for turn in range(seconds // PERIOD_S):
        pauses["kills"].append(ring.kill_peer(rng.randrange(PEERS)))
        if turn % 3 == 1:
            pauses["servers"].append(ring.kill_server())
        else:
            pauses["cuts"].append(ring.cut_link(rng.randrange(PEERS)))
        time.sleep(max(0, begin + (turn + 1) * PERIOD_S - time.monotonic()))
    ring.end()
    return pauses


def main():
    if "GOSSAMER_ON_HOST" not in os.environ:
        with tempfile.TemporaryDirectory() as scratch:
            out = sys.argv[1] if len(sys.argv) > 1 else scratch
            sys.exit(subprocess.run([HERE / "hosts.sh", str(PEERS + 1), __file__, out]).returncode)
    out = Path(sys.argv[1])
    out.mkdir(parents=True, exist_ok=True)
    os.environ["OMP_NUM_THREADS"] = "1"
    seed = int(os.environ.get("SEED", random.randrange(1 << 16)))
    print(f"SEED={seed}", flush=True)
    pauses = disturb(Ring(out), int(os.environ.get("SECONDS_OF_KILLS", 300)), random.Random(seed))
    for name, times in pauses.items():
        print(f"{len(times)} {name}; pauses in s:", *(f"{pause:.2f}" for pause in times))

    rounds = [json.loads(line) for line in open(out / "run/metrics.jsonl")]
    require([one["round"] for one in rounds] == list(range(1, len(rounds) + 1)), "a round is missing or there twice")
    require("go on after round" in (out / "server.log").read_text() or not pauses["servers"],
            "a new server has gone back to a checkpoint")
    subprocess.run([PROGRAM, "simulate", *map(str, [*TRAINING, "--run.rounds", len(rounds)]), "-q",
                    "--run.out", out / "undisturbed"], check=True)
    disturbed, undisturbed = (100 * json.loads((out / name / "summary.json").read_text())["final_test_accuracy"]
                              for name in ("run", "undisturbed"))
    print(f"{len(rounds)} rounds, {sum(one['clients'] < PEERS for one in rounds)} with fewer than {PEERS} peers; "
          f"accuracy {disturbed:.2f}%, undisturbed {undisturbed:.2f}%")
    require(abs(disturbed - undisturbed) <= MOST_POINTS, f"the accuracies differ by more than {MOST_POINTS} points")


if __name__ == "__main__":
    main()
