#!/usr/bin/python3
"""The rate of wss:// beside that of keyed TCP, in turns, for one site that does not train.

    wss_rate.py MEGABYTES                                    on loopback
    tests/network/hosts.sh --rate 100 2 wss_rate.py 20       between two hosts

It needs the Python package and openssl. REPEATS is the number of turns (5).
"""

import os
import statistics
import subprocess
import sys
import tempfile
import time

import numpy as np

import gossamer

ROUNDS = 5


def serve(megabytes: str, address: str) -> None:
    gossamer.serve({"w": np.zeros(int(megabytes) * 250_000, np.float32)}, address, config=[
        gossamer.keygen("keys", 1).server,
        {"data.clients": 1, "run.rounds": ROUNDS + 1, "run.out": "run", "run.overwrite": True, "model.send": "none",
         "server.checkpoint_every": 0, "security.certificate": "server.pem", "security.certificate_key": "key.pem"}])


def join(megabytes: str, address: str) -> None:
    model, times = {"w": np.zeros(int(megabytes) * 250_000, np.float32)}, []
    config = [gossamer.keygen("keys", 1).clients[0], {"security.ca_file": "server.pem"}]
    for work in gossamer.join(address, model, examples=1, config=config):
        times.append(time.perf_counter())
        work.load(model)["w"][0] += 1
        work.submit(model)
    print(2 * int(megabytes) * ROUNDS / (times[-1] - times[0]))


def compare(megabytes: str) -> None:
    hosts = os.environ.get("GOSSAMER_HOSTS", "").split()
    server, site = [["ip", "netns", "exec", host] for host in hosts[:2]] or ([], [])
    number = "10.77.0.10" if hosts else "127.0.0.1"
    # Use the allocator thresholds that the program sets for itself.
    os.environ.update(no_proxy="*", MALLOC_MMAP_THRESHOLD_=str(1 << 30), MALLOC_TRIM_THRESHOLD_=str(1 << 30))
    gossamer.keygen("keys", 1)
    subprocess.run(f"openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out server.pem -subj /CN=server "
                   f"-addext subjectAltName=IP:{number}".split(), check=True, capture_output=True)
    rates: dict[str, list[float]] = {"tcp": [], "wss": []}
    for _ in range(int(os.environ.get("REPEATS", 5))):
        for scheme, found in rates.items():
            words = [sys.executable, __file__, megabytes, f"{scheme}://{number}:28443"]
            with subprocess.Popen([*server, *words, "serve"]):
                found.append(float(subprocess.run([*site, *words, "join"], check=True, capture_output=True).stdout))
    for scheme, found in rates.items():
        print(f"{scheme}: {statistics.median(found):.1f} MB/s ({min(found):.1f} to {max(found):.1f})")
    print(f"ratio: {statistics.median(rates['wss']) / statistics.median(rates['tcp']):.3f}")


if __name__ == "__main__":
    if len(sys.argv) > 2:
        {"serve": serve, "join": join}[sys.argv[3]](*sys.argv[1:3])
    else:
        with tempfile.TemporaryDirectory() as folder:
            os.chdir(folder)
            compare(sys.argv[1])
