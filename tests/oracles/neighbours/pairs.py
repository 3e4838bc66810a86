"""Pairs of input files that differ in one protected unit. The second file's unit has a planted value."""
import json
import struct
from dataclasses import dataclass

from inputs import npy, write

CLASSES = 3
OWNERS = 8
SIDE = 4  # of a picture
FEATURES = SIDE * SIDE
PLANTED_WORD = "zebrafever"
# Far from all other values, and exact as floats. As pixels they are taken modulo 256.
PLANTED = tuple((-1) ** (i % 3) * (700.125 + 403 * (i * i % 11)) for i in range(FEATURES))
FORMS = ("csv", "sites", "npy", "images", "leaf", "pictures")
DATASET = {"csv": "csv", "sites": "csv", "npy": "npy", "images": "npy", "leaf": "leaf", "pictures": "pictures"}


@dataclass(frozen=True)
class Row:
    values: tuple
    label: int  # CLASSES: a class of its own
    owner: int
    category: str = "low"
    has_colour: bool = False  # as a picture


def ordinary_rows(rng, count):
    """In no order of owners, with a few equal rows."""
    rows = []
    for number in range(count):
        label = rng.randrange(CLASSES)
        values = tuple(round(rng.gauss(i % CLASSES == label, 1), 3) for i in range(FEATURES))
        rows.append(rng.choice(rows) if number > OWNERS and rng.random() < 0.05
                    else Row(values, label, 2 * (number % OWNERS), rng.choice(["low", "high"])))
    rng.shuffle(rows)
    return rows


def planted_rows(count, owner):
    return [Row(tuple(value * (1 + number / 64) for value in PLANTED), number % CLASSES, owner)
            for number in range(count)]


def with_rows(rng, rows, more):
    """Often at the top, where a row decides the order of the owners."""
    rows = list(rows)
    for row in more:
        rows.insert(rng.choice([0, rng.randrange(len(rows))]), row)
    return rows


@dataclass
class Files:
    """The way in which rows are stored."""
    form: str
    has_test: bool
    has_owners: bool
    has_category: bool = False
    has_names: bool = False  # of classes

    def class_name(self, label):
        return ("ant", "bee", "cat", PLANTED_WORD)[label] if self.has_names else str(label)

    def columns(self):
        return [f"x{i:02}" for i in range(FEATURES)]

    def table(self, rows, owners):
        lines = [self.columns() + ["kind"] * self.has_category + ["label"] + ["person"] * owners]
        for row in rows:
            lines.append([*map(str, row.values)] + [row.category] * self.has_category + [self.class_name(row.label)]
                         + [f"p{row.owner:02}"] * owners)
        return "".join(",".join(line) + "\n" for line in lines)

    def write_part(self, folder, part, rows):
        owners = sorted({row.owner for row in rows})
        if self.form == "csv" or (self.form == "sites" and part == "test"):
            write(folder / f"{part}.csv", self.table(rows, self.has_owners and part == "train"))
        elif self.form == "sites":
            for owner in owners:
                write(folder / f"p{owner:02}.csv", self.table([row for row in rows if row.owner == owner], False))
        elif self.form == "leaf":
            users = {f"p{owner:02}": [row for row in rows if row.owner == owner] for owner in owners}
            write(folder / part / "all.json", json.dumps({
                "users": list(users), "num_samples": [len(own) for own in users.values()],
                "user_data": {user: {"x": [row.values for row in own], "y": [row.label for row in own]}
                              for user, own in users.items()}}))
        elif self.form == "pictures":
            for number, row in enumerate(rows):
                pixels = bytes(int(100 + 30 * value) % 256 for value in row.values)
                suffix, magic = ("ppm", b"P6") if row.has_colour else ("pgm", b"P5")
                write(folder / part / self.class_name(row.label) / f"{number:03}.{suffix}",
                      b"%s %d %d 255\n" % (magic, SIDE, SIDE) + pixels * (3 if row.has_colour else 1))
        else:
            shape = (len(rows), 1, SIDE, SIDE) if self.form == "images" else (len(rows), FEATURES)
            write(folder / f"x_{part}.npy", npy("f", shape, [value for row in rows for value in row.values]))
            write(folder / f"y_{part}.npy", npy("i", (len(rows),), [row.label for row in rows]))
            if self.has_owners and part == "train":
                write(folder / "client_train.npy", npy("i", (len(rows),), [row.owner for row in rows]))

    def write(self, folder, rows, test_rows):
        self.write_part(folder, "train", rows)
        if self.has_test:
            self.write_part(folder, "test", test_rows)


def planted_in(data):
    """Returns how these bytes show the planted unit: as text, or as a multiple of its row, which gradients are."""
    for text in (PLANTED_WORD, str(abs(PLANTED[1]))):
        if text.encode() in data:
            return f"the text {text}"
    for code, size in (("f", 4), ("d", 8)):
        for start in range(size):
            count = max(0, (len(data) - start) // size)
            numbers = struct.unpack_from(f"<{count}{code}", data, start) if count else ()
            for at in range(count - FEATURES + 1):
                factor = numbers[at] / PLANTED[0]
                if 1e-30 < abs(factor) < 1e30 and all(
                        abs(numbers[at + i] / factor / PLANTED[i] - 1) < 0.3 for i in range(1, FEATURES)):
                    return "a multiple of the planted row"
    return None
