#!/usr/bin/python3
"""Runs with run.device = cuda against those on the CPU.

GOSSAMER_STAND_IN names the libraries of the stand-in (tests/gpu/stand_ins). Without it the GPU is a real one, which
can run all but Sites, Counts, EachStep and Faults.
"""

import json
import os
import pathlib
import struct
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

import numpy as np

import gpu_modules as modules
from exported_modules import FOLDER as EXPORTED
from fleets import LIMIT_S, PROGRAM, Runs, address_of

STAND_IN = os.environ.get("GOSSAMER_STAND_IN", "")
ROOT = pathlib.Path(__file__).resolve().parents[2]
MNIST = pathlib.Path(os.environ.get("GOSSAMER_DATA", ROOT.parent / "shared/data")) / "mnist"
KEYS = {"data.clients": 3, "cohort.fraction": 1, "data.digits.samples_per_client": 20, "data.digits.test_samples": 20,
        "run.rounds": 2, "run.eval_every": 1, "model.name": "mlp", "model.mlp.hidden": "7,7"}
PRIVATE = {"privacy.mechanism": "gaussian", "privacy.placement": "central", "privacy.clip_norm": 1,
           "privacy.noise_multiplier": 1}
ADAM = {"client.optimizer": "adam", "client.lr": 0.001}
RING = {"algorithm.name": "sync_sgd", "topology.name": "ring", "client.local_steps": 2}
FACTORS = {**RING, "algorithm.sync_sgd.factors": "shorter"}
WIDE = {"model.mlp.hidden": "300,101", "client.batch_size": 32, "data.digits.samples_per_client": 64}
BATCH_BYTES = 10 * (4 * 784 + 8)
NEEDS = {"sync_sgd": RING, "adaptive_tau": {"sync.budget_s": 100}, "diloco": {"client.local_steps": 10},
         "codistillation": {"topology.name": "gossip", "algorithm.codistillation.burn_in_rounds": 0}}


def setUpModule():
    print("The GPU is", "a stand-in that computes on the CPU." if STAND_IN else "a real one.", flush=True)


def words_of(keys):
    if isinstance(keys, list):
        return keys
    keys = {**KEYS, **keys}
    if "model.file" in keys:
        del keys["model.name"]
    if keys.get("model.name") != "mlp":
        del keys["model.mlp.hidden"]
    return [word for key, value in keys.items() for word in (f"--{key}", str(value))]


def weights_in(folder):
    content = (folder / "model.safetensors").read_bytes()
    begin = 8 + struct.unpack("<Q", content[:8])[0]
    tensors = [entry["data_offsets"] for entry in json.loads(content[8:begin]).values() if entry.get("dtype") == "F32"]
    return np.concatenate([np.frombuffer(content[begin + first:begin + end], np.float32) for first, end in tensors])


def last_round_in(folder):
    return json.loads((folder / "metrics.jsonl").read_text().splitlines()[-1])


class Run:
    def __init__(self, folder, keys, device, ranks=0, **stand_in):
        self.folder, self.report = folder, folder.with_suffix(".report")
        command = [PROGRAM, "train" if ranks else "simulate", *words_of(keys), "--run.out", folder,
                   "--run.device", device]
        if device != "cpu":
            command = [*on_gpu(STAND_IN_REPORT=self.report, **stand_in), *command]
        if ranks:
            command = ["mpirun", "--allow-run-as-root", "--oversubscribe", "-n", str(ranks), *command]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=LIMIT_S)
        self.code, self.said = done.returncode, done.stdout

    def counts(self, name):
        return counts_in(self.report, name)


def on_gpu(**variables):
    """The words before a command."""
    variables = {"LD_PRELOAD": STAND_IN, "OPENBLAS_NUM_THREADS": 1, "OMP_NUM_THREADS": 1, **variables}
    return ["env", *(f"{name}={value}" for name, value in variables.items())]


def counts_in(report, name):
    """The stand-in's last count in each process."""
    last = {line.split()[0]: line for line in report.read_text().splitlines()}
    return [int(line.split(f"{name}=")[1].split()[0]) for line in last.values()]


