"""Subjects of python_table.py that move a large model without training, and the costs that no system can avoid.

A site's turn lasts from one model's arrival to the next."""

import contextlib
import ctypes
import ctypes.util
import os
import socket
import sys
import threading
import time
from pathlib import Path
from typing import Any

import numpy as np

import gossamer
from python_task import TurnTimer, case

CHUNK = 1 << 18


def payload() -> Any:
    return np.ones(case().floats * (4 if case().model == "float32" else 2), np.uint8)


def model() -> dict[str, Any]:
    """Returns the model, and writes the process's resident memory with it into a file."""
    import torch
    tensors = {f"layer{number}": torch.full([case().floats // 25], number, dtype=getattr(torch, case().model))
               for number in range(25)}
    pages = int(Path("/proc/self/statm").read_text().split()[1])
    Path(f"before-{os.getpid()}").write_text(str(pages * os.sysconf("SC_PAGE_SIZE") / 1e6))
    return tensors


def serve(port: str, *features: str) -> None:
    keys = gossamer.keygen("keys", case().clients).server
    Path("has_keys").touch()
    config = {"data.clients": case().clients, "cohort.fraction": 1, "run.rounds": 10 ** 6,
              "server.journal": "journal" in features}
    gossamer.serve(model(), f"tcp://127.0.0.1:{port}", config=[config, keys if "keys" in features else None])


def join(client: str, port: str, *features: str) -> None:
    tensors, turns = model(), TurnTimer()
    while not Path("has_keys").exists():
        time.sleep(0.1)
    keys = gossamer.keygen("keys", case().clients).clients[int(client)] if "keys" in features else None
    for work in gossamer.join(f"tcp://127.0.0.1:{port}", tensors, examples=1, config=keys):
        if work.round > 2:
            turns.end_round()
        work.load(tensors)["layer0"][0] += 1
        if tensors["layer0"][0] != work.round:
            raise SystemExit("the server's model is wrong")
        work.submit(tensors)


def plain_serve(port: str) -> None:
    listener = socket.create_server(("127.0.0.1", int(port)))
    sent, everybody = payload(), threading.Barrier(case().clients)

    def exchange(site: socket.socket, received: Any) -> None:
        while True:
            site.sendall(sent)
            site.recv_into(received, 0, socket.MSG_WAITALL)
            everybody.wait()
    for _ in range(case().clients):
        threading.Thread(target=exchange, args=(listener.accept()[0], payload())).start()


def plain_join(_: str, port: str) -> None:
    values, turns, server = payload(), TurnTimer(), None
    while server is None:
        time.sleep(0.1)
        with contextlib.suppress(ConnectionRefusedError):
            server = socket.create_connection(("127.0.0.1", int(port)))
    while server.recv_into(values, 0, socket.MSG_WAITALL) == len(values):
        turns.end_round()
        server.sendall(values)


def write() -> None:
    values, turns = payload(), TurnTimer()
    with open("bytes", "wb") as file:
        while True:
            file.writelines([values] * case().clients)
            file.flush()
            os.fdatasync(file.fileno())
            turns.end_round()


def cipher() -> None:
    """Times encrypting and decrypting one site's model and update, as CURVE does."""
    sodium = ctypes.CDLL(ctypes.util.find_library("sodium"))
    sodium.sodium_init()
    plain, sealed, secret = (ctypes.create_string_buffer(size) for size in (CHUNK, CHUNK + 16, 32))
    chunks, turns = 2 * len(payload()) // CHUNK, TurnTimer()
    while True:
        for _ in range(chunks):
            sodium.crypto_box_easy_afternm(sealed, plain, ctypes.c_ulonglong(CHUNK), secret, secret)
            if sodium.crypto_box_open_easy_afternm(plain, sealed, ctypes.c_ulonglong(CHUNK + 16), secret, secret):
                raise SystemExit("the box does not open")
        turns.end_round()


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
