"""gossamer.torch.dp_sgd() against Opacus's ghost clipping: an MLP on MNIST at four simulated sites, epsilon 3.

Usage: private_loop.py MNIST_FOLDER [SEEDS]

The subjects take turns on one thread. Both draw Poisson lots by indexing tensors, which spares Opacus its data loader.
Opacus has PyTorch's plain generator for its noise, and only its steps are timed.
"""

import gzip
import logging
import statistics
import sys
import tempfile
import time
import warnings
from collections.abc import Callable
from typing import Any

import numpy as np
import opacus
import torch
from torch import Tensor, nn
from torch.utils.data import DataLoader, TensorDataset

import gossamer
import gossamer.torch

SITES, ROUNDS, STEPS, RATE, LOT, LR = 4, 5, 50, 0.02, 300, 2
PRIVACY = {"mechanism": "gaussian", "placement": "example", "clip_norm": 1, "target_epsilon": 3, "sampling_rate": RATE,
           "lot_size": LOT}
NOISE = gossamer.account(sampling_rate=RATE, delta=1e-5, steps=ROUNDS * STEPS, target_epsilon=3).noise_multiplier
Subject = Callable[[gossamer.Work, nn.Module, Tensor, Tensor], float]  # returns the CPU seconds of its steps


def read(name: str, header: int) -> Tensor:
    with gzip.open(f"{sys.argv[1]}/{name}-ubyte.gz") as file:
        return torch.tensor(np.frombuffer(file.read(), np.uint8, offset=header))


def read_split(name: str) -> tuple[Tensor, Tensor]:
    return read(f"{name}-images-idx3", 16).reshape(-1, 784) / 255, read(f"{name}-labels-idx1", 8).long()


def build_model() -> nn.Module:
    return nn.Sequential(nn.Linear(784, 200), nn.ReLU(), nn.Linear(200, 200), nn.ReLU(), nn.Linear(200, 10))


def train_with_gossamer(work: gossamer.Work, net: nn.Module, x: Tensor, y: Tensor) -> float:
    optimizer = torch.optim.SGD(net.parameters(), LR)
    began = time.thread_time()
    gossamer.torch.dp_sgd(work, net, optimizer, (x, y))
    return time.thread_time() - began


def train_with_opacus(work: gossamer.Work, net: nn.Module, x: Tensor, y: Tensor) -> float:
    model, optimizer, loss, _ = opacus.PrivacyEngine(accountant="rdp").make_private(
        module=net, optimizer=torch.optim.SGD(net.parameters(), LR), criterion=nn.CrossEntropyLoss(),
        data_loader=DataLoader(TensorDataset(x, y), LOT), noise_multiplier=NOISE, max_grad_norm=1,
        grad_sample_mode="ghost")
    began = time.thread_time()
    for _ in range(STEPS):
        lot = (torch.rand(len(x)) < RATE).nonzero()[:, 0]
        optimizer.zero_grad()
        loss(model(x.index_select(0, lot)), y[lot]).backward()
        optimizer.step()
    return time.thread_time() - began


def measure_accuracy_and_step(subject: Subject, seed: int) -> tuple[float, float]:
    """Returns the accuracy in percent, and the milliseconds of a step."""
    (x, y), (test_x, test_y) = read_split("train"), read_split("t10k")
    seconds: list[float] = []
    config: dict[str, Any] = {}

    def train(work: gossamer.Work) -> None:
        net = work.load(build_model())
        seconds.append(subject(work, net, x.chunk(SITES)[work.client], y.chunk(SITES)[work.client]))
        config.update(work.config)
        work.submit(net)

    torch.manual_seed(seed)
    with tempfile.TemporaryDirectory() as folder:
        examples = [len(x) // SITES] * SITES
        run = gossamer.simulate(train, build_model(), examples=examples, workers=0, progress=False, config={
            "run": {"out": f"{folder}/run", "rounds": ROUNDS, "seed": seed}, "cohort.fraction": 1,
            "privacy": PRIVACY if subject is train_with_gossamer else {}})
        if subject is train_with_gossamer and seed == 0:
            accountant = opacus.accountants.create_accountant("rdp")
            accountant.history = [(config["privacy.noise_multiplier"], RATE, ROUNDS * STEPS)]
            print(f"epsilon: {run.summary['epsilon']:.5f}, by Opacus {accountant.get_epsilon(1e-5):.5f}")
    accuracy = (run.model(test_x).argmax(1) == test_y).float().mean().item()
    return 100 * accuracy, 1000 * statistics.median(seconds) / STEPS


def main() -> None:
    logging.disable(logging.WARNING)
    warnings.simplefilter("ignore")
    torch.set_num_threads(1)
    turns = np.array([[measure_accuracy_and_step(subject, seed) for subject in (train_with_gossamer, train_with_opacus)]
                      for seed in range(int(sys.argv[2]) if sys.argv[2:] else 5)])
    for name, (accuracy, step) in zip(("Gossamer", f"Opacus {opacus.__version__}"), turns.transpose(1, 2, 0)):
        print(f"{name}: {accuracy.mean():.2f}% ({accuracy.min():.2f} to {accuracy.max():.2f}), "
              f"{np.median(step):.1f} ms per step")
    ratios = turns[:, 1, 1] / turns[:, 0, 1]
    print(f"speed-up: {np.median(ratios):.2f} ({ratios.min():.2f} to {ratios.max():.2f})")


if __name__ == "__main__":
    main()