class OnGpu(Runs):
    def succeed(self, keys, device="cuda", **more):
        run = Run(self.new_path(), keys, device, **more)
        self.assertEqual(run.code, 0, run.said)
        return run

    def agree(self, *cases, ranks=0):
        """Returns the last run on the GPU."""
        with ThreadPoolExecutor(min(len(os.sched_getaffinity(0)), 8)) as pool:
            pairs = [(pool.submit(Run, self.new_path(), keys, "cpu"),
                      pool.submit(Run, self.new_path(), keys, "cuda", ranks)) for keys in cases]
        for keys, (here, there) in zip(cases, pairs):
            with self.subTest(keys):
                difference = self.compare(here.result(), there.result())
                print(f"{difference:.1e}", *(f"{key}={value}" for key, value in keys.items()), flush=True)
        return pairs[-1][1].result()

    def compare(self, here, there):
        self.assertEqual((here.code, there.code), (0, 0), here.said + there.said)
        self.assertNotIn("out of the run", here.said + there.said)
        weights = weights_in(there.folder)
        differences = np.abs(weights - weights_in(here.folder))
        if STAND_IN:
            self.assertLess(differences.max(), 1e-5)
            self.assertGreater(max(there.counts("fetched")), weights.nbytes)  # more than an evaluation fetches
        else:  # cuBLAS and cuDNN add in their own orders, which flips some ReLUs
            self.assertLess(np.quantile(differences, 0.99), 1e-4)
        losses = [last_round_in(run.folder)["test_loss"] for run in (here, there)]
        self.assertAlmostEqual(*losses, delta=1e-4 if STAND_IN else 1e-2)
        return differences.max()

    def listed(self, setting):
        groups = json.loads(subprocess.check_output([PROGRAM, "list", "--json"]))["registries"]
        return [method["name"] for group in groups if group["chooser"] == setting for method in group["methods"]]

    def teacher(self):
        return {"distillation.teacher": self.succeed({"model.name": "logistic"}, "cpu").folder / "model.safetensors"}

    def file(self, make, way="scripted"):
        return {"model.file": modules.save(make, way, self.top / f"{make.__name__}_{way}.pt")}


class Quick(OnGpu):
    def test_a_traced_lstm_with_adam_and_a_proximal_term(self):
        run = self.agree({**self.file(modules.Lstm, "traced_on_a_gpu"), **ADAM, "algorithm.name": "fedprox"})
        self.assertEqual(run.said.count("weights"), 1, run.said)  # libtorch warns of them in each step

    def test_an_exported_module_with_constants(self):
        self.agree({"model.file": EXPORTED / "2.16/images.pt2"})

    def test_a_ring_sends_the_factors_that_cpus_send(self):
        run = self.agree({**FACTORS, "model.mlp.hidden": "101,101"})
        self.assertLess(last_round_in(run.folder)["bytes_up"], 4 * weights_in(run.folder).nbytes)

    def test_a_ring_of_unequal_peers_with_a_module(self):
        self.agree({**RING, **self.file(modules.cnn), "data.partition": "quantity_skew"})

    def test_a_module_keeps_what_its_passes_change(self):
        self.agree({**self.file(modules.Restless), "model.loss": "module", "client.weight_decay": 0.1,
                    "algorithm.name": "fednova"})


class Methods(OnGpu):
    def test_all_algorithms(self):
        self.agree(*({"algorithm.name": name, **NEEDS.get(name, {})} for name in self.listed("algorithm.name")))

    def test_all_optimizers(self):
        self.agree(*({**ADAM, "client.optimizer": name, "client.weight_decay": 0.1}
                     for name in self.listed("client.optimizer")))

    def test_the_ways_of_a_ring(self):
        momentum = {"client.momentum": 0.9, "client.lr": 0.02}
        self.agree(*({**RING, **keys} for keys in (
            WIDE, {**WIDE, **momentum}, {**WIDE, **ADAM, "algorithm.sync_sgd.factors": "never"},
            {**ADAM, "client.clip_gradients": 0.1, "client.weight_decay": 0.1, "client.decay_all": "false"},
            {"client.micro_batch_size": 4}, {"data.partition": "dirichlet", "client.local_steps": 0},
            {**momentum, "compression.up": "dgc"}, {**WIDE, **momentum, "compression.up": "dgc"},
            {**ADAM, "compression.up": "powersgd"}, self.file(modules.cnn), self.teacher())))


