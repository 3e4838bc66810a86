"""A private run's files after a kill, and a private run in which nobody has trained."""

import json
import multiprocessing
import os
import shutil
import signal
import threading
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, Federations, add_one, small_model

ROUNDS, CLIENTS = 4, 3
PLACEMENTS = {"example": {"sampling_rate": 1, "lot_size": 10}, "client": {}, "central": {},
              "distributed": {"secure_aggregation": "bonawitz", "colluding": 0, "lost": 0}}


def run(config, is_real, fatal, log):
    """The server evaluates each model before it records the round, so the last release is in no record."""
    def train(work):
        w = work.arrays()["w"] + np.float32(1)
        for _ in work.lots(10) if work.config["privacy.placement"] == "example" else ():
            w -= work.add_noise(np.zeros(2, "float32"))
        work.submit({"w": w})

    def evaluate(model):
        released.append(model)
        print(model["w"].tobytes().hex(), file=log, flush=True)
        if len(released) == fatal:
            os.kill(os.getpid(), signal.SIGKILL)
        return {"loss": 1 / len(released)}

    def site(address, client):
        for work in gossamer.join(address, examples=10, config={"client.id": client}):
            train(work)

    def start_sites(address):
        for client in range(config["data.clients"]):
            threading.Thread(target=site, args=(address, client), daemon=True).start()

    model, released = {"w": np.zeros(2, "float32")}, []
    common = {"config": config, "evaluate": evaluate, "progress": False}
    if is_real:
        gossamer.serve(model, "tcp://127.0.0.1:*", listening=start_sites, **common)
    else:
        gossamer.simulate(train, model, examples=[10] * config["data.clients"], workers=0, **common)


def private(placement):
    return {"privacy": {"placement": placement, "mechanism": "gaussian", "clip_norm": 1, "noise_multiplier": 2,
                        **PLACEMENTS[placement]}}


def epsilon_in(file):
    data = file.read_bytes()
    head = json.loads(data[8:8 + int.from_bytes(data[:8], "little")])
    return json.loads(head["__metadata__"]["gossamer_privacy"])["epsilon"]


class Kills(Federations):
    def models_of(self, config, is_real=False, fatal=0):
        with (self.top / "models").open("w") as log:
            process = multiprocessing.get_context("fork").Process(target=run, args=(config, is_real, fatal, log))
            process.start()
        self.addCleanup(process.kill)
        process.join(LIMIT_S)
        self.assertEqual(process.exitcode, -signal.SIGKILL if fatal else 0)
        return set((self.top / "models").read_text().split())

    def check(self, is_real):
        for placement in PLACEMENTS:
            config = self.server_keys(CLIENTS, ROUNDS) | private(placement)
            config |= {"run.resume": True, "server.checkpoint_every": 2}
            self.models_of(config)
            cost = [0, *(line["epsilon"] for line in self.records())]
            config["privacy.target_epsilon"] = cost[-1] + 1e-6
            for fatal in range(1, ROUNDS + 1):
                shutil.rmtree(self.folder)
                with self.subTest(placement, fatal=fatal):
                    released = self.models_of(config, is_real, fatal) | self.models_of(config, is_real)
                    summary = json.loads((self.folder / "summary.json").read_text())
                    self.assertGreaterEqual(summary["epsilon"], cost[len(released)])
                    self.assertEqual(epsilon_in(self.folder / "model.safetensors"), summary["epsilon"])
                    for line in self.records():
                        self.assertGreaterEqual(line["epsilon"], cost[line["round"]])
                    for best in self.folder.glob("best_model.safetensors"):
                        self.assertGreaterEqual(epsilon_in(best), cost[summary["best_round"]])
            shutil.rmtree(self.folder)

    def test_simulated(self):
        self.check(False)

    def test_with_real_sites(self):
        self.check(True)

    def test_a_replaced_ledger_ends_the_run(self):
        def train(work):
            ledger = self.folder / "privacy_ledger.jsonl"
            shutil.copy(ledger, self.top / "copy").replace(ledger)
            add_one(work)
        server = self.serve(small_model(), private("client"))
        self.site(train)
        self.refused(gossamer.RunError, "privacy_ledger.jsonl: was replaced", server.result, LIMIT_S)


class NobodyTrains(Federations):
    def test_simulated(self):
        for placement in PLACEMENTS:
            self.refused(gossamer.RunError, "no client has trained", gossamer.simulate, gossamer.Work.skip,
                         small_model(), examples=[1] * CLIENTS, workers=0, progress=False,
                         config=[self.server_keys(CLIENTS), private(placement), {"run.overwrite": True}])

    def test_a_server_knows_it_only_under_dp_sgd(self):
        for more, body in [({}, gossamer.Work.skip), ({}, lambda work: work.fail("no data")),
                           ({"sync.mode": "async"}, gossamer.Work.skip),
                           ({"server.optimizer": "adam", "compression.up": "one_bit"}, gossamer.Work.skip)]:
            server = self.serve(small_model(), [private("example"), more, {"run.overwrite": True}])
            self.site(body)
            self.refused(gossamer.RunError, "no client has trained in 2 rounds", server.result, LIMIT_S)
        server = self.serve(small_model(), [private("client"), {"run.overwrite": True}])
        self.site(gossamer.Work.skip)
        self.assertEqual(server.result(LIMIT_S).summary["rounds"], 2)


if __name__ == "__main__":
    unittest.main()
