#!/usr/bin/python3
"""model.initial takes weights in the forms that PyTorch's users have, for a built-in model and for a module."""

import argparse
import json
import struct
import subprocess
import unittest
import zipfile

import numpy as np
import torch
from torch import nn

from fleets import LIMIT_S, PROGRAM, Runs, address_of, model_in

DATA = "--data.dataset npy --data.clients 2 --cohort.fraction 1 --run.threads 1"


class Net(nn.Module):
    def __init__(self):
        super().__init__()
        self.base, self.first, self.second = nn.Linear(4, 4).requires_grad_(False), nn.Linear(4, 4), nn.Linear(4, 4)
        self.second.weight = self.first.weight
        self.norm = nn.BatchNorm1d(4)
        self.register_buffer("mask", torch.tensor([0, 0, 0, -torch.inf]))
        self.register_buffer("shift", torch.ones(4), persistent=False)

    def forward(self, x):
        return self.second(self.norm(self.first(self.base(x) + self.shift) + self.mask.exp()))


def save_safetensors(state, path):
    header, data = {}, b""
    for name, tensor in state.items():
        values = tensor.half().numpy().tobytes()
        header[name] = {"dtype": "F16", "shape": [*tensor.shape], "data_offsets": [len(data), len(data) + len(values)]}
        data += values
    text = json.dumps(header).encode()
    path.write_bytes(struct.pack("<Q", len(text)) + text + data)


def renamed(prefix, state):
    return {prefix + name: tensor for name, tensor in state.items()}


class InitialWeights(Runs):
    def setUp(self):
        super().setUp()
        torch.manual_seed(1)
        x, y = torch.randn(16, 4).numpy(), np.arange(16) % 2
        np.savez(self.top / "data.npz", x_train=x, y_train=y, x_test=x, y_test=y)
        self.data = f"{DATA} --data.path {self.top}/data.npz"

    def simulate(self, keys, code=0):
        """Returns the run's folder, or its refusal."""
        out = self.new_path()
        done = subprocess.run([PROGRAM, *f"simulate -q {self.data} --run.out {out} {keys}".split()], cwd=self.top,
                              capture_output=True, text=True, timeout=LIMIT_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr if code else out

    def module_and_other_weights(self):
        net = Net()
        torch.jit._script.script(net).save(str(self.top / "net.pt"))
        for tensor in net.first.weight, net.first.bias, net.norm.running_mean:
            nn.init.normal_(tensor)
        return net

    def test_an_archive_with_two_records_of_one_name_is_refused(self):
        torch.save(nn.ModuleDict({"fc": nn.Linear(4, 2)}).state_dict(), self.top / "weights.pt")
        self.module_and_other_weights()
        for keys, name in ("--model.name logistic --model.initial", "weights"), ("--model.file", "net"):
            record = f"{name}/data/0"
            with zipfile.ZipFile(self.top / f"{name}.pt", "a") as archive, self.assertWarns(UserWarning):
                archive.writestr(record, bytes(archive.getinfo(record).file_size))
            self.assertIn(f"two different records {record}", self.simulate(f"{keys} {name}.pt", 4))

    def test_a_built_in_model_takes_checkpoints(self):
        net = nn.ModuleDict({"fc": nn.Linear(4, 2)}).bfloat16()
        state = net.state_dict()
        optimizer = torch.optim.Adam(net.parameters())
        optimizer.state[net.fc.bias]["exp_avg"] = torch.zeros(2)
        rest = {"optimizer": optimizer.state_dict(), "loss": torch.tensor(0.5), "best": np.float64(0.9),
                "args": argparse.Namespace(rate=0.1, sites={"a"}), "notes": "x" * 2000, "seed": 1 << 70}
        torch.save({**rest, "ema": {"other": torch.ones(1)}, "model": renamed("module._orig_mod.", state)},
                   self.top / "usual.pt")
        torch.save({**rest, "weights": renamed("net.", state)}, self.top / "only.pt", pickle_protocol=4)
        for file in "usual.pt", "only.pt":
            found = torch.load(self.simulate(f"--model.name logistic --model.initial {file} --run.rounds 0")
                               / "model.pt")
            torch.testing.assert_close(found, {name: tensor.float() for name, tensor in state.items()}, rtol=0, atol=0)
        torch.save({"teacher": state, "student": state}, self.top / "two.pt")
        self.assertIn("under teacher and under student",
                      self.simulate("--model.name logistic --model.initial two.pt", 4))

    def test_a_module_takes_halves_and_keeps_its_frozen_weights(self):
        net = self.module_and_other_weights()
        state = {name: tensor for name, tensor in net.state_dict().items() if name != "first.weight"}
        save_safetensors({name: tensor for name, tensor in state.items() if tensor.is_floating_point()},
                         self.top / "half.safetensors")
        run = self.simulate("--model.file net.pt --model.initial half.safetensors --run.rounds 0")
        found = torch.jit._serialization.load(str(run / "model.pt")).state_dict()
        for name in "first.weight", "second.weight", "first.bias", "norm.running_mean":
            self.assertTrue(torch.equal(found[name], net.state_dict()[name].half().float()), name)
        self.assertTrue(torch.equal(found["base.weight"], net.base.weight))

    def test_a_fleet_starts_as_from_a_module_with_those_weights(self):
        net = self.module_and_other_weights()
        torch.save(net.state_dict(), self.top / "state.pt")
        torch.jit._script.script(net).save(str(self.top / "whole.pt"))
        keys, address = f"{self.data} --run.rounds 2 --model.file {self.top}/net.pt", address_of(self.free_port())
        self.finish(self.launch(f"server {keys} --model.initial {self.top}/state.pt --run.out {self.top}/fleet "
                                f"--server.listen {address}"),
                    *(self.launch(f"client {keys} --client.id {k} --server.connect {address}") for k in range(2)))
        self.assertEqual(model_in(self.top / "fleet"), model_in(self.simulate("--model.file whole.pt --run.rounds 2")))

    def test_changes_that_would_not_reach_the_clients_are_refused(self):
        state = self.module_and_other_weights().state_dict()
        for name, reason in [("base.bias", "base.bias differs from the module's own"),
                             ("mask", "mask differs from the module's own"), ("second.weight", "ties them")]:
            torch.save({**state, name: state[name] + 1}, self.top / "changed.pt")
            self.assertIn(reason, self.simulate("--model.file net.pt --model.initial changed.pt", 4))


if __name__ == "__main__":
    unittest.main()
