"""HeteroFL (Diao et al., 2021): weak clients train narrow parts of one model, and upload only those."""

import argparse
from typing import Any

import torch
from sklearn.datasets import load_digits  # type: ignore[import-untyped]
from torch import nn

import gossamer

HIDDEN = 64
WIDTHS = (1, 1 / 2, 1 / 4) * 4  # each client's share of the hidden units


def network(width: float) -> nn.Module:
    hidden = int(width * HIDDEN)
    return nn.Sequential(nn.Linear(64, hidden), nn.ReLU(), nn.Linear(hidden, hidden), nn.ReLU(), nn.Linear(hidden, 10))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", nargs="*", metavar="NAME=VALUE", help="such as run.rounds=5")
    given = dict(setting.partition("=")[::2] for setting in parser.parse_args().settings)
    torch.manual_seed(0)
    pixels, digits = load_digits(return_X_y=True)
    images, labels = torch.tensor(pixels / 16).float(), torch.tensor(digits)
    held_out, rest = torch.randperm(len(labels)).split([297, 1500])  # type: ignore[no-untyped-call, unused-ignore]
    own = rest.view(len(WIDTHS), -1)

    def train_client(work: gossamer.Work) -> None:
        net, rows = work.load(network(WIDTHS[work.client]), sliced=True), own[work.client]
        optimizer = torch.optim.SGD(net.parameters(), work.lr)
        for step in rows[torch.randint(len(rows), (20, 16))]:
            optimizer.zero_grad()
            loss = nn.functional.cross_entropy(net(images[step]), labels[step])
            torch.autograd.backward(loss)
            optimizer.step()
        work.submit(net, metrics={"loss": loss})  # each value is averaged over the clients that have it

    def test(model: nn.Module) -> dict[str, Any]:
        return {"accuracy": (model(images[held_out]).argmax(1) == labels[held_out]).float().mean()}

    config = {"run.name": "heterofl", "run.rounds": 30, "cohort.fraction": 1, "client.lr": 0.1}
    run = gossamer.simulate(train_client, network(1), examples=[own.shape[1]] * len(WIDTHS), evaluate=test,
                            config=[config, given])
    print(run.curve(), run, sep="\n")


if __name__ == "__main__":
    main()
