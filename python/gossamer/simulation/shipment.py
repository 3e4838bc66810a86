"""Carries the user's functions to the workers. Their arrays lie once in memory, which workers map copy-on-write."""

import ctypes
import functools
import io
import linecache
import marshal
import mmap
import os
import pickle
import sys
import types
from typing import Any

import cloudpickle
import numpy as np

ALIGNMENT = 64
_CACHED_FUNCTION = type(functools.cache(len))


def _tensor(storage: Any, dtype: Any, shape: tuple[int, ...], strides: tuple[int, ...], offset: int) -> Any:
    import torch
    return torch.frombuffer(storage, dtype=dtype).as_strided(shape, strides, offset).detach()


def _cached(function: Any, parameters: dict[str, Any]) -> Any:
    return functools.lru_cache(**parameters)(function)


def _code(marshalled: bytes, cell: list[str] | None) -> types.CodeType:
    code = marshal.loads(marshalled)
    if cell is not None:
        linecache.cache[code.co_filename] = (0, None, cell, code.co_filename)
    return code


class _Pickler(cloudpickle.CloudPickler):
    def __init__(self, file: io.BytesIO) -> None:
        self.buffers: list[pickle.PickleBuffer] = []
        self.main_classes: list[type] = []
        self._storages: list[Any] = []  # own the memory of some buffers
        super().__init__(file, protocol=5, buffer_callback=self.buffers.append)

    def reducer_override(self, value: Any) -> Any:
        torch = sys.modules.get("torch")
        if torch is not None and type(value) is torch.Tensor and (reduced := self._reduce_tensor(torch, value)):
            return reduced
        if isinstance(value, types.CodeType):  # cloudpickle drops the file's name, which a traceback needs
            cell = None if os.path.isfile(value.co_filename) else linecache.getlines(value.co_filename)
            return _code, (marshal.dumps(value), cell)
        if isinstance(value, _CACHED_FUNCTION) and value.__module__ == "__main__":
            return _cached, (value.__wrapped__, value.cache_parameters())  # type: ignore[attr-defined]
        if isinstance(value, type) and getattr(sys.modules["__main__"], value.__name__, None) is value:
            self.main_classes.append(value)
        return super().reducer_override(value)

    def _reduce_tensor(self, torch: Any, tensor: Any) -> Any:
        """PyTorch's own pickle copies the whole storage for each view, such as each client's slice of a data set."""
        if (not tensor.is_cpu or tensor.layout is not torch.strided or tensor.requires_grad or tensor.is_quantized
                or tensor.is_nested or tensor.is_conj() or tensor.is_neg() or tensor.__dict__):
            return None
        if not tensor.numel():
            return functools.partial(torch.empty, dtype=tensor.dtype), (tuple(tensor.shape),)
        storage = tensor.untyped_storage() if hasattr(tensor, "untyped_storage") else tensor.storage()
        self._storages.append(storage)
        size = storage.nbytes() - storage.nbytes() % tensor.element_size()
        memory = pickle.PickleBuffer((ctypes.c_char * size).from_address(storage.data_ptr()))
        return _tensor, (memory, tensor.dtype, tuple(tensor.shape), tensor.stride(), tensor.storage_offset())


def _write_buffers(file: io.BufferedWriter, buffers: list[pickle.PickleBuffer]) -> list[tuple[int, int]]:
    """Returns each buffer's offset and size. Overlaps and alignments stay as they are in this process."""
    views = [buffer.raw() for buffer in buffers]
    places = [(0, 0)] * len(views)
    end = shift = 0  # the address up to which memory is written, and its offset minus its address
    for address, index in sorted((np.frombuffer(view, np.uint8).ctypes.data, index)
                                 for index, view in enumerate(views) if view.nbytes):
        view = views[index]
        if address >= end:
            file.write(bytes((address - file.tell()) % ALIGNMENT))
            end, shift = address, file.tell() - address
        file.write(view[end - address:])
        end = max(end, address + view.nbytes)
        places[index] = address + shift, view.nbytes
    return places


def pack(value: object) -> int:
    """Returns the descriptor of a file in memory. It has no name, so it ends with its last user."""
    stream = io.BytesIO()
    pickler = _Pickler(stream)
    pickler.dump(value)
    pickler.dump(tuple(pickler.main_classes))
    with open(os.memfd_create("gossamer-functions"), "wb") as file:
        places = _write_buffers(file, pickler.buffers)
        start = file.tell()
        pickle.dump(places, file)
        file.write(stream.getbuffer())
        file.write(start.to_bytes(8, "little"))
        return os.dup(file.fileno())


def unpack(descriptor: int) -> Any:
    memory = mmap.mmap(descriptor, 0, access=mmap.ACCESS_COPY)
    view = memoryview(memory)
    memory.seek(int.from_bytes(view[-8:], "little"))
    places = pickle.load(memory)
    unpickler = pickle.Unpickler(memory, buffers=[view[offset:offset + size] for offset, size in places])
    value = unpickler.load()
    for kind in unpickler.load():  # so that work.state may hold their objects
        setattr(sys.modules["__main__"], kind.__name__, kind)
    return value
