#!/usr/bin/python3
"""Four sites that reach only tinyproxy, and their server behind nginx with TLS. Two sites are the program.

    GOSSAMER=PROGRAM ingress_test.py [unittest's arguments]

SITE_PYTHON names a Python that has the package installed; otherwise it comes from PYTHONPATH.
"""

import json
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "python"))

import numpy as np  # noqa: E402
import web  # noqa: E402

PROGRAM, PYTHON = os.environ["GOSSAMER"], os.environ.get("SITE_PYTHON", sys.executable)
SERVER, PROXY, SITES = "host0", "host1", "host2"
LIMIT_S, PLANTED = 900, 1234.5678
NGINX = """daemon off; master_process off; pid {top}/nginx.pid; error_log stderr; events {{}}
http {{ access_log off; client_body_temp_path {top}; proxy_temp_path {top}; fastcgi_temp_path {top};
  uwsgi_temp_path {top}; scgi_temp_path {top};
  server {{ listen 443 ssl; ssl_certificate {top}/server.pem; ssl_certificate_key {top}/key.pem;
{location} }} }}"""
SITE = f"""import sys, gossamer
for work in gossamer.join(None, examples=32, config=dict(word[2:].split("=") for word in sys.argv[1:])):
    arrays = work.arrays()
    for array in arrays.values():
        array[...] = array + {PLANTED} * (work.config["privacy.secure_aggregation"] == "none") + 0.01 * work.client
    work.submit(arrays)
"""


class Tap(web.Listener):
    """Between nginx and the server: writes what the sites send, without WebSocket's mask."""

    def serve(self, connection):
        seen = bytearray()
        with socket.create_connection(("127.0.0.1", 8081)) as server:
            threading.Thread(target=web.carry, args=(server, connection), daemon=True).start()
            web.carry(connection, server, seen)
        rest, plain = bytes(seen).partition(b"\r\n\r\n")[2], b""
        while len(rest) > 6:
            extra = {126: 2, 127: 8}.get(rest[1] & 127, 0)
            size, start = int.from_bytes(rest[2:2 + extra], "big") or rest[1] & 127, 6 + extra
            masked = np.frombuffer(rest[start:start + size], np.uint8)
            plain += (masked ^ np.resize(np.frombuffer(rest[start - 4:start], np.uint8), len(masked))).tobytes()
            rest = rest[start + size:]
        with open("forwarded", "ab") as file:
            file.write(plain)


