"""One call trains 50 small clients at once, with jax.vmap. Clients have 5 to 20 rows, so their data is padded."""

import argparse

import jax
import jax.numpy as jnp
import numpy as np
from sklearn.datasets import load_digits  # type: ignore[import-untyped]

import gossamer

CLIENTS, MOST_ROWS = 75, 20
Weights = dict[str, jax.Array]


def scores(weights: Weights, x: jax.Array) -> jax.Array:
    return jnp.tanh(x @ weights["hidden"]) @ weights["output"] + weights["bias"]


def loss_of(weights: Weights, x: jax.Array, y: jax.Array, rows: jax.Array) -> jax.Array:
    losses = -jax.nn.log_softmax(scores(weights, x))[jnp.arange(MOST_ROWS), y]
    return losses.mean(where=jnp.arange(MOST_ROWS) < rows)


def train_one(weights: Weights, lr: float, x: jax.Array, y: jax.Array, rows: jax.Array) -> tuple[Weights, jax.Array]:
    for _ in range(3):
        loss, gradients = jax.value_and_grad(loss_of)(weights, x, y, rows)
        weights = {name: weights[name] - lr * gradients[name] for name in weights}
    return weights, loss


train_all = jax.jit(jax.vmap(train_one, in_axes=(None, None, 0, 0, 0)))  # compiled once per size of a batch


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--batch", type=int, default=50, help="the most clients per call")
    parser.add_argument("settings", nargs="*", metavar="NAME=VALUE", help="such as compression.up=one_bit")
    args = parser.parse_args()
    random = np.random.default_rng(0)
    pixels, labels = load_digits(return_X_y=True)
    images, sizes = (pixels / 16).astype(np.float32), random.integers(5, MOST_ROWS + 1, CLIENTS)
    own, held_out = np.split(random.permutation(len(labels)), [CLIENTS * MOST_ROWS])
    initial = {"hidden": jax.random.normal(jax.random.key(0), (64, 32)) / 8, "output": jnp.zeros((32, 10)),
               "bias": jnp.zeros(10)}

    def train_clients(batch: gossamer.Batch) -> None:
        rows = own.reshape(CLIENTS, MOST_ROWS)[batch.clients]
        stacked, losses = train_all(batch.load(initial), batch.lr, images[rows], labels[rows], sizes[batch.clients])
        batch.submit(stacked, metrics={"loss": losses})

    def test(weights: Weights) -> dict[str, jax.Array]:
        return {"accuracy": (scores(weights, images[held_out]).argmax(1) == labels[held_out]).mean()}

    config = {"run.name": "batches", "run.rounds": 30, "cohort.size": 50, "client.lr": 0.3}
    run = gossamer.simulate(train_clients, initial, examples=sizes, batch=args.batch, evaluate=test,
                            config=[config, dict(setting.partition("=")[::2] for setting in args.settings)])
    print(run.curve(), run, sep="\n")


if __name__ == "__main__":
    main()