class Models(OnGpu):
    def test_built_in_models(self):
        self.agree(*({"model.name": name, "client.local_steps": 1}
                     for name in ("logistic", "lenet", "cnn", "dp_cnn", "easgd_cnn")))

    def test_modules(self):
        files = [self.file(make, way) for make in (modules.cnn, modules.Lstm, modules.Transformer)
                 for way in ("scripted", "traced")]
        files += [self.file(modules.Packed), self.file(modules.Travelling),
                  {**self.file(modules.Restless), "model.loss": "module"}]
        self.agree(*({**file, "algorithm.name": "fedprox", "client.momentum": 0.5, "client.weight_decay": 0.1}
                     for file in files))

    def test_features(self):
        self.agree(
            self.teacher(),
            {"pruning.method": "magnitude", "pruning.sparsity": 0.5, "run.rounds": 4},
            {"pruning.method": "structured_updates"},
            {"pruning.method": "structured_updates", **ADAM, "client.clip_gradients": 0.1},
            {"client.weight_decay": 0.1, "client.decay_all": "false", "algorithm.name": "scaffold"},
            {"client.lr_schedule": "inverse_sqrt", "client.local_epochs": 3},
            {"client.optimizer_state": "keep", **ADAM},
            {**self.file(modules.cnn), "client.batch_size": 19},  # which leaves one example
            {"algorithm.name": "lbfgs", "client.micro_batch_size": 7},
            {"algorithm.name": "eamsgd", "sync.mode": "async"},
            {"quantization.method": "calibrate"},
            {"model.personal": "fc3", "server.evaluate": "clients"},
            {"client.class_weights": "balanced", "model.label_smoothing": 0.1, **ADAM},
            {"client.batch_size": 0, "data.digits.samples_per_client": 1100, **ADAM},
            {"client.clip_gradients": 0.1, "client.momentum": 0.9, "client.nesterov": "true"},
            {**PRIVATE, "privacy.insecure_seed": 7},
            {**FACTORS, "model.name": "lenet", "client.class_weights": "balanced"},
            {"topology.name": "gossip", "sync.mode": "ssp"})

    def test_a_checkpoint_resumes_in_the_other_place(self):
        for keys in ({**ADAM, "client.optimizer_state": "keep"}, {"algorithm.name": "scaffold"},
                     {"algorithm.name": "eamsgd"}, {**RING, **WIDE, "client.momentum": 0.9, "client.lr": 0.02}):
            whole = self.succeed(keys, "cpu")
            for first, second in ("cuda", "cpu"), ("cpu", "cuda"):
                with self.subTest(keys, first=first):
                    folder = self.succeed({**keys, "run.rounds": 1}, first).folder
                    self.compare(whole, Run(folder, {**keys, "run.resume": "true"}, second))

    def test_a_module_that_needs_the_cpu_is_refused_at_the_start(self):
        run = Run(self.new_path(), {**self.file(modules.OnTheCpu), **PRIVATE}, "cuda")
        self.assertEqual(run.code, 2, run.said)
        self.assertRegex(run.said, "fails there, but not on the CPU: .*no GPUs here")
        self.assertFalse(run.folder.exists())


class Precisions(OnGpu):
    def test_bfloat16_stays_near_float32(self):
        models = [{}, {"model.name": "lenet", "client.class_weights": "balanced"}, self.teacher(),
                  {**FACTORS, "model.name": "lenet"},
                  *(self.file(make) for make in (modules.cnn, modules.Lstm, modules.Transformer)),
                  {"model.file": EXPORTED / "2.16/images.pt2"}, {**self.file(modules.Restless), "model.loss": "module"}]
        for model in models:
            with self.subTest(model):
                keys = {**model, "client.momentum": 0.5}
                start, exact, rounded = (weights_in(self.succeed({**keys, **more}).folder)
                                         for more in ({"client.lr": 1e-9}, {}, {"run.precision": "bfloat16"}))
                self.assertGreater(error := np.linalg.norm(rounded - exact), 0)
                self.assertLess(error, 0.2 * np.linalg.norm(exact - start))

    def test_random_layers_follow_the_seed_alone(self):
        keys = self.file(modules.with_dropout)
        one, again, other = (weights_in(self.succeed({**keys, **more}).folder)
                             for more in ({"run.threads": 1}, {"run.threads": 3}, {"run.seed": 5}))
        np.testing.assert_array_equal(one, again)
        self.assertGreater(np.abs(one - other).max(), 1e-3)


class Accuracy(OnGpu):
    def expect_accuracy_of_cpu(self, words, least, ranks=0):
        here, there = (last_round_in(self.succeed(words, device, ranks=ranks).folder)["test_accuracy"]
                       for device in ("cpu", "cuda"))
        print(f"accuracy {here:.4f} on the CPU, {there:.4f} on the GPU:", *words, flush=True)
        self.assertGreater(here, least)
        self.assertAlmostEqual(there, here, delta=0.01)

    def test_the_ring_of_the_readme(self):
        self.expect_accuracy_of_cpu([ROOT / "experiments/cluster/ring.ini"], 0.95, ranks=4)

    @unittest.skipUnless(MNIST.is_dir(), f"MNIST is not in {MNIST} (GOSSAMER_DATA)")
    def test_fedavg_and_easgd_on_mnist_under_mpirun(self):
        for algorithm in "fedavg", "easgd":
            self.expect_accuracy_of_cpu(
                f"--algorithm.name {algorithm} --data.dataset mnist --data.path {MNIST} --data.clients 3 "
                "--data.partition iid --cohort.fraction 1 --model.name mlp --client.batch_size 32 "
                "--client.local_steps 100 --run.rounds 10 --run.eval_every 10".split(), 0.9, ranks=4)


