"""A perceptron in JAX tells three spirals apart. The model is a tree, and each of 12 clients sees mostly one spiral."""

import argparse

import jax
import jax.numpy as jnp
import numpy as np

import gossamer

CLIENTS, POINTS = 12, 200
Layers = list[dict[str, jax.Array]]


def draw(random: np.random.Generator, count: int, shares: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    labels, radii = random.choice(3, count, p=shares), random.uniform(0.2, 2, count)
    angles = 2 * np.pi * labels / 3 + 2.5 * radii + random.normal(0, 0.25, count)
    return np.stack([radii * np.cos(angles), radii * np.sin(angles)], axis=1), labels


def scores(layers: Layers, x: jax.Array) -> jax.Array:
    for layer in layers[:-1]:
        x = jax.nn.relu(x @ layer["kernel"] + layer["bias"])
    return x @ layers[-1]["kernel"] + layers[-1]["bias"]


def loss_of(layers: Layers, x: jax.Array, labels: jax.Array) -> jax.Array:
    return -jnp.take_along_axis(jax.nn.log_softmax(scores(layers, x)), labels[:, None], axis=1).mean()


@jax.jit
def step(layers: Layers, x: jax.Array, labels: jax.Array, lr: float) -> tuple[Layers, jax.Array]:
    loss, gradients = jax.value_and_grad(loss_of)(layers, x, labels)
    return jax.tree.map(lambda value, gradient: value - lr * gradient, layers, gradients), loss


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("keys", nargs="*", metavar="KEY=VALUE", help="such as server.optimizer=momentum")
    args = parser.parse_args()
    random = np.random.default_rng(0)
    own = [draw(random, POINTS, np.roll([0.8, 0.1, 0.1], client)) for client in range(CLIENTS)]
    test_points, test_labels = map(jnp.asarray, draw(random, 1000, np.full(3, 1 / 3)))
    shapes = [(2, 64), (64, 64), (64, 3)]
    initial = [{"kernel": jax.nn.initializers.he_normal()(key, shape), "bias": jnp.zeros(shape[1])}
               for key, shape in zip(jax.random.split(jax.random.key(0), len(shapes)), shapes)]

    def train(work: gossamer.Work) -> None:
        layers = work.load(initial)  # a new tree, since JAX's arrays are immutable
        points, labels = own[work.client]
        losses = []
        for batch in np.random.default_rng(work.seed).permutation(POINTS).reshape(-1, 20):
            layers, loss = step(layers, points[batch], labels[batch], work.lr)
            losses.append(loss)
        work.submit(layers, metrics={"loss": np.mean(losses)})

    def test(layers: Layers) -> dict[str, jax.Array]:
        return {"loss": loss_of(layers, test_points, test_labels),
                "accuracy": (scores(layers, test_points).argmax(1) == test_labels).mean()}

    config = {"run.name": "spirals", "run.rounds": 40, "cohort.size": 6, "client.lr": 0.1}
    run = gossamer.simulate(train, initial, examples=[POINTS] * CLIENTS, evaluate=test,
                            config=[config, dict(key.partition("=")[::2] for key in args.keys)])
    print(run.curve(), run, sep="\n")


if __name__ == "__main__":
    main()
