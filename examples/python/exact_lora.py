"""FedEx-LoRA (Singhal et al., 2025): what the means of LoRA's two factors miss is added to the frozen matrix."""

import argparse
from collections.abc import Sequence
from typing import Any

import numpy as np
import torch
from sklearn.datasets import load_digits  # type: ignore[import-untyped]
from torch import Tensor, nn

import gossamer

CLIENTS, RANK = 4, 4


class ExactLora(gossamer.Strategy):
    def __init__(self) -> None:
        self.residuals: list[list[Any]] = []  # per round, the two factors of a residual
        self.known: dict[int, int] = {}  # per client, the number of residuals that it has merged

    def plan(self, round: int, clients: list[int]) -> dict[int, dict[str, Any]]:
        first = {client: self.known.get(client, 0) for client in clients}
        return {client: {"first": first[client], "residuals": self.residuals[first[client]:]} for client in clients}

    def aggregate(self, round: int, model: dict[str, Any], replies: Sequence[gossamer.Reply]) -> dict[str, Any]:
        kept = list(replies)
        total = sum(reply.weight for reply in kept)
        mean: Any = {name: sum(reply.weight / total * reply.update[name] for reply in kept) for name in model}
        self.known.update({reply.client: len(self.residuals) for reply in kept})
        self.residuals.append([np.hstack([reply.weight / total * (reply.update["b"] - mean["b"]) for reply in kept]),
                               np.vstack([reply.update["a"] - mean["a"] for reply in kept])])
        return dict(mean)


def merged(matrix: Tensor, residuals: list[list[Any]]) -> Tensor:
    return sum((torch.from_numpy(left @ right) for left, right in residuals), matrix)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", nargs="*", metavar="NAME=VALUE", help="such as run.rounds=5")
    given = dict(setting.partition("=")[::2] for setting in parser.parse_args().settings)
    torch.manual_seed(0)
    pixels, digits = load_digits(return_X_y=True)
    images, labels = torch.tensor(pixels / 16).float(), torch.tensor(digits)
    held_out, rest = torch.randperm(len(labels)).split([297, 1500])  # type: ignore[no-untyped-call, unused-ignore]
    own = rest[labels[rest].argsort(stable=True)].view(CLIENTS, -1)
    base, strategy = torch.randn(10, 64) / 8, ExactLora()  # base stands for a pretrained layer
    adapter = nn.ParameterDict({"a": torch.randn(RANK, 64) / 8, "b": torch.zeros(10, RANK)})

    def train_client(work: gossamer.Work) -> None:
        # If its last update was lost, the client is sent residuals that it has merged already.
        matrix, count = work.state.get("base", (base, 0))
        new = work.settings["residuals"][count - work.settings["first"]:]
        matrix, rows = merged(matrix, new), own[work.client]
        work.state["base"] = matrix, count + len(new)
        optimizer = torch.optim.SGD(work.load(adapter).parameters(), work.lr)
        for step in rows[torch.randint(len(rows), (20, 16))]:
            optimizer.zero_grad()
            loss = nn.functional.cross_entropy(images[step] @ (matrix + adapter["b"] @ adapter["a"]).T, labels[step])
            torch.autograd.backward(loss)
            optimizer.step()
        work.submit(adapter, metrics={"loss": loss})

    def test(model: nn.ParameterDict) -> dict[str, Any]:
        matrix = merged(base, strategy.residuals) + model["b"] @ model["a"]
        return {"accuracy": ((images[held_out] @ matrix.T).argmax(1) == labels[held_out]).float().mean()}

    config = {"run.name": "exact_lora", "run.rounds": 30, "cohort.fraction": 1, "client.lr": 0.1}
    run = gossamer.simulate(train_client, adapter, examples=[own.shape[1]] * CLIENTS, evaluate=test,
                            strategy=strategy, config=[config, given])
    print(run.curve(), run, sep="\n")


if __name__ == "__main__":
    main()
