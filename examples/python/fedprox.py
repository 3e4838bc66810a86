"""FedProx (Li et al., 2020): a proximal term keeps unlike clients near the global model. It needs no strategy."""

import argparse
from collections.abc import Sequence
from typing import Any

import torch
from sklearn.datasets import load_digits  # type: ignore[import-untyped]
from torch import nn

import gossamer

CLIENTS, STEPS = 10, 20


def train(work: gossamer.Work, net: nn.Module, batches: Sequence[tuple[Any, Any]]) -> None:
    optimizer = torch.optim.SGD(work.load(net).parameters(), work.lr)
    start = [tensor.detach().clone() for tensor in net.parameters()]
    for x, y in batches:
        optimizer.zero_grad()
        loss = nn.functional.cross_entropy(net(x), y)
        distance = sum((tensor - first).square().sum() for tensor, first in zip(net.parameters(), start))
        (loss + work.config["app.mu"] / 2 * distance).backward()
        optimizer.step()
    work.submit(net, metrics={"loss": loss})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", nargs="*", metavar="NAME=VALUE", help="such as app.mu=1")
    given = dict(setting.partition("=")[::2] for setting in parser.parse_args().settings)
    torch.manual_seed(0)
    pixels, digits = load_digits(return_X_y=True)
    images, labels = torch.tensor(pixels / 16).float(), torch.tensor(digits)
    held_out, rest = torch.randperm(len(labels)).split([297, 1500])  # type: ignore[no-untyped-call, unused-ignore]
    own = rest[labels[rest].argsort(stable=True)].view(CLIENTS, -1)  # one or two digits per client
    net = nn.Sequential(nn.Linear(64, 32), nn.Tanh(), nn.Linear(32, 10))

    def train_client(work: gossamer.Work) -> None:
        steps = own[work.client, torch.randint(own.shape[1], (STEPS, 16))]
        train(work, net, [(images[rows], labels[rows]) for rows in steps])

    def test(model: nn.Module) -> dict[str, Any]:
        return {"accuracy": (model(images[held_out]).argmax(1) == labels[held_out]).float().mean()}

    config = {"run.name": "fedprox", "run.rounds": 60, "cohort.fraction": 1, "client.lr": 0.1, "app.mu": 0.1}
    run = gossamer.simulate(train_client, net, examples=[own.shape[1]] * CLIENTS, evaluate=test, config=[config, given])
    print(run.curve(), run, sep="\n")


if __name__ == "__main__":
    main()
