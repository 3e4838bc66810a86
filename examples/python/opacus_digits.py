"""DP-SGD by Opacus at three clients of different sizes. The run records the largest of their epsilons."""

import sys

import opacus  # type: ignore[import-untyped]
import torch
from sklearn.datasets import load_digits  # type: ignore[import-untyped]
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import gossamer

torch.manual_seed(0)  # for the split and the first model; a real site must not seed its noise
digits = load_digits()
pixels, labels = torch.tensor(digits.data / 8 - 0.6, dtype=torch.float32), torch.tensor(digits.target)
held_out, *own = torch.randperm(len(labels)).tensor_split([297, 597, 1097])


def build() -> nn.Module:
    return nn.Sequential(nn.Linear(64, 32), nn.Tanh(), nn.Linear(32, 10))


def train(work: gossamer.Work) -> None:
    net, rows = build(), own[work.client]  # a new net, since Opacus wraps a module only once
    engine = opacus.PrivacyEngine(accountant="rdp")
    engine.accountant.history = work.state.setdefault("history", [])  # epsilon counts all of this client's rounds
    model, optimizer, loader = engine.make_private(
        module=net, optimizer=torch.optim.SGD(net.parameters(), lr=work.lr), noise_multiplier=2, max_grad_norm=1,
        data_loader=DataLoader(TensorDataset(pixels[rows], labels[rows]), batch_size=50))
    work.load(model)
    for x, y in loader:
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(x), y).backward()  # type: ignore[no-untyped-call]
        optimizer.step()
    work.submit(model, metrics={"epsilon": engine.get_epsilon(1e-5)})  # the loss has no noise, so omit it


def test(model: nn.Module) -> dict[str, float]:
    return {"accuracy": (model(pixels[held_out]).argmax(1) == labels[held_out]).float().mean().item()}


config = {"run.name": "opacus", "run.rounds": 8, "cohort.fraction": 1, "client.lr": 1}
run = gossamer.simulate(train, build(), examples=[len(rows) for rows in own], evaluate=test,
                        config=[config, dict(word.partition("=")[::2] for word in sys.argv[1:])])
print(run)
print(f"accuracy of run.model: {test(run.model)['accuracy']:.3f}")
