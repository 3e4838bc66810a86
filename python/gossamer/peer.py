"""A gossamer_peer: one process of data-parallel training, for any framework."""

import atexit
import contextlib
import ctypes
import math
import os
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, NamedTuple

import numpy as np

from . import log
from .config import Config, settings_of
from .errors import ConfigError, RunError, UsageError
from .handle import WAIT_MS
from .layout import Array, Layout
from .library import CBucket, CNews, CStep, TensorTable, copied, encoded, library, c_string_array
from .resources import Resource

WAITS, JOINED, ASKED, ADOPTED, SUMMED, LEFT = range(6)
ABSENT, WITHOUT_WEIGHT, COUNTED = range(3)

# Each launcher's variables for rank and world size, the innermost first: srun may start mpirun or torchrun.
_LAUNCHERS = (("RANK", "WORLD_SIZE"), ("OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE"), ("PMI_RANK", "PMI_SIZE"),
              ("SLURM_PROCID", "SLURM_STEP_NUM_TASKS"))

Addresses = Sequence[int | None]  # addresses of contiguous host memory, one per entry of Layout.sent


class News(NamedTuple):
    event: int
    state: bytes
    members: int
    has_gradient: bytes  # per entry of Layout.sent
    ranks: bytes  # per rank: ABSENT, WITHOUT_WEIGHT or COUNTED
    is_void: bool


class Bucketing(NamedTuple):
    """The bucket arguments of gossamer_peer_open_buckets()."""

    bucket_bytes: int
    all_reduces: int


def launcher_settings() -> dict[str, str]:
    """Returns client.id and data.clients as torchrun, mpirun or srun has set them."""
    for rank, size in _LAUNCHERS:
        if rank in os.environ and size in os.environ:
            return {"client.id": os.environ[rank], "data.clients": os.environ[size]}
    return {}


def peer_settings(address: str, config: Config, rank: int | None, world_size: int | None) -> Config:
    given = {"server.connect": address, "client.id": rank, "data.clients": world_size}
    return [launcher_settings(), config, {key: value for key, value in given.items() if value is not None}]


@contextlib.contextmanager
def reword_rank_errors() -> Iterator[None]:
    """Rewords the error of missing settings for callers that take `rank` and `world_size`."""
    try:
        yield
    except ConfigError as error:
        if error._code != "unset" or error._subject not in ("data.clients", "client.id"):
            raise
        raise ConfigError("the rank or the number of peers is not set; pass rank and world_size, set RANK and "
                          "WORLD_SIZE, or start with torchrun or mpirun") from None


