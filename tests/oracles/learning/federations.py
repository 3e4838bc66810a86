"""Small federations with unequal clients and skewed labels, as tables or images."""
import dataclasses
from pathlib import Path

import numpy as np

FEATURES, SIDE, BLOCKS, TESTS = 12, 16, 4, 1000
CLASSES = (3, 6, 10)


@dataclasses.dataclass
class Federation:
    sizes: list
    classes: int
    skew: float  # the Dirichlet parameter of each client's labels
    has_images: bool
    has_module: bool
    has_init: bool

    def __str__(self):
        return (f"{len(self.sizes)} clients with {min(self.sizes)} to {max(self.sizes)} "
                f"{'images' if self.has_images else 'rows'} ({sum(self.sizes)} in all), {self.classes} classes, "
                f"skew {self.skew}, {'an own module' if self.has_module else 'a built-in model'}"
                + ", by init" * self.has_init)


def draw_sizes(rng):
    clients, total = round(np.exp(rng.uniform(np.log(3), np.log(60)))), rng.integers(1500, 4000)
    shares = rng.lognormal(0, rng.choice([0.5, 1, 2]), clients)
    if rng.random() < 0.5:  # a tail of clients with next to nothing
        shares[rng.permutation(clients)[:round((clients - 2) * rng.uniform(0.3, 0.8))]] = 0
    return [max(1, round(share * total)) for share in shares / shares.sum()]


def draw(rng):
    return Federation(draw_sizes(rng), int(rng.choice(CLASSES)), float(rng.choice([0.3, 1, 10])),
                      *(bool(rng.random() < share) for share in (0.3, 0.4, 0.5)))


def draw_labels(rng, federation):
    """Returns each client's labels. All classes are about equally common over all clients."""
    sizes = np.array(federation.sizes)
    shares = rng.dirichlet([federation.skew] * federation.classes, len(sizes)) + 1e-9
    for _ in range(20):
        shares /= sizes @ shares
        shares /= shares.sum(axis=1, keepdims=True)
    return [rng.choice(federation.classes, size, p=own) for size, own in zip(sizes, shares)]


def draw_centres(rng, federation, features):
    """Returns the mean of each class. With noise of deviation 1, the best model has 92% to 98%."""
    return np.linalg.qr(rng.normal(size=(features, features)))[0][:federation.classes] * 3.2


def write_tables(rng, federation, labels, tests):
    """Writes a file for each site. Half of the tables have raw units, such as years beside millimetres."""
    centres = draw_centres(rng, federation, FEATURES)
    units, zeros = (10 ** rng.uniform(-1, 2, FEATURES), rng.uniform(0, 4, FEATURES))
    if federation.has_module or rng.random() < 0.5:
        units, zeros = 1, 0
    Path("sites").mkdir()
    for name, own in [("test.csv", tests), *((f"sites/{i:02}.csv", own) for i, own in enumerate(labels))]:
        rows = (centres[own] + rng.normal(size=(len(own), FEATURES)) + zeros) * units
        np.savetxt(name, np.column_stack([rows, own]), fmt=["%.4f"] * FEATURES + ["%d"], delimiter=",", comments="",
                   header=",".join([*(f"x{i}" for i in range(FEATURES)), "label"]))
    return "sites", ["--data.test_path", "test.csv"]


def write_images(rng, federation, labels, tests):
    centres = draw_centres(rng, federation, BLOCKS ** 2)

    def images(own):
        blocks = (centres[own] + rng.normal(size=(len(own), BLOCKS ** 2))).reshape(-1, BLOCKS, BLOCKS)
        pixels = np.kron(blocks, np.ones((SIDE // BLOCKS,) * 2)) + rng.normal(0, 0.3, (len(own), SIDE, SIDE))
        return np.clip(64 + 48 * pixels, 0, 255).astype(np.uint8)

    train = np.concatenate(labels)
    np.savez("images.npz", x_train=images(train), y_train=train, x_test=images(tests), y_test=tests,
             client_train=np.repeat(np.arange(len(labels)), federation.sizes))
    return "images.npz", []


def write(rng, federation):
    """Writes the data into the current folder. Returns its path, and the flags that it needs."""
    writer = write_images if federation.has_images else write_tables
    return writer(rng, federation, draw_labels(rng, federation), np.arange(TESTS) % federation.classes)
