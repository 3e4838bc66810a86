#!/usr/bin/python3
"""Files of torch.export as model.file."""

import contextlib
import json
import pathlib
import re
import resource
import struct
import subprocess
import unittest
import zipfile

import numpy as np
import torch

from exported_modules import CLASSES, FOLDER, Digits, Grouped, Images, Modes, Noisy, Text, made
from fleets import LIMIT_S, PROGRAM, Runs, address_of, model_in

VERSIONS = "2.9", "2.16"
RATE, EXAMPLES = 0.5, 6
LABELS = torch.arange(EXAMPLES) % CLASSES
STEP = f"--data.path data.npz --data.clients 1 --client.batch_size 0 --client.lr {RATE} --run.rounds 1"
DIGITS = ("--data.clients 2 --cohort.fraction 1 --data.digits.samples_per_client 11 --data.digits.test_samples 20 "
          "--run.rounds 2")
GRAPH, WEIGHTS = "models/model.json", "data/weights/model_weights_config.json"


def file_of(kind, version=VERSIONS[-1]):
    return FOLDER / version / f"{kind.__name__.lower()}.pt2"


def tensors_in(path):
    content = pathlib.Path(path).read_bytes()
    begin = 8 + struct.unpack("<Q", content[:8])[0]
    return {name: torch.tensor(np.frombuffer(content[begin:][slice(*entry["data_offsets"])], np.float32))
            .view(entry["shape"]) for name, entry in json.loads(content[8:begin]).items() if "dtype" in entry}


def loss_of(module, inputs, labels=LABELS):
    output = module(*inputs)
    output = output.get("logits", output.get("out")) if isinstance(output, dict) else output
    logits = output[0] if isinstance(output, tuple) else output
    return torch.nn.functional.cross_entropy(logits, labels)


class Exported(Runs):
    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(self.top))

    def gossamer(self, words, code=0, **more):
        done = subprocess.run([PROGRAM, *words.split()], capture_output=True, text=True, timeout=LIMIT_S, **more)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr

    def train_on(self, file, keys=DIGITS, **more):
        """Returns the warnings, but for that of every plain export."""
        self.said = self.gossamer(
            f"simulate -q --model.file {file} --run.out out --run.overwrite --run.threads 1 {keys}", **more)
        return re.sub(r".*: \n", "", re.sub(r"is an unchecked export[^;\n]*(; )?", "", self.said))

    def refusal(self, file, keys=DIGITS, code=4, **more):
        said = self.train_on(file, keys, code=code, **more)
        self.assertEqual(said.count("\n"), 1, said)
        self.assertIn(str(file), said)
        return said

    def data_for(self, kind, **more):
        """Returns the inputs, and the settings of one step on them."""
        inputs = kind.inputs(np.random.RandomState(2), EXAMPLES, **more)
        np.savez("data.npz", **{f"{name}_{part}": values for name, values in {**inputs, "y": LABELS.numpy()}.items()
                                for part in ("train", "test")})
        return list(map(torch.from_numpy, inputs.values())), f"{STEP} --data.inputs {','.join(inputs)}"

    def rewritten(self, change, kind=Digits):
        """A copy in which change(records) has edited the records, by their names."""
        with zipfile.ZipFile(file_of(kind)) as given:
            records = {name.split("/", 1)[1]: given.read(name) for name in given.namelist()}
        change(records)
        with zipfile.ZipFile("changed.pt2", "w", zipfile.ZIP_DEFLATED, compresslevel=1) as changed:
            for name, content in records.items():
                changed.writestr(f"changed/{name}", content)
        return "changed.pt2"

    def replaced(self, old, new, kind=Digits):
        def change(records):
            self.assertIn(old.encode(), records[GRAPH] + records[WEIGHTS])
            records.update({name: records[name].replace(old.encode(), new.encode()) for name in (GRAPH, WEIGHTS)})

        return self.rewritten(change, kind)

    def edited(self, edit, record=GRAPH):
        def change(records):
            content = json.loads(records[record])
            edit(content)
            records[record] = json.dumps(content)

        return self.rewritten(change)


