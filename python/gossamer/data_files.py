"""Writes a data set of any framework as the arrays that `gossamer init` reads."""

import contextlib
import io
import itertools
import os
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from .errors import FileError, UsageError
from .layout import Array
from .log import logger

_LABELS = ("label", "labels", "target", "class", "y")
_TEST_PARTS = ("test", "val", "valid", "validation", "testing")
_CHUNK = 1 << 16  # examples that are converted at a time


class _ArrayFile:
    """A .npy file that grows by one example at a time."""

    def __init__(self, path: Path, first: Array) -> None:
        self.path, self.shape, self.dtype, self.count = path, first.shape, first.dtype, 0
        self.file = path.open("wb")
        self._write_header()

    def _write_header(self) -> None:
        # The header has one length for any count, so that it can be written again.
        fields = {"descr": self.dtype.str, "fortran_order": False, "shape": (self.count, *self.shape)}
        self.file.write(b"\x93NUMPY\x01\x00\xf6\x00" + repr(fields).ljust(245).encode() + b"\n")

    def append(self, value: Array) -> None:
        if value.shape != self.shape or not np.can_cast(value.dtype, self.dtype):
            raise UsageError(f"{self.path.stem}: example {self.count} is {value.dtype} {list(value.shape)}, and the "
                             f"first {self.dtype} {list(self.shape)}; pad them, or give size=N to resize images")
        self.file.write(value.astype(self.dtype, copy=False).tobytes())
        self.count += 1

    def close(self) -> None:
        with self.file:
            self.file.seek(0)
            self._write_header()


def _translate(path: Path, table: Array) -> None:
    """Replaces each number of a .npy file by that entry of `table`."""
    with path.open("rb") as source:
        np.lib.format.read_magic(source)
        shape, _, dtype = np.lib.format.read_array_header_1_0(source)
        path.unlink()
        with path.open("wb") as target:
            np.lib.format.write_array_header_1_0(
                target, {"descr": table.dtype.str, "fortran_order": False, "shape": shape})
            while chunk := source.read(_CHUNK * dtype.itemsize):
                target.write(table[np.frombuffer(chunk, dtype)].tobytes())


def _has_columns(data: Any) -> bool:
    """Returns whether a data set maps names to whole columns, as a group of HDF5 or a data frame does."""
    if hasattr(data, "iloc"):
        return True
    return isinstance(data, Mapping) and all(hasattr(column, "dtype") for column in itertools.islice(data.values(), 1))


def _examples(data: Any) -> Iterator[Any]:
    if _has_columns(data):
        names = list(data)
        return (dict(zip(names, row)) for row in zip(*(data[name] for name in names), strict=True))
    if not hasattr(data, "__iter__"):  # a data set of PyTorch need not raise IndexError
        return (data[i] for i in range(len(data)))
    return iter(data)


def _by_client(data: Any) -> Iterable[tuple[object, Any]]:
    """Returns each client's name and data set. The name is None if there is only one data set."""
    if isinstance(data, str | os.PathLike):
        raise UsageError(f"{data}: expected a data set, not a path; open it first, as with datasets.load_dataset()")
    if isinstance(data, Mapping) and not _has_columns(data):
        return _by_client(data["examples"]) if len(data) == 1 and "examples" in data else data.items()  # TFF's files
    first = data[0] if isinstance(data, list) and data else ()
    is_example = isinstance(first, tuple | dict)
    return [(None, data)] if is_example else enumerate(data)


def _is_scalar(value: Any) -> bool:
    return value is None or np.isscalar(value) or getattr(value, "ndim", None) == 0


def _text(value: Any) -> str:
    return value.decode() if isinstance(value, bytes) else str(value.item() if hasattr(value, "item") else value)


