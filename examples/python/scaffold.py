"""SCAFFOLD (Karimireddy et al., 2020) as a strategy: control variates correct the drift of unlike clients."""

import argparse
from collections.abc import Sequence
from typing import Any

import torch
from sklearn.datasets import load_digits  # type: ignore[import-untyped]
from torch import nn

import gossamer

CLIENTS, STEPS = 10, 20


class Scaffold(gossamer.Strategy):
    def __init__(self, net: nn.Module) -> None:
        self.extra = {name: tensor.shape for name, tensor in net.named_parameters()}  # changes of clients' variates
        self.control = {name: torch.zeros(shape).numpy() for name, shape in self.extra.items()}

    def plan(self, round: int, clients: list[int]) -> dict[int, dict[str, Any]]:
        return dict.fromkeys(clients, self.control)

    def update(self, round: int, model: dict[str, Any], mean: gossamer.Mean) -> dict[str, Any]:
        for name, change in mean.extra.items():
            self.control[name] += change * (mean.clients or CLIENTS) / CLIENTS
        return {name: model[name] + mean[name] for name in model}


def train(work: gossamer.Work, net: nn.Module, batches: Sequence[tuple[Any, Any]]) -> None:
    tensors = dict(work.load(net).named_parameters())
    start = {name: tensor.detach().clone() for name, tensor in tensors.items()}
    common = {name: torch.from_numpy(values) for name, values in work.settings.items()}
    for x, y in batches:
        loss = nn.functional.cross_entropy(net(x), y)
        for name, gradient in zip(tensors, torch.autograd.grad(loss, list(tensors.values()))):
            tensors[name].data -= work.lr * (gradient + common[name] - work.state.get(name, 0))
    changes = {name: (start[name] - tensors[name].data) / (len(batches) * work.lr) - common[name] for name in tensors}
    work.state.update({name: work.state.get(name, 0) + change for name, change in changes.items()})
    work.submit(net, metrics={"loss": loss}, extra=changes)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", nargs="*", metavar="NAME=VALUE", help="such as run.rounds=5")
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

    config = {"run.name": "scaffold", "run.rounds": 30, "cohort.fraction": 0.5, "client.lr": 0.1}
    run = gossamer.simulate(train_client, net, examples=[own.shape[1]] * CLIENTS, evaluate=test,
                            strategy=Scaffold(net), config=[config, given])
    print(run.curve(), run, sep="\n")


if __name__ == "__main__":
    main()
