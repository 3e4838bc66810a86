#!/usr/bin/python3
"""Folders of pictures train the model of arrays that hold the pixels which a viewer shows."""

import pathlib
import shutil
import subprocess
import unittest

import numpy as np

import made_pictures
from fleets import LIMIT_S, PROGRAM, Runs, address_of, lacks, model_in, setting_in
from made_pictures import as_floats, noise, pnm, saved


class Pictures(Runs):
    def folder_of(self, files):
        folder = self.new_path()
        for name, content in files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_bytes(content)
        return folder

    def train(self, dataset, path, keys="", code=0):
        """Returns the run's folder and its log."""
        out = self.new_path()
        done = subprocess.run(
            [PROGRAM, "simulate", *f"--data.dataset {dataset} --data.path {path} --data.clients 1 --run.out {out} "
             f"--model.name logistic --run.rounds 1 --run.threads 1 {keys}".split()],
            capture_output=True, text=True, timeout=LIMIT_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return out, done.stderr

    def are_read_as_shown(self, cases, more=""):
        cases = sorted(cases, key=lambda case: case[0])
        files = {f"{part}/{label}/{name}": content for part in ("train", "test") for label in "ab"
                 for name, content, _ in cases}
        arrays = self.new_path()
        arrays.mkdir()
        for part in ("train", "test"):
            np.save(arrays / f"x_{part}.npy", np.stack([as_floats(pixels) for _, _, pixels in cases] * 2))
            np.save(arrays / f"y_{part}.npy", np.repeat([0, 1], len(cases)))
        # Small steps of one picture each: the model keeps a trace of every pixel.
        keys = "--client.batch_size 1 --client.lr 0.001"
        run, _ = self.train("pictures", self.folder_of(files), keys + more)
        return model_in(run) == model_in(self.train("npy", arrays, keys)[0])

    def check_cases(self, cases):
        if self.are_read_as_shown(cases):
            return
        while len(cases) > 1:
            first, second = cases[:len(cases) // 2], cases[len(cases) // 2:]
            cases = second if self.are_read_as_shown(first, " --data.pictures.channels 3") else first
        self.fail(f"{cases[0][0]} is not read as it is shown")

    def test_formats_of_8_bits(self):
        unread = (".gif", ".tga") if lacks("stb") else ()
        self.check_cases([case for case in made_pictures.of_8_bits() if not case[0].lower().endswith(unread)])

    def test_formats_of_16_bits_among_others(self):
        others = [("a.pgm", pnm(noise()), noise()), ("z.ppm", pnm(noise(3)), noise(3))]
        self.check_cases([*made_pictures.of_16_bits(), *others])

    def test_the_log_names_all_that_is_left_out_or_changed(self):
        grey = saved(noise(), "PNG")
        white_ink = np.dstack([np.full_like(noise(), 255), noise()])
        page = made_pictures.Image.fromarray(noise())
        folder = self.folder_of({
            "Training/a/1.png": grey, "Training/a/monday/2.png": grey, "Training/a/ink.png": saved(white_ink, "PNG"),
            "Training/b/pages.tif": saved(page, "TIFF", save_all=True, append_images=[page]),
            "Training/b/colour.png": saved(noise(3), "PNG"), "Testing/a/1.png": grey, "Training/b/.DS_Store": b"",
            "Training/b/._colour.png": b"", "Training/a/notes.txt": b"P1 is the first plate", "Training/z.png": grey})
        (folder / "Training/a/monday/back").symlink_to(folder / "Training")
        (folder / "Training/empty").mkdir()
        _, log = self.train("pictures", folder)
        self.assertIn("5 images of 19 x 6 pixels in colour, 3 classes: a, b, empty", log)
        self.assertRegex(log, r"warning: \S+/monday/back and 2 more files or folders are left out")
        self.assertRegex(log, r"warning: \S+/empty: a class without images")
        self.assertRegex(log, r"warning: \S+/ink.png: white on a transparent ground")
        self.assertRegex(log, r"warning: \S+/pages.tif: several frames or pages")

    def test_a_path_that_is_too_high_is_named(self):
        folder = self.folder_of({f"photos/{name}/1.pgm": pnm(noise()) for name in "abcde"})
        self.assertIn(f"give data.path = {folder}/photos", self.train("pictures", folder)[1])

    def test_test_pictures_may_lie_elsewhere(self):
        folder = self.folder_of({f"{name}/1.pgm": pnm(noise()) for name in "ab"})
        others = self.folder_of({"b/1.pgm": pnm(noise()[:3])})
        self.assertIn(f"{others}/b/1.pgm: 19 x 3 pixels; expected 19 x 6",
                      self.train("pictures", folder, f"--data.test_path {others}", code=4)[1])
        self.assertIn("its images are trained on",
                      self.train("pictures", folder, f"--data.test_path {folder}", code=2)[1])

    def scaled_run(self):
        folder = self.folder_of({f"{name}/{i}.png": saved(noise(3), "PNG") for name in "ab" for i in range(20)})
        return (f"--data.dataset pictures --data.path {folder} --data.pictures.size 8 --data.clients 1 "
                "--model.name logistic --server.checkpoint_every 1")

    def test_a_run_keeps_its_scaler(self):
        keys, whole, parts = self.scaled_run(), self.new_path(), self.new_path()
        for out, rounds in ((whole, 2), (parts, 1)):
            run = f"simulate {keys} --data.pictures.scaler fast --run.out {out} --run.rounds {rounds}"
            self.finish(self.launch(run))
        resume = f"simulate {keys} --run.resume --run.out {parts} --run.rounds 2"
        self.assertIn("data.pictures.scaler", self.finish(self.launch(f"{resume} --data.pictures.scaler stb"), code=2))
        self.finish(self.launch(resume))
        self.assertEqual((setting_in(parts, "data.pictures.scaler"), model_in(parts)), ("fast", model_in(whole)))

    def test_a_released_run_goes_on_with_stb_alone(self):
        stored = pathlib.Path(__file__).resolve().parents[1] / "released/ba1adabc/scaled"
        out = shutil.copytree(stored / "run", self.new_path())
        resume = f"simulate {out}/config.ini --run.resume --run.out {out} --run.rounds 2"
        place = ("env", "-C", str(stored))
        self.assertIn("data.pictures.scaler = fast: the run was begun with stb",
                      self.finish(self.launch(f"{resume} --data.pictures.scaler fast", place), code=2))
        if lacks("stb"):
            self.assertIn("built without stb", self.finish(self.launch(resume, place), code=2))
        else:
            self.finish(self.launch(resume, place))
        self.assertEqual(setting_in(out, "data.checksum"), setting_in(stored / "run", "data.checksum"))

    def test_a_site_takes_the_scaler_of_its_server(self):
        keys = f"{self.scaled_run()} --run.rounds 1"
        for chosen, settled in (("auto", "fast"), ("fast", "fast") if lacks("stb") else ("stb", "stb")):
            address, served, simulated = address_of(self.free_port()), self.new_path(), self.new_path()
            run = f"{keys} --data.pictures.scaler {chosen} --run.out"
            self.finish(self.launch(f"client {keys} --server.connect {address}"),
                        self.launch(f"simulate {run} {simulated}"),
                        self.launch(f"server {run} {served} --server.listen {address}"))
            self.assertEqual(setting_in(served, "data.pictures.scaler"), settled)
            self.assertEqual(model_in(served), model_in(simulated))


if __name__ == "__main__":
    unittest.main()
