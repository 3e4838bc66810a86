#!/usr/bin/python3
"""gossamer init on data as people have it, and the warnings of a plain run."""

import configparser
import contextlib
import csv
import json
import pathlib
import random
import struct
import subprocess
import unittest

import numpy
from PIL import Image

from fleets import LIMIT_S, PROGRAM, Runs


def write_table(name, rows):
    path = pathlib.Path(name)
    path.parent.mkdir(exist_ok=True)
    path.write_text("".join(",".join(map(str, row)) + "\n" for row in rows))


def keys_in(text):
    parser = configparser.ConfigParser(interpolation=None)
    parser.read_string(text)
    return {f"{section}.{key}": value for section in parser.sections() for key, value in parser[section].items()}


class Init(Runs):
    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(self.top))
        self.draw = random.Random(3)

    def gossamer(self, *words, code=0):
        done = subprocess.run([PROGRAM, *words], capture_output=True, text=True, timeout=LIMIT_S)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def init(self, path, *words):
        """Returns the keys that it writes to it.ini."""
        self.said = self.gossamer("init", path, "--out", "it.ini", "--overwrite", *words)
        return keys_in(pathlib.Path("it.ini").read_text())

    def resolved(self, *words):
        """Returns the settings of a run of it.ini."""
        done = subprocess.run([PROGRAM, "simulate", "it.ini", "--dry-run", "-v", *words], capture_output=True,
                              text=True, timeout=LIMIT_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.said = done.stderr
        return keys_in(done.stdout)

    def trained(self, *words):
        self.said = self.gossamer("simulate", "it.ini", "--run.out", "out", "--run.overwrite", "--run.threads", "1",
                                  *words)
        return json.loads(pathlib.Path("out/summary.json").read_text())

    def assert_has(self, keys, wanted):
        self.assertEqual({key: keys.get(key) for key in wanted}, wanted)

    def measurements(self, rows, classes):
        """Rows of a class and three numbers, of which the first tells the class."""
        labels = [self.draw.randrange(len(classes)) for _ in range(rows)]
        return [[classes[c], *(round(self.draw.gauss(mean, 10), 2) for mean in (500 + 60 * c, 70, 3))] for c in labels]


class Tables(Init):
    def test_an_export_with_identifiers_dates_notes_and_gaps(self):
        rows = [["", "PatientId", "Outcome", "Admitted", "Hospital", "Ward", "Uric acid", "Notes", "Age"]]
        for i in range(300):
            ill = self.draw.random() < .4
            rows.append([i, self.draw.randrange(10**6), "ill" if ill else "well", f"2024-0{i % 9 + 1}-1{i % 7}",
                         self.draw.choice(["North", "South", "West"]), self.draw.choice(["b", "a", ""]),
                         round(self.draw.gauss(300 + 150 * ill, 40)), f'"seen by {i}, twice"',
                         self.draw.choice(["NA", self.draw.randrange(20, 90)])])
        write_table("visits.csv", rows)
        self.assert_has(self.init("visits.csv"), {
            "data.label": "outcome", "data.classes": "ill,well", "data.columns": "ward=a|b,uric acid,age",
            "data.client_column": "hospital", "data.clients": "3", "run.metric": "auc", "run.name": "visits",
            "client.class_weights": None})
        for finding in ("patientid (an identifier)", "admitted (dates", "notes (names or free text)"):
            self.assertIn(finding, self.said)
        self.assertRegex(self.said, r"classes +ill \(\d+\), well")
        self.assertGreater(self.trained("--server.evaluate", "server")["final_test_auc"], .95)

    def test_no_header_with_an_identifier_and_the_class_in_front(self):
        write_table("cells.data", [[self.draw.randrange(10**7), *row] for row in self.measurements(90, [1, 2, 3])])
        self.assert_has(self.init("cells.data"), {"data.label": "2", "data.drop": "1", "data.classes": "1,2,3"})
        self.assertGreater(self.trained()["final_test_accuracy"], .9)

    def test_a_large_number_as_target(self):
        sizes = [self.draw.randrange(40, 200) for _ in range(200)]
        write_table("houses.csv", [["SalePrice", "size", "age"]] + [
            [round(3000 * size + self.draw.gauss(0, 20000)), size, self.draw.randrange(90)] for size in sizes])
        self.assert_has(self.init("houses.csv"), {"data.label": "saleprice", "data.target": "number"})
        self.assertGreater(self.trained()["final_test_r2"], .9)

    def test_the_risk_of_a_rare_class_is_not_overstated(self):
        rare = [self.draw.random() < .05 for _ in range(1500)]
        write_table("rare.csv", [[round(self.draw.gauss(1.3 * r, 1), 3), self.draw.random(), int(r)] for r in rare])
        self.assert_has(self.init("rare.csv"), {"client.class_weights": None, "run.metric": "auc"})
        self.assertGreater(self.trained("--server.evaluate", "server")["final_test_auc"], .7)
        lines = self.gossamer("predict", "--model", "out/model.safetensors", "--input", "rare.csv", "--probabilities")
        risks = [float(row["p_1"]) for row in csv.DictReader(lines.splitlines())]
        self.assertAlmostEqual(numpy.mean(risks), numpy.mean(rare), delta=.015)
        configuration = pathlib.Path("it.ini")
        configuration.write_text(configuration.read_text().replace("# class_weights", "class_weights"))
        self.assertGreater(self.trained()["final_test_balanced_accuracy"], .65)

    def test_doubtful_columns_and_classes_get_warnings(self):
        rows = [[*row, row[0].upper()] for row in self.measurements(60, ["x", "y"])]
        rows[7][2] = "haemolysed"
        write_table("t.csv", [["label", "a", "b", "c", "copy"], *rows, ["Total", 1, 2, 3, "TOTAL"]])
        self.init("t.csv", "-q")
        for warning in ("column b is left out for values like 'haemolysed'", "or a total: 'Total'", "--data.drop copy"):
            self.assertIn(warning, self.said)

    def test_errors_of_formulas_are_missing_values(self):
        rows = self.measurements(60, ["x", "y"])
        rows[0][1], rows[7][2], rows[9][2] = "#VALUE!", "#DIV/0!", "#REF!"
        write_table("t.csv", [["label", "a", "b", "c"], *rows])
        self.assert_has(self.init("t.csv"), {"data.columns": "a,b,c"})
        self.assertIn("a (1), b (2)", self.said)
        self.assertIn("3 of 180 values are missing", self.gossamer("simulate", "it.ini", "--dry-run"))

    def test_files_that_were_joined_with_their_headers(self):
        header, rows = ["\ufefflabel", "a", "b", "c"], self.measurements(60, ["x", "y"])
        write_table("t.csv", [header, *rows[:25], header, *rows[25:]])
        self.assert_has(self.init("t.csv"), {"data.columns": "a,b,c", "data.classes": "x,y"})
        self.assertIn("60 rows, 3 features", self.gossamer("simulate", "it.ini", "--dry-run"))

    def test_units_in_headings_and_digits_in_names(self):
        models = ["9-3 Griffin", *(f"Roadster {letter}" for letter in "ABCDEFGHIJKLMNOPQRSTUVWX")]
        rows = [[self.draw.uniform(10, 40), models[i % 25], f"{i % 50} kW", self.draw.uniform(10, 40),
                 self.draw.uniform(1, 9)] for i in range(100)]
        write_table("cars.csv", [["mpg", "model", "power", "town mpg", "value"], *rows])
        self.assert_has(self.init("cars.csv"), {"data.label": "mpg"})
        self.assertIn("model (names or free text)", self.said)
        self.assertIn("power (numbers mixed with text)", self.said)
        self.assert_has(self.init("cars.csv", "--data.drop", "mpg"), {"data.label": "value"})

    def test_a_secure_sum_names_another_metric(self):
        write_table("t.csv", [["label", "a", "b", "c"], *self.measurements(60, ["x", "y"])])
        self.assert_has(self.init("t.csv"), {"run.metric": "auc"})
        secure = ("simulate", "it.ini", "--privacy.secure_aggregation", "bonawitz", "--dry-run")
        self.assertIn("run.metric = accuracy in place of auc", self.gossamer(*secure))
        self.assertIn("use run.metric = balanced_accuracy", self.gossamer(*secure, "--run.metric", "auc", code=2))

    def test_given_keys_win_and_guesses_yield_to_them(self):
        write_table("t.csv", [["kind", "a", "b", "label"]] + self.measurements(80, ["x", "y"]))
        keys = self.init("t.csv", "--data.label", "kind", "--data.drop", "b", "--model.name", "logistic",
                         "--client.optimizer", "adam", "--sync.mode", "async", "--run.rounds", "7")
        self.assert_has(keys, {"data.label": "kind", "data.columns": "a,label", "model.mlp.hidden": None,
                               "client.lr": None, "server.evaluate": "server", "data.standardize": "true"})
        self.assertEqual(self.trained()["rounds"], 7)

    def test_train_and_test_files_are_no_sites(self):
        for name in ("train", "valid", "test"):
            write_table(f"parts/{name}.csv", [["class", "a", "b", "c"]] + self.measurements(40, ["x", "y"]))
        self.assert_has(self.init("parts"), {"data.path": "parts/train.csv", "data.test_path": "parts/test.csv",
                                             "run.name": "parts"})

    def test_an_edited_file_is_kept(self):
        write_table("my rows.csv", self.measurements(50, ["x", "y"]))
        self.assertIn("gossamer simulate my_rows.ini", self.gossamer("init", "my rows.csv"))
        config = pathlib.Path("my_rows.ini")
        config.write_text(edited := config.read_text() + "# mine\n")
        self.assertIn("--overwrite", self.gossamer("init", "my rows.csv", code=2))
        self.assertEqual(config.read_text(), edited)

    def test_an_unreadable_label_is_not_replaced_by_another_column(self):
        for name, form in (("price", '"{},884.92"'), ("rent", "${}"), ("yield", "{} kg"), ("worth", "{}.250.000"),
                           ("price", "USD {}")):
            with self.subTest(form):
                rows = [[self.draw.random(), "ns"[i % 2], form.format(3 * i + 1)] for i in range(60)]
                write_table("t.csv", [["area", "side", name]] + rows)
                self.assertIn(f"column {name} seems to be the label", self.gossamer("init", "t.csv", code=4))
        self.assert_has(self.init("t.csv", "--data.drop", "price"), {"data.label": "side"})

    def test_quoted_numbers_can_be_classes(self):
        rows = [[i % 2 * 3 + self.draw.random(), f"${3 * i}", i % 3, ("'-1'", "'1'")[i % 2]] for i in range(60)]
        write_table("t.csv", [["size", "price", "kind", "result"]] + rows)
        self.assert_has(self.init("t.csv"), {"data.label": "result", "data.columns": "size,kind"})
        self.assertEqual(self.trained()["final_test_accuracy"], 1)

    def test_refusals_name_the_remedy_and_write_nothing(self):
        write_table("one.csv", [["label", "a", "b", "c"]] + self.measurements(30, ["ill"]))
        self.assertIn("--data.classes", self.gossamer("init", "one.csv", code=2))
        self.assertIn("without noise", self.gossamer("init", "one.csv", "--privacy.mechanism", "gaussian", code=2))
        self.assertEqual(list(self.top.glob("*.ini")), [])


class OtherKinds(Init):
    def test_arrays_with_a_number_as_target(self):
        x = numpy.random.default_rng(1).normal(50, 9, (200, 3))
        numpy.savez("arrays.npz", x_train=x, y_train=100 * x[:, 0])
        self.assert_has(self.init("arrays.npz"), {"data.dataset": "npy", "data.target": "number", "data.features": "3"})
        self.assertGreater(self.trained()["final_test_r2"], .9)

    def test_pictures_of_several_sizes(self):
        for name, colour in (("red", (200, 30, 30)), ("blue", (30, 30, 200))):
            pathlib.Path("paints", name).mkdir(parents=True)
            for i in range(20):
                Image.new("RGB", (16 + i % 5, 18), tuple(c + i for c in colour)).save(f"paints/{name}/{i}.png")
        self.assert_has(self.init("paints"), {"data.pictures.size": "20", "data.classes": "blue,red"})
        self.assertIn("pretrained network; docs/images.md", self.said)
        self.assertEqual(self.trained()["final_test_accuracy"], 1)
        self.assert_has(self.init("paints", "--model.file", pathlib.Path(__file__).parent / "exported/2.16/digits.pt2"),
                        {"data.pictures.size": "28", "data.pictures.channels": "1"})
        self.assertNotIn("pretrained", self.said)

    def test_published_layouts(self):
        files = {"cifar/test_batch.bin": bytes(3073)}
        files |= {f"cifar/data_batch_{i}.bin": (bytes([i]) + bytes(3072)) * 4 for i in range(1, 6)}
        for part in ("train", "t10k"):
            files[f"idx/{part}-images-idx3-ubyte"] = struct.pack(">IIII", 2051, 20, 28, 28) + bytes(20 * 784)
            files[f"idx/{part}-labels-idx1-ubyte"] = struct.pack(">II", 2049, 20) + bytes(range(10)) * 2
        users = {name: {"x": [[.1, .2], [.3, .4]], "y": [0, 1]} for name in "ab"}
        for part in ("train", "test"):
            files[f"leaf/{part}/all.json"] = json.dumps(
                {"users": list(users), "num_samples": [2, 2], "user_data": users}).encode()
        for name, content in files.items():
            pathlib.Path(name).parent.mkdir(parents=True, exist_ok=True)
            pathlib.Path(name).write_bytes(content)
        for path, dataset, model in (("cifar", "cifar10", "lenet"), ("idx/train-labels-idx1-ubyte", "mnist", "lenet"),
                                     ("leaf", "leaf", "mlp")):
            self.assert_has(self.init(path), {"data.dataset": dataset, "model.name": model})


class PlainRuns(Init):
    def test_the_commonest_class(self):
        write_table("noise.csv", [[self.draw.gauss(0, 1), int(i % 10 == 0)] for i in range(400)])
        plain = "simulate --data.dataset csv --data.path noise.csv --data.clients 4 --model.name logistic".split()
        said = self.gossamer(*plain, "--run.rounds", "12")
        self.assertRegex(said, "warning: a balanced accuracy of 50% .*commonest class.*client.class_weights")
        self.assertIn("the likely cause is client.lr = 0.1", said)

    def test_a_model_that_learns_noise_by_heart_has_overfitted(self):
        plain = ("simulate --data.dataset csv --data.path t.csv --data.clients 1 --model.name mlp --run.rounds 20 "
                 "--model.mlp.hidden 32 --client.lr 0.3 --run.threads 1 --data.test_fraction 0.5").split()
        for signal in 0, 1:
            write_table("t.csv", [[*(self.draw.gauss(signal * (i % 2), .7) for _ in range(30)), i % 2]
                                  for i in range(120)])
            self.assertEqual("warning: the model has overfitted: since round" in self.gossamer(*plain), not signal)


if __name__ == "__main__":
    unittest.main()