class Training(Exported):
    def assert_weights(self, module):
        found, state = tensors_in("out/model.safetensors"), module.state_dict()
        self.assertEqual(set(found), {name for name, value in state.items() if value.is_floating_point()}
                         - {"parts.tied.weight"})
        torch.testing.assert_close(found, {name: state[name] for name in found}, rtol=0, atol=1e-5)

    def assert_test_loss(self, module, inputs):
        last = json.loads(pathlib.Path("out/metrics.jsonl").read_text().splitlines()[-1])
        self.assertAlmostEqual(last["test_loss"], loss_of(module.eval(), inputs).item(), delta=1e-5)

    def test_a_step_and_its_evaluation_equal_those_of_pytorch(self):
        for kind in Digits, Images, Text, Modes:
            module, (inputs, keys) = made(kind), self.data_for(kind)
            loss_of(module, inputs).backward()
            torch.optim.SGD(module.parameters(), RATE).step()
            for version in VERSIONS:
                with self.subTest(kind.__name__, version=version):
                    self.assertNotIn(".pt2", self.train_on(file_of(kind, version), keys))
                    self.assertEqual("unchecked export" in self.said, kind is not Modes)
                    self.assert_weights(module)
                    self.assert_test_loss(module, inputs)

    def test_evaluation_draws_nothing_and_changes_no_buffer(self):
        inputs, keys = self.data_for(Noisy)
        models = set()
        for version, seed in zip([*VERSIONS, VERSIONS[0]], (1, 1, 2)):
            said = self.train_on(file_of(Noisy, version), f"{keys} --run.seed {seed}")
            self.assertRegex(said, r"noisy.pt2: updates its buffer \w+ in evaluation too[^;]*\n")
            module = Noisy()
            module.load_state_dict(tensors_in("out/model.safetensors"))
            torch.testing.assert_close(module.assigned, 1 + inputs[0].mean((0, 1)))
            self.assertEqual(module.written.tolist(), [2, 2, 1, 1])
            self.assert_test_loss(module, inputs)
            models.add(round(module.head[2].weight.norm().item(), 3))
        self.assertEqual(len(models), 2)  # one per seed

    def test_dp_sgd_clips_each_example_in_one_pass(self):
        module, (inputs, keys) = made(Text), self.data_for(Text)
        trained = [parameter for parameter in module.parameters() if parameter.requires_grad]
        weights = torch.nn.utils.parameters_to_vector(trained).detach()
        for *example, label in zip(*(tensor.split(1) for tensor in [*inputs, LABELS])):
            gradient = torch.cat([part.flatten() for part in
                                  torch.autograd.grad(loss_of(module, example, label), trained)])
            weights -= RATE / EXAMPLES * gradient * min(1, 0.5 / gradient.norm())
        torch.nn.utils.vector_to_parameters(weights, trained)
        private = {"mechanism": "gaussian", "placement": "example", "clip_norm": 0.5, "noise_multiplier": 0,
                   "sampling_rate": 1, "lot_size": EXAMPLES}
        keys += "".join(f" --privacy.{key} {value}" for key, value in private.items())
        self.assertNotIn(".pt2", self.train_on(file_of(Text), f"{keys} --data.classes 3 --client.local_steps 1"))
        self.assert_weights(module)

    def test_evaluation_mode_gets_a_warning_and_keeps_the_statistics(self):
        flag = '"training", "arg": {"as_bool": '
        file = self.replaced(flag + "true", flag + "false", Images)
        self.assertIn("changed.pt2: was exported in evaluation mode", self.train_on(file))
        self.assertEqual(tensors_in("out/model.safetensors")["body.2.running_var"].tolist(), [1] * 4)

    def test_the_statistics_of_a_frozen_norm_are_frozen(self):
        self.train_on(file_of(Images))
        with zipfile.ZipFile("out/model.pt") as saved:
            roles = json.loads(saved.read("archive/extra/gossamer.json"))["roles"]
        self.assertEqual([roles[f"body.{i}.running_var"] for i in (2, 5)], ["buffer", "frozen"])

    def test_guards_split_tests_and_refuse_training_and_predict_has_no_stochastic_depth(self):
        inputs, keys = self.data_for(Grouped)
        np.save("new.npy", inputs[0][:5].numpy())
        for version in VERSIONS:
            self.assertRegex(self.refusal(file_of(Grouped, version), keys, 2), "excludes a batch of 6.*batch_size = 4")
            self.assertNotIn(".pt2", self.train_on(file_of(Grouped, version), keys.replace("size 0", "size 3")))
            module = Grouped()
            module.load_state_dict(tensors_in("out/model.safetensors"), strict=False)
            self.assert_test_loss(module, inputs)
            self.assertIn("model.pt: is an unchecked export",
                          self.gossamer("predict --model out/model.pt --input new.npy --probabilities --out found.npy"))
            np.testing.assert_allclose(np.load("found.npy"), module(inputs[0][:5])["out"].softmax(1).detach(), 1e-4)

    def test_guards_are_arithmetic_and_never_code(self):
        _, keys = self.data_for(Digits)

        def guarded(guard):
            guard = guard.replace("N", "L['input'].size()[0]").replace("W", "L['input'].size()[3]")
            return self.edited(lambda root: root.update(guards_code=[guard]))

        for guard in ("math.ceil(N / 4) == 2 and math.floor(W / 8) == 3", "-N // 4 == -2 and (-1 + N) % 3 == 2",
                      "torch.sym_max(2, N*N, 3) - 2 - 2**5 == 2 or N < 0", "min(N, W) >= 6"):
            with self.subTest(guard):
                self.assertNotIn(".pt2", self.train_on(guarded(guard), keys))
                self.assertIn("excludes a batch of 6", self.refusal(guarded(f"not ({guard})"), keys, 2))
        for guard in "open('ran', 'w')", "(" * 5000:
            self.assertIn("which Gossamer cannot check", self.train_on(guarded(guard), keys))
        self.assertFalse(pathlib.Path("ran").exists())
        self.assertIn("size()[0] <= 5", self.refusal(self.replaced('"max_val": null', '"max_val": 5'), keys, 2))

    def test_init_takes_the_inputs_from_the_file(self):
        ids, mask = Text.inputs(np.random.RandomState(2), 90).values()
        np.savez("data.npz", mask=mask, input_ids=ids, y=ids[:, 0] % CLASSES)
        self.gossamer("init data.npz --model.file " + self.replaced('"ids"', '"input_ids"', Text))
        self.assertRegex(pathlib.Path("data.ini").read_text(), "(?s)inputs = input_ids,mask.*optimizer = adamw")
        self.gossamer("simulate data.ini --run.rounds 1")

    def test_the_logits_of_a_named_tuple_are_the_prediction(self):
        def name_outputs(root):
            module, leaf = root["graph_module"], {"type": None, "context": None, "children_spec": []}
            module["graph"]["outputs"].insert(0, {"as_tensor": {"name": "relu"}})
            module["treespec_namedtuple_fields"] = {"Pair": {"field_names": ["features", "logits"]}}
            module["module_call_graph"][0]["signature"]["out_spec"] = json.dumps(
                [1, {"type": "collections.namedtuple", "context": "Pair", "children_spec": [leaf, leaf]}])

        self.train_on(file_of(Digits))
        expected = model_in(self.top / "out")
        self.train_on(self.edited(name_outputs))
        self.assertEqual(model_in(self.top / "out"), expected)

    def test_the_results_predict_and_train_on(self):
        inputs, keys = self.data_for(Images)
        self.train_on(file_of(Images), f"{keys} --data.classes 10")
        module = Images()
        module.load_state_dict(tensors_in("out/model.safetensors"), strict=False)
        pathlib.Path("out/model.pt").rename("trained.pt")
        np.save("new.npy", inputs[0][:1].numpy())
        for model in "trained.pt", f"out/model.safetensors --model.file {file_of(Images)}":
            self.gossamer(f"predict --model {model} --input new.npy --probabilities --out found.csv")
            np.testing.assert_allclose(np.loadtxt("found.csv", delimiter=",", skiprows=1)[-10:],
                                       module.eval()(inputs[0][:1])["logits"].softmax(1)[0].detach(), atol=1e-4)
        first = model_in(self.top / "out")
        self.assertNotIn("trained.pt", self.train_on("trained.pt", f"{keys} --model.initial {file_of(Images)}"))
        self.assertEqual(model_in(self.top / "out"), first)

    def test_it_teaches_as_its_torchscript_does(self):
        torch.jit._script.script(made(Digits)).save("teacher.pt")
        models = []
        for teacher in file_of(Digits), "teacher.pt":
            self.train_on(file_of(Images), f"{DIGITS} --distillation.teacher {teacher}")
            models.append(model_in(self.top / "out"))
        self.assertEqual(*models)

    def test_sites_need_the_servers_graph(self):
        self.train_on(file_of(Digits))
        address = address_of(self.free_port())
        server = self.launch(f"server {DIGITS} --model.file {file_of(Digits)} --server.listen {address} "
                             "--run.out fleet")
        client = f"client --server.connect {address} --run.threads 1 --model.file"
        other = self.launch(f"{client} {self.replaced('aten.relu.', 'aten.tanh.')} --client.id 0")
        self.assertIn("give a copy of the server's", self.finish(other, code=2))
        self.finish(server, *(self.launch(f"{client} {file_of(Digits, version)} --client.id {i}")
                              for i, version in enumerate(VERSIONS)))
        self.assertEqual(model_in(self.top / "fleet"), model_in(self.top / "out"))