class Ranks(OnGpu):
    def test_easgd_and_rings_under_mpirun(self):
        for keys in ({"algorithm.name": "easgd"}, {**FACTORS, "model.mlp.hidden": "101,101"}, {**RING, **WIDE}):
            with self.subTest(keys):
                run = self.agree(keys, ranks=3)
                if STAND_IN:
                    self.assertEqual(sorted(run.counts("devices")), [1, 1, 2])  # a bit per GPU

    def test_a_ring_sends_buckets_during_the_backward_pass(self):
        keys = {**RING, "model.mlp.hidden": "1100,1100,1100", "algorithm.sync_sgd.factors": "never",
                "client.momentum": 0.5}
        run = self.agree(keys, ranks=3)
        # Each layer is a bucket, and the first step only watches.
        if STAND_IN:
            self.assertEqual(run.counts("early"), [2 * 3] * 3)
        np.testing.assert_array_equal(weights_in(run.folder), weights_in(self.succeed(keys).folder))


class Sites(OnGpu):
    def site(self, keys, **stand_in):
        """A server without a GPU, and its one client."""
        address = address_of(self.free_port())
        words = " ".join(words_of({**keys, "data.clients": 1, "run.device": "cuda"}))
        server = self.launch(f"server {words} --server.listen {address} --run.out {self.new_path()} --cohort.wait_s 0")
        return server, self.launch(f"client {words} --server.connect {address} --client.id 0", on_gpu(**stand_in))

    def test_a_server_without_a_gpu_evaluates_on_its_cpu(self):
        self.assertIn("evaluates on the CPU", self.finish(*self.site({})))

    def test_a_site_whose_gpu_fails_tells_its_server(self):
        server, client = self.site({"run.rounds": 100}, STAND_IN_BREAK=1000)
        self.assertIn("the GPU has failed", self.finish(client, code=3))
        self.assertIn("its machine has failed", self.finish(server, code=3))

    def test_a_private_site_does_not_show_an_assert_to_its_server(self):
        server, client = self.site({**PRIVATE, "run.rounds": 20}, STAND_IN_BREAK=1000,
                                   STAND_IN_ERROR="device-side assert triggered")
        self.assertNotRegex(self.finish(server), "assert|machine")
        self.assertRegex(self.finish(client, code=3), r"gossamer: the GPU has failed.*assert triggered\n\Z")


class Steps(OnGpu):
    def per_step(self, keys, *names):
        """Returns what a further step of one client adds to these counts."""
        keys = {"data.clients": 1, "run.rounds": 1, **keys}
        few, more = (self.succeed({**keys, "client.local_steps": steps}) for steps in (1, 5))
        steps = 4 * keys["data.clients"] * keys["run.rounds"]
        return [(more.counts(name)[0] - few.counts(name)[0]) / steps for name in names]

    def expect_only_batches(self, *cases):
        for keys in cases:
            with self.subTest(keys):
                self.assertEqual(self.per_step(keys, "sent", "fetched", "blocking"), [BATCH_BYTES, 0, 0])


class EachStep(Steps):
    def test_of_each_algorithm_moves_only_its_batch(self):
        by_parts = {"lbfgs", "conjugate_gradient", "fedsgd", "dc_asgd", "adaptive_tau"}
        needs = {**NEEDS, "codistillation": {**NEEDS["codistillation"], "data.clients": 3, "run.rounds": 2}}
        self.expect_only_batches(*({"algorithm.name": name, **needs.get(name, {})}
                                   for name in self.listed("algorithm.name") if name not in {"sync_sgd", *by_parts}))
        for name in by_parts:  # they fix their number of steps, so their batches get further parts
            with self.subTest(name):
                keys = {"algorithm.name": name, **NEEDS.get(name, {}), "data.clients": 1, "run.rounds": 1}
                whole, parts = (self.succeed({**keys, "client.micro_batch_size": size}) for size in (20, 4))
                for count in "sent", "fetched", "blocking":
                    self.assertEqual(parts.counts(count), whole.counts(count), count)

    def test_of_each_optimizer_moves_only_its_batch(self):
        self.expect_only_batches(*({**ADAM, "client.optimizer": name} for name in self.listed("client.optimizer")))

    def test_with_a_feature_moves_only_its_batch(self):
        self.expect_only_batches(
            self.teacher(), {"pruning.method": "structured_updates"}, {"client.class_weights": "balanced"},
            {"client.micro_batch_size": 4}, {"client.optimizer_state": "keep", **ADAM}, PRIVATE,
            {"model.name": "lenet"}, self.file(modules.Lstm), self.file(modules.Transformer),
            {"model.file": EXPORTED / "2.16/images.pt2"})


