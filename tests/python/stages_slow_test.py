"""Models that fit under a limit of memory in three stages only."""

import os
import resource
import shutil
import subprocess
import unittest

import gossamer
from federations import LIMIT_S, Federations

try:
    import torch
    from torch.jit._script import script  # PyTorch 2.16 has no public name for it
except ImportError:
    torch = None

LIMIT = 700 * 2**20
WIDTH, LAYERS = 3000, 13  # 442 MB of weights
KEYS = ["--data.clients", "1", "--data.digits.samples_per_client", "32", "--client.batch_size", "16",
        "--run.rounds", "1", "--topology.name", "ring", "--run.threads", "1"]


@unittest.skipUnless(shutil.which("mpirun"), "needs mpirun")
class Memory(Federations):
    def limited(self, *words):
        return subprocess.run([str(word) for word in words], capture_output=True, text=True, timeout=LIMIT_S,
                              preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (LIMIT, LIMIT)))

    def trains_in_stages_only(self, name, *model):
        keys = [*KEYS, *model]
        one = self.limited(os.environ["GOSSAMER"], "simulate", *keys, "--run.out", self.top / "one")
        self.assertNotEqual(one.returncode, 0)
        self.assertIn("ulimit -d", one.stderr)
        three = self.limited("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", "3", os.environ["GOSSAMER"],
                             "train", *keys, "--pipeline.stages", "3", "--run.out", self.top / name)
        self.assertEqual(three.returncode, 0, three.stderr)
        self.assertGreater(gossamer.Run(self.top / name).records[-1]["test_loss"], 0)
        for file in ("model.pt", "model.safetensors"):
            self.assertGreater((self.top / name / file).stat().st_size, 4 * WIDTH * WIDTH * (LAYERS - 1))

    def test_a_built_in_model_and_its_file_as_a_start(self):
        model = ["--model.name", "mlp", "--model.mlp.hidden", ",".join([str(WIDTH)] * LAYERS)]
        self.trains_in_stages_only("first", *model)
        self.trains_in_stages_only("second", *model, "--model.initial", self.top / "first/model.safetensors")

    @unittest.skipIf(torch is None, "needs PyTorch")
    def test_a_torchscript_file(self):
        sizes = [784, *[WIDTH] * LAYERS, 10]
        layers = [torch.nn.Linear(*pair) for pair in zip(sizes, sizes[1:])]
        script(torch.nn.Sequential(torch.nn.Flatten(), *layers)).save(str(self.top / "wide.pt"))
        self.trains_in_stages_only("run", "--model.file", self.top / "wide.pt")


if __name__ == "__main__":
    unittest.main()
