"""`gossamer export` against `gossamer predict`."""

import csv
import importlib.util
import json
import pathlib
import unittest

import numpy as np
import onnx

import onnx_graphs
from exports import TABLE, Exports, read_model, write_model


class Pictures(Exports):
    def test_pruned_filters_give_a_smaller_net(self):
        keys, pixels, labels = self.pictures((1, 28, 28), classes=10)
        model = self.train("run", f"{keys} --model.name lenet --data.standardize true")
        description, tensors = read_model(model)
        tensors["conv1.weight"][[0, 3, 4]] = tensors["conv1.bias"][[0, 3, 4]] = 0
        tensors["fc1.weight"].reshape(120, 16, 16)[:, 1::2] = 0
        # Its bias still counts.
        tensors["conv2.weight"][0], tensors["conv2.bias"][0] = 0, 0.3
        figures = self.check_picture_model(write_model(model, description, tensors), pixels, labels)
        self.assertEqual(figures["parameters"], (44426, 27180))
        self.assertEqual(figures["multiplications"], (281640, 107880))

    def test_ranges_of_the_run_need_no_data(self):
        keys, pixels, _ = self.pictures((1, 8, 8))
        model = self.train("run", f"{keys} --model.name cnn --quantization.method calibrate")
        exported, figures = self.export(model, "--int8")
        self.assertNotIn("test_accuracy", figures)
        description, tensors = read_model(model)
        self.assertAlmostEqual(exported.constants["conv1.scale"] * 255, description["ranges"]["conv1.pool"][1], 5)
        self.assertEqual(abs(exported.constants["conv2.weight"]).max(axis=(1, 2, 3)).tolist(), [64] * 64)
        if onnx_graphs.onnxruntime:
            onnx_graphs.session(exported.path, self.top / "optimized.onnx")
            operators = {node.op_type for node in onnx.load(self.top / "optimized.onnx").graph.node}
            self.assertLessEqual({"QLinearConv", "QGemm"}, operators)
            self.assertFalse({"Conv", "Gemm", "FusedConv", "FusedGemm", "DequantizeLinear"} & operators)
        description["ranges"]["input"] = [-1, 3]
        exported, _ = self.export(write_model(model, description, tensors), "--int8")
        self.assertEqual((exported.constants["input.scale"], exported.constants["input.zero_point"]),
                         (np.float32(4 / 255), 64))
        del description["ranges"]["fc1.relu"]
        self.refused("no valid range for fc1.relu", write_model(model, description, tensors), "--int8", code=4)

    @unittest.skipUnless(onnx_graphs.onnxruntime, "needs onnxruntime; the other tests use NumPy in its place")
    def test_integers_do_not_saturate_in_onnx_runtime(self):
        keys, pixels, _ = self.pictures((1, 28, 28))
        model = self.train("run", f"{keys} --model.name logistic")
        description, tensors = read_model(model)
        tensors["fc.weight"][:] = np.array([[0.003], [0.002], [-0.001]])
        exported, _ = self.export(write_model(model, description, tensors), model.with_name("config.ini"), "--int8")
        white = {"pixels": np.full_like(pixels, 255)}
        np.testing.assert_allclose(exported.run(**white)["probabilities"],
                                   onnx_graphs.run_in_numpy(exported.model, white)["probabilities"], atol=1e-5)


