#!/usr/bin/python3
"""Federated data in the forms in which it is published, and columns that might be misread."""

import json
import pathlib
import shutil
import unittest

import numpy
import torch
from PIL import Image

from fleets import address_of, lacks, model_in
from init_recipes_test import save
from init_test import Init, write_table

SITES = ("east", "north", "west")


def paint(path, label, shade=0):
    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
    Image.new("L", (8, 8), 30 + 90 * label + shade % 30).save(path)


class Published(Init):
    def owners(self, *words):
        """Returns the partition of it.ini."""
        self.said = self.gossamer("partition", "it.ini", "--out", "p.json", *words)
        return json.loads(pathlib.Path("p.json").read_text())

    def assert_sizes(self, train, test):
        split = self.owners()
        self.assertEqual({name: len(own) for name, own in split["train"].items()}, dict(zip(SITES, train)))
        self.assertEqual([len(split["test"][name]) for name in SITES], list(test))

    def model_of(self, path, *words):
        self.keys = self.init(path, "--run.rounds", "2", *words)
        return self.trained()["model_sha256"]


class Arrays(Published):
    def setUp(self):
        super().setUp()
        self.x = numpy.random.default_rng(1).normal(size=(90, 3)).astype("float32")
        self.y = (self.x[:, 0] > 0).astype(int)
        self.site = numpy.repeat([0, 1, 2, 0, 1, 2], [10, 20, 30, 5, 10, 15])
        self.parts = {"train": numpy.arange(90) < 60, "test": numpy.arange(90) >= 60}

    def arrays(self, keep=True, **more):
        return {f"{name}_{part}": values[rows & keep] for part, rows in self.parts.items()
                for name, values in {"x": self.x, "y": self.y, **more}.items()}

    def test_all_ways_to_name_the_owners_give_one_run(self):
        numpy.savez("names.npz", **self.arrays(client=numpy.array(SITES)[self.site]))
        numpy.savez("bytes.npz", **self.arrays(client=numpy.array(SITES, "S")[self.site]))
        pathlib.Path("archives").mkdir()
        for k, site in enumerate(SITES):
            numpy.savez(f"archives/{site}.npz", **self.arrays(self.site == k))
            pathlib.Path(f"folders/{site}").mkdir(parents=True)
            for name, values in self.arrays(self.site == k).items():
                numpy.save(f"folders/{site}/{name}.npy", values)
            for part, rows in self.parts.items():
                rows = rows & (self.site == k)
                pathlib.Path("tables").mkdir(exist_ok=True)
                write_table(f"tables/{site}/{part}.csv",
                            [["a", "b", "c", "label"], *([*x, y] for x, y in zip(self.x[rows], self.y[rows]))])
        wanted = self.model_of("names.npz")
        for path in "bytes.npz", "archives", "folders", "tables":
            with self.subTest(path):
                self.assertEqual(self.model_of(path), wanted)
                self.assert_sizes((10, 20, 30), (5, 10, 15))

    def test_minus_one_is_no_client_except_in_older_runs(self):
        numpy.savez("a.npz", **self.arrays(client=self.site * 6 - 1))
        self.init("a.npz")
        self.assertEqual(self.owners()["train"].keys(), {"5", "11"})
        older = "--data.path a.npz --model.name logistic --run.out old --run.rounds".split()
        self.gossamer("simulate", *older, "1", "--data.reader_version", "2")
        self.gossamer("simulate", *older, "2", "--run.resume")
        self.assertIn("clients = 3", pathlib.Path("old/config.ini").read_text())

    def test_medmnist_and_its_evaluation(self):
        images = (self.y[:, None, None] * 200 + numpy.zeros((90, 28, 28))).astype("uint8")
        parts = {"train": slice(60), "val": slice(60, 65), "test": slice(65, 90)}
        numpy.savez_compressed("m.npz", **{f"{part}_{kind}": values[rows] for part, rows in parts.items()
                                           for kind, values in (("images", images), ("labels", self.y[:, None]))})
        self.init("m.npz", "--model.name", "logistic", "--run.rounds", "5")
        self.assertIn("val_images, val_labels: not used", self.said)
        self.assertEqual(self.trained()["final_test_accuracy"], 1)
        numpy.savez("wrong.npz", x=images, y=1 - self.y)
        for file, wanted in (("m.npz", r"accuracy 1\.0(?s:.*)examples 25"),
                             ("wrong.npz", r"accuracy 0\.0(?s:.*)examples 90")):
            self.assertRegex(self.gossamer("evaluate", "--model", "out/model.safetensors", "--input", file), wanted)

    def test_images_of_floats_are_scaled_as_one(self):
        images = numpy.random.default_rng(1).random((90, 16, 16), "float32")
        for factor, wanted in ((1, {"data.mean": "0.5", "data.standardize": None}),
                               (9, {"data.mean": None, "data.standardize": "shared"})):
            numpy.savez("a.npz", x=factor * images, y=self.y)
            self.assert_has(self.init("a.npz"), wanted)

    def test_tokens_per_site_hold_out_their_own_ends(self):
        pathlib.Path("files").mkdir()
        for k, site in enumerate(SITES):
            pathlib.Path(f"folders/{site}").mkdir(parents=True)
            for path in f"files/{site}.npy", f"folders/{site}/train.npy":
                numpy.save(path, numpy.arange(50 * (k + 1)) % 7)
        for path in "files", "folders":
            self.init(path, "--data.tokens.window", "4", "--run.rounds", "1")
            self.assert_sizes((8, 16, 24), (2, 4, 6))
            self.assertEqual(self.owners()["train"]["north"], list(range(10, 26)))
        self.assertEqual(self.trained("--data.partition_file", "p.json")["model_sha256"],
                         self.trained()["model_sha256"])

    def test_other_formats_name_the_way_through_python(self):
        pathlib.Path("hub/data").mkdir(parents=True)
        for file, place, name in (("hub/data/train-0.parquet", "hub", "Parquet"), ("a.h5", "a.h5", "HDF5"),
                                  ("a.pkl", "a.pkl", "a pickle")):
            pathlib.Path(file).write_bytes(b"\x80\0PAR1")
            for words in ("init", place), ("simulate", "--data.path", place):
                self.assertRegex(self.gossamer(*words, code=4), name + r" is not read.*gossamer\.save_data")


