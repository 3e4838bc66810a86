"""Runs ONNX files: in ONNX Runtime if it is installed, and otherwise in NumPy by the operators' definitions."""

import numpy as np
import onnx
from numpy.lib.stride_tricks import sliding_window_view
from onnx import helper, numpy_helper

try:
    import onnxruntime
except ImportError:
    onnxruntime = None

TYPES = {onnx.TensorProto.FLOAT: np.float32, onnx.TensorProto.DOUBLE: np.float64, onnx.TensorProto.INT64: np.int64}


def windows(x, kernel_shape, strides, pads):
    padded = np.pad(x, [(0, 0), (0, 0), pads[0::2], pads[1::2]])
    return sliding_window_view(padded, kernel_shape, axis=(2, 3))[:, :, ::strides[0], ::strides[1]]


def convolution(x, weight, bias, **window):
    sums = np.tensordot(windows(x, **window), weight, axes=((1, 4, 5), (1, 2, 3))) + bias
    return sums.transpose(0, 3, 1, 2)


def sigmoid(x):
    return (1 + np.tanh(x / 2)) / 2


def softmax(x, axis):
    powers = np.exp(x - x.max(axis, keepdims=True))
    return powers / powers.sum(axis, keepdims=True)


def lstm(x, weight, recurrent, bias, hidden_size):
    hidden = cell = np.zeros((x.shape[1], hidden_size), np.float32)
    steps = []
    for step in x:
        sums = step @ weight[0].T + hidden @ recurrent[0].T + bias.reshape(2, -1).sum(0)
        entry, output, forget, new = np.split(sums, 4, axis=1)
        cell = sigmoid(forget) * cell + sigmoid(entry) * np.tanh(new)
        hidden = sigmoid(output) * np.tanh(cell)
        steps.append(hidden)
    return np.stack(steps)[:, None]


def dequantize(levels, scale, zero=np.int8(0), axis=1):
    shape = [-1 if k == axis else 1 for k in range(levels.ndim)]
    return (levels.astype(np.float32) - zero.reshape(shape)) * scale.reshape(shape)


def scatter(zeros, positions, values):
    assert len(set(positions)) == len(positions)
    zeros[positions] = values
    return zeros


def sliced(x, starts, ends, axes):
    for start, end, axis in zip(starts, ends, axes):
        x = x.take(range(start, end), axis)
    return x


def encode(texts, keys_strings, values_int64s, default_int64):
    numbers = dict(zip(keys_strings, values_int64s))
    return np.array([numbers.get(text.encode(), default_int64) for text in texts])


OPERATORS = {
    "Add": np.add, "Sub": np.subtract, "Mul": np.multiply, "Div": np.divide, "Equal": np.equal, "Greater": np.greater,
    "IsNaN": np.isnan, "Where": np.where, "Tanh": np.tanh, "Sigmoid": sigmoid, "Softmax": softmax, "Conv": convolution,
    "Reshape": np.reshape, "LSTM": lstm, "Slice": sliced, "ScatterElements": scatter, "LabelEncoder": encode,
    "DequantizeLinear": dequantize,
    "QuantizeLinear": lambda x, scale, zero: np.clip(np.rint(x / scale) + zero, 0, 255).astype(zero.dtype),
    "ArgMax": lambda x, axis: np.expand_dims(x.argmax(axis), axis),
    "Cast": lambda x, to: x.astype(TYPES[to]),
    "Concat": lambda *parts, axis: np.concatenate(parts, axis),
    "ConstantOfShape": lambda shape, value: np.full(shape, numpy_helper.to_array(value)),
    "CumSum": lambda x, axis: x.cumsum(int(axis)),
    "Gather": lambda table, indices: table[indices],
    "Gemm": lambda x, weight, bias=0, transB=0: x @ (weight.T if transB else weight) + bias,
    "GlobalAveragePool": lambda x: x.mean((2, 3), keepdims=True),
    "MaxPool": lambda x, **window: windows(x, **window).max((4, 5)),
    "ReduceSum": lambda x, axes: x.sum(tuple(axes), keepdims=True),
    "Relu": lambda x: np.fmax(x, np.float32(0)),
    "Squeeze": lambda x, axes: x.squeeze(tuple(axes)),
    "Transpose": lambda x, perm: x.transpose(perm),
}


def run_in_numpy(model, inputs):
    values = {tensor.name: numpy_helper.to_array(tensor) for tensor in model.graph.initializer} | inputs
    with np.errstate(invalid="ignore"):
        for node in model.graph.node:
            attributes = {one.name: helper.get_attribute_value(one) for one in node.attribute}
            values[node.output[0]] = OPERATORS[node.op_type](*(values[name] for name in node.input), **attributes)
    return {output.name: values[output.name] for output in model.graph.output}


def session(path, optimized=""):
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads, options.log_severity_level = 1, 3
    options.optimized_model_filepath = str(optimized)
    return onnxruntime.InferenceSession(str(path), options, providers=["CPUExecutionProvider"])


class Exported:
    """A file that ONNX's checker accepts."""

    def __init__(self, path):
        self.path, self.model = path, onnx.load(str(path))
        onnx.checker.check_model(self.model, full_check=True)
        self.metadata = {entry.key: entry.value for entry in self.model.metadata_props}
        self.constants = {tensor.name: numpy_helper.to_array(tensor) for tensor in self.model.graph.initializer}

    def run(self, **inputs):
        assert sorted(inputs) == sorted(port.name for port in self.model.graph.input)
        if onnxruntime is None:
            return run_in_numpy(self.model, inputs)
        return dict(zip((port.name for port in self.model.graph.output), session(self.path).run(None, inputs)))