class Tables(Exports):
    def test_raw_columns(self):
        self.table("train.csv", self.classes, has_gaps=True)
        model = self.train("run", f"{TABLE} --data.missing mean --data.standardize true --data.classes well,ill "
                                  "--model.loss binary_cross_entropy")
        columns = self.table("new.csv", self.classes, has_gaps=True, more_wards=["unknown", " north"])
        exported, figures = self.export(model, "--input", "new.csv")
        self.assertEqual(json.loads(exported.metadata["classes"]), ["well", "ill"])
        self.assertEqual(figures["test_loss"][0], figures["test_loss"][1])
        floats = self.assert_same_classes(exported, columns, model, "new.csv")["probabilities"]
        exported, _ = self.export(model, "run/config.ini", "--input", "new.csv", "--int8")
        np.testing.assert_allclose(exported.run(**columns)["probabilities"], floats, atol=0.03)

    def test_large_numbers_go_in_and_out_as_doubles(self):
        columns = {"dose": np.arange(50, dtype="float32") % 3, "time": 1.7e9 + np.arange(50) / 7}
        x, y = np.stack(list(columns.values()), 1), 1e7 + np.arange(50) / 70
        np.savetxt(self.top / "t.csv", np.column_stack([x, y]), "%.17g", ",", header="dose,time,y", comments="")
        np.savez(self.top / "a.npz", x=x, y=y)
        for file, inputs in ("t.csv", columns), ("a.npz", {"features": x}):
            model = self.train(file[0], f"--data.path {file} --data.target number --model.name logistic")
            wanted = [float(row["number"]) for row in self.predicted(model, file)]
            self.assertGreater(np.ptp(wanted), .1)
            found = self.export(model)[0].run(**inputs)["predicted_number"]
            np.testing.assert_allclose(found, wanted, rtol=0, atol=1e-5)

    def write_wards(self, name, wards):
        """Returns the inputs of the export."""
        with open(self.top / name, "w", newline="", encoding="utf-8") as file:
            csv.writer(file).writerows([["ward", "label"], *([ward, i % 2] for i, ward in enumerate(wards))])
        return {"ward": np.array(wards, object)}

    def test_categories_in_any_spelling_of_the_training_file(self):
        wards = ["0000007", "2.50", "1e3", "night     ", "\tday", "a|b,c|d|e|f", "Zu\u0308rich", "\uff21\u00a0wing",
                 "  NA ", "ICU"]
        columns = self.write_wards("train.csv", wards * 6)
        keys = "--data.dataset csv --data.path train.csv --data.missing mean --model.name logistic"
        model = self.train("run", keys)
        exported, _ = self.export(model)
        self.assert_same_classes(exported, columns, model, "train.csv")
        self.assert_same_classes(exported, self.write_wards("new.csv", ["07", "7.0", "ICU ", "A|wing", "other"]), model,
                                 "new.csv")
        keys += " --data.classes 2 --data.columns ward=7|day|night --data.fill 0"
        keys += " --privacy.mechanism gaussian --privacy.placement example"
        keys += " --privacy.clip_norm 1 --privacy.noise_multiplier 1 --privacy.sampling_rate 0.5"
        private = self.train("private", keys)
        self.assertIn("spellings", read_model(model)[0]["input"]["table"])
        self.assertNotIn("spellings", read_model(private)[0]["input"]["table"])

    @unittest.skipUnless(onnx_graphs.onnxruntime and importlib.util.find_spec("pandas"), "needs onnxruntime and pandas")
    def test_the_recipe_of_the_manual_finds_any_heading(self):
        headings = ["Größe (m²)", "ÂGE", "dose, mg=x", " Probabilities", "Ａ|Ｂ", "label"]
        with open(self.top / "new.csv", "w", newline="", encoding="utf-8") as file:
            rows = np.random.default_rng(1).normal(size=(20, 5)).round(2).tolist()
            csv.writer(file).writerows([headings, *([*row, int(row[0] > 0)] for row in rows)])
        model = self.train("run", "--data.dataset csv --data.path new.csv --model.name logistic")
        exported, _ = self.export(model)
        page = (pathlib.Path(__file__).parents[2] / "docs/export.md").read_text()
        names = {"session": onnx_graphs.session(exported.path)}
        recipe = page.split("This feeds a table:\n\n```python")[1].split("```")[0]
        exec(recipe.replace("new.csv", str(self.top / "new.csv")), names)
        self.assert_same_classes(exported, names["inputs"], model, "new.csv")


class Sequences(Exports):
    def test_text(self):
        lines = "abcdefg\n" * 4 + "gabbage\n"
        (self.top / "play.txt").write_text(f"FIRST:\n{lines}\nSECOND:\n{lines}")
        model = self.train("run", "--data.dataset shakespeare --data.path play.txt --data.shakespeare.window 7 "
                                  "--data.partition iid --model.name char_lstm --client.lr 1")
        ranks = np.array(["\nabcdefg".index(letter) for letter in "gabbage\n"])
        for flags in ([], ["--int8"]):
            exported, figures = self.export(model, "run/config.ini", *flags)
            probabilities = exported.run(tokens=ranks[None, :-1])["probabilities"]
            self.assertAlmostEqual(figures["test_loss"][1], -np.log(probabilities[0, range(7), ranks[1:]]).mean(),
                                   delta=2e-5)
            self.assertAlmostEqual(*figures["test_loss"], delta=0.01 if flags else 0)
        self.assertLess(figures["bytes"][1], 0.27 * figures["bytes"][0])


if __name__ == "__main__":
    unittest.main()
