"""Clustered federated learning (Sattler et al., 2020): a cluster whose clients' updates disagree is split in two."""

import argparse
from collections.abc import Sequence
from typing import Any

import numpy as np
import torch
from sklearn.cluster import AgglomerativeClustering  # type: ignore[import-untyped]
from sklearn.datasets import load_digits  # type: ignore[import-untyped]
from torch import nn

import gossamer

CLIENTS, GROUPS = 9, 3
SPLIT_ROUNDS = 5, 8


def mean_of(updates: Sequence[Any]) -> dict[str, Any]:
    return {name: np.mean([update[name] for update in updates], 0) for name in updates[0]}


class Clusters(gossamer.Strategy):
    def __init__(self, net: nn.Module) -> None:
        self.models = [{name: tensor.numpy().copy() for name, tensor in net.state_dict().items()}]
        self.cluster = np.zeros(CLIENTS, int)

    def plan(self, round: int, clients: list[int]) -> dict[int, dict[str, Any]]:
        return {client: self.models[self.cluster[client]] for client in clients}

    plan_evaluation = plan

    def aggregate(self, round: int, model: dict[str, Any], replies: Sequence[gossamer.Reply]) -> dict[str, Any]:
        updates = {reply.client: reply.update for reply in replies}
        if round in SPLIT_ROUNDS:
            self.split(updates)
        for index, own in enumerate(self.models):
            if members := [update for client, update in updates.items() if self.cluster[client] == index]:
                self.models[index] = {name: own[name] + change for name, change in mean_of(members).items()}
        return mean_of(list(updates.values()))  # for the global model, which no client uses

    def split(self, updates: dict[int, Any]) -> None:
        """Splits the cluster with the most opposed updates, so that similar clients stay together."""
        clients = np.array(list(updates))
        own = self.cluster[clients]
        directions = np.array([np.concatenate(list(update.values()), None) for update in updates.values()])
        directions /= np.linalg.norm(directions, axis=1, keepdims=True)
        worst = own[np.where(own == own[:, None], directions @ directions.T, 2).min(1).argmin()]
        sides = AgglomerativeClustering(2, linkage="single").fit_predict(directions[own == worst])
        self.cluster[clients[own == worst][sides == 1]] = len(self.models)
        self.models.append(self.models[worst])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", nargs="*", metavar="NAME=VALUE", help="such as compression.up=terngrad")
    given = dict(setting.partition("=")[::2] for setting in parser.parse_args().settings)
    torch.manual_seed(0)
    pixels, digits = load_digits(return_X_y=True)
    images, labels = torch.tensor(pixels / 16).float(), torch.tensor(digits)
    own = torch.randperm(len(labels))[:199 * CLIENTS].view(CLIENTS, -1)
    labels[own] = (labels[own] + torch.arange(CLIENTS)[:, None] % GROUPS) % 10  # each group has its own labels
    trained, held_out = own[:, :150], own[:, 150:]
    net = nn.Sequential(nn.Linear(64, 128), nn.Tanh(), nn.Linear(128, 10))

    def with_weights(model: nn.Module, weights: dict[str, Any]) -> nn.Module:
        model.load_state_dict({name: torch.tensor(values) for name, values in weights.items()})
        return model

    def accuracy(model: nn.Module, client: int) -> float:
        return float((model(images[held_out[client]]).argmax(1) == labels[held_out[client]]).float().mean())

    def train_client(work: gossamer.Work) -> None:
        optimizer = torch.optim.SGD(with_weights(work.load(net), work.settings).parameters(), work.lr, momentum=0.9)
        for rows in trained[work.client, torch.randint(trained.shape[1], (10, 32))]:
            optimizer.zero_grad()
            loss = nn.functional.cross_entropy(net(images[rows]), labels[rows])
            torch.autograd.backward(loss)
            optimizer.step()
        work.submit(net, metrics={"loss": loss}, start=work.settings)

    def test(work: gossamer.Work) -> dict[str, Any]:
        model = with_weights(work.load(net), work.settings)
        return {"accuracy": accuracy(model, work.client), "examples": held_out.shape[1]}

    strategy, config = Clusters(net), {"run.name": "clusters", "run.rounds": 30, "cohort.fraction": 1, "client.lr": 0.1}
    if "compression.down" in given:
        config["server.evaluate"] = "never"  # clients cannot evaluate if they get differences between models
    run = gossamer.simulate(train_client, net, examples=[trained.shape[1]] * CLIENTS, evaluate_client=test,
                            strategy=strategy, config=[config, given])
    final = [accuracy(with_weights(net, strategy.models[k]), client) for client, k in enumerate(strategy.cluster)]
    print(run.curve(), run, f"clusters {strategy.cluster}, accuracy {np.mean(final):.3f}", sep="\n")


if __name__ == "__main__":
    main()
