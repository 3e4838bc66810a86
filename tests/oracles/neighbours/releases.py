"""Everything in a run's folder as named values, and the differences between two such folders."""
import configparser
import json
import math
import re
import struct
import sys
import zipfile
from array import array
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "integration"))

from event_files import fields_of, records_of, scalars_of  # noqa: E402

# Measures of the machine, and checksums of values that are compared themselves.
UNREPEATABLE = re.compile(r"(wall_s|rss_mb|samples_per_s|(model|weights)_sha256|data\.path|listen|connect|"
                          r"\.ckpt (history|config|sum digests))$")
TOLERANCE = 1e-3
# The files of a private run that only its operator may read.
OWNER_ONLY = re.compile(r"(.*\.ckpt|metrics\.jsonl|summary\.json|curve\.svg|journal\.bin|events(\.out\..*)?)$")


def settings_of(folder):
    ini = configparser.ConfigParser(interpolation=None)
    ini.read(folder / "config.ini")
    return {f"{section}.{key}": value for section in ini.sections() for key, value in ini[section].items()}


def summary_of(folder):
    return json.loads((folder / "summary.json").read_text())


def rounds_of(folder):
    return [json.loads(line) for line in (folder / "metrics.jsonl").read_text().splitlines()]


def weights_of(file):
    with zipfile.ZipFile(file) as model:
        names = sorted(name for name in model.namelist() if re.search(r"/data/\d+$", name))
        return array("f", b"".join(model.read(name) for name in names))


def parts_of_model(content):
    """The description of a .safetensors file by its fields, its floats together, and each other tensor."""
    length = struct.unpack_from("<Q", content)[0]
    header, data = json.loads(content[8:8 + length]), content[8 + length:]
    metadata = header.pop("__metadata__")
    yield from json.loads(metadata.pop("gossamer")).items()
    yield from metadata.items()
    yield "tensors", header
    tensors = {name: data[slice(*tensor["data_offsets"])] for name, tensor in sorted(header.items())}
    yield "floats", array("f", b"".join(tensors[name] for name in tensors if header[name]["dtype"] == "F32"))
    yield from ((name, tensors[name]) for name in tensors if header[name]["dtype"] != "F32")


def sections_of(checkpoint):
    """The format is in core/checkpoint.h."""
    at = 32
    for _ in range(struct.unpack_from("<I", checkpoint, 12)[0]):
        letters, _, length, offset = struct.unpack_from("<IIQQ", checkpoint, at)
        data = checkpoint[offset:offset + length]
        name = checkpoint[at + 24:at + 24 + letters].decode()
        if name == "tensor bounds":
            yield name, array("d", (value for bound in struct.iter_unpack("<dB", data) for value in bound))
        else:
            yield name, array("f", data) if length % 4 == 0 and length > 8 else data
        at += 24 + letters


def parts_of_events(content):
    """The scalars by round and tag, as in metrics.jsonl, and all else but the time of day."""
    for number, (_, message, _) in enumerate(records_of(content)):
        event = dict(fields_of(message))
        yield f"record {number}", {field: value for field, value in event.items() if field not in (1, 5)}
        if 5 in event:
            for tag, value in scalars_of(event):
                yield f"{event[2]} {tag.decode()}", struct.unpack("<f", value)[0]


def releases_of(folder):
    """A file of an unknown kind is one value, so that a later one is compared too."""
    values = {}
    for file in sorted(path for path in folder.rglob("*") if path.is_file()):
        name = str(file.relative_to(folder))
        if name == "config.ini":
            parts = settings_of(folder).items()
        elif name == "summary.json":
            parts = summary_of(folder).items()
        elif name == "metrics.jsonl":
            parts = [(f"{line['round']} {key}", value) for line in rounds_of(folder) for key, value in line.items()]
        elif name == "sent_models.jsonl":
            parts = [("", file.read_text().splitlines()[1:])]  # the first line has the run's random id
        elif name.startswith("events.out.tfevents."):
            name, parts = "events", parts_of_events(file.read_bytes())
        elif file.suffix == ".ckpt":
            parts = sections_of(file.read_bytes())
        elif file.suffix == ".safetensors":
            parts = parts_of_model(file.read_bytes())
        else:
            parts = [("", weights_of(file) if file.suffix == ".pt" else file.read_bytes())]
        values.update((f"{name} {part}".strip(), value) for part, value in parts)
    return {name: value for name, value in values.items() if not UNREPEATABLE.search(name)}


def are_close(first, second):
    if isinstance(first, array) and isinstance(second, array) and len(first) == len(second):
        return (first.tobytes() == second.tobytes()
                or math.dist(first, second) <= TOLERANCE * math.hypot(*first))
    if isinstance(first, float) and isinstance(second, float):
        return math.isclose(first, second, rel_tol=TOLERANCE)
    return first == second


def differing_parts(name, first, second):
    """What a compressor leaves behind counts by its positions, of which one at least differs if the whole does.

    That is the base model of compression.down, and a peer's state. If updates have few distinct values, as terngrad's
    or Adam's first, last bits decide ties and signs: with any noise some positions differ, but each time others.
    """
    are_alike = isinstance(first, array) and isinstance(second, array) and len(first) == len(second)
    if not (re.search(r"\.ckpt (reference|peer \d+)$", name) and are_alike):
        return [name]
    most = TOLERANCE * math.hypot(*first) / math.sqrt(len(first))
    return [f"{name}[{at}]" for at, (a, b) in enumerate(zip(first, second)) if not abs(a - b) <= most]


def differences(first, second):
    first, second = releases_of(first), releases_of(second)
    return {part for name in first.keys() | second.keys() if not are_close(first.get(name), second.get(name))
            for part in differing_parts(name, first.get(name), second.get(name))}
