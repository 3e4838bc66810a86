#!/usr/bin/python3
"""Input that is too large, output that cannot be written, and text that must stay text."""

import gzip
import os
import re
import resource
import stat
import subprocess
import unittest

import numpy as np

from fleets import LIMIT_S, PROGRAM, Runs, model_in
from made_pictures import saved

ONE_ROUND = "--data.clients 1 --run.rounds 1 --run.threads 1".split()


def table(classes=("no", "yes")):
    return "x,label\n" + "".join(f'{i % 2 + i / 100},"{classes[i % 2]}"\n' for i in range(20))


class Inputs(Runs):
    def gossamer(self, *words, code=0, **more):
        done = subprocess.run([PROGRAM, *map(str, words)], cwd=self.top, text=True, timeout=LIMIT_S,
                              env={"PATH": ""} if "preexec_fn" in more else None,
                              stderr=subprocess.PIPE, **{"stdout": subprocess.PIPE, **more})
        if "preexec_fn" in more and re.search(r"lib(cu|nccl|nv|torch_cuda)\S*: (failed to|cannot) map", done.stderr):
            self.skipTest("CUDA's libraries do not load within this limit")
        self.assertEqual(done.returncode, code, done.stderr)
        return done


class Memory(Inputs):
    def refusal(self, dataset, path, *keys, code=4, megabytes=300):
        limit = (megabytes * 10**6,) * 2
        said = self.gossamer("simulate", "--data.dataset", dataset, "--data.path", path, *ONE_ROUND, "-qq", *keys,
                             code=code, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, limit))
        self.assertEqual(said.stderr.count("\n"), 1, said.stderr)
        self.assertRegex(said.stderr, rf"( MB are free of|the limit is) the {megabytes} MB of ulimit -d")
        return said.stderr

    def photos(self, count):
        for i in range(count):
            (self.top / f"set/{i % 2}").mkdir(parents=True, exist_ok=True)
            if i == 0:
                (self.top / "set/0/0.png").write_bytes(saved(np.zeros((2000, 3000), np.uint8), "PNG"))
            else:
                os.link(self.top / "set/0/0.png", self.top / f"set/{i % 2}/{i}.png")
        return "set"

    def test_a_table(self):
        with open(self.top / "rows.csv", "wb") as file:
            file.truncate(900_000_000)
        self.assertIn("rows.csv: needs 900 MB of memory", self.refusal("csv", "rows.csv"))

    def test_a_limit_without_room_for_the_buffer_of_openblas(self):
        loaded = subprocess.run([PROGRAM, "--version"], env={"LD_DEBUG": "files"}, capture_output=True, text=True)
        if "libmkl" in loaded.stderr:
            self.skipTest("this libtorch multiplies with MKL")

        def limit():
            resource.setrlimit(resource.RLIMIT_DATA, (150 * 10**6,) * 2)
            resource.setrlimit(resource.RLIMIT_CPU, (20, 20))

        # On some CPUs, training multiplies without OpenBLAS.
        said = self.gossamer(*"pca --data.clients 1 --dimensions 2 --noise 0 --out pca -qq".split(), code=3,
                             preexec_fn=limit)
        self.assertRegex(said.stderr, r"\Agossamer: the memory ran out at OpenBLAS's buffer.*ulimit -d.*\n\Z")

    def test_a_limit_without_room_for_all_threads(self):
        def limit():
            resource.setrlimit(resource.RLIMIT_DATA, (200 * 10**6,) * 2)
            resource.setrlimit(resource.RLIMIT_STACK, (8 << 20,) * 2)

        said = self.gossamer(*"simulate --model.name logistic --cohort.fraction 1 --run.threads 32".split(), code=3,
                             preexec_fn=limit)
        self.assertIn("no further thread can be started", said.stderr)

    def test_initial_weights(self):
        with open(self.top / "weights.pt", "wb") as file:
            file.truncate(900_000_000)
        self.assertIn("weights.pt: needs 900 MB of memory", self.refusal("digits", "", "--model.initial", "weights.pt"))

    def test_a_packed_table(self):
        (self.top / "rows.csv.gz").write_bytes(gzip.compress(b"x,y\n") + gzip.compress(b"1,0\n" * 250_000) * 900)
        self.assertIn("rows.csv.gz: decompresses to at least", self.refusal("csv", "rows.csv.gz"))

    def test_an_array_that_grows_as_floats(self):
        np.lib.format.open_memmap(self.top / "x_train.npy", "w+", np.int8, (8, 10_000_000), fortran_order=True)
        np.save(self.top / "y_train.npy", np.arange(8) % 2)
        self.assertIn("x_train.npy as floats: needs 320 MB of memory", self.refusal("npy", "."))

    def test_a_batch_of_large_photos(self):
        keys = "--model.name logistic --client.batch_size 80 --data.pictures.channels 1".split()
        self.assertRegex(self.refusal("pictures", self.photos(100), *keys, code=3, megabytes=900),
                         "the memory ran out.*data.pictures.size")

    def test_a_model_for_large_photos(self):
        self.assertIn("data.pictures.size", self.refusal("pictures", self.photos(4), "--model.name", "mlp", code=2))

    def test_a_run_that_outgrows_the_memory(self):
        said = self.refusal("digits", "", "--model.name", "resnet18", code=3, megabytes=100)
        self.assertRegex(said, "^gossamer: the memory ran out.*client.batch_size")


