"""`gossamer export` of the other models, inputs and targets."""

import json
import unittest

import numpy as np

from exports import DRAW, TABLE, Exports, read_model, write_model


class Pictures(Exports):
    def test_models(self):
        keys, pixels, labels = self.pictures((3, 29, 31))
        for name in ("dp_cnn --model.dp_cnn.activation tanh --data.standardize true",
                     "easgd_cnn --data.mean 0.2,0.5,0.4 --data.deviation 0.3,0.2,0.4"):
            with self.subTest(name):
                self.check_picture_model(self.train(name.split()[0], f"{keys} --model.name {name}"), pixels, labels)

    def test_sparse_weights_cost_five_bytes(self):
        keys, pixels, _ = self.pictures((1, 28, 28))
        model = self.train("run", f"{keys} --model.name mlp --model.mlp.hidden 100")
        description, tensors = read_model(model)
        weight = tensors["fc1.weight"]
        weight *= 5 * (DRAW(2).random(weight.shape) < 0.08)
        weight[0, :300] = weight[7, 10:] = weight[-1, 300:] = 0
        write_model(model, description, tensors)
        for flags, each in (([], 5), (["--int8", "--calibration", "pictures/x_train.npy"], 2)):
            exported, figures = self.export(model, *flags)
            self.assertLess(figures["bytes"][1], each * np.count_nonzero(weight) + 6000)
            packed = exported.run(pixels=pixels)
            if not flags:
                self.assert_same_classes(exported, {"pixels": pixels}, model, "pictures/x_test.npy")
            exported, figures = self.export(model, *flags, "--dense", "--floats")
            self.assertGreater(figures["bytes"][1], (each - 1) * weight.size)
            np.testing.assert_allclose(exported.run(features=pixels / np.float32(255))["probabilities"],
                                       packed["probabilities"], atol=1e-6)

    def test_cnn(self):
        keys, pixels, labels = self.pictures((1, 28, 28))
        self.check_picture_model(self.train("run", f"{keys} --model.name cnn"), pixels, labels)

    def test_residual_blocks(self):
        keys, pixels, labels = self.pictures((3, 12, 10))
        model = self.train("run", f"{keys} --model.name resnet18 --client.lr 0.001 --run.rounds 10")
        # In so deep a net, a value that rounds the other way changes later ones too.
        figures = self.check_picture_model(model, pixels, labels, loss_within=3e-3)
        self.assertEqual(figures["parameters"], (11170371, 11165571))

        description, tensors = read_model(model)

        def prune(norm, channels):
            tensors[f"{norm}.weight"][channels] = tensors[f"{norm}.bias"][channels] = 0

        # Channels of a sum go only if all its parts are 0: here the first eight of the last layer.
        for norm in ("layer4.0.bn2", "layer4.0.downsample.1", "layer4.1.bn2"):
            prune(norm, range(8))
        prune("layer1.0.bn2", range(20))
        prune("layer2.1.bn1", DRAW(4).permutation(128)[:28])
        smaller = self.check_picture_model(write_model(model, description, tensors), pixels, labels, 3e-3)
        self.assertEqual(figures["parameters"][1] - smaller["parameters"][1],
                         8 * (3 * 512 * 9 + 256 + 3 + 3) + 28 * (2 * 128 * 9 + 1))


