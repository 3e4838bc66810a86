#!/usr/bin/python3
"""gossamer server with nothing but a safetensors file in model.initial."""

import json
import random
import struct
import unittest

import numpy as np

from fleets import Runs, address_of, model_in

TYPES = {"float32": "F32", "float16": "F16", "float64": "F64", "int64": "I64"}


def write_tensors(path, tensors):
    header, data = {}, b""
    for name, array in tensors.items():
        header[name] = {"dtype": TYPES[array.dtype.name], "shape": array.shape,
                        "data_offsets": [len(data), len(data) + array.nbytes]}
        data += array.tobytes()
    text = json.dumps(header).encode()
    path.write_bytes(struct.pack("<Q", len(text)) + text + data)


def description_in(path):
    content = path.read_bytes()
    length, = struct.unpack("<Q", content[:8])
    return json.loads(json.loads(content[8:8 + length])["__metadata__"]["gossamer"])


def visits(is_number):
    draw = random.Random(1)
    lines = ["age,ward,label"]
    for i in range(60):
        age = draw.gauss(50, 10)
        label = f"{3000 + 40 * age:.1f}" if is_number else "ill" if age > 50 else "well"
        lines.append(f"{'' if i % 9 == 4 else f'{age:.1f}'},{('east', 'north')[i % 2]},{label}")
    return "\n".join(lines) + "\n"


class TensorServer(Runs):
    def test_bare_tensors_are_planned_and_keys_of_built_in_data_are_refused(self):
        file = self.top / "net.safetensors"
        write_tensors(file, {"steps": np.array(3), "scale": np.ones(2), "weight": np.ones((2, 3), np.float16)})
        plan = self.finish(self.launch(f"server --model.initial {file} --data.clients 2 --cohort.fraction 1 "
                                       "--dry-run -v"))
        self.assertIn("2 of 2 clients, 9 floats a model", plan)
        self.assertIn("scale is F64", plan)

        # The written configuration names a model and a data set, at their defaults.
        config = self.top / "config.ini"
        config.write_text(plan[plan.index("[run]"):])
        self.assertIn("9 floats a model", self.finish(self.launch(f"server {config} --dry-run")))
        refusal = self.finish(self.launch(f"server --model.initial {file} --model.label_smoothing 0.1"), code=2)
        self.assertRegex(refusal, r"^gossamer: model.label_smoothing = 0.1: .*built-in.*\n$")

    def goes_on_from_its_file(self, keys, is_number):
        table, first, second = self.top / "visits.csv", self.new_path(), self.new_path()
        table.write_text(visits(is_number))
        common = "--data.clients 1 --cohort.fraction 1 --run.threads 1 -q"
        self.finish(self.launch(f"simulate {common} --data.path {table} --data.missing mean --data.standardize true "
                                f"--model.name mlp --model.mlp.hidden 3 --run.rounds 20 {keys} --run.out {first}"))
        address = address_of(self.free_port())
        self.finish(self.launch(f"server {common} --model.initial {first}/model.safetensors --run.rounds 1 "
                                f"--server.listen {address} --run.out {second}"),
                    self.launch(f"client --server.connect {address} --data.path {table} --run.out {self.new_path()} "
                                "--run.threads 1 -q"))

        before, after = (description_in(folder / "model.safetensors") for folder in (first, second))
        self.assertNotEqual(model_in(first), model_in(second))
        for field in "keys", "roles", "output":
            self.assertEqual(after[field], before[field])
        for field in "columns", "missing", "fill":
            self.assertEqual(after["input"][field], before["input"][field])
        for field in "mean", "factor":
            np.testing.assert_allclose([scale[field] for scale in after["input"]["scales"]],
                                       [scale[field] for scale in before["input"]["scales"]], rtol=1e-6)
        # The site has scaled its rows as the weights expect.
        losses = [[json.loads(line)["train_loss"] for line in (folder / "metrics.jsonl").read_text().splitlines()]
                  for folder in (first, second)]
        self.assertLess(losses[1][0], losses[0][0])

    def test_a_file_of_a_run_brings_architecture_columns_and_scale(self):
        self.goes_on_from_its_file("", is_number=False)

    def test_it_brings_the_scale_of_a_number(self):
        self.goes_on_from_its_file("--data.target number --data.standardize_target true", is_number=True)

    def test_the_next_file_takes_arrays_of_bytes_too(self):
        pixels, labels = np.arange(128, dtype=np.uint8).reshape(8, 1, 4, 4), np.arange(8) % 2
        np.savez(self.top / "pixels.npz", x_train=pixels, y_train=labels, x_test=pixels, y_test=labels)
        first, second = self.new_path(), self.new_path()
        self.finish(self.launch(f"simulate --data.path {self.top}/pixels.npz --data.clients 1 --model.name logistic "
                                f"--run.rounds 0 --run.threads 1 --run.out {first}"))
        server = self.launch(f"server --model.initial {first}/model.safetensors --run.out {second} "
                             f"--server.listen {address_of(self.free_port())}")
        self.wait_until(lambda: "listening on" in server.said(), server)
        server.process.terminate()
        self.finish(server)
        self.assertEqual(description_in(second / "model.safetensors"), description_in(first / "model.safetensors"))


if __name__ == "__main__":
    unittest.main()