class Counts(Steps):
    def test_a_step_moves_only_its_batch(self):
        self.expect_only_batches({**self.file(modules.cnn), **ADAM, "algorithm.name": "fedprox",
                                  "client.clip_gradients": 0.1})

    def test_a_step_of_a_ring_moves_the_gradient_once_each_way(self):
        keys = {**RING, "data.clients": 2, "model.mlp.hidden": "64,64", "algorithm.sync_sgd.factors": "never"}
        gradient_bytes = 4 * (785 * 64 + 65 * 64 + 65 * 10)
        self.assertEqual(self.per_step(keys, "sent", "fetched", "blocking"),
                         [BATCH_BYTES + gradient_bytes, gradient_bytes, 0])

    def test_a_step_with_factors_makes_one_pass(self):
        # Three products forward, two backward, and one for the last layer's weight, which has no factors.
        self.assertEqual(self.per_step({**FACTORS, "data.clients": 2, "model.mlp.hidden": "64,64"}, "strict"), [6])

    def test_all_products_of_a_step_have_its_precision(self):
        for precision, products in {"float32": [0, 0], "tf32": [8, 0], "bfloat16": [0, 8]}.items():
            self.assertEqual(self.per_step({"run.precision": precision}, "tf32", "bfloat16"), products)

    def test_a_traced_convolution_has_the_precision_of_the_run(self):
        self.assertEqual(self.succeed(self.file(modules.cnn, "traced")).counts("tf32"), [0])

    def test_steps_are_strictly_deterministic_if_the_module_can_be(self):
        self.assertEqual(self.per_step({}, "strict"), [8])
        keys = self.file(modules.unrepeatable)
        self.assertEqual(self.per_step(keys, "strict"), [0])
        self.assertEqual(self.agree(keys).said.count("warning: libtorch: adaptive pooling"), 1)

    def test_a_cpu_refuses_another_precision(self):
        run = Run(self.new_path(), {"run.precision": "bfloat16"}, "cpu")
        self.assertEqual(run.code, 2, run.said)
        self.assertIn("run.precision", run.said)


class Faults(OnGpu):
    def test_threads_take_turns_in_little_memory(self):
        keys = {"data.clients": 8, "model.mlp.hidden": "100", "run.rounds": 1, **ADAM}
        one, many = (self.succeed({**keys, "run.threads": threads}) for threads in (1, 64))
        self.assertEqual(many.counts("peak"), one.counts("peak"))

    def test_a_full_gpu_ends_the_run_and_puts_no_client_out(self):
        keys = {"client.batch_size": 600, "data.digits.samples_per_client": 600}
        for privacy in ({}, PRIVATE):
            run = Run(self.new_path(), {**keys, **privacy}, "cuda", STAND_IN_MIB=1)
            self.assertEqual(run.code, 3, run.said)
            self.assertRegex(run.said, r"gossamer: CUDA out of memory.*client.batch_size.*\n\Z")
            self.assertNotIn("out of the run", run.said)

    def test_a_private_run_ends_if_only_its_optimizer_does_not_fit(self):
        keys = {**PRIVATE, "model.mlp.hidden": "100"}  # 0.3 MiB of weights
        self.succeed(keys, STAND_IN_MIB=2)
        run = Run(self.new_path(), {**keys, **ADAM, "client.optimizer": "amsgrad"}, "cuda", STAND_IN_MIB=2)
        self.assertEqual(run.code, 3, run.said)

    def test_a_private_run_ends_with_its_gpu(self):
        run = Run(self.new_path(), {**PRIVATE, "run.rounds": 50, "run.eval_every": 50}, "cuda", STAND_IN_BREAK=2000)
        self.assertEqual(run.code, 3, run.said)
        self.assertRegex(run.said, r"gossamer: the GPU has failed: CUDA error.*\n\Z")
        self.assertIn(last_round_in(run.folder)["round"], range(1, 20))


if __name__ == "__main__":
    unittest.main()
