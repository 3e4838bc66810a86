"""Distillation and 8 bits: steps and ranges equal PyTorch's, and misfits are refused in one line.

    /usr/bin/python3 tests/oracles/pytorch/small_models.py build/release/gossamer [unittest's arguments]
"""
import importlib
import json
import sys
import unittest

import numpy

sys.dont_write_bytecode = True
arrays = importlib.import_module("arrays")
torch, tearDownModule = arrays.torch, arrays.tearDownModule
functional = torch.nn.functional

RATE, BOUND, ROWS = arrays.RATE, arrays.BOUND, 24
MLP = "--model.name=mlp --model.mlp.hidden=5"
NOISE = "--privacy.mechanism=gaussian --privacy.placement=client --privacy.noise_multiplier=1 --privacy.clip_norm=1"


def dense(weights, x, name):
    return functional.linear(x, weights[f"{name}.weight"], weights[f"{name}.bias"])


def mlp(weights, x):
    return dense(weights, dense(weights, x, "fc1").relu(), "fc2")


def taught(student, teacher, labels, temperature, weight):
    soft = functional.kl_div((student / temperature).log_softmax(1), (teacher / temperature).softmax(1),
                             reduction="batchmean")
    return weight * temperature ** 2 * soft + (1 - weight) * functional.cross_entropy(student, labels)


class Runs(arrays.Runs):
    def setUp(self):
        super().setUp()
        torch.manual_seed(1)
        self.save_data(torch.randn(ROWS, 4) * 2 + 1, torch.arange(ROWS) % 3)

    def save_data(self, x, y):
        self.x, self.y = x, y
        numpy.savez(self.top / "data.npz", x_train=x.numpy(), y_train=y.numpy(), x_test=x.numpy(), y_test=y.numpy())

    def train(self, name, keys, code=0):
        given = dict(word.split("=", 1) for word in f"--data.clients=1 {arrays.STEP} {keys}".split())
        return self.call(f"simulate -q --data.dataset=npy --data.path={self.top}/data.npz --run.out={self.top / name} "
                         + " ".join(f"{key}={value}" for key, value in given.items()), code)

    def refuses(self, keys, words):
        said = self.train("refused", keys, code=2)
        self.assertIn(words, said)
        self.assertEqual(len(said.splitlines()), 1, said)

    def weights(self, name):
        return {key: value.requires_grad_() for key, value in torch.load(self.top / name / "model.pt").items()}

    def description(self, name):
        content = (self.top / name / "model.safetensors").read_bytes()
        header = json.loads(content[8:8 + int.from_bytes(content[:8], "little")])
        return json.loads(header["__metadata__"]["gossamer"])

    def assert_stepped(self, name, before, gradients):
        for (key, found), start, gradient in zip(self.weights(name).items(), before.values(), gradients, strict=True):
            self.assertLess((found - start + RATE * gradient).abs().max().item(), BOUND, key)


class Distillation(Runs):
    def teach(self, keys=""):
        self.train("teacher", f"--model.name=mlp --model.mlp.hidden=9 --run.rounds=20 {keys}")
        self.train("start", f"{MLP} --run.rounds=0")
        return f"{MLP} --distillation.teacher={self.top}/teacher/model.safetensors"

    def test_the_loss_and_gradient_of_one_example(self):
        self.save_data(torch.zeros(3, 1), torch.arange(3))
        teacher = torch.nn.Linear(1, 3)
        teacher.bias.data = torch.tensor([3.0, 1, 0])
        arrays.script(teacher).save(str(self.top / "teacher.pt"))
        start = {"fc.weight": torch.zeros(3, 1), "fc.bias": torch.tensor([1.0, 2, 0])}
        torch.save(start, self.top / "start.pt")
        self.train("student", f"--model.name=logistic --model.initial={self.top}/start.pt --distillation.weight=1 "
                              f"--distillation.teacher={self.top}/teacher.pt --distillation.temperature=2")
        self.out = self.top / "student"
        self.assertAlmostEqual(self.measures()["train_loss"], 0.915283, delta=BOUND)
        self.assert_stepped("student", start, [0, torch.tensor([-0.642672, 0.550513, 0.092159])])

    def test_teacher_and_student_each_see_their_own_scale(self):
        keys = self.teach("--data.mean=1,0,2,1 --data.deviation=2,3,1,4")
        self.train("student", f"{keys} --data.mean=0.5 --data.deviation=1.5")
        start = self.weights("start")
        teacher = mlp(self.weights("teacher"), (self.x - torch.tensor([1, 0, 2, 1])) / torch.tensor([2, 3, 1, 4]))
        loss = taught(mlp(start, (self.x - 0.5) / 1.5), teacher.detach(), self.y, 4, 0.9)
        self.assert_stepped("student", start, torch.autograd.grad(loss, list(start.values())))

    def test_dp_sgd_clips_the_gradient_of_both_terms(self):
        self.train("student", f"{self.teach()} {arrays.Steps.private(0.2)} --distillation.public=teacher "
                              "--data.classes=3")
        start, teacher = self.weights("start"), mlp(self.weights("teacher"), self.x).detach()
        total = [0] * len(start)
        for x, logits, y in zip(self.x.split(1), teacher.split(1), self.y.split(1)):
            parts = torch.autograd.grad(taught(mlp(start, x), logits, y, 4, 0.9), list(start.values()))
            factor = min(1, 0.2 / torch.cat([part.flatten() for part in parts]).norm().item())
            total = [before + factor * part / ROWS for before, part in zip(total, parts)]
        self.assert_stepped("student", start, total)

    def test_only_a_student_on_public_data_has_the_teachers_guarantee(self):
        keys = self.teach(f"{NOISE} --data.classes=3 --run.rounds=2")
        self.train("public", f"{keys} --distillation.public=data")
        self.train("other", keys)
        self.assertGreater(self.description("teacher")["privacy"]["epsilon"], 0)
        self.assertEqual(self.description("public")["privacy"], self.description("teacher")["privacy"])
        self.assertIsNone(self.description("other")["privacy"])
        self.refuses(f"{keys} {NOISE} --data.classes=3", "distillation.public = teacher")

    def test_a_run_is_not_resumed_with_another_teacher(self):
        keys = self.teach() + " --run.resume=true --run.rounds=2"
        self.train("student", keys + " --run.resume=false --run.rounds=1")
        said = self.train("student", f"{keys} --distillation.teacher={self.top}/start/model.safetensors", code=2)
        self.assertIn("distillation.teacher_checksum", said)
        self.train("student", keys)

    def test_misfits(self):
        keys = self.teach()
        self.refuses(f"{keys} --distillation.teacher={self.top}/teacher/model.pt", "teacher/model.safetensors")
        self.refuses(f"{keys} --model.loss=mse", "model.loss = mse")
        self.refuses(f"{MLP} --distillation.temperature=2", "give distillation.teacher")
        self.save_data(self.x, self.y % 2)
        self.refuses(keys, "4 features and 3 classes")
        arrays.script(torch.nn.Linear(4, 3)).save(str(self.top / "wide.pt"))
        self.refuses(f"{MLP} --distillation.teacher={self.top}/wide.pt", "has 3 outputs")


