"""A script against the released package: python3 loop.py FOLDER ROUNDS [resume]. Prints the model's values."""
import sys

import gossamer
import numpy as np


def train(work):
    w = work.arrays()["w"]
    work.state["pull"] = 0.5 * work.state.get("pull", 0) + (np.arange(6, dtype="float32") * (work.client + 1) - w)
    work.submit({"w": w + work.lr * work.state["pull"]}, metrics={"loss": float(abs(w).sum()), "own": work.round})


run = gossamer.simulate(train, {"w": np.zeros(6, "float32")}, examples=[10, 20, 30], workers=0,
                        evaluate=lambda model: {"accuracy": 0.5, "size": float(model["w"].sum())},
                        config={"run.out": sys.argv[1], "run.rounds": int(sys.argv[2]), "run.resume": len(sys.argv) > 3,
                                "cohort.fraction": 1, "server.checkpoint_every": 2, "server.optimizer": "adam"})
print(*(f"{value:.5f}" for value in run.model["w"]), len(run.records), run.records[-1]["metrics"]["own"])
