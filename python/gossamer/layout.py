"""The names, shapes, types and roles of a run's tensors, and the host arrays that hold them."""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

import numpy as np

# The element types and roles, both in the order of gossamer.h.
TYPES = ("float32", "bfloat16", "float16", "float64", "int8", "int16", "int32", "int64", "uint8", "uint16", "uint32",
         "uint64", "bool")
ROLES = ("parameter", "frozen", "buffer")
# The NumPy dtype that stores each type. NumPy has no bfloat16, so a host array holds its bits.
STORAGE = {name: np.dtype("uint16" if name == "bfloat16" else name) for name in TYPES}

Array = np.ndarray[Any, np.dtype[Any]]


class Spec(NamedTuple):
    name: str
    type: str
    role: str
    shape: tuple[int, ...]

    def empty(self) -> Array:
        return np.empty(self.shape, STORAGE[self.type])


class Layout:
    """A model's tensors. "Host arrays" are a list of dense arrays of the STORAGE types, one per entry of `sent`."""

    def __init__(self, specs: Iterable[Spec], personal: Iterable[tuple[Spec, Array]] = (),
                 ties: Mapping[str, str] = {}) -> None:
        self.specs = tuple(specs)
        self.personal = tuple(personal)  # personal tensors with their initial values; the library never sees them
        self.ties = ties  # maps each alias of a tied tensor to the run's name
        self.sent = tuple(spec for spec in self.specs if spec.role != "frozen")
        self.frozen = frozenset(spec.name for spec in self.specs if spec.role == "frozen")
        self.names = frozenset(spec.name for spec in self.specs) | {spec.name for spec, _ in self.personal}

    @property
    def whole(self) -> "Layout":
        """The layout that a client loads and submits, whose `sent` ends with the personal tensors."""
        return Layout([*self.specs, *(spec for spec, _ in self.personal)], (), self.ties) if self.personal else self

    def empty(self) -> list[Array]:
        return [spec.empty() for spec in self.sent]

    def named(self, arrays: Iterable[Array]) -> dict[str, Array]:
        """Returns host arrays by name, as users see them: bfloat16 becomes float32."""
        return {spec.name: bfloat16_to_float32(array) if spec.type == "bfloat16" else array
                for spec, array in zip(self.sent, arrays)}


def bfloat16_to_float32(bits: Array) -> Array:
    """Converts the bits of bfloat16 to float32, exactly."""
    wide = bits.astype(np.uint32)
    wide <<= np.uint32(16)
    return wide.view(np.float32)


def float32_to_bfloat16(values: Array) -> Array:
    """Rounds float32 to the bits of the nearest bfloat16, ties to even."""
    flat = values.reshape(-1)
    bits = flat.view(np.uint32)
    rounded = ((bits + np.uint32(0x7FFF) + ((bits >> 16) & 1)) >> 16).astype(np.uint16)
    rounded[np.isnan(flat)] = 0x7FC0  # the carry can turn a NaN into a number
    return rounded.reshape(values.shape)
