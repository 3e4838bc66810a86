"""The task that each system in python_table.py runs, and the timer through which it waits for its turn."""

import functools
import gzip
import json
import os
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import numpy as np

BATCH, LR, COHORT = 10, 0.1, 10
_HELPER = ThreadPoolExecutor(1)


class Case(NamedTuple):
    model: str  # "cnn", "mlp", "logistic", "large" (arrays that a client only shifts), or a type for python_sizes.py
    clients: int
    rounds: int  # per turn
    examples: int = 0  # per client
    tests: int = 0
    floats: int = 0  # the size of a "large" model, or of one for python_sizes.py
    parts: int = 0  # if several clients share their data, the number of distinct parts of MNIST
    cohort: int = COHORT


@functools.cache
def case() -> Case:
    return Case(*json.loads(os.environ["BENCH_CASE"]))


def require_loopback_only() -> None:
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        raise SystemExit("this needs a network namespace with only loopback; use experiments/bench/python_table.sh")


class TurnTimer:
    """Times blocks of rounds, and waits for python_table.py between them. The first round only warms up."""

    def __init__(self) -> None:
        self._table = socket.socket(socket.AF_UNIX)
        self._table.connect(os.environ["BENCH_SOCKET"])
        self._left, self._began = 1, time.perf_counter()

    def end_round(self, accuracy: float = 0) -> None:
        self._left -= 1
        if self._left == 0:
            self.end_turn(accuracy)

    def end_turn(self, accuracy: float = 0) -> None:
        self._table.send(f"{(time.perf_counter() - self._began) / case().rounds} {accuracy}".encode())
        if not self._table.recv(1):
            os._exit(0)
        self._left, self._began = case().rounds, time.perf_counter()


def large_model() -> dict[str, Any]:
    return {f"layer{number}": np.full(case().floats // 25, number, np.float32) for number in range(25)}


def shift(arrays: Any) -> None:
    for array in arrays:
        array += np.float32(0.001)


@functools.cache
def mnist(split: str) -> tuple[Any, Any]:
    import torch

    def read(kind: str, header: int) -> Any:
        with gzip.open(f"{os.environ['GOSSAMER_DATA']}/mnist/{split}-{kind}-ubyte.gz") as file:
            return np.frombuffer(file.read(), np.uint8, offset=header)

    count = case().tests if split == "t10k" else (case().parts or case().clients) * case().examples
    images = read("images-idx3", 16).reshape(-1, 1, 28, 28)[:count].astype(np.float32)
    images /= 255
    return torch.from_numpy(images), torch.from_numpy(read("labels-idx1", 8)[:count].astype(np.int64))


def examples_of_client(data: tuple[Any, Any], client: int) -> tuple[Any, Any]:
    start = client % (case().parts or case().clients) * case().examples
    return data[0][start:start + case().examples], data[1][start:start + case().examples]


def network() -> Any:
    """Returns the case's model. The CNN is that of McMahan et al. (2017), with 1,663,370 parameters."""
    import torch
    from torch import nn
    torch.manual_seed(1)
    if case().model == "logistic":
        return nn.Sequential(nn.Flatten(), nn.Linear(784, 10))
    if case().model == "mlp":
        return nn.Sequential(nn.Flatten(), nn.Linear(784, 16), nn.ReLU(), nn.Linear(16, 10))
    return nn.Sequential(nn.Conv2d(1, 32, 5, padding=2), nn.ReLU(), nn.MaxPool2d(2),
                         nn.Conv2d(32, 64, 5, padding=2), nn.ReLU(), nn.MaxPool2d(2),
                         nn.Flatten(), nn.Linear(3136, 512), nn.ReLU(), nn.Linear(512, 10))


def train(net: Any, images: Any, labels: Any) -> None:
    import torch
    optimizer = torch.optim.SGD(net.parameters(), LR)
    for x, y in zip(images.split(BATCH), labels.split(BATCH)):
        optimizer.zero_grad()
        torch.nn.functional.cross_entropy(net(x), y).backward()
        optimizer.step()


def train_clients_with_vmap(net: Any, data: tuple[Any, Any], clients: list[int]) -> dict[str, Any]:
    """Trains the clients at once. Returns the weights that train() would give for each, stacked."""
    import torch

    def loss_of(weights: Any, x: Any, y: Any) -> Any:
        return torch.nn.functional.cross_entropy(torch.func.functional_call(net, weights, x), y)

    def train_one(images: Any, labels: Any) -> Any:
        weights = net.state_dict()
        for x, y in zip(images.split(BATCH), labels.split(BATCH)):
            gradients = torch.func.grad(loss_of)(weights, x, y)
            weights = {name: weights[name].add(gradients[name], alpha=-LR) for name in weights}
        return weights

    return torch.func.vmap(train_one)(*(tensor.unflatten(0, (-1, case().examples))[clients] for tensor in data))


def test_batch_size() -> int:
    return 100 if case().model == "cnn" else 5000


def accuracy_of(net: Any, images: Any, labels: Any) -> float:
    import torch
    if not len(labels):
        return 0
    with torch.no_grad():
        batches = zip(images.split(test_batch_size()), labels.split(test_batch_size()))
        return sum((net(x).argmax(1) == y).sum().item() for x, y in batches) / len(labels)


def accuracy_in_two_threads(net: Any) -> float:
    """Returns the test accuracy, computed in halves as in the bare loop. OpenMP gains little on the small model."""
    images, labels = mnist("t10k")
    other = _HELPER.submit(accuracy_of, net, images[len(labels) // 2:], labels[len(labels) // 2:])
    return (accuracy_of(net, images[:len(labels) // 2], labels[:len(labels) // 2]) + other.result()) / 2
