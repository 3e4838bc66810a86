"""Runs of the program in its three ways, for tests in Python."""

import configparser
import functools
import json
import os
import pathlib
import socket
import subprocess
import tempfile
import time
import unittest

PROGRAM = os.environ["GOSSAMER"]
LIMIT_S = 240  # a test that waits so long has failed
SMALL = ("--model.name mlp --model.mlp.hidden 8 --data.digits.samples_per_client 10 --data.digits.test_samples 20 "
         "--run.eval_every 1000 --run.threads 1 --server.client_timeout_s 200 --client.server_timeout_s 200 -q")


@functools.cache
def lacks(library):
    return f"built without {library}" in subprocess.check_output([PROGRAM, "--version"], text=True)


def address_of(port):
    return f"tcp://127.0.0.1:{port}"


def setting_in(folder, key):
    stored = configparser.ConfigParser(interpolation=None)
    stored.read(folder / "config.ini")
    return stored.get(*key.split(".", 1))


def column_in(folder, name):
    return [json.loads(line)[name] for line in (folder / "metrics.jsonl").read_text().splitlines()]


def summary_in(folder):
    return json.loads((folder / "summary.json").read_text())


def model_in(folder):
    return summary_in(folder)["model_sha256"]


class Started:
    def __init__(self, command, log):
        self.log = log
        with log.open("w") as file:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.STDOUT)

    def said(self):
        return self.log.read_text()

    def kill(self):
        self.process.kill()
        self.process.wait()


class Runs(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.count = 0

    def new_path(self):
        self.count += 1
        return self.top / str(self.count)

    def free_port(self):
        """A port that stays reserved: nobody is given it by chance, and a server of the program can still bind it."""
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return holder.getsockname()[1]

    def start(self, command, keys, launcher=()):
        started = Started([*launcher, PROGRAM, command, *f"{SMALL} {keys}".split()], self.new_path())
        self.addCleanup(started.kill)
        return started

    def launch(self, words, launcher=()):
        """Without the keys of a small built-in model."""
        started = Started([*launcher, PROGRAM, *words.split()], self.new_path())
        self.addCleanup(started.kill)
        return started

    def finish(self, *processes, code=0):
        """Returns the words of all of them."""
        for started in processes:
            self.assertEqual(started.process.wait(LIMIT_S), code, "".join(one.said() for one in processes))
        return "".join(started.said() for started in processes)

    def wait_until(self, condition, started):
        deadline = time.monotonic() + LIMIT_S
        while not condition():
            self.assertIsNone(started.process.poll(), started.said())
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)

    def simulate(self, keys, folder):
        return self.finish(self.start("simulate", f"{keys} --run.out {folder}"))

    def train(self, ranks, keys, folder):
        launcher = ("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", str(ranks))
        return self.finish(self.start("train", f"{keys} --run.out {folder}", launcher))

    def uninterrupted(self, keys):
        folder = self.new_path()
        self.simulate(keys, folder)
        return model_in(folder)