class Pictures(Published):
    def setUp(self):
        super().setUp()
        self.rows = [(site, "train" if i < 6 * (k + 1) else "test", i % 2, i) for k, site in enumerate(SITES)
                     for i in range(8 * (k + 1))]
        self.rows.sort()

    def folders(self, layout):
        for site, part, label, i in self.rows:
            paint(layout.format(site=site, part=part) + f"/{label}/{i:02}.png", label, i)

    def test_folders_and_tables_give_one_run(self):
        self.folders("inside/{site}/{part}")
        self.folders("outside/{part}/{site}")
        wanted = self.model_of("inside")
        self.assert_sizes((6, 12, 18), (2, 4, 6))
        self.assertIn("as in --data.classes 0,...", self.gossamer("init", "outside", code=2))
        self.assertEqual(self.model_of("outside", "--data.classes", "0,1"), wanted)

        for site, _, label, i in self.rows:
            paint(f"isic/scans/{site}_{i}.png", label, i)
        rows = [["image", "odd", "target", "center", "fold", "fold2"],
                *([f"{site}_{i}", label, label, site, part, part + site] for site, part, label, i in self.rows)]
        write_table("isic/train_test_split", rows)
        self.assertEqual(self.model_of("isic/train_test_split"), wanted)
        self.assert_has(self.keys, {"data.label": "target", "data.client_column": "center"})
        split = self.owners()
        for part in "train", "test":
            self.assertEqual(split[part]["north"], [i for i, row in enumerate(self.rows) if row[:2] == ("north", part)])
        self.assertEqual(self.trained("--data.partition_file", "p.json")["model_sha256"], wanted)
        said = self.gossamer("predict", "--model", "out/model.safetensors", "--input", "isic/train_test_split", "-q")
        self.assertEqual([line.split("/")[-1] for line in said.split()[1:]], [row[0] + ".png" for row in rows[1:]])
        self.assertIn("examples 12", self.gossamer("evaluate", "--model", "out/model.safetensors", "--input", "isic"))
        for separator, end, encoding in (";", "\r\n", "utf-8-sig"), ("\t", "\r\n", "utf-16"), (", ", "\r", "utf-8"):
            text = "".join(separator.join(f'"{field}"' for field in row) + end for row in [*rows, [""] * 6])
            pathlib.Path("isic/train_test_split").write_bytes(text.encode(encoding))
            self.assertEqual(self.model_of("isic"), wanted)

        for part in "train", "test":
            write_table(f"isic/mapping/{part}.csv", [
                ["client_id", "sample_path", "label_name", "label_id"],
                *([site, f"scans\\{site}_{i}.png", "ba"[y], y] for site, own, y, i in self.rows if own == part)])
        self.assertEqual(self.model_of("isic/mapping"), wanted)
        self.assert_sizes((6, 12, 18), (2, 4, 6))

    def test_doubts_about_a_table_stop_init(self):
        for i in range(6):
            paint(f"a/{i}.png", i % 2)
        rows = [["file", "grade", "stage"], *([f"{i}.png", i % 2, i % 3] for i in range(6))]
        write_table("t.csv", rows)
        self.assertIn("may be in column grade or stage", self.gossamer("init", "t.csv", code=2))
        write_table("t.csv", [*rows, ["gone.png", 0, 0]])
        self.assertIn("line 8: no such image", self.gossamer("init", "t.csv", "--data.label", "grade", code=4))
        write_table("t.csv", [["file", "grade", "fold"],
                              *([f"{i}.png", i % 2, "train." if i == 4 else "train"] for i in range(6))])
        self.assertIn("line 6: 'train.'; expected train", self.gossamer("init", "t.csv", code=4))
        shutil.copytree("a", "b")
        self.assertIn("put the table into the folder", self.gossamer("init", "t.csv", "--data.label", "grade", code=4))

    def test_sites_without_a_common_class_need_the_classes(self):
        for i in range(20):
            paint(f"set/{SITES[i % 2]}/{i % 2}/{i}.png", i % 2, i)
        self.assertEqual(self.init("set", "--data.classes", "0,1")["data.clients"], "2")

    def test_subfolders_stay_in_the_classes_that_are_named(self):
        for site, _, label, i in self.rows:
            paint(f"set/{site}/{label}/{i}.png", label)
        self.assertEqual(self.init("set")["data.classes"], "0,1")
        for words in ("--data.classes", ",".join(SITES)), ("--data.reader_version", "2"):
            self.assertEqual(self.init("set", *words)["data.classes"], ",".join(SITES))

    @unittest.skipIf(lacks("ZeroMQ"), "built without ZeroMQ")
    def test_real_sites_with_their_folders_equal_the_simulation(self):
        self.folders("set/{site}/{part}")
        wanted, address = self.model_of("set"), address_of(self.free_port())
        self.finish(self.launch(f"server it.ini --server.listen {address} --run.out fleet"),
                    *(self.launch(f"client it.ini --server.connect {address} --client.id {k} --data.path set/{site}")
                      for k, site in enumerate(SITES)))
        self.assertEqual(model_in(pathlib.Path("fleet")), wanted)