class Ingress(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.runs = 0
        web.make_certificates(self.top, server=(f"DNS:{SERVER}", 2))
        location = (HERE.parents[1] / "docs/sites.md").read_text().split("```nginx")[1].split("```")[0]
        (self.top / "nginx.conf").write_text(NGINX.format(top=self.top, location=location))
        (self.top / "proxy.conf").write_text("Port 3128\nTimeout 600\nBasicAuth site password\nConnectPort 443\n")
        (self.top / "rows.csv").write_text("a,b,c" + "".join(f"\n{k / 40},{k % 7 / 7},{k % 2}" for k in range(40)))
        self.nginx = self.start_nginx()
        self.start(PROXY, "tinyproxy", "-d", "-c", "proxy.conf")
        self.finish(self.start(SITES, "ip", "route", "replace", "prohibit", "10.77.0.10"))
        self.finish(self.start(SERVER, PROGRAM, "keygen", "keys", "--clients", "4"))

    def start(self, host, *words):
        environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        if host == SITES:
            environment["HTTPS_PROXY"] = f"http://site:password@{PROXY}:3128"
        with open(self.top / "log", "a") as log:
            process = subprocess.Popen(["ip", "netns", "exec", host, *words], cwd=self.top, env=environment, stdout=log,
                                       stderr=log)
        self.addCleanup(lambda: (process.kill(), process.wait()))
        return process

    def start_nginx(self):
        return self.start(SERVER, "nginx", "-e", "stderr", "-c", str(self.top / "nginx.conf"))

    def finish(self, *processes, code=0):
        for process in processes:
            self.assertEqual(process.wait(LIMIT_S), code, (self.top / "log").read_text()[-5000:])

    def train(self, flags, listen, connect, has_keys=True, meanwhile=None):
        """Returns the model's hash. Sites that connect by tcp:// run on the server's host."""
        self.runs += 1
        folder, host = self.top / f"run{self.runs}", SERVER if connect.startswith("tcp") else SITES
        keys = "--security.key_file=keys/secret/server.key --security.clients=keys/clients"
        processes = [self.start(SERVER, PROGRAM, "server", *f"""-q --server.listen {listen} --run.out {folder}
            --data.own --data.path rows.csv --data.dataset csv --data.clients 4 --cohort.fraction 1
            --client.local_epochs 1 {keys if has_keys else "--security.insecure"} {flags}""".split())]
        for site in range(4):
            own = [f"--server.connect={connect}", f"--client.id={site}", "--security.ca_file=ca.pem"]
            own += has_keys * [f"--security.key_file=keys/secret/{site}.key", "--security.server_key=keys/server.pub",
                               f"--site.record={folder}-{site}.jsonl"]
            command = [PROGRAM, "client", "--data.path=rows.csv"] if site < 2 else [PYTHON, "-c", SITE]
            processes.append(self.start(host, *command, *own))
        if meanwhile:
            while not (folder / "metrics.jsonl").exists() or not (folder / "metrics.jsonl").read_text():
                self.assertIsNone(processes[0].poll())
                time.sleep(0.01)
            meanwhile()
            self.assertIsNone(processes[0].poll())
        self.finish(*processes)
        if has_keys:
            self.finish(self.start(SERVER, PROGRAM, "audit", str(folder), *map(str, self.top.glob(f"{folder.name}-*"))))
        return json.loads((folder / "summary.json").read_text())["model_sha256"]

    def compare(self, flags, **named):
        flags += " --privacy.secure_aggregation bonawitz"
        self.assertEqual(self.train(flags, "ws://127.0.0.1:8080", f"wss://{SERVER}/gossamer", **named),
                         self.train(flags, "tcp://127.0.0.1:5555", "tcp://127.0.0.1:5555"))

    def test_secure_sums_and_no_other_route(self):
        self.compare("--model.name logistic --run.rounds 5")
        self.finish(self.start(SITES, "env", "NO_PROXY=*", PROGRAM, "check", f"wss://{SERVER}/gossamer"), code=2)
        self.assertIn(f"connection: {SERVER}:443: permission denied", (self.top / "log").read_text())

    def test_nginx_is_away_for_30_s(self):
        def restart():
            self.nginx.kill()
            time.sleep(30)
            self.start_nginx()
        self.compare("--model.name logistic --run.rounds 100", meanwhile=restart)

    def test_a_model_of_300_mb(self):
        self.compare("--model.name mlp --model.mlp.hidden 8660,8660 --run.rounds 1 --client.batch_size 32 "
                     "--server.checkpoint_every 0")

    def test_the_ingress_reads_an_update_only_without_keys(self):
        self.start(SERVER, sys.executable, __file__, "--tap")
        for has_keys in (True, False):
            self.train("--model.name logistic --run.rounds 1 --server.outlier_factor 0", "ws://127.0.0.1:8081",
                       f"wss://{SERVER}/gossamer", has_keys)
            forwarded = (self.top / "forwarded").read_bytes()
            self.assertGreater(len(forwarded), 2000)
            # The last bits depend on the model's values.
            self.assertEqual(forwarded.count(struct.pack("<f", PLANTED + 0.02)[1:]) > 0, not has_keys)


if __name__ == "__main__":
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if sys.argv[1:] == ["--tap"]:
        Tap(8080)
        threading.Event().wait()
    elif not (shutil.which("nginx") and shutil.which("tinyproxy")):
        print("skipped: nginx or tinyproxy is missing")
        sys.exit(77)
    elif "GOSSAMER_HOSTS" not in os.environ:
        os.execv(HERE / "hosts.sh", [HERE / "hosts.sh", "3", sys.executable, *sys.argv])
    unittest.main()
