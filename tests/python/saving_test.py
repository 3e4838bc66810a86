"""gossamer.torch.save(). tests/integration/exported_test.py trains its files."""

import copy
import importlib.util
import os
import pathlib
import random
import re
import unittest

import numpy as np

import gossamer
from federations import Federations

if importlib.util.find_spec("torch"):
    import torch
    from torch import nn

    from gossamer.simulation.isolation import generator_states
    from gossamer.torch import save


def with_middle(middle):
    class Net(nn.Module):
        def __init__(self):
            super().__init__()
            self.first, self.last, self.calls = nn.Linear(4, 4), nn.Linear(4, 3), 0
            self.norm = nn.BatchNorm1d(4)
            nn.init.zeros_(self.last.weight)

        def forward(self, x, use_cache=True):
            assert not use_cache
            self.calls += 1
            return self.last(middle(self, self.norm(self.first(x))))
    return Net()


@unittest.skipUnless("torch" in globals() and torch.__version__ >= "2.9", "PyTorch 2.9 or newer is not installed")
class Saving(Federations):
    def test_module_and_generators_stay_and_pytorch_loads_the_file(self):
        net = with_middle(lambda net, x: nn.functional.dropout(x, 0.5, net.training) + x * net.training).eval()
        x, file = torch.full((1, 4), 1234.5), self.top / "net.pt2"
        net.last.weight.data += 1
        net.first.bias.grad = gradient = torch.ones(4)
        before, generators = copy.deepcopy(net), generator_states()
        with torch.inference_mode():
            save(net, x, path=file)
        self.assertEqual((generator_states(), net.calls, net.norm.training), (generators, 0, False))
        torch.testing.assert_close(net.state_dict(), before.state_dict(), rtol=0, atol=0)
        self.assertTrue(net.first.bias.grad is gradient and gradient.sum() == 4 and net.last.bias.grad is None)
        self.assertEqual(os.listdir(self.top), [file.name])
        self.assertIn("forward() changes Net.calls, but", self.log.text)
        for private in x.numpy().tobytes(), __file__.encode():
            self.assertNotIn(private, file.read_bytes())
        outputs = []
        for module in torch.export.load(file).module(), net.train():
            torch.manual_seed(1)
            outputs.append(module(torch.randn(7, 4), use_cache=False))
        torch.testing.assert_close(*outputs)

    def test_each_difference_is_named_and_the_older_file_stays(self):
        class Reversed(torch.autograd.Function):
            forward = staticmethod(lambda _, x: x.view_as(x))
            backward = staticmethod(lambda _, gradient: -gradient)

        hooked = with_middle(lambda _, x: x)
        hooked.first.weight.register_hook(lambda gradient: gradient.clamp(-99, 99))
        merging = with_middle(lambda _, x: x)
        merging.first.train = lambda mode: mode or merging.first.weight.data.mul_(2)
        (file := self.top / "net.pt2").write_text("older")
        for net, line in [(with_middle(lambda _, x: Reversed.apply(x)), "gradient of norm.bias differs by 200%"),
                          (hooked, "first.weight has a hook"),
                          (merging, "in evaluation on a batch of 3, output 0"),
                          (with_middle(lambda _, x: x if random.random() < 1 else -x), "draws from random"),
                          (with_middle(lambda _, x: x + 0 * np.random.rand()), "draws from random"),
                          (with_middle(lambda net, x: x / net.calls), "in training on a batch of 3, output 0"),
                          (with_middle(lambda _, x: x if x.size(0) > 1 else -x), "on a batch of 1, output 0"),
                          (with_middle(lambda _, x: x.log()), "returns NaN"),
                          (with_middle(lambda _, x: x / len(x)), "torch.export fails"), (nn.LazyLinear(2), "lazy")]:
            with self.subTest(line):
                self.refused(gossamer.UsageError, line, save, net, torch.zeros(2, 4), path=file)
        self.assertEqual((os.listdir(self.top), file.read_text()), ([file.name], "older"))

    def test_wrong_arguments(self):
        net, x = nn.Linear(4, 2), torch.zeros(2, 4)
        for example in [], [x.numpy()], [x, x[:1]], [x[:0]]:
            self.refused(gossamer.UsageError, "the example", save, net, *example, path=self.top / "net.pt2")
        for path in self.top / "missing/net.pt2", self.top:
            self.refused(gossamer.FileError, str(path), save, net, x, path=path)

    @unittest.skipUnless(os.environ.get("GOSSAMER"), "GOSSAMER does not name the program")
    def test_the_program_trains_the_manuals_file_without_a_warning(self):
        page = (pathlib.Path(__file__).parents[2] / "docs/modules.md").read_text()
        script, command = re.findall(r"(?s)```\w+\n(.*?)```", page)[:2]
        exec(script.replace('path="', f'path="{self.top}/'), {})
        process = self.start(os.environ["GOSSAMER"], *command.split()[1:], "--run.rounds=1")
        self.assertNotIn(".pt2", self.end_of(process)[1])


if __name__ == "__main__":
    unittest.main()
