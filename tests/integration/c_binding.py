"""Version 1.0 of gossamer.h for tests, through ctypes. GOSSAMER_LIBRARY names libgossamer.so."""

import ctypes
import os
from ctypes import POINTER, byref, c_char_p, c_double, c_int32, c_int64, c_size_t, c_uint32, c_uint64, c_void_p

import numpy as np

LIBRARY = os.environ["GOSSAMER_LIBRARY"]
OK, CALL, CONFIG, RUN, FILE, TENSOR, VALUE = range(7)
IDLE, DECLARE, TRAIN, EVALUATE, FINISHED, LISTENING, RECORDED = range(7)
PARAMETER, FROZEN, BUFFER = range(3)
# NumPy has no bfloat16, so uint16 stands for it.
TYPES = {"float32": 0, "uint16": 1, "float16": 2, "float64": 3, "int64": 7, "bool": 12}


def structure(**fields):
    return type("Structure", (ctypes.Structure,), {"_fields_": list(fields.items())})


Tensor = structure(name=c_char_p, type=c_int32, role=c_int32, rank=c_size_t, shape=POINTER(c_int64), data=c_void_p)
Request = structure(id=c_uint64, task=c_int32, client=c_int64, round=c_int64, tensors=POINTER(Tensor),
                    tensor_count=c_size_t, text=c_char_p, learning_rate=c_double, steps=c_int64, seed=c_uint64)
Metric = structure(name=c_char_p, value=c_double, weight=c_double)
Result = structure(size=c_size_t, tensors=POINTER(Tensor), tensor_count=c_size_t, examples=c_int64, samples=c_int64,
                   loss=c_double, accuracy=c_double, metrics=POINTER(Metric), metric_count=c_size_t)
LogFunction = ctypes.CFUNCTYPE(None, c_void_p, c_int32, c_char_p)

library = ctypes.CDLL(LIBRARY)
library.gossamer_last_error.restype = c_char_p
for function, types in {"join": [c_void_p, c_size_t, c_uint32, c_void_p],
                        "serve": [c_void_p, c_size_t, c_uint32, c_void_p],
                        "next": [c_void_p, c_int32, c_void_p],
                        "load": [c_void_p, c_uint64, c_void_p, c_size_t],
                        "answer": [c_void_p, c_uint64, c_void_p],
                        "fail": [c_void_p, c_uint64, c_char_p],
                        "called_off": [c_void_p, c_uint64, c_void_p],
                        "setting": [c_void_p, c_char_p, c_void_p],
                        "close": [c_void_p],
                        "set_log": [c_void_p, c_void_p]}.items():
    getattr(library, f"gossamer_{function}").argtypes = types


class Refusal(Exception):
    def __init__(self, status):
        super().__init__(library.gossamer_last_error().decode())
        self.status = status


def call(name, *arguments):
    if (status := getattr(library, f"gossamer_{name}")(*arguments)) != OK:
        raise Refusal(status)


def tensors_of(model):
    """The name of an array gives its role."""
    def role(name):
        return FROZEN if name.startswith("frozen") else BUFFER if name.startswith("buffer") else PARAMETER
    return (Tensor * len(model))(*(
        Tensor(name.encode(), TYPES[array.dtype.name], role(name), array.ndim, (c_int64 * array.ndim)(*array.shape),
               array.ctypes.data) for name, array in model.items()))


class Handle:
    def __init__(self, how, settings, evaluates=False):
        texts = [text.encode() for text in settings.split()]
        self.pointer, self.request = c_void_p(), None
        call(how, (c_char_p * len(texts))(*texts), len(texts), evaluates, byref(self.pointer))

    def next(self, timeout_ms=240_000):
        request = POINTER(Request)()
        call("next", self.pointer, timeout_ms, byref(request))
        self.request = request.contents
        return self.request

    def load(self, model):
        call("load", self.pointer, self.request.id, tensors_of(model), len(model))

    def loaded(self, like):
        model = {name: np.zeros_like(array) for name, array in like.items()}
        self.load(model)
        return model

    def answer(self, model, metrics=(), **fields):
        named = (Metric * len(metrics))(*(Metric(name.encode(), metrics[name]) for name in metrics))
        result = Result(**{"size": ctypes.sizeof(Result), "tensors": tensors_of(model), "tensor_count": len(model),
                           "metrics": named, "metric_count": len(named), **fields})
        call("answer", self.pointer, self.request.id, byref(result))

    def fail(self, reason):
        call("fail", self.pointer, self.request.id, reason.encode())

    def called_off(self):
        called_off = c_int32()
        call("called_off", self.pointer, self.request.id, byref(called_off))
        return bool(called_off.value)

    def setting(self, key):
        value = c_char_p()
        call("setting", self.pointer, key.encode(), byref(value))
        return value.value.decode()

    def close(self):
        library.gossamer_close(self.pointer)
        self.pointer = c_void_p()
