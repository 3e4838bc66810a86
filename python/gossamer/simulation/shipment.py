"""Carries the user's functions to the workers. Their arrays are in memory once, which workers map copy-on-write."""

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

from .. import devices
from ..errors import UsageError
from ..private_names import require
from . import variables

ALIGNMENT = 64
_CACHED_FUNCTION = type(functools.cache(len))


def memory_file(name: str) -> int:
    """Returns the descriptor of a file without a path. conda-forge's Python has no os.memfd_create()."""
    close_on_exec = 1
    if (descriptor := ctypes.CDLL(None, use_errno=True).memfd_create(name.encode(), close_on_exec)) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), name)
    return descriptor


def _tensor(memory: Any, dtype: Any, view: tuple[Any, ...], requires_grad: bool, attributes: dict[str, Any]) -> Any:
    """Rebuilds a tensor over `memory`, a buffer or a device's whole storage. `view` is shape, strides and offset."""
    import torch
    if isinstance(memory, torch.Tensor):
        whole = torch.empty(0, dtype=dtype, device=memory.device).set_(devices.storage_of(memory), view[2], *view[:2])
    else:
        whole = torch.frombuffer(memory, dtype=dtype)
    tensor = whole.as_strided(*view).detach().requires_grad_(requires_grad)
    vars(tensor).update(attributes)
    return tensor


def _parametrized(kind: Any, names: list[str]) -> Any:
    """Returns an empty module of the subclass that PyTorch makes for parametrizations, and refuses to pickle."""
    from torch.nn.utils import parametrize
    module = kind.__new__(kind)
    parametrize._inject_new_class(module)
    for name in names:
        parametrize._inject_property(module, name)
    return module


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
        self.of_script: dict[str, Any] = {}  # the script's classes and functions
        self.copied_functions: list[Any] = []
        self._storages: list[Any] = []  # keeps the memory of some buffers alive
        self._on_devices: dict[object, Any] = {}  # one tensor per device storage
        self._keras_owners: dict[int, object] = {}  # the owner of each Keras variable, by its id
        super().__init__(file, protocol=5, buffer_callback=self.buffers.append)

    def reducer_override(self, value: Any) -> Any:
        if torch := sys.modules.get("torch"):
            if type(value) is torch.Tensor and (reduced := self._reduce_tensor(torch, value)):
                return reduced
            if isinstance(value, torch.nn.Module) and type(value).__name__.startswith("Parametrized"):
                if torch.nn.utils.parametrize.is_parametrized(value):
                    require(torch, torch.nn.utils.parametrize, "_inject_new_class _inject_property")
                    kind: Any = type(value).__bases__[0]
                    return _parametrized, (kind, list(value.parametrizations)), kind.__getstate__(value)
        if saving := sys.modules.get("keras.src.saving.keras_saveable"):
            if isinstance(value, (saving.KerasSaveable, sys.modules["keras"].Variable)):
                return self._reduce_keras(sys.modules["keras"], value)
        if (reduced := devices.reduce_jax_array(value)) is not NotImplemented:
            return reduced
        if isinstance(value, (type, types.FunctionType, _CACHED_FUNCTION)):
            if vars(sys.modules["__main__"]).get(name := getattr(value, "__name__", "")) is value:
                self.of_script[name] = value
        if isinstance(value, types.CodeType):  # cloudpickle drops the file's name, which a traceback needs
            cell = None if os.path.isfile(value.co_filename) else linecache.getlines(value.co_filename)
            return _code, (marshal.dumps(value), cell)
        if isinstance(value, _CACHED_FUNCTION) and value.__module__ == "__main__":
            return _cached, (value.__wrapped__, value.cache_parameters())  # type: ignore[attr-defined]
        reduced = super().reducer_override(value)
        if isinstance(value, types.FunctionType) and reduced is not NotImplemented:
            self.copied_functions.append(value)
        return reduced

    def _reduce_keras(self, keras: Any, value: Any) -> Any:
        """Pickles a Keras object. Refuses shared variables, since Keras pickles each object as a separate file."""
        optimizer = getattr(value, "optimizer", None)
        own = [value] if isinstance(value, keras.Variable) else getattr(value, "variables", [])
        for variable in [*own, *getattr(optimizer, "variables", ())]:
            if (owner := self._keras_owners.setdefault(id(variable), value)) is not value:
                raise ValueError(f"a {type(owner).__name__} and a {type(value).__name__} share the variable "
                                 f"{variable.path}, and Keras would copy it; reach the one through the other")
        from ..adapters import keras_models
        return keras_models.reduced(value) if isinstance(value, keras.Layer) else NotImplemented

    def _reduce_tensor(self, torch: Any, tensor: Any) -> Any:
        """Pickles a tensor as a view. PyTorch's own pickle copies the whole storage for each view, such as a slice."""
        if (not (tensor.is_cpu or tensor.device.type in devices.of_torch()) or tensor.layout is not torch.strided
                or tensor.is_quantized or tensor.is_nested or tensor.is_conj() or tensor.is_neg()):
            return None
        if not tensor.numel():
            return tensor.detach().clone().requires_grad_(tensor.requires_grad).__reduce_ex__(5)
        storage = devices.storage_of(tensor)
        self._storages.append(storage)
        if tensor.is_cpu:
            size = storage.nbytes() - storage.nbytes() % tensor.element_size()
            memory: Any = pickle.PickleBuffer((ctypes.c_char * size).from_address(storage.data_ptr()))
        else:
            key = tensor.device, storage.data_ptr(), storage.nbytes()
            if (memory := self._on_devices.get(key)) is tensor:
                return None
            if memory is None:
                memory = self._on_devices[key] = tensor.detach()
        return _tensor, (memory, tensor.dtype, (tuple(tensor.shape), tensor.stride(), tensor.storage_offset()),
                         tensor.requires_grad, vars(tensor))


