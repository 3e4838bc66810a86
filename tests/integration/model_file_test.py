#!/usr/bin/python3
"""A model file stands alone: predict, evaluate, the manual's Python, and the files of the sites."""

import csv
import importlib.util
import io
import json
import pathlib
import random
import re
import shutil
import struct
import subprocess
import unittest

import numpy as np

from fleets import LIMIT_S, PROGRAM, Runs, Started, address_of, model_in

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs" / "model_file.md"
LOADING, PREDICTING = re.findall(r"```python\n(.*?)```", PAGE.read_text(), re.S)
MANUAL = {}
exec(PREDICTING, MANUAL)
TABLE = "--data.dataset csv --cohort.fraction 1 --run.threads 1 --model.name mlp --model.mlp.hidden 6"
NEW = "Dose,ward,note,age\n1.5,east,x,61\n,north,y,35\n0.2,,z,\n"
FLEET = "--server.client_timeout_s 200 --client.server_timeout_s 200"


def parts_of(path):
    content = pathlib.Path(path).read_bytes()
    length, = struct.unpack("<Q", content[:8])
    return json.loads(content[8:8 + length]), content[8 + length:]


def load(path):
    """Returns description and weights, by the manual's code if its package is installed."""
    if importlib.util.find_spec("safetensors"):
        exec(LOADING, MANUAL)
        return MANUAL["load"](str(path))
    header, data = parts_of(path)
    description = json.loads(header.pop("__metadata__")["gossamer"])
    return description, {name: np.frombuffer(data[slice(*entry["data_offsets"])], "<f4").reshape(entry["shape"])
                         for name, entry in header.items()}


def patients(seed, rows=90, age=50, turned=False, number=False):
    draw = random.Random(seed)
    lines = ["age,ward,dose,label"]
    for i in range(rows):
        years, dose = draw.gauss(age, 10), draw.random() * 2
        label = f"{3000 + 40 * years:.1f}" if number else "ill" if (years > age) != turned else "well"
        lines.append(f"{years:.1f},{('east', 'north')[i % 2]},{'' if i % 9 == 4 else f'{dose:.2f}'},{label}")
    return "\n".join(lines) + "\n"


