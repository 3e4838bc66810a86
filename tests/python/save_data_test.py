"""save_data() writes arrays that the CLI reads."""

import importlib.util
import io
import pathlib
import tempfile
import tracemalloc
import unittest

import numpy as np
import torch
from PIL import Image

import gossamer


class SaveData(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.x, self.y = np.arange(24, dtype="float32").reshape(6, 2, 2), np.array([0, 1, 2, 2, 1, 0])

    def saved(self, *data, **options):
        folder = self.top / str(len(list(self.top.iterdir())))
        gossamer.save_data(folder, *data, **options)
        return {file.stem: np.load(file).tolist() for file in folder.iterdir()}

    def test_forms_of_one_data_set(self):
        wanted = {"x_train": self.x.tolist(), "y_train": self.y.tolist()}
        pairs = torch.utils.data.TensorDataset(torch.tensor(self.x), torch.tensor(self.y))
        for data in (pairs, list(pairs), zip(self.x, self.y), {"pixels": self.x, "label": self.y},
                     [{"target": y, "values": x.tolist()} for x, y in zip(self.x, self.y)]):
            self.assertEqual(self.saved(data), wanted)

    def test_forms_of_clients(self):
        pairs = list(zip(self.x, self.y))
        wanted = {"x_train": self.x[:5].tolist(), "y_train": [0, 1, 2, 2, 1], "client_train": list("00111"),
                  "x_test": self.x[5:].tolist(), "y_test": [0], "client_test": ["1"]}
        self.assertEqual(self.saved([pairs[:2], pairs[2:5]], {1: pairs[5:]}), wanted)
        groups = {name: {"pixels": self.x[rows], "label": self.y[rows]}
                  for name, rows in (("0", [0, 1]), ("1", [2, 3, 4]))}
        self.assertEqual(self.saved({"examples": groups}, {"1": pairs[5:]}), wanted)
        rows = [{"x": x, "y": y, "writer": int(i > 1)} for i, (x, y) in enumerate(pairs)]
        self.assertEqual(self.saved({"train": rows[:5], "validation": rows[5:]}, client="writer"), wanted)

    def test_images_and_named_classes(self):
        file = io.BytesIO()
        Image.new("P", (3, 3)).save(file, "PNG")
        rows = [{"image": Image.new("RGB", (4, 5), "red"), "label": "ship", "id": 4},
                {"image": Image.new("L", (2, 2), 7), "label": "cat", "id": 5},
                {"image": {"bytes": file.getvalue(), "path": None}, "label": "dog", "id": 6}]
        with self.assertLogs("gossamer", "WARNING") as log:
            found = self.saved(rows, size=1)
        self.assertIn("not saved: ['id']", log.output[0])
        self.assertEqual(found, {"x_train": [[[[255, 0, 0]]], [[[7, 7, 7]]], [[[0, 0, 0]]]], "y_train": [2, 0, 1],
                                 "classes": ["cat", "dog", "ship"]})

    def test_columns_of_numbers_keep_their_digits(self):
        rows = [{"time": 1_700_000_001, "dose": 1, "y": 1}, {"time": 1_700_000_002, "dose": .5, "y": .5}]
        self.assertEqual(self.saved(rows), {"x_train": [[1_700_000_001, 1], [1_700_000_002, .5]], "y_train": [1, .5]})

    def test_doubts_leave_no_files(self):
        for data, reason in (([{"a": 1, "b": 2}], r"any of \['a', 'b'\]"), ([{"text": "hi", "label": 0}], "tokens"),
                             ([([1], 0), ([1, 2], 0)], "example 1"), ([([1], 0), ([1.5], 0)], "float64"),
                             ([([1], 0), ([1], "a")], "names and numbers"), ([], "no examples"),
                             ("a.h5", "not a path")):
            with self.assertRaisesRegex(gossamer.UsageError, reason):
                gossamer.save_data(self.top / "set", data)
            self.assertEqual(list(self.top.iterdir()), [])
        (self.top / "x_train.npy").touch()
        with self.assertRaisesRegex(gossamer.FileError, "exists already"):
            gossamer.save_data(self.top, [([1], 0)])

    def test_memory_does_not_grow(self):
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        gossamer.save_data(self.top / "set", ((np.zeros(10_000, "uint8"), 0) for _ in range(3000)))
        self.assertLess(tracemalloc.get_traced_memory()[1], 1e6)
        self.assertEqual(np.load(self.top / "set/x_train.npy", mmap_mode="r").shape, (3000, 10_000))

    @unittest.skipUnless(importlib.util.find_spec("datasets") and importlib.util.find_spec("pyarrow"), "no datasets")
    def test_parquet_of_hugging_face(self):
        import datasets
        features = datasets.Features({"image": datasets.Image(), "writer_id": datasets.Value("string"),
                                      "character": datasets.ClassLabel(names=["b", "a"])})
        datasets.Dataset.from_dict({"image": [Image.new("L", (1, 1), k) for k in (3, 4)], "writer_id": ["f1", "f0"],
                                    "character": [1, 0]}, features).to_parquet(self.top / "train.parquet")
        data = datasets.load_dataset("parquet", data_files=str(self.top / "train.parquet"),
                                     cache_dir=self.top / "cache")
        self.assertEqual(self.saved(data, client="writer_id"), {
            "x_train": [[[3]], [[4]]], "y_train": [1, 0], "client_train": ["f1", "f0"], "classes": ["b", "a"]})


if __name__ == "__main__":
    unittest.main()