class Refusals(Exported):
    def test_a_fixed_batch_size(self):
        def fix(root):
            root["graph_module"]["graph"]["tensor_values"]["input"]["sizes"][0] = {"as_int": 2}

        self.assertRegex(self.refusal(self.edited(fix)), "has a fixed batch size.*dynamic_shapes=")

    def test_examples_of_another_length(self):
        self.assertIn("its input ids was exported as [N, 5] integers",
                      self.refusal(file_of(Text), self.data_for(Text, length=7)[1]))

    def test_each_fault_of_a_graph_is_named(self):
        for old, new, reason in [
                ("aten.relu.", "aten.newest.", "needs the operator aten::newest, which libtorch"),
                ("aten.relu.", "aten.addmm.", "needs the operator aten::addmm in a newer form"),
                ("aten.relu.default", "vision.nms.default", "needs the operator torch.ops.vision.nms.default"),
                ("aten.relu.default", "higher_order.cond", "needs the operator torch.ops.higher_order.cond"),
                ('"major": 8', '"major": 9', "has version 9 of the schema"),
                ("TRAINING", "ATEN", "without run_decompositions()"),
                ('"use_pickle": false', '"use_pickle": true', "has pickled its tensor 2.weight"),
                ('"layout": 7', '"layout": 1', "has sparse tensors"),
                ('"2.bias"', '"2.in"', "has a tensor 2.in, whose name"),
                ('"2.bias"', '"2.größe"', "has a tensor 2.größe, whose name"),
                ('"2.bias"', r'"2.a\"\n"', r'has a tensor 2.a"\n, whose name'),
                ('"storage_offset": {"as_int": 0}', '"storage_offset": {"as_int": 1}', "lacks values of its tensor"),
                ('"nodes"', '"knots"', "is damaged: key 'nodes' not found")]:
            with self.subTest(reason):
                self.assertIn(reason, self.refusal(self.replaced(old, new)))

    def test_a_damaged_second_graph(self):
        graph, constant = (f"gossamer/evaluation/{name}" for name in (GRAPH, "data/constants/tensor_0"))
        self.assertIn("is damaged", self.refusal(self.rewritten(lambda records: records.update({graph: b"{}"}), Modes)))
        self.assertIn("lacks values", self.refusal(self.rewritten(lambda records: records.pop(constant), Modes)))

    def test_older_archives(self):
        self.assertIn("PyTorch 2.9 or newer", self.refusal(self.rewritten(lambda records: records.pop(WEIGHTS))))
        with zipfile.ZipFile("old.pt2", "w") as old:
            old.writestr("serialized_exported_program.json", "{}")
        self.assertIn("PyTorch 2.9 or newer", self.refusal("old.pt2"))

    def test_as_the_weights_of_a_built_in_model(self):
        self.assertIn("belongs in model.file", self.gossamer(f"simulate --model.initial {file_of(Digits)}", code=4))

    def test_features_that_need_torchscript(self):
        for keys in f"{DIGITS} --model.loss module", "--pipeline.stages 2":
            self.assertIn("save the module as TorchScript", self.refusal(file_of(Digits), keys, code=2))