class Columns(Published):
    def test_init_names_the_candidates_for_the_label(self):
        write_table("t.csv", [["age", "diagnosis_a", "diagnosis_b", "e"],
                              *([i % 17, i % 2, 1 - i % 2, i % 3] for i in range(60))])
        self.assertIn("diagnosis_a, diagnosis_b, e (the last)", self.gossamer("init", "t.csv", code=2))
        self.assertEqual(self.init("t.csv", "--data.label", "e")["data.label"], "e")

    def test_hundreds_of_classes(self):
        for name in "kind{}", "{}":
            write_table("t.csv", [["a", "label"], *([self.draw.random(), name.format(i % 400)] for i in range(2000))])
            classes = self.init("t.csv")["data.classes"]
            self.assertEqual(classes if name == "{}" else str(len(classes.split(","))), "400")

    def test_large_numbers_keep_their_differences(self):
        seconds, noise = numpy.random.default_rng(1).uniform(0, 20, (2, 300))
        x, y = numpy.stack([noise, 1.7e9 + seconds], 1), 1e7 + seconds / 100
        write_table("t.csv", [["v", "time", "target"], *zip(*x.T, y)])
        numpy.savez("a.npz", x=numpy.asfortranarray(x), y=y)
        for path, column in ("t.csv", "time"), ("a.npz", "2"):
            with self.subTest(path):
                self.assertRegex(self.init(path)["data.offsets"], rf"^{column}=1\.7e\+09,data\.label=1e\+07$")
                self.assertGreater(self.trained()["final_test_r2"], .95)
                said = self.gossamer("predict", "--model", "out/model.safetensors", "--input", path, "-q")
                self.assertLess(numpy.abs(numpy.array(said.split()[1:], float) - y).mean(), .02)
                self.assertIn("r2 0.9", self.gossamer("evaluate", "--model", "out/model.safetensors", "--input", path))
        plain = "simulate --data.path t.csv --data.target number --data.clients 2 --cohort.fraction 1 --run.out plain"
        self.gossamer(*plain.split(), "--run.rounds", "10")
        self.gossamer(*plain.split(), "--run.rounds", "20", "--run.resume")
        self.assertGreater(json.loads(pathlib.Path("plain/summary.json").read_text())["final_test_r2"], .9)
        self.assertIn("when is not a column", self.gossamer(*plain.split(), "--data.offsets", "when=1", code=2))

    def test_a_private_run_drops_the_offsets_of_init(self):
        write_table("t.csv", [["time", "label"], *([1.7e9 + i / 7, i % 2] for i in range(60))])
        self.assertIn("data.offsets", self.init("t.csv"))
        private = ("--privacy.mechanism gaussian --privacy.placement central --privacy.noise_multiplier 1 "
                   "--privacy.clip_norm 1 --data.classes 2 --data.standardize false --data.missing refuse").split()
        self.assertEqual(self.resolved(*private)["data.offsets"], "")
        self.assertEqual(self.resolved(*private, "--data.offsets", "time=1.7e9")["data.offsets"], "time=1.7e9")


