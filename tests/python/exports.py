"""The parts that the tests of `gossamer export` share."""

import csv
import json
import os
import pathlib
import subprocess
import tempfile
import unittest

import numpy as np

from onnx_graphs import Exported

DRAW = np.random.default_rng
WARDS = ["north", "Smith, J", "Zürich", "east wing"]
TABLE = "--data.dataset csv --data.path train.csv --data.categorical stage --model.mlp.hidden 8"


def read_model(path):
    content = path.read_bytes()
    start = 8 + int.from_bytes(content[:8], "little")
    header = json.loads(content[8:start])
    description = json.loads(header.pop("__metadata__")["gossamer"])
    values = np.frombuffer(content, np.uint8, offset=start).copy()
    return description, {name: values[slice(*entry["data_offsets"])].view(np.float32).reshape(entry["shape"])
                         for name, entry in header.items()}


def write_model(path, description, tensors):
    header, end = {"__metadata__": {"gossamer": json.dumps(description | {"weights_sha256": ""})}}, 0
    for name, tensor in tensors.items():
        header[name] = {"dtype": "F32", "shape": tensor.shape, "data_offsets": [end, end + tensor.nbytes]}
        end += tensor.nbytes
    text = json.dumps(header).encode()
    path.write_bytes(len(text).to_bytes(8, "little") + text + b"".join(one.tobytes() for one in tensors.values()))
    return path


class Exports(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.top = pathlib.Path(folder.name)

    def gossamer(self, *words, code=0):
        done = subprocess.run([os.environ["GOSSAMER"], *map(str, words)], cwd=self.top, capture_output=True,
                              text=True, errors="replace", timeout=600, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def train(self, name, keys):
        self.gossamer("simulate", "--run.out", name, "--data.clients", 1, "--run.rounds", 1, "--cohort.fraction", 1,
                      *keys.split())
        return self.top / name / "model.safetensors"

    def export(self, model, *words):
        """Returns the file, and the figures before and after by their names."""
        table = self.gossamer("export", model, *words, "--out", "net.onnx").stdout.split("\n\n")[0]
        rows = [line.split() for line in table.splitlines()[1:]]
        figures = {name: (float(before), float(after)) for name, before, after in rows}
        self.assertEqual(figures["bytes"], (model.stat().st_size, (self.top / "net.onnx").stat().st_size))
        return Exported(self.top / "net.onnx"), figures

    def refused(self, text, *words, code=2):
        lines = self.gossamer("export", *words, "--out", "refused.onnx", "-q", code=code).stderr.splitlines()
        self.assertEqual(len(lines), 1, lines)
        self.assertIn(text, lines[0])
        self.assertFalse((self.top / "refused.onnx").exists())

    def predicted(self, model, examples, *words):
        return list(csv.DictReader(self.gossamer("predict", "--model", model, "--input", examples, *words)
                                   .stdout.splitlines()))

    def assert_same_classes(self, exported, inputs, model, examples):
        rows, outputs = self.predicted(model, examples, "--probabilities"), exported.run(**inputs)
        names = json.loads(exported.metadata["classes"])
        expected = np.array([[float(row[f"p_{name}"] or "nan") for name in names] for row in rows])
        self.assertGreater(np.nanstd(expected, axis=0).max(), 1e-4)
        np.testing.assert_allclose(outputs["probabilities"], expected, rtol=0, atol=1e-5)
        self.assertEqual([[*names, ""][k] for k in outputs["predicted_class"]], [row["class"] for row in rows])
        return outputs

    def pictures(self, shape, classes=3):
        """Writes noisy copies of a pattern per class. Returns the keys, and the test examples with their labels."""
        draw, folder = DRAW(1), self.top / "pictures"
        folder.mkdir()
        patterns = draw.integers(0, 2, (classes, shape[0], shape[1] // 4 + 1, shape[2] // 4 + 1)) * 160
        patterns = patterns.repeat(4, 2).repeat(4, 3)[..., :shape[1], :shape[2]]
        for part, count in (("train", 40), ("test", 20)):
            labels = np.arange(count) % classes
            pixels = (patterns[labels] + draw.integers(0, 96, (count, *shape))).astype(np.uint8)
            np.save(folder / f"x_{part}.npy", pixels)
            np.save(folder / f"y_{part}.npy", labels)
        return "--data.dataset npy --data.path pictures --client.batch_size 10", pixels, labels

    def check_picture_model(self, model, pixels, labels, loss_within=3e-4):
        """Returns the figures of the export with floats."""
        configuration = model.with_name("config.ini")
        exported, figures = self.export(model, configuration)
        floats = self.assert_same_classes(exported, {"pixels": pixels}, model, "pictures/x_test.npy")
        self.assertEqual(figures["test_accuracy"], (round(np.mean(floats["predicted_class"] == labels), 4),) * 2)
        exported, small = self.export(model, configuration, "--int8")
        integers = exported.run(pixels=pixels)["probabilities"]
        self.assertTrue(1e-6 < abs(integers - floats["probabilities"]).max() < 0.03)
        loss = -np.log(integers[range(len(labels)), labels]).mean()
        self.assertAlmostEqual(small["test_loss"][1], loss, delta=loss_within)
        # The scale of each pixel stays in floats.
        self.assertLess(small["bytes"][1], 0.26 * figures["bytes"][1] + 8 * pixels[0].size + 8000)
        return figures

    def table(self, name, target, has_gaps=False, more_wards=()):
        """Returns the columns as the export takes them."""
        draw, count = DRAW(len(name)), 60
        age, dose = draw.normal(50, 10, count).round(), draw.normal(0.01, 0.002, count).round(5)
        ward, stage = draw.choice([*WARDS, *more_wards], count).astype(object), draw.choice([1.0, 2.5, 30.0], count)
        score = (age - 50) / 10 + (ward == WARDS[1]) + (stage == 1)
        if has_gaps:
            age[3], stage[5], ward[7], ward[9] = np.nan, np.nan, "", "NA"
        with open(self.top / name, "w", newline="", encoding="utf-8") as file:
            csv.writer(file).writerows([["Age", "Probabilities", "ward", "stage", "label"],
                                        *zip(age, dose, ward, stage, target(score))])
        return {"age": age.astype(np.float32), "probabilities_": dose.astype(np.float32), "ward": ward,
                "stage": stage.astype(np.float32)}

    @staticmethod
    def classes(score):
        return np.where(score > 0.5, "ill", "well")
