"""A server's keys and enrolled sites, made by the commands that their owners would use."""

import concurrent.futures
import os
import pathlib
import subprocess
import sys
import tempfile
import time

import gossamer
from federations import LIMIT_S, Federations

PACKAGE = (sys.executable, "-m", "gossamer")
PROGRAM = (os.environ.get("GOSSAMER", ""),)


class Studies(Federations):
    def setUp(self):
        super().setUp()
        self.keys = self.top / "keys"
        self.command("admit", self.keys)
        self.keyed = {"security.key_file": self.keys / "secret/server.key", "security.clients": self.keys / "clients"}

    def command(self, *words, code=0, by=PACKAGE, **variables):
        """Returns all that it has printed."""
        environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        done = subprocess.run([*by, *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              cwd=self.top, env=environment | variables, timeout=LIMIT_S)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def enrol(self, client, *flags, policy="", admits=True, by=PACKAGE):
        """Returns its site.ini."""
        folder = self.top / f"site{client}"
        line = self.command("enrol", folder.name, "--client.id", client, "--server.connect", self.address,
                            "--security.server_key", self.keys / "server.pub", *flags, by=by).splitlines()[-1]
        if admits:
            self.command("admit", self.keys, line, by=by)
        with (folder / "policy.ini").open("a") as file:
            file.write(policy)
        return folder / "site.ini"

    def serve_at(self, listen, model, config=None, clients=1, rounds=2, **named):
        """Returns the future of the Run, once the server listens."""
        listens = concurrent.futures.Future()
        server = self.in_thread(gossamer.serve, model, listen, listening=listens.set_result, progress=False,
                                config=[self.server_keys(clients, rounds), self.keyed, config], **named)
        concurrent.futures.wait([listens, server], LIMIT_S, concurrent.futures.FIRST_COMPLETED)
        if server.done():
            server.result()
        return server

    def serve_apart(self, config=None):
        """In a process, for a run that need not end."""
        settings = {key: str(value) for key, value in (self.server_keys() | self.keyed | (config or {})).items()}
        return self.script("gossamer.serve({'w': np.zeros(1, 'float32')}, listen, config=config)", listen=self.address,
                           config=settings)

    def program(self, *words, settings=None):
        """Starts the program. `said()` of the process returns its log so far."""
        log = pathlib.Path(tempfile.mkdtemp(dir=self.top)) / "log"
        flags = [f"--{key}={value}" for key, value in (settings or {}).items()]
        with log.open("w") as file:
            process = self.enterContext(subprocess.Popen([*PROGRAM, *map(str, words), *flags], stdout=file, stderr=file,
                                                         cwd=self.top))
        self.addCleanup(process.kill)
        process.said = log.read_text
        return process

    def finish(self, *processes, code=0):
        for process in processes:
            self.assertEqual(process.wait(LIMIT_S), code, process.said())

    def wait_until(self, condition):
        deadline = time.monotonic() + LIMIT_S
        while not condition():
            self.assertLess(time.monotonic(), deadline, self.log.text)
            time.sleep(0.01)
