"""A build on this machine and one in a container resume stored runs to nearly the same weights, and train together.
The container shares the network and TMPDIR.

    two_builds.py PROGRAM CONTAINER PROGRAM_IN_CONTAINER
"""

import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import numpy as np

ROOT = Path(__file__).resolve().parents[2]
ARCHIVE = Path(os.environ.get("GOSSAMER_DATA", ROOT / "../shared/data")).resolve().parent / "released/ba1adabc"
SAMPLES = ROOT / "tests/released/ba1adabc"


def weights_in(folder):
    content = (folder / "model.safetensors").read_bytes()
    start = 8 + int.from_bytes(content[:8], "little")
    tensors = json.loads(content[8:start])
    return np.concatenate([np.frombuffer(content[start:][slice(*tensor["data_offsets"])], "<f4")
                           for _, tensor in sorted(tensors.items()) if tensor.get("dtype") == "F32"])


class TwoBuilds(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ARCHIVE if ARCHIVE.exists() else SAMPLES, self.top, dirs_exist_ok=True)
        self.here = ["env", "-C", self.top, sys.argv[1]]
        self.there = ["docker", "exec", "--user", str(os.getuid()), "--workdir", self.top, *sys.argv[2:]]

    def run_together(self, *commands):
        started = [subprocess.Popen([*program, *words.split(), "-q"]) for program, words in commands]
        for process in started:
            self.addCleanup(process.kill)
        self.assertEqual([process.wait(300) for process in started], [0] * len(started))

    def expect_close(self, name):
        gap = np.abs(weights_in(self.top / f"{name}.here") - weights_in(self.top / f"{name}.there")).max()
        print(f"{name}: the weights differ by {gap:.1e}", flush=True)
        self.assertLess(gap, 1e-4)

    def test_stored_runs(self):
        for line in (SAMPLES / "expected.tsv").read_text().splitlines()[1:]:
            name, _, rounds, *_ = line.split("\t")
            with self.subTest(name):
                if name != "table" and not ARCHIVE.exists():
                    self.skipTest(f"no stored runs in {ARCHIVE}")
                for program, out in ((self.here, f"{name}.here"), (self.there, f"{name}.there")):
                    shutil.copytree(self.top / name, self.top / out)
                    keys = f"{name}/config.ini --run.resume --run.out {out} --run.rounds {rounds}"
                    self.run_together((program, f"simulate {keys}"))
                self.expect_close(name)

    def test_a_mixed_fleet(self):
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        address = f"tcp://127.0.0.1:{holder.getsockname()[1]}"
        keys = "--model.name mlp --data.clients 2 --cohort.fraction 1 --run.rounds 3 --client.momentum 0.5"
        self.run_together((self.here, f"simulate {keys} --run.out fleet.here"),
                          (self.here, f"server {keys} --server.listen {address} --run.out fleet.there"),
                          (self.here, f"client {keys} --server.connect {address}"),
                          (self.there, f"client {keys} --server.connect {address}"))
        self.expect_close("fleet")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
