"""A small problem for the tests of simulate(). Workers import this file."""

import numpy as np

import gossamer

SIZES = [12, 7, 20, 9, 15, 11]


def initial(halves=()):
    """The tensors named in `halves` have float16."""
    model = {"fc1.weight": np.random.default_rng(0).normal(0, 0.3, (6, 8)), "fc2.weight": np.zeros((3, 6)),
             "fc2.bias": np.zeros(3)}
    return {name: array.astype(np.float16 if name in halves else np.float32) for name, array in model.items()}


def rows(client):
    labels = np.arange(SIZES[client % len(SIZES)]) % 3
    noise = np.random.default_rng(client + 1).normal(size=(len(labels), 8))
    return (noise + 2 * np.eye(3, 8)[labels]).astype(np.float32), labels


def forward(model, x, labels):
    """Returns the hidden layer, the gradient by the logits, and the metrics."""
    hidden = np.tanh(x @ model["fc1.weight"].T)
    logits = hidden @ model["fc2.weight"].T + model["fc2.bias"]
    logits -= logits.max(1, keepdims=True)
    logs = logits - np.log(np.exp(logits).sum(1, keepdims=True))
    metrics = {"loss": -logs[np.arange(len(x)), labels].mean(), "accuracy": (logs.argmax(1) == labels).mean()}
    return hidden, (np.exp(logs) - np.eye(3, dtype=np.float32)[labels]) / len(x), metrics


def backward(model, x, labels):
    hidden, error, metrics = forward(model, x, labels)
    return {"fc1.weight": (error @ model["fc2.weight"] * (1 - hidden ** 2)).T @ x,
            "fc2.weight": error.T @ hidden, "fc2.bias": error.sum(0)}, metrics


def private_steps(work, model, x, labels):
    clip = work.config["privacy.clip_norm"]
    for lot in work.lots(len(x)):
        sums = {name: np.zeros(array.shape) for name, array in model.items()}
        for row in lot:
            gradients, _ = backward(model, x[[row]], labels[[row]])
            norm = np.sqrt(sum(np.square(part, dtype=float).sum() for part in gradients.values()))
            for name, part in gradients.items():
                sums[name] += part / max(1, norm / clip)
        yield work.add_noise(sums), {"loss": 0}


def trained(work, model):
    """Steps that depend on the model, the client, the seed, the learning rate and the client's momentum."""
    x, labels = rows(work.client)
    batches = np.random.default_rng(work.seed).integers(len(x), size=(2, 5))
    steps = (private_steps(work, model, x, labels) if work.config["privacy.placement"] == "example"
             else (backward(model, x[batch], labels[batch]) for batch in batches))
    for gradients, metrics in steps:
        loss = metrics["loss"]
        for name, gradient in gradients.items():
            work.state[name] = np.float32(0.5) * work.state.get(name, np.float32(0)) + gradient
            model[name] -= np.float32(work.lr) * work.state[name]
    return model, len(x), loss


def train(work):
    model, examples, loss = trained(work, work.arrays())
    work.submit(model, examples, {"loss": loss, "client": work.client})


def train_batch(batch):
    """Gives each client the bits of train()."""
    models, examples, losses = zip(*(trained(work, batch.arrays()) for work in batch))
    batch.submit({name: np.stack([model[name] for model in models]) for name in models[0]}, examples,
                 {"loss": losses, "client": batch.clients})


def evaluate(model):
    return forward(model, *rows(104))[2]


def evaluate_client(work):
    x, labels = rows(work.client + 60)
    return {**forward(work.arrays(), x, labels)[2], "examples": len(x)}


def keys(folder, rounds=4):
    return {"run.out": folder, "run.rounds": rounds, "cohort.fraction": 1, "client.lr": 0.2}


def simulate(folder, function=train, config=None, clients=4, model=None, workers=0, **named):
    return gossamer.simulate(function, initial() if model is None else model, config=[keys(folder), config],
                             examples=[SIZES[client % len(SIZES)] for client in range(clients)], workers=workers,
                             **{"progress": False, **named})