def bytes_of(run, tensor):
    content = pathlib.Path(run, "model.safetensors").read_bytes()
    start = 8 + int.from_bytes(content[:8], "little")
    return content[start:][slice(*json.loads(content[8:start])[tensor]["data_offsets"])]


class LastLetter(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.table = torch.nn.Embedding(4, 4)

    def forward(self, x):
        return self.table(x[:, -1])


class Models(Published):
    def test_a_module_that_predicts_once_is_scored_on_the_y_of_leaf(self):
        texts = {site: ["".join(self.draw.choices("abcd", k=6)) for _ in range(80)] for site in SITES}
        pathlib.Path("plays/train").mkdir(parents=True)
        pathlib.Path("plays/train/all.json").write_text(json.dumps(
            {"user_data": {site: {"x": x, "y": [text[-1] for text in x]} for site, x in texts.items()}}))
        save(LastLetter())
        self.init("plays", "--model.file", "net.pt", "--run.rounds", "10")
        self.assertEqual(self.trained()["final_test_accuracy"], 1)
        self.assertIn("accuracy 1.0", self.gossamer("evaluate", "it.ini", "--model", "out/model.pt"))

    def test_a_head_of_another_size_begins_anew(self):
        x = numpy.random.default_rng(1).normal(size=(60, 4)).astype("float32")
        for classes in 3, 5:
            numpy.savez(f"{classes}.npz", x=x, y=numpy.arange(60) % classes)
            layers = torch.nn.Linear(4, 6), torch.nn.ReLU(), torch.nn.Linear(6, classes)
            save(torch.nn.Sequential(*layers), f"{classes}.pt")
        run = "simulate --data.clients 2 --cohort.fraction 1 --run.rounds 1 --run.overwrite"
        for model, body, head in (("--model.name mlp --model.mlp.hidden 6", "fc1", "fc2"),
                                  ("--model.file {}.pt", "0", "2")):
            self.gossamer(*f"{run} {model.format(3)} --data.path 3.npz --run.out first".split())
            again = f"{run} {model.format(5)} --data.path 5.npz --client.lr 1e-20 --run.out second"
            for file in "model.safetensors", "model.pt":
                said = self.gossamer(*f"{again} --model.initial first/{file}".split())
                self.assertIn(f"these begin anew: {head}.weight, {head}.bias\n", said)
                self.assertEqual(bytes_of("first", f"{body}.weight"), bytes_of("second", f"{body}.weight"))
        wider = f"{run} --model.name mlp --data.path 3.npz --model.mlp.hidden"
        self.gossamer(*f"{wider} 6 --run.out first".split())
        self.assertIn("fc1.weight is", self.gossamer(*f"{wider} 7 --model.initial first/model.pt".split(), code=4))


if __name__ == "__main__":
    unittest.main()
