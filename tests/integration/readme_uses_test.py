"""Runs the README's commands for a cluster and for FedAvg against EASGD, shortened."""

import json
import os
import pathlib
import random
import re
import shutil
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/python"))
from pages import MPIRUN_ON_LOOPBACK, Page, PageTest  # noqa: E402


class InAClone(PageTest):
    def setUp(self):
        super().setUp()
        self.readme = Page("README.md")
        # A copy, since the scripts write below their own root.
        shutil.copytree(ROOT / "experiments", self.top / "experiments", ignore=shutil.ignore_patterns("results"))
        (self.top / "build/release").mkdir(parents=True)
        shutil.move(self.tools / "gossamer", self.top / "build/release")


class Cluster(InAClone):
    def test_four_ranks_train_on_a_machine_with_two_slots(self):
        as_root = re.findall(r"As root, add `(\S+)`", self.readme.text) if os.geteuid() == 0 else []
        self.add_tool("mpirun", shutil.which("mpirun"), *as_root, *MPIRUN_ON_LOOPBACK, "--host", "localhost:2")
        self.shell(self.readme.command("mpirun") + " --run.rounds 2 --client.local_steps 5")
        lines = (self.top / "runs/ring/metrics.jsonl").read_text().splitlines()
        self.assertEqual([json.loads(line)["clients"] for line in lines], [4, 4])


class Curves(InAClone):
    def test_the_picture_has_both_methods_and_both_divisions(self):
        data = self.top / self.readme.command("scripts/get_data.sh").split()[-1]
        data.mkdir(parents=True)
        rng = random.Random(0)
        for name in ["test_batch", *(f"data_batch_{k}" for k in range(1, 6))]:
            (data / f"{name}.bin").write_bytes(b"".join(bytes([k % 10]) + rng.randbytes(3072) for k in range(40)))
        command = self.readme.command("experiments/fedavg_vs_easgd.sh")
        self.shell(f"env -u GOSSAMER -u GOSSAMER_DATA {command} --seeds 1 --set 'steps=128 client.batch_size=2'")
        picture = (self.top / re.search(r"runs/\S+\.svg", self.readme.text)[0]).read_text()
        for label in ("FedAvg", "EASGD", "same data", "label skew"):
            self.assertIn(label, picture)


if __name__ == "__main__":
    unittest.main()