class TablesAndArrays(Exports):
    def test_number_and_rows_without_a_prediction(self):
        self.table("train.csv", lambda score: 5 + 2 * score)
        model = self.train("run", f"{TABLE} --data.missing drop --data.standardize true --data.target number "
                                  "--data.standardize_target true")
        columns = self.table("new.csv", lambda score: score, has_gaps=True)
        lines = self.gossamer("predict", "--model", model, "--input", "new.csv").stdout.splitlines()[1:]
        expected = np.array([float(line or "nan") for line in lines])
        self.assertEqual(np.flatnonzero(np.isnan(expected)).tolist(), [3, 5, 7, 9])
        exported, figures = self.export(model, "run/config.ini")
        self.assertIn("test_rmse", figures)
        np.testing.assert_allclose(exported.run(**columns)["predicted_number"], expected, rtol=0, atol=1e-5)
        exported, _ = self.export(model, "--int8", "--calibration", "new.csv")
        np.testing.assert_allclose(exported.run(**columns)["predicted_number"], expected, rtol=0, atol=0.1)

    def test_principal_directions(self):
        self.table("train.csv", self.classes)
        columns = self.table("new.csv", self.classes)
        self.gossamer("pca", *TABLE.split(), "--data.test_path", "new.csv", "--data.standardize", "true",
                      "--dimensions", 4, "--noise", 0, "--out", "few")
        model = self.train("run", "few/data.ini --model.name logistic --data.standardize true")
        exported, _ = self.export(model, "--pca", "few")
        self.assertEqual(json.loads(exported.metadata["classes"]), ["ill", "well"])
        rows = self.predicted(model, "few/x_test.npy", "--probabilities")
        np.testing.assert_allclose(exported.run(**columns)["probabilities"][:, 1], [float(row["p_1"]) for row in rows],
                                   rtol=0, atol=1e-5)
        columns["age"][2] = np.nan
        self.assertEqual(np.flatnonzero(exported.run(**columns)["predicted_class"] == -1).tolist(), [2])

    def test_principal_directions_keep_the_unit_of_a_number(self):
        self.table("train.csv", lambda score: 5 + 2 * score)
        columns = self.table("new.csv", lambda score: 5 + 2 * score)
        self.gossamer("pca", *TABLE.split(), "--data.test_path", "new.csv", "--data.standardize", "true",
                      "--data.target", "number", "--data.standardize_target", "true", "--dimensions", 9, "--noise", 0,
                      "--out", "few")
        model = self.train("run", "few/data.ini --model.name logistic --data.standardize_target true --run.rounds 40")
        expected = np.loadtxt(self.top / "new.csv", delimiter=",", quotechar='"', skiprows=1, usecols=4,
                              encoding="utf-8")
        exported, _ = self.export(model, "--pca", "few")
        np.testing.assert_allclose(exported.run(**columns)["predicted_number"], expected, atol=0.1)

    def test_private_model(self):
        self.table("train.csv", self.classes)
        model = self.train("run", f"{TABLE} --data.standardize true")
        # As a site of a private fleet writes it.
        description, tensors = read_model(model)
        description["input"]["scales"], description["lacks_scale"] = [], True
        description["privacy"] = {"mechanism": "gaussian", "placement": "client", "unit": "client", "epsilon": 2,
                                  "delta": 1e-5, "not_covered": []}
        write_model(model, description, tensors)
        self.refused("has no scale of the features", model)
        self.refused("give --calibration FILE with public examples", model, "run/config.ini", "--int8")
        exported, _ = self.export(model, "run/config.ini")
        self.assertIn("scale", json.loads(exported.metadata["privacy"])["not_covered"])

    def test_refusals(self):
        self.table("train.csv", self.classes)
        model = self.train("run", TABLE)
        self.refused("has no ranges", model, "--int8")
        self.refused("only used with --int8", model, "--calibration", "train.csv")
        self.assertIn("ends with .onnx", self.gossamer("export", model, "--out", model, code=2).stderr)
        description, tensors = read_model(model)
        self.refused("torch.onnx.export()", write_model(model, description | {"torchscript": True}, tensors))
        tensors["fc2.bias"][0] = np.inf
        self.refused("fc2.bias has values that are not finite", write_model(model, description, tensors), code=4)

    def test_several_arrays_and_labels(self):
        draw = DRAW(3)
        inputs = {"scan": draw.integers(0, 256, (30, 1, 2, 5), np.uint8), "count": draw.integers(0, 3, (30, 2)),
                  "is_new": draw.random((30, 3)) < 0.5, "dose": draw.normal(size=(30, 1)).astype(np.float32)}
        np.savez(self.top / "new.npz", **inputs)
        for target, labels in (("multi_label", draw.random((30, 4)) < 0.5), ("number", draw.normal(size=(30, 2, 3)))):
            np.savez(self.top / "all.npz", y_train=labels, **{f"{name}_train": x for name, x in inputs.items()})
            model = self.train(target, f"--data.dataset npy --data.path all.npz --data.inputs {','.join(inputs)} "
                                       f"--data.target {target} --model.name logistic")
            outputs = self.export(model)[0].run(**inputs)
            self.predicted(model, "new.npz", "--out", "out.npy", *(["--probabilities"] if target != "number" else []))
            expected = np.load(self.top / "out.npy")
            name = "predicted_number" if target == "number" else "probabilities"
            np.testing.assert_allclose(outputs[name], expected, rtol=0, atol=1e-5)
            if target == "multi_label":
                np.testing.assert_array_equal(outputs["predicted_class"], expected > 0.5)


if __name__ == "__main__":
    unittest.main()
