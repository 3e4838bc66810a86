"""Loops over the Python package that stand in for the program: they take its words, and end with its exit codes."""
import os
import socket
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor

import numpy as np

import gossamer
from gossamer import adapters
from gossamer.peer import ADOPTED, ASKED, SUMMED, Peer

ROUNDS = 2
SHAPE = (20, 16)  # above compression.min_size


def first_model():
    rng = np.random.default_rng(1)
    return {name: rng.standard_normal(SHAPE, np.float32) for name in ("fc1.weight", "fc2.weight")}


def step(model, client):
    """One step towards the client's own optimum, which is near 0."""
    for values in model.values():
        values -= 0.1 * (values - 0.01 * client)


def loss_of(model):
    return float(sum(np.mean(values ** 2) for values in model.values()))


def simulate(keys):
    def train(work):
        model = work.arrays()
        step(model, work.client)
        if work.config["privacy.placement"] == "example":
            for _ in work.lots(10):
                model["fc1.weight"] -= 0.01 * work.add_noise(np.zeros((2, *SHAPE)))[0]
        work.submit(model, metrics={"loss": loss_of(model)})

    def evaluate(model):
        return {"loss": loss_of(model), "accuracy": 0.5, "examples": 10}

    run = gossamer.simulate(train, first_model(), examples=[10] * int(keys["data.clients"]), config=keys, workers=0,
                            evaluate=evaluate, evaluate_client=lambda work: evaluate(work.arrays()), progress=False)
    assert run.summary["rounds"] == ROUNDS and not run.failures, (run.summary, run.failures)
    assert loss_of(run.model) != loss_of(first_model()), "the model has not changed"


def train_as_peer(peer, model, rank):
    addresses = [values.ctypes.data for values in model.values()]

    def wait():
        while (event := peer.wait().event) == ASKED:
            peer.give_state(addresses, b"")
        if event in (ADOPTED, SUMMED):
            peer.load(addresses, [])

    try:
        wait()
        for _ in range(ROUNDS):
            step(model, rank)
            peer.start(addresses, [], 1, loss_of(model), "")
            wait()
    finally:
        Peer.leave(peer)
    return loss_of(model)


def data_parallel(keys):
    """gossamer.torch.data_parallel() would load a second libtorch, so this uses the class below it."""
    ranks = range(int(keys["data.clients"]))
    models = [first_model() for _ in ranks]
    with socket.socket() as holder, ThreadPoolExecutor(len(ranks)) as threads:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        keys = {**keys, "server.connect": f"tcp://127.0.0.1:{holder.getsockname()[1]}", "server.client_timeout_s": 400}
        peers = [Peer({**keys, "client.id": rank}, adapters.describe(model), list(model.values()), "")
                 for rank, model in enumerate(models)]
        losses = set(threads.map(train_as_peer, peers, models, ranks))
    assert len(losses) == 1 and losses.pop() < loss_of(first_model()), "the peers have not learnt one model"


def become(words):
    """Turns a forked process into the function that the first word names."""
    code = 0
    try:
        loop = {"loop": simulate, "data_parallel": data_parallel}[words[0]]
        loop({flag[2:]: value for flag, value in zip(words[1::2], words[2::2])})
    except gossamer.ConfigError as error:
        print("gossamer:", error, file=sys.stderr)
        code = 2
    except Exception:
        traceback.print_exc()
        code = 1
    sys.stderr.flush()
    os._exit(code)
