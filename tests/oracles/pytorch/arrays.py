"""Arrays as inputs and targets: steps, measures and predictions equal PyTorch's, and misfits are refused in one line.

    /usr/bin/python3 tests/oracles/pytorch/arrays.py build/release/gossamer [unittest's arguments]
"""
import copy
import dataclasses
import importlib
import json
import multiprocessing
import sys
import tempfile
import unittest
from pathlib import Path

import numpy

sys.dont_write_bytecode = True
oracle = importlib.import_module("oracle")

PROGRAM = Path(sys.argv[1]).resolve()
oracle.processes.settle_environment(PROGRAM)
CONNECTION, OTHER_END = multiprocessing.Pipe()
SERVER = multiprocessing.get_context("fork").Process(target=oracle.serve, args=(PROGRAM, OTHER_END), daemon=True)
SERVER.start()
torch = importlib.import_module("torch")  # after the fork
array_cases = importlib.import_module("array_cases")
script, trace = torch.jit._script.script, torch.jit._trace.trace
load = importlib.import_module("torch.jit._serialization").load

RATE, BOUND = 0.1, 1e-5
STEP = f"--cohort.fraction=1 --run.threads=1 --run.rounds=1 --client.batch_size=0 --client.lr={RATE}"
CASES = array_cases.cases()


def arguments_of(case, rows=slice(None)):
    return [case.convert(array[rows]) for array in case.inputs.values()]


def prediction_of(module, case):
    output = module(*arguments_of(case))
    if isinstance(output, dict):
        output = output["logits"]
    return (output[0] if isinstance(output, tuple) else output).detach()


def gradients_of(case, loss=None, rows=slice(None)):
    value = (loss or case.loss)(case.module(*arguments_of(case, rows)), case.target[rows])
    return value, torch.autograd.grad(value, list(case.module.parameters()))


def tearDownModule():
    CONNECTION.send(None)
    SERVER.join()


