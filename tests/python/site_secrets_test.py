"""A text and a lone score are planted in a site's rows. Neither is in a frame, or in a file or log of the server."""

import contextlib
import json
import pathlib
import select
import struct
import sys
import threading
import unittest

import numpy as np

from gossamer.model_file import read_model
from federations import LIMIT_S, in_thread
from studies import Studies

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "oracles/neighbours"))

import wiretap  # noqa: E402

MARK, LONE = "Quillon Marrowby", 4321.0
TABLE = {"data.dataset": "csv", "data.own": "true", "data.columns": "x", "data.label": "y", "data.classes": "no,yes",
         "data.standardize": "false", "cohort.fraction": 1, "cohort.wait_s": 0, "client.lr": 0.01}
EVALUATED = {"model.name": "logistic", "run.rounds": 1, "server.evaluate": "clients"}


def forms_of(score):
    """As a float, a double, and a variable-length distance from the largest sort key, within some rounding."""
    bits, = struct.unpack("<I", struct.pack("<f", score))
    for near in range(bits - 8, bits + 9):
        value, = struct.unpack("<f", struct.pack("<I", near))
        step = 2 * (2 ** 31 - near)
        groups = [step >> shift & 127 for shift in range(0, step.bit_length(), 7)]
        yield from (struct.pack("<f", value), struct.pack("<d", value),
                    bytes([*(group | 128 for group in groups[:-1]), groups[-1]]))


class SiteSecrets(Studies):
    @contextlib.contextmanager
    def tapped(self):
        is_over = threading.Event()
        with wiretap.Wiretap() as tap:
            def relay():
                while not is_over.is_set():
                    select.select(tap.watched(), [], [], 0.05)
                    tap.move()

            relaying = in_thread(relay)
            try:
                yield tap
            finally:
                is_over.set()
                relaying.result(LIMIT_S)

    def seen_by_server(self, tap, log):
        files = [path.read_bytes() for path in self.folder.rglob("*") if path.is_file()]
        return b"".join([*tap.heard.values(), *files, log.encode()])

    def table(self, name, rows, last=""):
        xs = np.random.default_rng(rows).normal(size=rows)
        lines = [f"{x:.3f},{'yes' if x + (row % 3 - 1) > 0 else 'no'}\n" for row, x in enumerate(xs)]
        (self.top / name).write_text("x,y\n" + "".join(lines) + last)
        return name

    def fleet(self, tap, settings, *sites):
        server = self.program("server", settings=TABLE | settings | {
            "server.listen": tap.server_address, "run.out": self.folder, "data.clients": len(sites)})
        link = {"server.connect": tap.client_address}
        return server, [self.program("client", settings=own | link | {"client.id": client})
                        for client, own in enumerate(sites)]

    def test_a_lone_score_stays_at_its_site(self):
        own = {"data.path": self.table("train.csv", 100), "data.test_path": self.table("test.csv", 99, f"{LONE},yes\n")}
        with self.tapped() as tap:
            server, sites = self.fleet(tap, EVALUATED, own)
            self.finish(server, *sites)
        like = {"fc.weight": np.zeros((2, 1), "float32"), "fc.bias": np.zeros(2, "float32")}
        model = read_model(self.folder / "model.safetensors", like)
        logits = model["fc.weight"][:, 0] * np.float32(LONE) + model["fc.bias"]
        score = abs(float(logits[1]) - float(logits[0]))
        seen = self.seen_by_server(tap, server.said())
        self.assertGreater(self.records()[-1]["test_auc"], 0)
        self.assertEqual([form for form in forms_of(score) if form in seen], [])

    def test_two_test_rows_give_no_metrics(self):
        sites = [{"data.path": self.table("train.csv", 50), "data.test_path": self.table(f"{rows}.csv", rows)}
                 for rows in (2, 3)]
        with self.tapped() as tap:
            server, sites = self.fleet(tap, EVALUATED, *sites)
            self.finish(server, *sites)
        self.assertEqual(json.loads((self.folder / "summary.json").read_text())["final_test_examples"], 3)

    def test_a_secure_sum_has_no_exact_size(self):
        self.finish(self.program("simulate", settings={
            "model.name": "logistic", "data.clients": 3, "data.digits.samples_per_client": 137, "run.rounds": 1,
            "data.digits.test_samples": 10, "privacy.secure_aggregation": "bonawitz", "run.out": self.folder}))
        self.assertEqual(self.records()[0]["samples"], 3 * 140)

    def test_the_text_of_a_loops_exception_stays_at_its_site(self):
        for place in "training", "evaluation":
            with self.subTest(place), self.tapped() as tap:
                self.folder = self.top / place
                settings = self.server_keys() | {"cohort.wait_s": 0, "server.evaluate": "clients"}
                server = self.script("gossamer.serve({'w': np.zeros(1, 'float32')}, listen, config=config)",
                                     listen=tap.server_address, config=settings)
                site = self.script("""
                    for work in gossamer.join(address, evaluate=lambda model: {"loss": float(rows[0])}):
                        with work:
                            work.submit(work.arrays(), examples=int(rows[place == "evaluation"]))
                    """, address=tap.client_address, rows=[MARK, "7"], place=place)
                self.assertIn(MARK, self.end_of(site, 1)[1])
                seen = self.seen_by_server(tap, "".join(server.communicate(timeout=LIMIT_S)))
                self.assertIn(b"ValueError", seen)
                self.assertNotIn(MARK.encode(), seen)

    def test_the_text_of_a_modules_exception_stays_at_its_site(self):
        self.end_of(self.script("""
            import torch

            class Picky(torch.nn.Linear):
                def forward(self, x):
                    if float(x.max()) > 1000:
                        raise ValueError("odd value " + str(int(x.max())))
                    return torch.nn.functional.linear(x, self.weight, self.bias)

            torch.jit.script(Picky(1, 2)).save("picky.pt")
            """))
        module = {"model.file": "picky.pt"}
        clean = module | {"data.path": self.table("clean.csv", 200)}
        odd = module | {"data.path": self.table("odd.csv", 200, "7654321,yes\n"), "data.test_path": "clean.csv"}
        for topology in "parameter_server", "ring":
            with self.subTest(topology), self.tapped() as tap:
                self.folder = self.top / topology
                settings = module | {"topology.name": topology, "run.rounds": 2, "server.evaluate": "never"}
                server, sites = self.fleet(tap, settings, odd, clean)
                for process in server, *sites:
                    process.wait(LIMIT_S)
                self.assertIn("odd value 7654321", sites[0].said())
                self.assertIn("has raised an exception", server.said())
                self.assertNotIn(b"7654321", self.seen_by_server(tap, server.said() + sites[1].said()))


if __name__ == "__main__":
    unittest.main()
