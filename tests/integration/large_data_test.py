#!/usr/bin/python3
"""Data that is read on demand trains the models of data in memory, and fails in order."""

import io
import os
import re
import unittest
from unittest import mock

import numpy as np
import torch
from PIL import Image, ImageOps

from fleets import Runs, address_of, column_in, model_in, setting_in, summary_in
from made_pictures import ORIENTATION, pnm, saved

FEW_STEPS = {"data.clients": 2, "cohort.fraction": 1, "model.name": "logistic", "run.rounds": 2, "run.threads": 1,
             "client.local_steps": 3, "client.lr": 1e-4}
PRIVATE = ("--privacy.mechanism gaussian --privacy.placement central --privacy.clip_norm 1 "
           "--privacy.noise_multiplier 0.01 --privacy.insecure_seed 1")
SIDE, COUNT = 128, 700  # 34 MB in colour
UNSAMPLED = 1  # the checksum at the start reads examples 0, 3, 6, ...


def waves(width, height):
    y, x = np.mgrid[:height, :width] / min(width, height)
    return (127 + 100 * np.sin(np.dstack([9 * x, 7 * y, 5 * (x - y)]))).astype(np.uint8)


class LargeRuns(Runs):
    def run_on(self, path, keys="", code=0, ranks=0):
        """Returns the run's folder, and keeps its words in self.said."""
        given = {**FEW_STEPS, "data.path": path, "run.out": self.new_path(), **dict(re.findall(r"--(\S+) (\S+)", keys))}
        if "model.file" in given:
            del given["model.name"]
        words = " ".join(f"--{key}={value}" for key, value in given.items())
        launcher = ("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", str(ranks)) * (ranks > 0)
        self.said = self.finish(self.launch(f"{'train -v' if ranks else 'simulate'} {words}", launcher), code=code)
        return self.top / given["run.out"]

    def outcome(self, path, keys=""):
        run = self.run_on(path, keys)
        return model_in(run), setting_in(run, "data.checksum"), column_in(run, "test_loss")

    def arrays(self, **arrays):
        folder = self.new_path()
        folder.mkdir()
        for name, array in arrays.items():
            np.save(folder / name, array)
        return folder

    def archive(self, **arrays):
        """It is read whole."""
        file = self.new_path().with_suffix(".npz")
        np.savez(file, **arrays)
        return file

    def pictures(self, contents):
        """In two classes; self.files has them in the order of the examples."""
        folder = self.new_path()
        self.files = [folder / f"{2 * i // len(contents)}/{i:04}.jpg" for i in range(len(contents))]
        for file, content in zip(self.files, contents):
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)
        return folder

    def photos(self):
        return self.pictures([saved(np.roll(waves(SIDE, SIDE), 9 * i, 1), "JPEG") for i in range(7)] * (COUNT // 7))

    def module(self, module):
        file = self.new_path().with_suffix(".pt")
        torch.jit._script.script(module).save(str(file))
        return file

    def has_one_line_on(self, file):
        lines = [line for line in self.said.splitlines() if str(file) in line and "debug" not in line]
        self.assertEqual(len(lines), 1, self.said)


class Arrays(LargeRuns):
    def check(self, keys="", **arrays):
        self.assertEqual(self.outcome(self.arrays(**arrays), keys), self.outcome(self.archive(**arrays), keys))

    def test_bytes_with_their_channels_last(self):
        self.check("--client.class_weights balanced --data.shared_fraction 0.1 --client.random_flip true",
                   x=np.random.randint(0, 256, (COUNT, SIDE, SIDE, 3), np.uint8), y=np.arange(COUNT) % 5 // 3)

    def test_several_inputs_and_targets(self):
        self.check("--data.inputs a,b,c --data.target number --data.standardize_target true",
                   a=np.random.rand(1000, 4100), b=np.arange(1000, dtype=np.uint8),
                   c=np.random.rand(1000, 2).astype(np.float16), y=np.random.rand(1000, 3))

    def test_predictions_are_an_array(self):
        x = np.random.rand(1000, 4100) - 0.5
        folder = self.arrays(x=x, y=np.arange(1000) % 3)
        model = self.run_on(folder) / "model.pt"
        self.finish(self.launch(f"predict --model {model} --input {folder}/x.npy --out {folder}.npy"))
        weight, bias = (tensor.numpy() for tensor in torch.load(model).values())
        np.testing.assert_array_equal(np.load(f"{folder}.npy"), (x @ weight.T + bias).argmax(1))

    def test_a_class_per_token(self):
        x = np.random.randint(0, 7, (20_000, 201))
        keys = f"--data.target classes --data.test_fraction 0.01 --model.file {self.module(torch.nn.Embedding(7, 7))}"
        self.check(keys, x=x, y=np.where(x == 2, -100, x).astype(np.int8))
        self.run_on(self.arrays(x=x, y=x + 1), f"{keys} --data.classes 7", code=4)
        self.assertIn("y.npy: example 0 has the label 7", self.said)

    def test_passes_are_kept_for_resuming(self):
        x, y = np.random.randint(0, 99, (COUNT, 25_000)).astype(np.float16), np.arange(COUNT) % 2
        x[::9, 3] = np.nan
        keys, folder = "--data.split site --data.missing mean --data.standardize true", self.arrays(x=x, y=y)
        expected = model_in(self.run_on(self.archive(x=x, y=y), keys))
        run = self.run_on(folder, f"{keys} --run.rounds 1")
        np.load(folder / "x.npy", "r+")[UNSAMPLED, 5] = np.inf  # which only a pass meets
        self.assertEqual(model_in(self.run_on(folder, f"{keys} --run.out {run} --run.resume true")), expected)
        os.truncate(run / "data.passes", 100)
        self.run_on(folder, f"{keys} --run.out {run} --run.resume true", code=4)
        self.assertRegex(self.said, "measured again\n(.*\n)*.*value 25005 is not a finite")

    def test_more_than_the_memory_from_init_on(self):
        folder = self.arrays(y_train=np.arange(4_000_000, dtype=np.uint8) % 2, y_test=np.arange(20) % 2,
                             x_test=np.zeros((20, 250, 200), np.uint8))
        np.lib.format.open_memmap(folder / "x_train.npy", "w+", np.uint8, (4_000_000, 250, 200))
        self.finish(self.launch(f"init {folder} --out {folder}.ini --model.name logistic"))
        self.finish(self.launch(f"simulate {folder}.ini --client.local_steps 1 --run.rounds 1 --run.out {folder}/run"))
        self.assertLess(summary_in(folder / "run")["peak_rss_mb"], 2000)

    def test_micro_batches_add_up_to_their_batch(self):
        data = self.archive(x=np.random.rand(100, 5), y=np.arange(100) % 3)
        normed = self.module(torch.nn.Sequential(torch.nn.BatchNorm1d(5), torch.nn.Linear(5, 3)))

        def difference(keys):
            whole, parts = (self.outcome(data, f"{keys} --client.lr 0.1 --client.micro_batch_size {size}")[2][-1]
                            for size in (10, 3))
            return abs(whole - parts)

        for keys in "--client.optimizer adam", "--topology.name ring --algorithm.name sync_sgd":
            self.assertLess(difference(keys), 1e-5)
            self.assertGreater(difference(f"{keys} --model.file {normed}"), 1e-4)
        self.run_on(data, f"--model.file {normed} --client.micro_batch_size 1", code=2)


class Pictures(LargeRuns):
    def test_are_the_examples_of_an_array(self):
        x = np.random.randint(0, 256, (COUNT, SIDE, SIDE, 3), np.uint8)
        x[:500] = x[:500, ..., :1]
        folder = self.pictures([pnm(one[..., 0]) for one in x[:500]] + [pnm(one) for one in x[500:]])
        archive = self.archive(x=x, y=2 * np.arange(COUNT) // COUNT)
        self.assertEqual(self.outcome(folder, "--data.split site"), self.outcome(archive, "--data.split site"))
        keys = f"{PRIVATE} --server.evaluate server --data.classes"
        self.assertEqual(self.outcome(folder, f"{keys} 0,1 --data.pictures.channels 3"),
                         self.outcome(archive, f"{keys} 2"))
        self.assertEqual(len(list(self.top.glob("*/data.passes"))), 1)

    def test_one_model_with_any_budget_or_thread_and_after_resuming(self):
        folder = self.photos()
        for crops in "", "--client.random_resized_crop 0.08":
            keys = f"--data.pictures.size {SIDE} --client.random_flip true --client.micro_batch_size 6 {crops}"
            run = self.run_on(folder, f"{keys} --run.rounds 1 --data.pictures.cache_mb 1")
            expected = self.outcome(folder, f"{keys} --data.pictures.cache_mb 0 --client.prefetch false")
            resumed = self.outcome(folder, f"{keys} --run.out {run} --run.resume true --run.threads 2")
            self.assertEqual(resumed, expected)

    def test_one_core_gives_the_model_of_all(self):
        folder = self.photos()
        keys = f"--data.pictures.size {SIDE} --client.batch_size 64 --client.random_crop 4 --client.random_flip true"
        for more in "--data.pictures.cache_mb 0", "--client.random_resized_crop 0.08":
            expected = self.outcome(folder, f"{keys} {more}")
            with mock.patch.dict(os.environ, OMPI_COMM_WORLD_LOCAL_SIZE=str(os.cpu_count())):
                self.assertEqual(self.outcome(folder, f"{keys} {more}"), expected)

    def test_a_bad_file_leaves_a_run_that_resumes(self):
        folder, keys = self.photos(), "--run.rounds 40 --run.eval_every 40"
        expected, file = model_in(self.run_on(folder, keys)), self.files[UNSAMPLED]
        content = file.read_bytes()
        for damage in lambda: file.write_bytes(content[:900]), lambda: file.symlink_to("gone"):
            file.unlink()
            damage()
            run = self.run_on(folder, keys, code=4)
            self.has_one_line_on(file)
        self.assertFalse(self.run_on(folder, PRIVATE, code=4).exists())
        file.unlink()
        file.write_bytes(content)
        rounds = summary_in(run)["rounds"]
        self.assertEqual(model_in(self.run_on(folder, f"{keys} --run.out {run} --run.resume true")), expected)
        self.assertIn(f"checkpoint of round {rounds}\n", self.said)

    def test_a_bad_file_ends_every_kind_of_run(self):
        small = "--data.pictures.size 128 --data.pictures.scaler fast --model.name mlp --model.mlp.hidden 2,2"
        good, bad = (self.pictures([pnm(waves(4, 4))] * COUNT) for _ in range(2))
        self.files[151].write_bytes(b"")
        for keys in ("--server.evaluate clients", "--run.eval_initial true", "--topology.name gossip",
                     "--split.cut fc1", "--topology.name ring --algorithm.name sync_sgd", "--pipeline.stages 2"):
            for train, test, steps in (bad, good, 35), (good, bad, 1):
                with self.subTest(keys, steps=steps):
                    self.run_on(train, f"{small} {keys} --data.test_path {test} --client.local_steps {steps} "
                                       "--run.threads 2", code=4)
                    self.has_one_line_on(self.files[151])

    def test_evaluate_warns_if_a_deleted_file_has_shifted_the_split(self):
        folder = self.pictures([pnm(waves(4, 4))] * 20)
        words = f"evaluate --model {self.run_on(folder)}/model.pt --data.path {folder} --data.clients 2"
        self.assertNotIn("warning", self.finish(self.launch(words)))
        self.files[0].unlink()
        self.assertIn("not the examples of the run", self.finish(self.launch(words)))

    def test_init_writes_settings_that_need_no_pass(self):
        folder = self.pictures([pnm(waves(64, 64)[..., 0])] * 8300)
        self.files[UNSAMPLED].write_bytes(b"")
        self.finish(self.launch(f"init {folder} --out {self.top}/config.ini"))
        self.assertEqual([setting_in(self.top, f"data.{key}") for key in ("split", "pictures.channels")],
                         ["position", "1"])


class Crops(LargeRuns):
    def seen(self, content, keys):
        """Returns the mean of the pixels of one step, from the gradient of a linear model at 0."""
        folder = self.pictures([content] * 2)
        for file in self.files:
            os.renames(file, folder / "train/a" / file.name)
        (folder / "val").symlink_to("train")
        torch.save({"fc.weight": torch.zeros(2, 3 * 32 * 32), "fc.bias": torch.zeros(2)}, self.top / "zeros.pt")
        run = self.run_on(folder, f"{keys} --data.pictures.size 32 --data.clients 1 --client.lr 2 --run.rounds 1 "
                                  f"--client.local_steps 1 --model.initial {self.top}/zeros.pt")
        return 255 * torch.load(run / "model.pt")["fc.weight"][0].view(3, 32, 32).permute(1, 2, 0).numpy()

    def forms(self, width, height):
        turned = Image.Exif()
        turned[ORIENTATION] = 6
        for options in {}, {"progressive": True}, {"subsampling": 0}, {"exif": turned}:
            content = saved(waves(width, height), "JPEG", quality=95, **options)
            yield content, ImageOps.exif_transpose(Image.open(io.BytesIO(content)))

    def test_the_centre_is_that_of_pillow(self):
        for content, shown in *self.forms(90, 60), *self.forms(960, 640):
            size, box = ((60, 40), (14, 4, 46, 36)) if shown.width > shown.height else ((40, 60), (4, 14, 36, 46))
            expected = np.asarray(shown.resize(size, Image.BICUBIC).crop(box))
            self.assertLess(abs(self.seen(content, "--data.pictures.crop 0.8") - expected).mean(), 1)

    def test_a_part_of_a_jpeg_is_that_of_all_its_pixels(self):
        for seed, (content, shown) in enumerate([*self.forms(90, 60), *self.forms(960, 640)]):
            keys = f"--client.random_resized_crop 0.08 --run.seed {seed}"
            part, whole = self.seen(content, keys), self.seen(pnm(np.asarray(shown)), keys)
            self.assertLess(abs(part - whole).mean(), 1.5 if shown.width > 100 else 1e-3)
        self.assertGreater(abs(part - self.seen(content, "--client.random_resized_crop 0.08")).mean(), 10)

    def test_a_model_file_crops_as_its_run_did(self):
        folder = self.new_path()
        os.renames(self.pictures([pnm(waves(width, 20)) for width in (30, 40, 50, 60)]), folder / "train")
        (folder / "val").symlink_to("train")
        run = self.run_on(folder, "--client.random_resized_crop 0.5 --data.pictures.size 8 --client.lr 0.05")
        self.assertEqual(setting_in(run, "data.pictures.crop"), "0.875")
        for words in f"--input {folder}", f"--data.dataset pictures --data.path {folder} --data.pictures.size 8":
            said = self.finish(self.launch(f"evaluate --model {run}/model.safetensors --data.clients 2 {words}"))
            self.assertIn(f"test_loss {column_in(run, 'test_loss')[-1]:.6g}", said)

    def test_need_pictures_and_a_size(self):
        for data, remedy in ((self.archive(x=np.zeros((9, 4, 4)), y=np.zeros(9)), "data.dataset = pictures"),
                             (self.pictures([pnm(waves(4, 4))] * 9), "data.pictures.size")):
            self.run_on(data, "--client.random_resized_crop 0.08", code=2)
            self.assertRegex(self.said, f"client.random_resized_crop = 0.08: .*{remedy}")


class Tokens(LargeRuns):
    def test_from_init_to_a_model_file(self):
        file, run = self.top / "text.bin", self.top / "run"
        (np.arange(5000, dtype=np.uint32) % 7 * 11_000).tofile(file)
        module = self.module(torch.nn.Sequential(torch.nn.Embedding(66_001, 4), torch.nn.Linear(4, 66_001)))
        self.finish(self.launch(f"init {file} --data.tokens.type uint32 --data.tokens.window 7 --model.file {module} "
                                f"--data.clients 1 --data.test_fraction 0.01 --out {run}.ini"))
        self.finish(self.launch(f"simulate {run}.ini --run.rounds 1 --client.local_steps 60 --client.batch_size 1 "
                                f"--client.lr 0.1 --run.out {run}"))
        self.assertEqual(summary_in(run)["final_test_accuracy"], 1)
        self.assertIn("top5_accuracy 1.0000", self.finish(self.launch(f"evaluate {run}.ini --model {run}/model.pt")))


class Ranks(LargeRuns):
    def test_share_an_evaluation_without_changing_a_bit(self):
        keys = ("--data.dataset digits --model.name cnn --data.digits.test_samples 5050 --topology.name ring "
                "--algorithm.name sync_sgd --client.lr 0.05")
        alone, shared = self.run_on("", keys), self.run_on("", keys, ranks=2)
        self.assertRegex(self.said, "other ranks have evaluated [1-9][0-9]? of 51 batches")
        self.assertEqual(model_in(shared), model_in(alone))
        for name in "loss", "auc", "f1", "top5_accuracy":
            self.assertEqual(column_in(shared, f"test_{name}"), column_in(alone, f"test_{name}"))

    def test_end_with_the_name_of_a_bad_file(self):
        folder, keys = self.photos(), "--topology.name ring --run.rounds 40 --server.checkpoint_every 1"
        expected, file = model_in(self.run_on(folder, f"{keys} --run.eval_every 40")), self.files[UNSAMPLED]
        content = file.read_bytes()
        file.write_bytes(content[:900])
        run = self.run_on(folder, f"{keys} --run.eval_every 40", code=4, ranks=2)
        self.has_one_line_on(file)
        file.write_bytes(content)
        self.run_on(folder, f"{keys} --run.eval_every 40 --run.out {run} --run.resume true", ranks=2)
        self.assertIn("resumes from its checkpoint", self.said)
        self.assertEqual(model_in(run), expected)

    def test_a_server_needs_no_tokens(self):
        folder, address = self.arrays(train=np.arange(500) % 7), address_of(self.free_port())
        self.finish(self.launch(f"init {folder} --data.tokens.window 4 --data.clients 1 --run.rounds 2 "
                                f"--model.file {self.module(torch.nn.Embedding(7, 7))} --out {folder}.ini"))
        self.finish(self.launch(f"server {folder}.ini --data.path none --server.listen {address} --run.out {folder}/1"),
                    self.launch(f"client {folder}.ini --server.connect {address}"),
                    self.launch(f"simulate {folder}.ini --run.out {folder}/2"))
        self.assertEqual(column_in(folder / "1", "test_loss"), column_in(folder / "2", "test_loss"))


if __name__ == "__main__":
    unittest.main()