def rounded_weight(weight):
    scale = weight.detach().flatten(1).abs().amax(1) / 64
    return torch.fake_quantize_per_channel_affine(weight, scale, torch.zeros(len(scale), dtype=torch.int32), 0, -64, 64)


def rounded(x, low, high):
    scale = (high - low) / 255
    return torch.fake_quantize_per_tensor_affine(x, scale, round(-low / scale), 0, 255)


class EightBits(Runs):
    def test_ranges_are_the_extremes_over_all_clients(self):
        for name, keys in ("scaffold", "--algorithm.name=scaffold"), ("tree", "--topology.name=tree"):
            self.train(name, f"{MLP} --data.clients=4 --run.rounds=3 --quantization.method=calibrate {keys}")
            weights, ranges = self.weights(name), self.description(name)["ranges"]
            hidden = dense(weights, self.x, "fc1")
            for value, x in ("input", self.x), ("fc1", hidden), ("fc1.relu", hidden.relu()):
                numpy.testing.assert_allclose(ranges[value], [x.min().item(), x.max().item()], atol=BOUND)

    def test_calibration_leaves_the_weights_alone(self):
        for method in "none", "calibrate":
            self.train(method, f"{MLP} --data.clients=4 --run.rounds=3 --quantization.method={method}")
        self.assertEqual(self.description("none")["weights_sha256"], self.description("calibrate")["weights_sha256"])
        self.assertNotIn("ranges", self.description("none"))

    def test_an_aware_step_rounds_weights_and_inputs_and_has_no_gradient_outside_a_range(self):
        keys = f"{MLP} --quantization.method=aware --quantization.warmup_rounds=1 --quantization.examples=3"
        self.train("warm", keys)
        self.train("aware", f"{keys} --run.rounds=2")
        x, start, ranges = self.x, self.weights("warm"), self.description("warm")["ranges"]
        self.assertEqual(self.description("aware")["ranges"], ranges)
        self.assertGreater(dense(start, x, "fc1").max(), ranges["fc1.relu"][1] * 1.01)
        for layer, value in ("fc1", "input"), ("fc2", "fc1.relu"):
            x = rounded(x if layer == "fc1" else x.relu(), *ranges[value])
            x = functional.linear(x, rounded_weight(start[f"{layer}.weight"]), start[f"{layer}.bias"])
        loss = functional.cross_entropy(x, self.y)
        self.assert_stepped("aware", start, torch.autograd.grad(loss, list(start.values())))

    def test_a_warm_up_beyond_the_run_gets_a_warning(self):
        said = self.train("short", f"{MLP} --quantization.method=aware --quantization.warmup_rounds=2")
        self.assertIn("run.rounds = 1 ends before the ranges", said)

    def test_ranges_never_leave_a_private_client(self):
        keys = f"{MLP} --data.clients=4 --data.classes=3 --quantization.method=calibrate"
        for more in NOISE, "--privacy.secure_aggregation=bonawitz":
            self.refuses(f"{keys} {more}", "public data")


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]], warnings="ignore")