class Peer:
    """One process's membership in a data-parallel group, until leave(), close() or the interpreter's exit."""

    _open: ClassVar[set["Peer"]] = set()

    def __init__(self, config: Config, layout: Layout, arrays: Sequence[Array], terms: str,
                 bucketing: Bucketing | None = None) -> None:
        """`arrays` has one host array per entry of layout.specs."""
        self._c = library()
        log.start_buffering()
        self._sent, self._declared = len(layout.sent), len(layout.specs)
        # Frozen tensors come last, so that their pointers are the null ones at the end of _pointers().
        specs, hosts = zip(*sorted(zip(layout.specs, arrays), key=lambda pair: pair[0].role == "frozen"))
        settings, pointer = c_string_array(settings_of(config)), ctypes.c_void_p()
        open_peer = self._c.gossamer_peer_open_buckets if bucketing else self._c.gossamer_peer_open
        open_peer(settings, len(settings), TensorTable(specs).at(hosts), len(specs), encoded(terms), *bucketing or (),
                  ctypes.byref(pointer))
        self._resource = Resource(self, pointer, self._c.gossamer_peer_close)
        self._last_moments: Array = np.empty(0, np.float32)
        self._held: list[object] = []  # keeps alive the memory that the library's thread may read
        self._open.add(self)
        self._ranks = int(self.setting("data.clients"))

    @property
    def is_usable(self) -> bool:
        return self._resource.is_usable

    @classmethod
    def groups(cls) -> int:
        """Returns the number of groups that this process is in."""
        return sum(peer.is_usable for peer in cls._open)

    def has_twin_of_same_rank(self) -> bool:
        """Returns whether this process has another peer of the same rank at the same rendezvous."""
        places = [(peer.setting("server.connect"), peer.setting("client.id")) for peer in list(self._open)
                  if peer.is_usable]
        return places.count((self.setting("server.connect"), self.setting("client.id"))) > 1

    def wait(self, timeout_s: float = math.inf) -> News:
        """Returns the next event, or WAITS after the timeout. Python handles signals meanwhile."""
        pointer, deadline = ctypes.POINTER(CNews)(), time.monotonic() + timeout_s
        while True:
            with self._resource.locked():
                try:
                    self._resource.call(self._c.gossamer_peer_wait, WAIT_MS, ctypes.byref(pointer))
                    c = pointer.contents
                    if c.event in (ADOPTED, SUMMED):
                        self._held.clear()
                    if c.event != WAITS or time.monotonic() > deadline:
                        return News(c.event, copied(c.state, c.state_size), c.members,
                                    copied(c.has_gradient, self._sent), copied(c.ranks, self._ranks), bool(c.is_void))
                finally:
                    log.forward_lines()

    def start(self, model: Addresses, gradients: Addresses, weight: float, loss: float, terms: str,
              is_void: bool = False) -> None:
        step = CStep(ctypes.sizeof(CStep), self._pointers(model), self._pointers(gradients), weight, loss,
                     encoded(terms), is_void)
        self._resource.call(self._c.gossamer_peer_start, ctypes.byref(step))

    def buckets(self) -> list[list[int]]:
        """Returns for each bucket its indices in Layout.sent."""
        pointer = ctypes.POINTER(ctypes.c_int32)()
        with self._resource.locked():
            self._resource.call(self._c.gossamer_peer_buckets, ctypes.byref(pointer))
            numbers = pointer[:self._sent]
        buckets: list[list[int]] = [[] for _ in range(max(numbers) + 1)]
        for index, number in enumerate(numbers):
            buckets[number].append(index)
        return buckets

    def add(self, bucket: int, addresses: Mapping[int, int | None], owner: object, weight: float, scale: float,
            is_overlapped: bool) -> None:
        """Adds a bucket to the all-reduce. `addresses` go by Layout.sent; `owner` is kept until it has ended."""
        tensors = self._pointers(())
        for index, address in addresses.items():
            tensors[index] = address
        self._held.append(owner)
        fields = CBucket(ctypes.sizeof(CBucket), bucket, tensors, weight, math.nan, scale, is_overlapped)
        self._resource.call(self._c.gossamer_peer_add, ctypes.byref(fields))

    def end(self, data: bytes, is_void: bool, terms: str) -> None:
        self._resource.call(self._c.gossamer_peer_end, data, len(data), is_void, encoded(terms))

    def refresh(self) -> None:
        self._resource.call(self._c.gossamer_peer_refresh)

    def give_state(self, model: Addresses, state: bytes) -> None:
        self._resource.call(self._c.gossamer_peer_give, self._pointers(model), state, len(state))

    def load(self, model: Addresses, gradients: Addresses) -> None:
        self._resource.call(self._c.gossamer_peer_load, self._pointers(model), self._pointers(gradients))

    def _pointers(self, addresses: Addresses) -> Any:
        return (ctypes.c_void_p * self._declared)(*addresses)

    def save(self) -> Array:
        """Returns the moments of server.optimizer, also after close()."""
        if not self.is_usable:
            return self._last_moments.copy()
        floats, count = ctypes.c_void_p(), ctypes.c_size_t()
        with self._resource.locked():
            self._resource.call(self._c.gossamer_peer_save, ctypes.byref(floats), ctypes.byref(count))
            return np.frombuffer(copied(floats.value, 4 * count.value), np.float32).copy()

    def restore(self, moments: Array) -> None:
        floats = np.ascontiguousarray(moments, np.float32)
        self._resource.call(self._c.gossamer_peer_restore, floats.ctypes.data, floats.size)

    def setting(self, key: str) -> str:
        text = ctypes.c_char_p()
        with self._resource.locked():
            self._resource.call(self._c.gossamer_peer_setting, encoded(key), ctypes.byref(text))
            return os.fsdecode(text.value or b"")

    @staticmethod
    def leave(*peers: "Peer") -> None:
        """Closes these peers. One that hosts a rendezvous first waits until the others have finished."""
        try:
            usable = [peer for peer in peers if peer.is_usable]
            # All leave before any waits, or two processes that each host one of two groups would deadlock.
            for peer in usable:
                peer._resource.call(peer._c.gossamer_peer_leave)
            for peer in usable:
                with contextlib.suppress(RunError, UsageError):  # the peer is out of its group already
                    peer.wait()
        finally:
            for peer in peers:
                peer.close()

    def close(self) -> None:
        self._last_moments = self.save()
        self._resource.close()
        self._held.clear()
        self._open.discard(self)

    @classmethod
    def leave_all(cls) -> None:
        if not hasattr(sys, "last_value"):  # after an unhandled exception, which sets last_value, do not wait
            cls.leave(*cls._open)


atexit.register(Peer.leave_all)
