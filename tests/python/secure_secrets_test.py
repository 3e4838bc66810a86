"""A pattern in one client's update is nowhere at the server: not on its wire, in its files or in its memory. The
pattern is a sequence of signs, so it is found in floats and in fixed point of any scale."""

import os
import pathlib
import re
import select
import sys
import time
import unittest

import numpy as np

from federations import LIMIT_S, Federations

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "oracles" / "neighbours"))
from wiretap import Wiretap  # noqa: E402

CLIENTS, VALUES = 4, 2000
NEGATIVE = np.random.default_rng(1).integers(2, size=VALUES, dtype=np.uint8)
SERVER = """
    sums = []

    def pause(model):
        sums.append(model["w"].any())
        if sum(sums) == 3:  # after a checkpoint, and with a round in the journal
            os.kill(os.getpid(), signal.SIGSTOP)
        return {"loss": 0}

    gossamer.serve({"w": np.zeros(values, np.float32)}, address, config=config, evaluate=pause, progress=False)
"""
SITE = """
    for work in gossamer.join(address, config={"client.id": client, "client.server_timeout_s": 200}):
        work.submit({"w": work.arrays()["w"] + np.array(update, np.float32)}, examples=1)
"""


def has_pattern(data):
    """Looks for 128 of the signs in the top bits of little-endian numbers of 2, 4 and 8 bytes."""
    tops = np.frombuffer(data, np.uint8) >> 7
    return any(NEGATIVE[1000:1128].tobytes() in tops[first::width].tobytes()
               for width in (2, 4, 8) for first in range(width))


def memory_of(process):
    """All that a core image holds: the mappings that can be written."""
    with open(f"/proc/{process.pid}/mem", "rb", buffering=0) as memory:
        for line in pathlib.Path(f"/proc/{process.pid}/maps").read_text().splitlines():
            if found := re.match(r"(\w+)-(\w+) rw", line):
                begin, end = (int(number, 16) for number in found.groups())
                memory.seek(begin)
                yield memory.read(end - begin)


class PlantedPattern(Federations):
    def places_with_pattern(self, scheme):
        tap = self.enterContext(Wiretap())
        config = self.server_keys(CLIENTS, rounds=5) | {"privacy.secure_aggregation": scheme,
                                                        "server.checkpoint_every": 2}
        server = self.script(SERVER, address=tap.server_address, config=config, values=VALUES)
        for client in range(CLIENTS):
            # The other clients' larger values hide the pattern in the sum.
            update = 1 - 2.0 * NEGATIVE if client == 0 else np.random.default_rng(client).normal(0, 3, VALUES)
            self.script(SITE, address=tap.client_address, client=client, update=update.tolist())
        deadline = time.monotonic() + LIMIT_S
        while not (state := os.waitid(os.P_PID, server.pid, os.WSTOPPED | os.WEXITED | os.WNOHANG | os.WNOWAIT)):
            self.assertLess(time.monotonic(), deadline)
            select.select(tap.watched(), [], [], 0.01)
            tap.move()
        if state.si_code != os.CLD_STOPPED:
            self.fail(server.communicate()[1])
        self.assertTrue(any(self.folder.glob("checkpoint/*")))
        places = {path.name for path in self.folder.rglob("*") if path.is_file() and has_pattern(path.read_bytes())}
        places |= {"wire"} if any(map(has_pattern, tap.heard.values())) else set()
        return places | ({"memory"} if any(map(has_pattern, memory_of(server))) else set())

    def test_a_plain_run_shows_it(self):
        self.assertLessEqual({"wire", "journal.bin", "memory"}, self.places_with_pattern("none"))

    def test_a_secure_sum_does_not(self):
        self.assertEqual(self.places_with_pattern("bonawitz"), set())


if __name__ == "__main__":
    unittest.main()