class Output(Inputs):
    def test_a_full_standard_output_is_an_error(self):
        with open("/dev/full", "w") as full:
            for words in (["--version"], ["list", "--json"]):
                self.assertIn("cannot write standard output", self.gossamer(*words, code=3, stdout=full).stderr)

    def test_a_link_stays_and_its_file_keeps_the_mode(self):
        (self.top / "folder").mkdir()
        file, link = self.top / "folder/file", self.top / "folder/link"
        file.touch(0o640)
        link.symlink_to("file")
        self.gossamer("list", "--completion", "folder/link")
        self.assertTrue(link.is_symlink())
        self.assertIn("gossamer", file.read_text())
        self.assertEqual(stat.S_IMODE(file.stat().st_mode), 0o640)

    def test_an_open_descriptor_is_written_to(self):
        self.assertIn("gossamer", self.gossamer("list", "--completion", "/proc/self/fd/1").stdout)
        (self.top / "log").write_text("before\n")
        with open(self.top / "log", "a") as log:
            self.gossamer("list", "--completion", "/proc/self/fd/1", stdout=log)
        self.assertRegex((self.top / "log").read_text(), "(?s)^before\n.*gossamer")


class Text(Inputs):
    def test_a_run_is_repeated_from_its_configuration(self):
        name = "re\u0301sume\u0301\u00a0\uff12.csv"
        (self.top / name).write_text(table(("well\n[run]\nseed = 5", "\x1b]0;ill\x07\u009b")))
        (self.top / "typed.ini").write_text(f"[data]\ndataset = csv\npath\u00a0= {name}  # as the system spells it\n")
        first = self.gossamer("simulate", "typed.ini", *ONE_ROUND, "--run.out", "first")
        self.gossamer("simulate", "first/config.ini", "--run.out", "second")
        self.assertEqual(model_in(self.top / "first"), model_in(self.top / "second"))
        stored = (self.top / "first/config.ini").read_text()
        self.assertEqual(stored, (self.top / "second/config.ini").read_text())
        self.assertNotRegex(first.stdout + first.stderr + stored, "[\x1b\x07\u009b]")
        self.assertIn(r"\x1b]0;ill\x07\xc2\x9b", first.stderr)

    def test_a_long_configuration_is_read(self):
        (self.top / "long.ini").write_text(f"[data]\n# {'x' * 3_000_000}\nclients = 7\n")
        self.assertIn("clients = 7\n", self.gossamer("simulate", "long.ini", "--dry-run").stdout)

    def test_an_error_has_no_control_characters(self):
        (self.top / "bad.ini").write_text("\x1b[2J\n")
        self.assertIn(r"bad.ini:1: \x1b[2J: expected", self.gossamer("simulate", "bad.ini", code=2).stderr)


if __name__ == "__main__":
    unittest.main()