class Limits(Exported):
    def assert_refused(self, file, reason):
        def limit():
            resource.setrlimit(resource.RLIMIT_DATA, (1500 * 10**6,) * 2)
            resource.setrlimit(resource.RLIMIT_CPU, (20, 20))

        self.assertIn(reason, self.refusal(file, preexec_fn=limit))

    def test_a_file_that_is_cut_off(self):
        whole = file_of(Digits).read_bytes()
        for length in 0, len(whole) // 2, len(whole) - 1:
            pathlib.Path("cut.pt2").write_bytes(whole[:length])
            self.assert_refused("cut.pt2", "expected a whole ZIP archive")

    def test_json_that_is_too_deep_or_too_large(self):
        for text, reason in ((b"[" * 10**6, "nested too deeply"), (b"[" + b"{}," * 10**7, "JSON values"),
                             (b" " * (129 << 20), "expected at most 134217728")):
            self.assert_refused(self.rewritten(lambda records: records.update({GRAPH: text})), reason)

    def test_too_many_calls(self):
        def with_relus(count):
            def repeat(root):
                nodes = root["graph_module"]["graph"]["nodes"]
                own_result = {**nodes[3]["inputs"][0], "arg": nodes[3]["outputs"][0]}
                nodes[4:4] = [{**nodes[3], "inputs": [own_result], "metadata": {}}] * count

            return self.edited(repeat)

        self.train_on(with_relus(2990))
        self.assert_refused(with_relus(19_000), "limit of 3000 calls in one chain")
        self.assert_refused(with_relus(20_000), "limit of 20000 operator calls")

    def test_a_few_bytes_that_claim_a_huge_tensor(self):
        for size, reason in (10**5, "needs 40.0 GB of memory"), (2**62, "expected smaller tensors"):
            def widen(table):
                table["config"]["2.weight"]["tensor_meta"].update(sizes=[{"as_int": size}] * 2,
                                                                  strides=[{"as_int": 0}] * 2)

            self.assert_refused(self.edited(widen, WEIGHTS), reason)


if __name__ == "__main__":
    unittest.main()