def _unpicklable_variable(functions: list[Any]) -> str:
    """Names the variable that cannot be pickled. The pickler has failed in one of the last of these functions."""
    for function in reversed(functions):
        for name, value in variables.function_variables(function).items():
            try:
                if not isinstance(value, (types.FunctionType, type)):
                    _Pickler(io.BytesIO()).dump(value)
            except Exception:
                return f"{function.__name__}() uses the variable {name!r}, which"
    return "a client's function uses an object that"


def _write_buffers(file: io.BufferedWriter, buffers: list[pickle.PickleBuffer]) -> list[tuple[int, int]]:
    """Writes the buffers, and returns each one's offset and size. Overlaps and alignments are preserved."""
    views = [buffer.raw() for buffer in buffers]
    places = [(0, 0)] * len(views)
    end = shift = 0  # the end address of the memory written so far, and file offset minus address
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
    """Pickles a value into an in-memory file, which is freed with its last user, and returns its descriptor."""
    stream = io.BytesIO()
    pickler = _Pickler(stream)
    try:
        pickler.dump(value)
    except (pickle.PicklingError, TypeError, AttributeError, RuntimeError, ValueError) as error:
        raise UsageError(f"{_unpicklable_variable(pickler.copied_functions)} cannot go to a worker: {error}; create it "
                         "inside the function, or use workers=0") from error
    pickler.dump(dict(pickler.of_script))
    with open(memory_file("gossamer-functions"), "wb") as file:
        places = _write_buffers(file, pickler.buffers)
        start = file.tell()
        pickle.dump((places, variables.settings_of_user_modules()), file)
        file.write(stream.getbuffer())
        file.write(start.to_bytes(8, "little"))
        return os.dup(file.fileno())


def unpack(descriptor: int) -> Any:
    memory = mmap.mmap(descriptor, 0, access=mmap.ACCESS_COPY)
    view = memoryview(memory)
    memory.seek(int.from_bytes(view[-8:], "little"))
    places, settings = pickle.load(memory)
    sys.meta_path.insert(0, variables.Importer(settings))
    unpickler = pickle.Unpickler(memory, buffers=[view[offset:offset + size] for offset, size in places])
    value = unpickler.load()
    # Puts the script's classes and functions into __main__, where pickles of work.state and multiprocessing look.
    vars(sys.modules["__main__"]).update(unpickler.load())
    return value
