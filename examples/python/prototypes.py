"""FedProto (Tan et al., 2022) on a shared body: clients keep their last layers, and share their classes' means."""

import argparse
from typing import Any

import torch
from sklearn.datasets import load_digits  # type: ignore[import-untyped]
from torch import nn

import gossamer

CLIENTS, CLASSES, FEATURES = 10, 10, 32


class Prototypes(gossamer.Strategy):
    extra = {"sums": (CLASSES, FEATURES), "counts": (CLASSES,)}

    def __init__(self) -> None:
        self.prototypes = torch.zeros(CLASSES, FEATURES).numpy()

    def plan(self, round: int, clients: list[int]) -> dict[int, dict[str, Any]]:
        return dict.fromkeys(clients, {"prototypes": self.prototypes, "pull": 0 if round == 1 else 1})

    def update(self, round: int, model: dict[str, Any], mean: gossamer.Mean) -> dict[str, Any]:
        seen = mean.extra["counts"] > 0.01
        self.prototypes[seen] = mean.extra["sums"][seen] / mean.extra["counts"][seen, None]
        return {name: model[name] + mean[name] for name in model}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", nargs="*", metavar="NAME=VALUE", help="such as run.rounds=5")
    given = dict(setting.partition("=")[::2] for setting in parser.parse_args().settings)
    torch.manual_seed(0)
    pixels, digits = load_digits(return_X_y=True)
    images, labels = torch.tensor(pixels / 16).float(), torch.tensor(digits)
    shards = labels.argsort(stable=True)[:1780].view(2 * CLIENTS, -1)[torch.randperm(2 * CLIENTS)]
    own = shards.view(CLIENTS, -1)[:, torch.randperm(178)]  # two to four digits per client
    trained, held_out = own[:, :138], own[:, 138:]
    net = nn.Sequential(nn.Sequential(nn.Linear(64, FEATURES), nn.Tanh()), nn.Linear(FEATURES, CLASSES))

    def train_client(work: gossamer.Work) -> None:
        (body, head), rows = work.load(net), trained[work.client]
        prototypes = torch.from_numpy(work.settings["prototypes"])
        optimizer = torch.optim.SGD(net.parameters(), work.lr)
        for step in rows[torch.randint(len(rows), (20, 16))]:
            optimizer.zero_grad()
            features = body(images[step])
            distance = nn.functional.mse_loss(features, prototypes[labels[step]])
            (nn.functional.cross_entropy(head(features), labels[step]) + work.settings["pull"] * distance).backward()
            optimizer.step()
        classes = nn.functional.one_hot(labels[rows], CLASSES).float()
        work.submit(net, extra={"sums": classes.T @ body(images[rows]), "counts": classes.sum(0)})

    def test(work: gossamer.Work) -> dict[str, Any]:
        rows = held_out[work.client]
        right = work.load(net)(images[rows]).argmax(1) == labels[rows]
        return {"accuracy": right.float().mean(), "examples": len(rows)}

    config = {"run.name": "prototypes", "run.rounds": 10, "cohort.fraction": 1, "client.lr": 0.1}
    run = gossamer.simulate(train_client, net, examples=[trained.shape[1]] * CLIENTS, evaluate_client=test,
                            roles={"1.*": "personal"}, strategy=Prototypes(), config=[config, given])
    print(run.curve(), run, sep="\n")


if __name__ == "__main__":
    main()
