"""Strategies for the tests, with their clients' functions. Workers and scripts import this file."""

import numpy as np

import gossamer
import simulations

STEPS = 3


class FedAdam(gossamer.Strategy):
    BUILT_IN = {"server.optimizer": "adam", "server.lr": 0.05, "server.adam.beta1": 0.9, "server.adam.beta2": 0.99,
                "server.adam.tau": 0.001, "server.adam.initial": 0, "server.adam.bias_correction": False}

    def __init__(self):
        self.first, self.second = {}, {}

    def update(self, round, model, mean):
        for name, change in mean.items():
            self.first[name] = 0.9 * self.first.get(name, 0) + 0.1 * change
            self.second[name] = 0.99 * self.second.get(name, 0) + 0.01 * change ** 2
            model[name] += 0.05 * self.first[name] / (np.sqrt(self.second[name]) + 0.001)
        return model


class Median(gossamer.Strategy):
    def aggregate(self, round, model, replies):
        updates = [reply.update for reply in replies]
        return {name: np.median([update[name] for update in updates], axis=0) for name in model}


class Scaffold(gossamer.Strategy):
    def __init__(self, model, clients):
        self.extra, self.clients = model, clients
        self.control = {name: np.zeros(array.shape, np.float32) for name, array in model.items()}

    def plan(self, round, clients):
        return dict.fromkeys(clients, self.control)

    def update(self, round, model, mean):
        for name, change in mean.extra.items():
            self.control[name] += change * np.float32(mean.clients / self.clients)
        return {name: model[name] + mean[name] for name in model}


def gradients(model, client):
    x, labels = simulations.rows(client)
    hidden, error, _ = simulations.forward(model, x, labels)
    return {"fc1.weight": (error @ model["fc2.weight"] * (1 - hidden ** 2)).T @ x, "fc2.weight": error.T @ hidden,
            "fc2.bias": error.sum(0)}


def train_scaffold(work):
    model, start, lr = work.arrays(), work.arrays(), np.float32(work.lr)
    for _ in range(STEPS):
        for name, gradient in gradients(model, work.client).items():
            model[name] -= lr * (gradient + work.settings[name] - work.state.get(name, 0))
    changes = {name: (start[name] - model[name]) / (STEPS * lr) - work.settings[name] for name in model}
    work.state.update({name: work.state.get(name, 0) + change for name, change in changes.items()})
    work.submit(model, examples=1, extra=changes)


class Drawn(gossamer.Strategy):
    """Has some of the methods, with a choice of clients or an extra. Each result depends on its attributes."""

    def __init__(self, parts):
        self.rng, self.bias, self.chooses = np.random.default_rng(3), np.zeros(3, np.float32), "choice" in parts
        self.extra = {"counts": (3,)} if "extra" in parts else {}
        for name in ("plan", "aggregate", "update", "plan_evaluation"):
            if name not in parts:
                setattr(self, name, None)

    def plan(self, round, clients):
        if self.chooses:
            kept = self.rng.permutation(clients)[:max(len(clients) - 1, 1)]
            return {client: {"shift": self.bias + np.float32(client / 100)} for client in kept}
        return dict.fromkeys(clients, {"shift": self.bias + np.float32(self.rng.random() / 100)})

    plan_evaluation = plan

    def aggregate(self, round, model, replies):
        self.bias += sum(reply.extra.get("counts", 0) for reply in replies) / np.float32(100)
        return {name: sum(reply.update[name] for reply in replies) / (len(replies) + self.rng.random())
                for name in model}

    def update(self, round, model, mean):
        self.bias += mean.extra.get("counts", 0) / np.float32(100)
        mean["fc2.bias"] += self.bias / 10
        return {name: model[name] + mean[name] * (1 + self.rng.random() / 10) for name in model}

    def after_round(self, record, model):
        self.bias += np.tanh(model["fc2.bias"]) / 100


def drawn(parts):
    return Drawn(parts) if {"plan", "aggregate", "update", "after_round"} & set(parts) else None


def _trained(work, model):
    """Also returns the arguments of submit() for the words of app.parts."""
    parts = work.config.get("app.parts", "").split()
    model["fc2.bias"] += work.settings.get("shift", np.float32(0))
    named = {"start": {"fc2.bias": model["fc2.bias"].copy()}} if "start" in parts else {}
    model, examples, loss = simulations.trained(work, model)
    named |= {"examples": examples, "metrics": {"loss": loss, "client": work.client}}
    if "extra" in parts:
        named["extra"] = {"counts": np.bincount(simulations.rows(work.client)[1]) / 10}
    if "weight" in parts:
        named["weight"] = 0.37 + work.client
    if "mask" in parts:
        named["mask"] = {"fc1.weight": np.random.default_rng(work.seed).random((6, 8)) < 0.6}
        model["fc2.weight"] = model["fc2.weight"][:, :2 + work.client % 5]
    return model, named


def train_drawn(work):
    model, named = _trained(work, work.arrays())
    work.submit(model, **named)


def train_drawn_batch(batch):
    """Gives each client the bits of train_drawn()."""
    if {"mask", "start"} & set(batch.config.get("app.parts", "").split()):
        for work in batch:
            train_drawn(work)
        return
    models, named = zip(*(_trained(work, batch.arrays()) for work in batch))
    stacked = {key: {name: np.stack([one[key][name] for one in named]) for name in value} if isinstance(value, dict)
               else [one[key] for one in named] for key, value in named[0].items()}
    batch.submit({name: np.stack([model[name] for model in models]) for name in models[0]}, **stacked)