class Runs(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def call(self, words, code=0):
        CONNECTION.send((words.split(), self.top / "log"))
        found, errors = CONNECTION.recv()
        self.assertEqual(found, code, errors)
        return errors

    def simulate(self, case, keys="", code=0):
        """Returns the run's warnings and errors. Its folder is `self.out`."""
        arrays = {**case.inputs, "y": case.target}
        numpy.savez(self.top / "data.npz", **{f"{name}_{part}": array.numpy() for name, array in arrays.items()
                                              for part in ("train", "test")})
        model = ""
        if case.module is not None:
            module = trace(case.module, arguments_of(case)) if case.traced else script(case.module)
            module.save(str(self.top / "net.pt"))
            model = f"--model.file={self.top}/net.pt"
        self.out = Path(tempfile.mkdtemp(dir=self.top)) / "run"
        given = dict(word.split("=", 1) for word in f"--data.clients=1 {STEP} {model} {case.keys} {keys}".split())
        return self.call(f"simulate -q --data.dataset=npy --data.path={self.top}/data.npz --run.out={self.out} "
                         + " ".join(f"{key}={value}" for key, value in given.items()), code)

    def measures(self):
        return json.loads((self.out / "metrics.jsonl").read_text().splitlines()[-1])

    def assert_step(self, case, gradients):
        """Returns PyTorch's module after the step."""
        stepped = copy.deepcopy(case.module)
        found = load(str(self.out / "model.pt")).state_dict()
        for (name, parameter), gradient in zip(stepped.named_parameters(), gradients, strict=True):
            parameter.data -= RATE * gradient
            self.assertLess((found[name] - parameter).abs().max().item(), BOUND, name)
        return stepped

    def predict(self, more="", out="out.npy"):
        self.call(f"predict --model={self.out}/model.safetensors --input={self.top}/data.npz "
                  f"--out={self.top / out} {more}")
        return torch.from_numpy(numpy.load(self.top / out)) if out.endswith(".npy") else (self.top / out).read_text()


class Steps(Runs):
    def check_numbers(self, case, prediction):
        target = case.target.flatten(1)
        error = prediction.flatten(1) - target
        r2 = 1 - error.pow(2).sum() / (target - target.mean(0)).pow(2).sum()
        rmse = error.pow(2).mean().sqrt()
        for name, value in ("r2", r2), ("accuracy", r2), ("rmse", rmse), ("mae", error.abs().mean()):
            self.assertAlmostEqual(self.measures()[f"test_{name}"], value.item(), delta=10 * BOUND, msg=name)
        self.assertTrue(torch.allclose(self.predict(), prediction.view_as(case.target), atol=BOUND))

    def check_classes(self, case, prediction):
        target = case.target.long()
        is_binary = prediction.numel() == target.numel()
        chosen = (prediction > 0).long().view_as(target) if is_binary else prediction.argmax(case.classes_axis)
        counted = target != case.ignored
        found, true = chosen[counted], target[counted]
        self.assertAlmostEqual(self.measures()["test_accuracy"], (found == true).float().mean().item(), delta=BOUND)
        present = [1] if is_binary else torch.cat([found, true]).unique()
        iou = numpy.mean([((found == c) & (true == c)).sum() / ((found == c) | (true == c)).sum() for c in present])
        self.assertAlmostEqual(self.measures()["test_iou"], iou, delta=BOUND)
        if target.dim() > 1:
            self.assertEqual(self.predict().tolist(), chosen.tolist())
        else:
            self.assertEqual([int(line[0]) for line in self.predict(out="out.csv").splitlines()[1:]], chosen.tolist())

    def test_each_case_trains_measures_and_predicts_as_in_pytorch(self):
        for name, case in CASES.items():
            with self.subTest(name):
                self.assertNotIn("net.pt", self.simulate(case))
                stepped = self.assert_step(case, gradients_of(case)[1])
                loss = getattr(stepped, "loss", case.loss)(stepped(*arguments_of(case)), case.target)
                self.assertAlmostEqual(self.measures()["test_loss"], loss.item(), delta=10 * BOUND)
                check = self.check_numbers if "=number" in case.keys else self.check_classes
                check(case, prediction_of(stepped, case))

    def test_smoothing_and_class_weights_leave_ignored_labels_out(self):
        for name, keys, loss in (
                ("next token", "--model.label_smoothing=0.2",
                 lambda *both: array_cases.per_token(*both, label_smoothing=0.2)),
                ("unknown labels", "--client.class_weights=1,4",
                 lambda *both: array_cases.binary(*both, pos_weight=torch.tensor(4.0)))):
            self.simulate(CASES[name], keys)
            self.assert_step(CASES[name], gradients_of(CASES[name], loss)[1])

    def test_dp_sgd_clips_the_mean_loss_of_each_example(self):
        for name in "next token", "unknown labels", "class per pixel", "three inputs", "own loss":
            for clip in 0.2, 100:
                with self.subTest(name, clip=clip):
                    case = CASES[name]
                    classes = {"next token": 20, "unknown labels": ""}.get(name, 3)
                    self.simulate(case, f"{self.private(clip)} --data.classes={classes}")
                    self.assert_step(case, self.clipped(case, clip))

    def test_a_built_in_model_learns_several_labels_and_numbers(self):
        for name, keys in ("unknown labels", ""), ("unknown labels", self.private(0.2)), ("numbers", ""):
            case = dataclasses.replace(CASES[name], module=None)
            self.simulate(case, "--model.name=logistic --run.rounds=0")
            module = torch.nn.Linear(4, 3)
            module.load_state_dict({key[3:]: value for key, value in torch.load(self.out / "model.pt").items()})
            self.simulate(case, f"--model.name=logistic {keys}")
            case.module = module
            for found, before, gradient in zip(torch.load(self.out / "model.pt").values(), module.parameters(),
                                               self.clipped(case, 0.2) if keys else gradients_of(case)[1], strict=True):
                self.assertLess((found - before + RATE * gradient).abs().max().item(), BOUND)
            self.assertEqual(self.predict().shape, case.target.shape)

    def test_probabilities_and_tables(self):
        for name, header, probabilities in (
                ("multi-label", "p_0,p_1,p_2", torch.sigmoid),
                ("class per pixel", "p_0_0,p_0_1,p_0_2,p_1_0", lambda x: x.softmax(1).movedim(1, 3))):
            case = CASES[name]
            self.simulate(case, "--run.rounds=0")
            expected = probabilities(prediction_of(case.module, case))
            self.assertTrue(torch.allclose(self.predict("--probabilities"), expected, atol=BOUND))
            first, *lines = self.predict("--probabilities", "out.csv").splitlines()
            self.assertTrue(first.startswith(header), first)
            numpy.testing.assert_allclose(numpy.loadtxt(lines, delimiter=","), expected.flatten(1), atol=BOUND)

    @staticmethod
    def private(clip):
        return (f"--privacy.mechanism=gaussian --privacy.placement=example --privacy.clip_norm={clip} "
                "--privacy.noise_multiplier=0 --privacy.sampling_rate=1 --client.local_steps=1")

    @staticmethod
    def clipped(case, clip):
        total = [torch.zeros_like(parameter) for parameter in case.module.parameters()]
        for row in range(array_cases.EXAMPLES):
            loss, gradients = gradients_of(case, rows=slice(row, row + 1))
            if not loss.isnan():  # as it is if all labels are ignored
                factor = min(1, clip / torch.cat([gradient.flatten() for gradient in gradients]).norm().item())
                total = [before + factor * part / array_cases.EXAMPLES for before, part in zip(total, gradients)]
        return total


class Features(Runs):
    def test_the_classes_of_pixels_move_with_their_image(self):
        images = torch.randn(40, 1, 6, 6).sign()
        module = torch.nn.Conv2d(1, 2, 1, bias=False)
        module.weight.data = torch.tensor([-20.0, 20.0]).view(2, 1, 1, 1)
        case = array_cases.Case(module, {"x": images}, (images[:, 0] > 0).long(), "--data.target=classes")
        self.simulate(case, "--client.random_crop=2 --client.random_flip=true")
        self.assertLess(self.measures()["train_loss"], 1e-6)

    def test_flipping_leaves_ignored_labels_alone(self):
        case = CASES["unknown labels"]
        self.simulate(case, "--attack.name=label_flip --attack.clients=1")
        flipped = dataclasses.replace(case, target=torch.where(case.target < 0, case.target, 1 - case.target))
        self.assert_step(case, gradients_of(flipped)[1])

    def test_clients_measure_what_the_server_would(self):
        for name in "class per pixel", "unknown labels":
            self.simulate(CASES[name], "--data.clients=3 --data.shared_fraction=0.5")
            expected = self.measures()
            self.simulate(CASES[name], "--data.clients=3 --data.shared_fraction=0.5 --server.evaluate=clients")
            for measure in "test_accuracy", "test_loss", "test_iou", "test_examples":
                self.assertAlmostEqual(self.measures()[measure], expected[measure], delta=BOUND, msg=measure)

    def test_scaled_numbers_keep_their_unit(self):
        case = CASES["numbers"]
        self.simulate(case, "--data.standardize_target=true --run.rounds=0")
        expected = prediction_of(case.module, case) * case.target.std(unbiased=False) + case.target.mean()
        self.assertTrue(torch.allclose(self.predict(), expected, atol=10 * BOUND))

    def test_a_module_that_takes_two_forms_is_warned_of(self):
        said = self.simulate(CASES["unchanged"], "--model.arrays=auto")
        self.assertIn("model.arrays = converted or unchanged", said)

    def test_init_finds_the_target_and_a_server_without_data_takes_its_keys(self):
        for name, target in (("multi-label", "multi_label"), ("numbers", "number"), ("next token", "classes"),
                             ("three inputs", None)):
            case, config = CASES[name], self.top / f"{target}.ini"
            self.simulate(case, "--run.rounds=0")
            inputs = case.keys if target is None else ""
            self.call(f"init {self.top}/data.npz --model.file={self.top}/net.pt --data.clients=2 {inputs} "
                      f"--out={config}")
            self.assertEqual(f"target = {target}" in config.read_text(), target is not None)
            self.call(f"simulate {config} -q --run.rounds=1 --run.out={config}.run")
            self.call(f"server {config} --data.path=/nonexistent --dry-run")

    def test_misfits_are_refused_in_one_line(self):
        tokens, square = CASES["next token"].inputs["x"], torch.nn.Embedding(20, 5)
        for name, changes, keys, code, expected in (
                ("multi-label", {"keys": ""}, "", 4, "give data.target = multi_label"),
                ("class per pixel", {"keys": ""}, "", 4, "data.target = classes for a class per pixel"),
                ("unknown labels", {}, "--data.ignore_index=-100", 4, "label -1; data.target = multi_label expects"),
                ("multi-label", {}, "--data.partition=dirichlet", 2, "has no single class"),
                ("multi-label", {}, "--model.loss=mse", 2, "means model.loss = binary_cross_entropy"),
                ("multi-label", {"module": torch.nn.Linear(4, 2)}, "", 4, "one logit per label"),
                ("number per pixel", {}, "--client.random_crop=1", 2, "no number to learn"),
                ("class per pixel", {"module": None}, "", 2, "give model.file"),
                ("class per pixel", {}, "--run.metric=auc", 2, "not computed for a label per pixel"),
                ("logit per pixel", {}, "--model.loss=cross_entropy", 4, "give model.loss = binary_cross_entropy"),
                ("next token", {"module": square, "target": tokens % 5}, "--data.classes=5", 4, "second or the last"),
                ("tokens", {}, "--data.standardize=true", 2, "would change the integers"),
                ("tokens", {"inputs": {"x": tokens + 0.5}}, "", 4, "fails on a batch of [2, 5]"),
                ("three inputs", {}, "--data.inputs=ids", 4, "as in data.inputs = ids,padding,age"),
                ("three inputs", {}, "--data.inputs=padding,ids,age", 2, "expected the order of forward()"),
                ("conv1d", {}, "--model.loss=module", 2, "has no method loss(output, target)"),
                ("own loss", {"module": array_cases.Remembering()}, "", 4, "reads the attribute penalty"),
                ("own loss", {"module": array_cases.Drawing(4, 3)}, "", 4, "draws random numbers"),
                ("own loss", {}, "--client.class_weights=balanced", 2, "only the module can weigh")):
            with self.subTest(expected):
                said = self.simulate(dataclasses.replace(CASES[name], **changes), keys, code)
                self.assertIn(expected, said)
                unused_arrays = keys == "--data.inputs=ids"  # a warning names them first
                self.assertEqual(len(said.splitlines()), 1 + unused_arrays, said)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]], warnings="ignore")
