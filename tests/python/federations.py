"""Servers and clients on threads and in processes, for the tests of join() and serve()."""

import ast
import concurrent.futures
import json
import logging
import os
import pathlib
import socket
import subprocess
import sys
import tempfile
import textwrap
import threading
import unittest

import numpy as np

import gossamer

LIMIT_S = 240  # a test that waits so long has failed
PATIENT = {"client.server_timeout_s": 200}
PRIVATE = {"privacy": {"placement": "client", "mechanism": "gaussian", "clip_norm": 1, "noise_multiplier": 0.01}}
_PARSING = threading.RLock()


def _parse_alone(*arguments, parse=ast.parse, **named):
    with _PARSING:
        return parse(*arguments, **named)


# Python 3.11 raises SystemError if two threads parse at once, as sites do when numpy.load() reads a header.
ast.parse = _parse_alone


def small_model():
    return {"w": np.arange(6, dtype=np.float32).reshape(2, 3), "b": np.zeros(2, np.float32)}


def in_thread(function, *arguments, **named):
    """Returns a future. The thread is a daemon, so that a test that fails still ends."""
    future = concurrent.futures.Future()

    def run():
        try:
            future.set_result(function(*arguments, **named))
        except BaseException as error:
            future.set_exception(error)
    threading.Thread(target=run, daemon=True).start()
    return future


def add_one(work):
    work.submit({name: array + np.float32(1) for name, array in work.arrays().items()}, examples=1)


class Lines(logging.Handler):
    def __init__(self):
        super().__init__()
        self.text = ""

    def emit(self, record):
        self.text += f"{record.levelname} {self.format(record)}\n"


class Federations(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder = self.top / "run"
        self.log = Lines()
        logger = logging.getLogger("gossamer")
        logger.addHandler(self.log)
        logger.setLevel(logging.INFO)
        self.addCleanup(logger.removeHandler, self.log)
        self.threads = []
        self.addCleanup(self.logged)

    def logged(self):
        """Waits for all servers and sites first, since any of them may hold a line of the log."""
        self.assertFalse(concurrent.futures.wait(self.threads, LIMIT_S).not_done)
        return self.log.text

    def in_thread(self, function, *arguments, **named):
        future = in_thread(function, *arguments, **named)
        self.threads.append(future)
        return future

    def server_keys(self, clients=1, rounds=2):
        return {"run.out": str(self.folder), "data.clients": clients, "run.rounds": rounds, "cohort.fraction": 1,
                "server.client_timeout_s": 200}

    def serve(self, model, config=None, clients=1, rounds=2, **named):
        """Returns the future of the Run, once self.address is known."""
        address = concurrent.futures.Future()
        server = self.in_thread(gossamer.serve, model, "tcp://127.0.0.1:*", listening=address.set_result,
                                progress=False, config=[self.server_keys(clients, rounds), config], **named)
        concurrent.futures.wait([address, server], LIMIT_S, concurrent.futures.FIRST_COMPLETED)
        if server.done():
            server.result()
        self.address = address.result(0)
        return server

    def join(self, model=None, config=None, **named):
        client = gossamer.join(self.address, model, config=[PATIENT, config], **named)
        self.addCleanup(client.close)
        return client

    def site(self, body=add_one, model=None, config=None, **named):
        """Runs a client on a thread, and returns the future of its final model."""
        def loop(client):
            for work in client:
                body(work)
            return client.model
        return self.in_thread(loop, self.join(model, config, **named))

    def reserve_address(self):
        self.address = self.reserved_address()

    def reserved_address(self):
        """Nobody is given this port by chance, and a server can still bind it."""
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return f"tcp://127.0.0.1:{holder.getsockname()[1]}"

    def start(self, *command):
        process = self.enterContext(subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE,
                                                     stderr=subprocess.PIPE, text=True, cwd=self.top))
        self.addCleanup(process.kill)
        return process

    def script(self, text, **values):
        """Starts Python on a file with this text. The values are its variables, beside np and gossamer."""
        descriptor, path = tempfile.mkstemp(".py", "site_", self.top)
        with os.fdopen(descriptor, "w") as file:
            file.write("import os, signal, sys\nimport numpy as np\nimport gossamer\n")
            # A shell's background job inherits an ignored SIGINT.
            file.write("signal.signal(signal.SIGINT, signal.default_int_handler)\n")
            file.writelines(f"{name} = {value!r}\n" for name, value in values.items())
            file.write(textwrap.dedent(text))
        return self.start(sys.executable, path)

    def end_of(self, process, code=0):
        """Returns its output and its errors."""
        out, errors = process.communicate(timeout=LIMIT_S)
        self.assertEqual(process.returncode, code, errors)
        return out, errors

    def records(self):
        return [json.loads(line) for line in (self.folder / "metrics.jsonl").read_text().splitlines()]

    def refused(self, kind, line, function, *arguments, **named):
        with self.assertRaises(kind) as raised:
            function(*arguments, **named)
        self.assertIn(line, str(raised.exception))
        self.assertNotIn("\n", str(raised.exception))
        return raised.exception

    def assert_equal_models(self, found, expected):
        self.assertEqual(sorted(found), sorted(expected))
        for name in expected:
            self.assertEqual(found[name].dtype, expected[name].dtype, name)
            np.testing.assert_array_equal(found[name], expected[name], name)