class _Writer:
    def __init__(self, folder: Path, files: contextlib.ExitStack, inputs: Sequence[str] | None, label: str | None,
                 client: str | None, size: int | None) -> None:
        self.folder, self.stack, self.size = folder, files, size
        self.inputs, self.label, self.client = inputs, label, client
        self.files: dict[str, _ArrayFile] = {}
        self.names: dict[str, dict[str, int]] = {"client": {}, "y": {}}  # numbered as they come
        self.classes: list[str] = []

    def _array(self, name: str, value: Any) -> Array:
        if isinstance(value, Mapping) and value.get("bytes"):  # an image of Parquet that is not decoded
            from PIL import Image
            value = Image.open(io.BytesIO(value["bytes"]))
        if "PIL.Image" in sys.modules and isinstance(value, sys.modules["PIL.Image"].Image):
            first = self.files.get("x_train")
            if value.mode not in ("L", "I", "I;16", "F") or (first is not None and len(first.shape) == 3):
                value = value.convert("RGB")
            value = value.resize((self.size, self.size)) if self.size else value
        array = np.asarray(value.detach().cpu() if hasattr(value, "detach") else value)
        if array.dtype.kind not in "biuf":
            raise UsageError(f"{name}: {value!r:.40} is not numbers; turn text into tokens first, name other "
                             "`inputs`, or save a table as CSV")
        return array

    def _choose_columns(self, row: Mapping[str, Any], features: Mapping[str, Any]) -> None:
        others = [name for name in row if name != self.client and name not in (self.inputs or ())]
        if self.label is None:
            likely = ([name for name in others if str(name).lower() in _LABELS]
                      or [name for name in others if hasattr(features.get(name), "names")])
            if len(likely) != 1:
                raise UsageError(f"the label may be any of {likely or others}; give label=NAME")
            self.label = likely[0]
        for name in (self.label, self.client, *(self.inputs or ())):
            if name is not None and name not in row:
                raise UsageError(f"the data has no column {name!r}; expected one of {list(row)}")
        self.classes = getattr(features.get(self.label), "names", [])
        if self.inputs is None:
            others.remove(self.label)
            self.inputs = [name for name in others if not _is_scalar(row[name])] or others
            if unused := [name for name in others if name not in self.inputs]:
                logger.warning("not saved: %s; client=NAME names the column of clients, inputs=[...] others", unused)

    def _split(self, example: Any, data: Any) -> tuple[dict[str, Array], Any, Any]:
        """Returns an example's inputs by their arrays' names, its label, and its client if it names one."""
        if not isinstance(example, Mapping):
            if not isinstance(example, tuple | list) or len(example) != 2:
                raise UsageError("expected examples that are pairs of an input and a label, or dictionaries")
            self.classes = self.classes or getattr(data, "classes", [])
            inputs = example[0] if isinstance(example[0], Mapping) else {"x": example[0]}
            return {name: self._array(name, value) for name, value in inputs.items()}, example[1], None
        if not self.files:
            self._choose_columns(example, getattr(data, "features", None) or {})
        arrays = {name: self._array(name, example[name]) for name in self.inputs or ()}
        if all(array.ndim == 0 for array in arrays.values()):
            arrays = {"x": np.array(list(arrays.values()), np.float64)}
        return arrays, example[self.label], example[self.client] if self.client else None

    def _append(self, name: str, value: Array) -> None:
        if name not in self.files:
            self.files[name] = _ArrayFile(self.folder / f"{name}.npy", value)
            self.stack.callback(self.files[name].close)
        self.files[name].append(value)

    def _number(self, kind: str, name: Any) -> Array:
        return np.array(self.names[kind].setdefault(_text(name), len(self.names[kind])), np.int32)

    def add(self, part: str, sets: Any) -> None:
        for owner, data in _by_client(sets):
            for example in _examples(data):
                inputs, label, client = self._split(example, data)
                for name, value in inputs.items():
                    self._append(f"{name if len(inputs) > 1 else 'x'}_{part}", value)
                if "y_train" in self.files and isinstance(label, str | bytes) != bool(self.names["y"]):
                    raise UsageError(f"label {label!r}: the labels are both names and numbers")
                if isinstance(label, str | bytes):
                    self._append(f"y_{part}", self._number("y", label))
                else:
                    target = self._array("the label", label)
                    self._append(f"y_{part}", target.astype(np.float64) if target.ndim == 0 else target)
                if client is not None or owner is not None:
                    self._append(f"client_{part}", self._number("client", owner if client is None else client))
        if f"y_{part}" not in self.files:
            raise UsageError(f"{part}: has no examples")

    def write_names(self) -> None:
        """Turns the numbers of clients into their names, and orders named classes alphabetically."""
        labels = np.array(list(self.names["y"]))
        for name, file in self.files.items():
            if name in ("client_train", "client_test"):
                _translate(file.path, np.array(list(self.names["client"])))
            elif name in ("y_train", "y_test") and labels.size > 0:
                _translate(file.path, labels.argsort().argsort())
        classes = [str(name).replace(",", "") for name in sorted(labels) or self.classes]
        if len(set(classes)) == len(classes) > 1:
            np.save(self.folder / "classes.npy", classes)


def save_data(folder: str | os.PathLike[str], train: Any, test: Any = None, *, inputs: Sequence[str] | None = None,
              label: str | None = None, client: str | None = None, size: int | None = None) -> None:
    """Writes a data set as arrays for `gossamer init FOLDER`. It holds one example in memory at a time.

    Args:
        folder: A new or empty folder. It gets its files only if all examples could be written.
        train: A data set of PyTorch or Hugging Face, any iterable of examples, or a mapping of columns, such as a
            group of HDF5. An example is a pair `(input, label)` or a dictionary. A list or dictionary of such data
            sets has one per client. A dictionary with the key `train` has the parts of a split instead.
        test: The test examples, in the same forms. Without them, a run holds out some of `train`.
        inputs: The columns that the model gets. By default these are the images and arrays, or else all others.
        label: The column to predict, unless it has a usual name or is the only `ClassLabel`. Texts become classes.
        client: The column that names each example's owner.
        size: The width and height to which Pillow's images are resized.

    Raises:
        UsageError: The columns are ambiguous, or the examples differ in shape or type.
        FileError: The folder has files already.
    """
    target = Path(folder).resolve()
    if target.exists() and (not target.is_dir() or any(target.iterdir())):
        raise FileError(f"{folder}: exists already; delete it, or name a new folder")
    if isinstance(train, Mapping) and "train" in train:
        test = next((train[part] for part in _TEST_PARTS if part in train), None) if test is None else test
        train = train["train"]
    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=target.parent, prefix=f".{target.name}.") as place:
        written = Path(place, "arrays")
        written.mkdir()
        with contextlib.ExitStack() as files:
            writer = _Writer(written, files, [inputs] if isinstance(inputs, str) else inputs, label, client, size)
            writer.add("train", train)
            if test is not None:
                writer.add("test", test)
        writer.write_names()
        written.replace(target)
