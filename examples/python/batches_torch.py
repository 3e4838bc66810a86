"""One call trains 50 small clients at once, with torch.func.vmap."""

import argparse

import torch
from sklearn.datasets import load_digits  # type: ignore[import-untyped]
from torch import Tensor, nn

import gossamer

CLIENTS, ROWS = 100, 15
Weights = dict[str, Tensor]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--batch", type=int, default=50, help="the most clients per call")
    parser.add_argument("settings", nargs="*", metavar="NAME=VALUE", help="such as compression.up=one_bit")
    args = parser.parse_args()
    torch.manual_seed(0)
    pixels, digits = load_digits(return_X_y=True)
    order = torch.randperm(len(digits))
    images, labels = torch.tensor(pixels / 16).float(), torch.tensor(digits)
    own, held_out = order[:CLIENTS * ROWS].view(CLIENTS, ROWS), order[CLIENTS * ROWS:]
    net = nn.Sequential(nn.Linear(64, 32), nn.Tanh(), nn.Linear(32, 10))

    def loss_of(weights: Weights, x: Tensor, y: Tensor) -> Tensor:
        return nn.functional.cross_entropy(torch.func.functional_call(net, weights, (x,)), y)

    def train_clients(batch: gossamer.Batch) -> None:
        start = batch.load(net).state_dict()

        def train_one(rows: Tensor) -> tuple[Weights, Tensor]:
            weights = start
            for step in rows.split(5):  # type: ignore[no-untyped-call, unused-ignore]
                gradients, loss = torch.func.grad_and_value(loss_of)(weights, images[step], labels[step])
                weights = {name: weights[name] - batch.lr * gradients[name] for name in weights}
            return weights, loss

        # Each client draws from its own seed, so its result does not depend on the others in the batch.
        shuffled = [own[work.client, torch.randperm(ROWS, generator=torch.Generator().manual_seed(work.seed))]
                    for work in batch]
        stacked, losses = torch.vmap(train_one)(torch.stack(shuffled))
        batch.submit(stacked, metrics={"loss": losses})

    def test(model: nn.Module) -> dict[str, Tensor]:
        return {"accuracy": (model(images[held_out]).argmax(1) == labels[held_out]).float().mean()}

    config = {"run.name": "batches", "run.rounds": 30, "cohort.fraction": 1, "client.lr": 0.3}
    run = gossamer.simulate(train_clients, net, examples=[ROWS] * CLIENTS, batch=args.batch, evaluate=test,
                            config=[config, dict(setting.partition("=")[::2] for setting in args.settings)])
    print(run.curve(), run, sep="\n")


if __name__ == "__main__":
    main()
