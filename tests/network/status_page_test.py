#!/usr/bin/env python3
"""The status page of a running server, as headless Chromium shows it. Ends with 77 without Chromium.

    GOSSAMER=PROGRAM status_page_test.py [SCREENSHOT.png]
"""

import contextlib
import json
import os
import shutil
import struct
import subprocess
import sys
import tempfile
import time
import urllib.request

from crowd_test import PROGRAM, Hello, checksum, connect, flags, free_port, header, part

LEAVE = 8  # docs/internals/wire_format.md
MARKUP = "<img src=x onerror=\"document.title='changed'\"> & <b>gone</b>"


@contextlib.contextmanager
def running(*words):
    with subprocess.Popen([PROGRAM, *words, *flags(3)]) as process:
        try:
            yield
        finally:
            process.terminate()


@contextlib.contextmanager
def fleet(*keys):
    """A server that begins with two of its three clients."""
    port, page = free_port(), f"127.0.0.1:{free_port()}"
    address = f"tcp://127.0.0.1:{port}"
    with tempfile.TemporaryDirectory() as folder, \
            running("clients", "--ids", "0-1", "--server.connect", address, *keys), \
            running("server", "--server.listen", address, "--server.status_listen", page, "--run.out",
                    f"{folder}/digits", "--server.start_clients", "2", "--run.rounds", "1000", *keys):
        yield port, f"http://{page}/"


def wait_for(url, condition):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError), opener.open(url + "status.json", timeout=10) as response:
            status = json.load(response)
            if condition(status):
                return status
        time.sleep(0.1)
    raise SystemExit("status_page_test.py: the status never showed the expected clients")


def leave(hello, client, reason):
    start = hello.header[:6] + bytes([LEAVE, 0]) + hello.header[8:16]
    numbers = (0, client, 0, 0.0, 0.0, 0, 0, len(reason), checksum(reason))
    return part(header(start + struct.pack("<qqQddqQQQ", *numbers)), True) + part(reason, False)


def browse(url, action):
    with tempfile.TemporaryDirectory() as profile:
        words = ["chromium", "--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
                 "--disable-background-networking", "--disable-component-update", "--window-size=1300,700",
                 "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server",
                 f"--user-data-dir={profile}", *(["--no-sandbox"] if os.geteuid() == 0 else []), action, url]
        return subprocess.run(words, check=True, capture_output=True, text=True, timeout=120).stdout


def main():
    if shutil.which("chromium") is None:
        print("status_page_test.py: skipped: chromium is not installed")
        return 77
    stated = ("examples", "processors", "memory_bytes", "samples_per_s")
    hello = Hello(3)
    with fleet() as (port, url):
        status = wait_for(url, lambda status: sum(client["updates"] > 1 for client in status["clients"]) == 2)
        assert all(client[name] > 0 for client in status["clients"] for name in stated), status
        with connect(port, range(2, 3), hello)[0] as line:
            line.sendall(leave(hello, 2, MARKUP.encode()))
            wait_for(url, lambda status: status["clients"][-1]["last_word"] == MARKUP)
        page = browse(url, "--dump-dom")
        if len(sys.argv) > 1:
            browse(url, f"--screenshot={sys.argv[1]}")
    for expected in ("<title>digits</title>", "<b>2 / 3</b>clients connected", "&amp; &lt;b&gt;gone&lt;/b&gt;"):
        assert expected in page, page
    assert "<img" not in page, page

    with fleet("--privacy.mechanism", "gaussian", "--privacy.noise_multiplier", "0.01",
               "--privacy.placement", "client", "--privacy.clip_norm", "1") as (_, url):
        status = wait_for(url, lambda status: any(client["updates"] for client in status["clients"]))
    assert not any(client[name] for client in status["clients"] for name in stated), status
    return 0


if __name__ == "__main__":
    sys.exit(main())