class ModelFiles(Runs):
    def write(self, name, text):
        (self.top / name).parent.mkdir(exist_ok=True)
        (self.top / name).write_text(text)
        return self.top / name

    def say(self, words, code=0, launcher=()):
        done = subprocess.run([*launcher, PROGRAM, *words.split()], cwd=self.top, capture_output=True, text=True,
                              errors="replace", timeout=LIMIT_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def begin(self, words):
        started = Started(["env", "-C", str(self.top), PROGRAM, *f"{words} {FLEET}".split()], self.new_path())
        self.addCleanup(started.kill)
        return started

    def fleet(self, keys, server, sites):
        address = address_of(self.free_port())
        return self.finish(self.begin(f"server {keys} {server} --server.listen {address}"),
                           *(self.begin(f"client {keys} {site} --server.connect {address}") for site in sites))

    def rows(self, words):
        return list(csv.DictReader(io.StringIO(self.say(words).stdout)))

    def expect_python_agrees(self, file):
        description, weights = load(self.top / file)
        expected = MANUAL["predict"](description, weights, self.write("new.csv", NEW))
        if description["output"]["classes"] == 1:
            found = [float(row["number"]) for row in self.rows(f"predict --model {file} --input new.csv")]
            np.testing.assert_allclose(found, expected, rtol=1e-5)
            return found
        rows = self.rows(f"predict --model {file} --input new.csv --probabilities")
        names = description["output"]["names"]
        self.assertEqual([row["class"] for row in rows], [names[i] for i in expected.argmax(axis=1)])
        np.testing.assert_allclose([float(row["probability"]) for row in rows], expected.max(axis=1), atol=1e-5)
        np.testing.assert_allclose([[float(row[f"p_{name}"]) for name in names] for row in rows], expected, atol=1e-5)
        return rows

    def expect_same_weights(self, one, other, prefix=""):
        first, second = load(self.top / one)[1], load(self.top / other)[1]
        for name in first:
            if name.startswith(prefix):
                np.testing.assert_array_equal(first[name], second[name], name)


class Quick(ModelFiles):
    def test_the_file_needs_nothing_else(self):
        self.write("rows.csv", patients(1))
        self.say(f"simulate {TABLE} --data.path rows.csv --data.clients 2 --data.standardize true --data.missing mean "
                 "--data.mean 0.5 --data.deviation 2 --run.rounds 8 --run.out run")
        summary = json.loads((self.top / "run/summary.json").read_text())
        measures = dict(line.split() for line in
                        self.say("evaluate run/config.ini --model run/model.safetensors").stdout.splitlines())
        self.assertAlmostEqual(float(measures["test_loss"]), summary["final_test_loss"], 5)
        self.assertIn("test_auc", measures)
        self.assertTrue((self.top / "run/best_model.safetensors").exists())

        self.write("rows.csv", patients(2, age=80))
        self.write("new.csv", NEW)
        with_configuration = self.rows("predict run/config.ini --model run/model.pt --input new.csv --probabilities")
        (self.top / "run/model.safetensors").rename(self.top / "alone.safetensors")
        shutil.rmtree(self.top / "run")
        (self.top / "rows.csv").unlink()
        self.assertEqual(self.expect_python_agrees("alone.safetensors"), with_configuration)
        self.assertEqual([row["class"] for row in with_configuration[:2]], ["ill", "well"])

        test = self.write("test.csv", patients(3, rows=40))
        chosen = MANUAL["predict"](*load(self.top / "alone.safetensors"), test).argmax(axis=1)
        right = np.mean(chosen == [line.endswith("well") for line in test.read_text().splitlines()[1:]])
        said = self.say("evaluate --model alone.safetensors --input test.csv").stdout
        self.assertIn(f"test_accuracy {right:.4f}\n", said)
        self.assertIn("examples 40\n", said)

        content = (self.top / "alone.safetensors").read_bytes()
        (self.top / "bad.safetensors").write_bytes(content[:-2] + bytes([content[-2] ^ 1]) + content[-1:])
        self.assertIn("damaged", self.say("predict --model bad.safetensors --input new.csv", 4).stderr)

    def test_numbers_have_their_unit(self):
        self.write("rows.csv", patients(4, number=True))
        self.say(f"simulate {TABLE} --data.path rows.csv --data.clients 2 --data.standardize true --data.missing mean "
                 "--data.target number --data.standardize_target true --run.rounds 20 --run.out run")
        self.assertAlmostEqual(self.expect_python_agrees("run/model.safetensors")[0], 3000 + 40 * 61, delta=100)

    def test_one_logit_and_odd_rows(self):
        self.write("rows.csv", patients(5).replace("ill", "=ill").replace("well", "-1"))
        self.say(f"simulate {TABLE} --data.path rows.csv --data.clients 2 --data.standardize true --data.missing drop "
                 "--data.classes =ill,-1 --model.loss binary_cross_entropy --run.rounds 8 --run.out run")
        new = self.write("odd.csv", "age,ward,dose\n70,east,1\n,,\n30,east,1\n50,east,3e38\n")
        done = self.say("predict --model run/model.safetensors --input odd.csv")
        lines = [line.split(",") for line in done.stdout.splitlines()[1:]]
        self.assertEqual([line[0] for line in lines], ["'=ill", "", "-1", ""])
        self.assertIn("no finite output", done.stderr)
        expected = MANUAL["predict"](*load(self.top / "run/model.safetensors"), new).max(axis=1)
        np.testing.assert_allclose([float(lines[i][1]) for i in (0, 2)], expected[[0, 2]], atol=1e-5)

    def test_sites_get_their_own_models(self):
        self.write("sites/a.csv", patients(6, rows=150))
        self.write("sites/b.csv", patients(7, rows=150, age=70, turned=True))
        keys = (f"{TABLE} --data.own true --data.clients 2 --data.columns age,dose,ward=east|north --data.split site "
                "--data.classes ill,well --data.standardize true --data.missing mean --model.personal fc2 "
                "--server.evaluate clients --run.rounds 6")
        self.say(f"simulate {keys} --data.path sites --run.out simulated")
        self.fleet(keys, "--run.out run", ["--client.id 0 --data.path sites/a.csv --model.out a.safetensors",
                                           "--client.id 1 --data.path sites/b.csv"])
        for client, file in enumerate(("a.safetensors", "runs/run-client-1/model.safetensors")):
            self.expect_same_weights(file, "run/model.safetensors", "fc1")
            self.expect_same_weights(file, f"simulated/client-{client}.safetensors")
            self.assertAlmostEqual(load(self.top / file)[0]["input"]["scales"][0]["mean"][0], 50 + 20 * client, delta=3)
        self.expect_python_agrees("a.safetensors")
        self.assertIn("site's model file", self.say("predict --model run/model.safetensors --input new.csv", 2).stderr)

        table = self.say("evaluate simulated/config.ini --by_site --model a.safetensors "
                         "--model simulated/client-1.safetensors").stdout
        head, *lines = (line.split() for line in table.splitlines())
        auc = {(line[0][0], line[1]): float(line[head.index("auc")]) for line in lines}
        self.assertGreater(min(auc["a", "a"], auc["s", "b"]), 0.9, table)
        self.assertLess(max(auc["a", "b"], auc["s", "a"]), 0.3, table)

    def test_private_files_have_no_statistics(self):
        self.write("site.csv", patients(10))
        self.write("new.csv", NEW)
        keys = (f"{TABLE} --data.own true --data.clients 1 --data.columns age,dose,ward=east|north --run.rounds 2 "
                "--data.classes ill,well --data.standardize true --data.missing mean --server.evaluate never "
                "--privacy.mechanism gaussian --privacy.placement client --privacy.clip_norm 1 "
                "--privacy.noise_multiplier 1 --privacy.delta 1e-5")
        said = self.fleet(keys, "--run.out run", ["--data.path site.csv --model.out site.safetensors"])
        self.assertIn("site.safetensors has no scale", said)
        epsilon = json.loads((self.top / "run/summary.json").read_text())["epsilon"]
        for file in ("site.safetensors", "run/model.safetensors"):
            description = load(self.top / file)[0]
            self.assertEqual((description["input"]["scales"], description["input"]["fill"]), ([], []))
            self.assertEqual([description["privacy"][key] for key in ("epsilon", "delta", "unit")],
                             [epsilon, 1e-5, "client"])
        self.assertIn("private run", self.say("predict --model site.safetensors --input new.csv", 2).stderr)
        rows = self.rows(f"predict --model site.safetensors --input new.csv {keys} --data.path site.csv")
        self.assertEqual([row["class"] != "" for row in rows], [True] * 3)

    def test_damaged_files_are_refused(self):
        self.write("rows.csv", patients(12))
        self.say(f"simulate {TABLE} --data.path rows.csv --data.clients 1 --data.missing mean --run.rounds 1 "
                 "--run.out r")
        header, data = parts_of(self.top / "r/model.safetensors")
        text = header["__metadata__"]["gossamer"]

        def changed(old, new):
            self.assertIn(old, text)
            head = json.dumps({**header, "__metadata__": {"gossamer": text.replace(old, new)}}).encode()
            return struct.pack("<Q", len(head)) + head + data

        whole = changed("", "")
        for content, reason in ((whole[:-1], "cut short"), (whole[:40], "cut short"), (whole + b"x", "behind its last"),
                                (b"", "not a safetensors"), (changed('"version":1', '"version":2'), "version is 2"),
                                (changed('"keys":{', '"keys":{"model.file":"net.pt",'), "model.file is not a setting"),
                                (changed('hidden":"6"', 'hidden":"90000,90000"'), "fewer weights"),
                                (changed('"fill":[', '"fill":[1,'), "fill values"),
                                (changed('"shape":[4]', '"shape":[1e300]'), "input.shape")):
            with self.subTest(reason):
                (self.top / "bad.safetensors").write_bytes(content)
                self.assertIn(reason, self.say("predict --model bad.safetensors --input rows.csv", 4).stderr)


class Long(ModelFiles):
    """More processes than continuous integration has time for."""

    DIGITS = ("--model.name mlp --model.mlp.hidden 40 --data.digits.samples_per_client 10 --data.clients 2 "
              "--data.digits.test_samples 20 --cohort.fraction 1 --run.rounds 2 --run.threads 1")
    MPIRUN = ("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", "3")

    def test_personal_layers_begin_with_the_initial_model_in_all_three_ways(self):
        self.say(f"simulate {self.DIGITS} --run.seed 9 --run.out first")
        keys = f"{self.DIGITS} --model.personal fc2 --client.lr 1e-4"
        initial = "--model.initial first/model.safetensors"
        self.say(f"simulate {keys} {initial} --run.out simulated")
        self.say(f"train {keys} {initial} --run.out ranks", launcher=self.MPIRUN)
        self.fleet(keys, f"{initial} --run.out run", [f"--client.id {k} --run.out sites" for k in range(2)])
        for client in ("client-0.safetensors", "client-1.safetensors"):
            for folder in ("ranks", "sites"):
                self.expect_same_weights(f"simulated/{client}", f"{folder}/{client}")
            trained, first = (load(self.top / file)[1]["fc2.weight"]
                              for file in (f"simulated/{client}", "first/model.safetensors"))
            self.assertTrue(0 < np.abs(trained - first).max() < 1e-3)
        self.assertIn("model.personal", self.say("predict --model run/model.safetensors --input none.csv", 2).stderr)
        self.say(f"simulate {self.DIGITS} --run.out simulated --run.overwrite")
        self.assertEqual(list((self.top / "simulated").glob("client-*")), [])

    def test_trees_shards_and_peers_hand_the_model_out(self):
        for name, keys, more in (("tree", "--topology.name tree --topology.tree.fanout 1", "--server.id 0"),
                                 ("shards", "--server.shards 2", "--server.id 1"),
                                 ("ring", "--topology.name ring", ""), ("gossip", "--topology.name gossip", "")):
            with self.subTest(name):
                keys += f" {self.DIGITS} --model.send all"
                first, second = address_of(self.free_port()), address_of(self.free_port())
                processes = [self.begin(f"server {keys} --server.listen {first} --run.out {name}")]
                if more:
                    processes.append(self.begin(f"server {keys} {more} --server.listen {second} "
                                                f"--server.connect {first}"))
                processes += [self.begin(f"client {keys} --client.id {k} --run.out {name}-sites "
                                         f"--server.connect {second if name == 'tree' else first}") for k in range(2)]
                self.finish(*processes)
                for k in range(2):
                    file = self.top / f"{name}-sites/client-{k}.safetensors"
                    self.assertEqual(load(file)[0]["weights_sha256"], model_in(self.top / name))

    def test_sites_without_ids_find_their_layers_again(self):
        keys = f"{self.DIGITS} --model.personal fc2 --run.rounds 3"
        self.say(f"simulate {keys} --run.out whole")
        self.fleet(keys, "--run.out run --run.rounds 2", [f"--client.id {k} --client.state_dir s{k}" for k in range(2)])
        address = address_of(self.free_port())
        processes = [self.begin(f"server {keys} --run.out run --run.resume --server.listen {address}")]
        for k in (1, 0):
            site = self.begin(f"client {keys} --client.state_dir s{k} --model.out {k}.safetensors "
                              f"--server.connect {address}")
            self.wait_until(lambda: "taking part" in site.said(), site)
            processes.append(site)
        self.finish(*processes)
        for k in range(2):
            self.expect_same_weights(f"{k}.safetensors", f"whole/client-{k}.safetensors")

    def test_a_site_with_one_class_asks_for_the_others(self):
        self.write("server.csv", patients(8))
        self.write("site.csv", patients(9).replace("ill", "well"))
        self.fleet(f"{TABLE} --data.own true --data.clients 1 --data.missing drop --run.rounds 1",
                   "--data.path server.csv --run.out run", ["--data.path site.csv --model.out site.safetensors"])
        self.assertEqual(load(self.top / "site.safetensors")[0]["output"]["names"], ["ill", "well"])

    def test_a_torchscript_module_stands_alone(self):
        import torch
        torch.jit._script.script(torch.nn.Sequential(torch.nn.Linear(4, 2))).save(str(self.top / "net.pt"))
        self.write("rows.csv", patients(11))
        self.say("simulate --data.dataset csv --data.path rows.csv --data.clients 1 --data.standardize true "
                 "--data.missing mean --model.file net.pt --run.rounds 3 --run.out run")
        description, weights = load(self.top / "run/model.safetensors")
        (self.top / "run/model.pt").rename(self.top / "alone.pt")
        for name in ("net.pt", "rows.csv"):
            (self.top / name).unlink()
        extra = {"gossamer.json": ""}
        module = torch.jit._serialization.load(str(self.top / "alone.pt"), _extra_files=extra)
        self.assertEqual(json.loads(extra["gossamer.json"]), description)
        np.testing.assert_array_equal(module.state_dict()["0.weight"], weights["0.weight"])
        expected = MANUAL["predict"](description, {f"fc{name[1:]}": value for name, value in weights.items()},
                                     self.write("new.csv", NEW)).max(axis=1)
        rows = self.rows("predict --model alone.pt --input new.csv")
        np.testing.assert_allclose([float(row["probability"]) for row in rows], expected, atol=1e-5)
        self.assertIn("model.pt", self.say("predict --model run/model.safetensors --input new.csv", 4).stderr)

    def test_pictures_are_named(self):
        from PIL import Image
        for i in range(20):
            (self.top / "set" / ("dark", "light")[i % 2]).mkdir(parents=True, exist_ok=True)
            Image.new("L", (9, 7), 40 + i + i % 2 * 150).save(self.top / "set" / ("dark", "light")[i % 2] / f"{i}.png")
        self.say("simulate --data.dataset pictures --data.path set --data.pictures.size 4 --data.clients 1 "
                 "--data.mean 0.5 --data.deviation 0.25 --model.name logistic --run.rounds 5 --run.out run")
        rows = self.rows("predict --model run/model.safetensors --input set")
        self.assertEqual(len(rows), 20)
        self.assertEqual([row["class"] for row in rows], [row["file"].split("/")[0] for row in rows])
        one, = self.rows("predict --model run/model.safetensors --input set/light/1.png")
        self.assertEqual(one["class"], "light")
        self.assertIn("test_accuracy 1.0000", self.say("evaluate --model run/model.safetensors --input set").stdout)


if __name__ == "__main__":
    unittest.main()
