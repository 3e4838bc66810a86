"""Small files for every data set, each in the folder in which the program looks under $GOSSAMER_DATA."""
import contextlib
import json
import os
import random
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

FEATURES = 8
CLASSES = 3
SITES = 4
SPLITS = (("train", 96), ("test", 32))


def write(path, content):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)


def rows(rng, count):
    return [([round(rng.gauss(1.5 * (column % CLASSES == row % CLASSES), 1), 3) for column in range(FEATURES)],
             row % CLASSES) for row in range(count)]


def image(rng, label, size):
    return bytes(rng.randrange(128) + 127 * (pixel * 10 // size == label) for pixel in range(size))


def table(rng, examples, gaps=0.0, sites=False):
    """Six columns of numbers and one of two categories make FEATURES features."""
    lines = ["a,b,c,d,e,f,kind,label" + ",site" * sites]
    for values, label in examples:
        cells = ["" if rng.random() < gaps else str(value) for value in values[:6]]
        cells += ["high" if values[6] > 0.5 else "low", str(label)] + [f"site{rng.randrange(SITES)}"] * sites
        lines.append(",".join(cells))
    return "\n".join(lines) + "\n"


def npy(code, shape, values):
    header = f"{{'descr': '<{code}4', 'fortran_order': False, 'shape': {shape}, }}".ljust(117) + "\n"
    return b"\x93NUMPY\1\0" + struct.pack(f"<H118s{len(values)}{code}", 118, header.encode(), *values)


def write_rows(rng, folder, split, count):
    examples = rows(rng, count)
    write(folder / f"csv/{split}.csv", table(rng, examples))
    write(folder / f"gaps/{split}.csv", table(rng, examples, gaps=0.03))
    write(folder / f"sites/{split}.csv", table(rng, examples, sites=True))
    write(folder / f"npy/x_{split}.npy", npy("f", (count, FEATURES), [x for values, _ in examples for x in values]))
    write(folder / f"npy/y_{split}.npy", npy("i", (count,), [label for _, label in examples]))
    users = {f"user{site}": examples[site::SITES] for site in range(SITES)}
    write(folder / f"leaf/{split}/all.json", json.dumps({
        "users": list(users), "num_samples": [len(own) for own in users.values()],
        "user_data": {user: {"x": [x for x, _ in own], "y": [y for _, y in own]} for user, own in users.items()}}))


def write_images(rng, folder, split, count):
    labels = [example % 10 for example in range(count)]
    images = [image(rng, label, 784) for label in labels]
    short = "t10k" if split == "test" else split
    for prefix in (f"mnist/{short}", f"fashion_mnist/{short}", f"emnist/emnist-balanced-{split}"):
        write(folder / f"{prefix}-images-idx3-ubyte", struct.pack(">4I", 0x803, count, 28, 28) + b"".join(images))
        write(folder / f"{prefix}-labels-idx1-ubyte", struct.pack(">2I", 0x801, count) + bytes(labels))
    for number, (label, pixels) in enumerate(zip(labels, images)):
        write(folder / f"pictures/{split}/{label}/{number}.pgm", b"P5 28 28 255\n" + pixels)
    batches = ["test_batch"] if split == "test" else [f"data_batch_{batch}" for batch in range(1, 6)]
    for batch in batches:
        write(folder / f"cifar10/{batch}.bin", b"".join(bytes([y]) + image(rng, y, 3072) for y in labels[:12]))


def write_inputs(folder):
    rng = random.Random(1)
    for split, count in SPLITS:
        write_rows(rng, folder, split, count)
        write_images(rng, folder, split, count // 2)
    write(folder / "whole.csv", table(rng, rows(rng, 120)))
    words = ["up", "down", "left", "right"]
    speeches = (f"ROLE {turn % SITES}:\n" + " ".join(rng.choices(words, k=40)) for turn in range(16))
    write(folder / "shakespeare/input.txt", "\n\n".join(speeches) + "\n")
    write(folder / "tokens/train.npy", npy("i", (9000,), rng.choices(range(10), k=9000)))
    write(folder / "lists.json", json.dumps([list(range(5 * k * k, 5 * (k + 1) ** 2)) for k in range(SITES)]))
    write(folder / "parts.json", json.dumps({
        f"site{site}": {"train": list(range(32 + site, 90, SITES)), "test": list(range(site, 30, SITES))}
        for site in range(SITES)}))
    write(folder / "devices.csv", "500\n2000,5,20\n1000\n")
    write(folder / "batteries.csv", "speed,budget_j\n500,0.2\n2000,\n1000,0.4\n")
    subprocess.run([sys.executable, Path(__file__).with_name("modules.py"), folder, str(FEATURES), str(CLASSES)],
                   check=True)


def write_large_inputs(folder):
    """Just large enough to be read on demand."""
    rng = random.Random(2)
    for label in range(10):
        for number in range(270):
            write(folder / f"large_pictures/{label}/{number}.pgm", b"P5 8 8 255\n" + image(rng, label, 64))
    values = [rng.random() for _ in range(1001)] * 8192
    write(folder / "large_npy/x.npy", npy("f", (2002, 64, 64), values))
    write(folder / "large_npy/y.npy", npy("i", (2002,), [example % 10 for example in range(2002)]))


@contextlib.contextmanager
def scratch_with_inputs(keep):
    """Yields the folder `keep`, or else a temporary one, with the inputs below it."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # removes the scratch folder
    # In memory if possible: checkpoints wait for the disk.
    in_memory = os.path.isdir("/dev/shm") and shutil.disk_usage("/dev/shm").free > 1 << 30
    with tempfile.TemporaryDirectory(prefix="gossamer-", dir="/dev/shm" if in_memory else None) as scratch:
        folder = keep or Path(scratch)
        write_inputs(folder / "inputs")
        os.environ["GOSSAMER_DATA"] = str(folder / "inputs")
        os.environ["GOSSAMER_STATE"] = str(folder / "states")
        yield folder
