"""Synchronous EASGD (Zhang et al., 2015): each client keeps a model of its own, tied elastically to a centre."""

import argparse
import copy
from collections.abc import Sequence
from typing import Any

import torch
from sklearn.datasets import load_digits  # type: ignore[import-untyped]
from torch import nn

import gossamer

CLIENTS, STEPS = 10, 10
BETA = 0.9  # the centre's moving rate; a client's is BETA / CLIENTS


class Elastic(gossamer.Strategy):
    def update(self, round: int, model: dict[str, Any], mean: gossamer.Mean) -> dict[str, Any]:
        return {name: model[name] + BETA * mean[name] for name in model}


def train(work: gossamer.Work, net: nn.Module, batches: Sequence[tuple[Any, Any]]) -> None:
    centre = copy.deepcopy(work.load(net).state_dict())
    before = work.state.get("model", centre)
    net.load_state_dict(before)
    optimizer = torch.optim.SGD(net.parameters(), work.lr)
    for step, (x, y) in enumerate(batches):
        optimizer.zero_grad()
        loss = nn.functional.cross_entropy(net(x), y)
        torch.autograd.backward(loss)
        optimizer.step()
        if step == 0:
            for name, tensor in net.named_parameters():
                tensor.data -= BETA / CLIENTS * (before[name] - centre[name])
    work.state["model"] = net.state_dict()
    work.submit(before, metrics={"loss": loss})  # both pulls use the distance before the steps


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", nargs="*", metavar="NAME=VALUE", help="such as run.rounds=5")
    given = dict(setting.partition("=")[::2] for setting in parser.parse_args().settings)
    torch.manual_seed(0)
    pixels, digits = load_digits(return_X_y=True)
    images, labels = torch.tensor(pixels / 16).float(), torch.tensor(digits)
    held_out, rest = torch.randperm(len(labels)).split([297, 1500])  # type: ignore[no-untyped-call, unused-ignore]
    own = rest.view(CLIENTS, -1)
    net = nn.Sequential(nn.Linear(64, 32), nn.Tanh(), nn.Linear(32, 10))

    def train_client(work: gossamer.Work) -> None:
        steps = own[work.client, torch.randint(own.shape[1], (STEPS, 16))]
        train(work, net, [(images[rows], labels[rows]) for rows in steps])

    def test(model: nn.Module) -> dict[str, Any]:
        return {"accuracy": (model(images[held_out]).argmax(1) == labels[held_out]).float().mean()}

    config = {"run.name": "easgd", "run.rounds": 30, "cohort.fraction": 1, "client.lr": 0.3,
              "server.weighting": "uniform"}
    run = gossamer.simulate(train_client, net, examples=[own.shape[1]] * CLIENTS, evaluate=test,
                            strategy=Elastic(), config=[config, given])
    print(run.curve(), run, sep="\n")


if __name__ == "__main__":
    main()
