#include "models/export/onnx_layers.h"

#include <algorithm>
#include <stdexcept>

namespace gossamer {
namespace {

// Reorders LSTM gates from PyTorch's (input, forget, cell, output) to ONNX's (input, output, forget, cell).
template <class T>
std::vector<T> in_onnx_gate_order(std::vector<T> values) {
  const std::ptrdiff_t gate = std::ssize(values) / 4;
  std::rotate(values.begin() + gate, values.begin() + 3 * gate, values.end());
  return values;
}

class LayerWriter {
 public:
  LayerWriter(OnnxGraph& graph, const TrainedNetwork& trained, const IntegerNetwork& integers,
              bool packs_zeros)
      : graph_(graph), trained_(trained), integers_(integers), packs_zeros_(packs_zeros) {}

  std::string write(const std::string& input) {
    std::string last = values_[kNetworkInput] = add_rounding(kNetworkInput, input);
    for (const Operation* operation : trained_.operations()) {
      const std::string& x = values_.at(operation->inputs.front());
      last = values_[operation->name] =
          is_no_op(*operation) ? x : add_rounding(operation->name, add_operation(*operation, x));
    }
    return last;
  }

 private:
  // Returns whether the graph can omit the operation; quantizing to a grid from 0 already acts as a ReLU.
  bool is_no_op(const Operation& operation) const {
    if (operation.kind == Operation::Kind::dropout && integers_.grids.empty()) return true;
    const auto in = integers_.grids.find(operation.inputs.front()),
               out = integers_.grids.find(operation.name);
    if (in == integers_.grids.end() || out == integers_.grids.end() ||
        in->second.scale != out->second.scale || in->second.zero_point != out->second.zero_point)
      return false;
    return operation.kind == Operation::Kind::dropout ||
           (operation.kind == Operation::Kind::relu && in->second.zero_point == 0);
  }

  std::string add_rounding(const std::string& name, const std::string& value) {
    const auto grid = integers_.grids.find(name);
    if (grid == integers_.grids.end()) return value;
    const std::string scale = graph_.scalar(name + ".scale", grid->second.scale);
    const std::string zero =
        graph_.scalar(name + ".zero_point", static_cast<std::uint8_t>(grid->second.zero_point));
    return graph_.node("DequantizeLinear",
                       {graph_.node("QuantizeLinear", {value, scale, zero}), scale, zero});
  }

  // Adds a constant, sparse if that is smaller. ONNX's sparse tensors spend 8 bytes per position; this stores
  // one-byte gaps (Han, Mao, Dally: "Deep compression", ICLR 2016), which a runtime expands once, on loading.
  template <class T>
  std::string add_constant(const std::string& name, const std::vector<T>& values, const OnnxShape& shape) {
    constexpr std::size_t kLongestGap = 255, kBytesOfOperators = 500;
    std::vector<std::uint8_t> gaps;
    std::vector<T> kept;
    for (std::size_t i = 0, last = 0; packs_zeros_ && i < values.size(); ++i) {
      if (values[i] == 0 && i > 0 && i - last < kLongestGap) continue;
      gaps.push_back(static_cast<std::uint8_t>(i - std::exchange(last, i)));
      kept.push_back(values[i]);
    }
    if (!packs_zeros_ ||
        kept.size() * (1 + sizeof(T)) + kBytesOfOperators > values.size() * sizeof(T) * 9 / 10)
      return graph_.constant(name, onnx_tensor(values, shape));
    const std::string steps = graph_.cast(graph_.list(name + ".gaps", gaps), OnnxType::int64);
    const std::string positions = graph_.node("CumSum", {steps, graph_.scalar("axis", std::int64_t{0})});
    const std::string zeros =
        graph_.node("ConstantOfShape", {graph_.list("size", OnnxShape{std::ssize(values)})},
                    {{"value", onnx_tensor(std::vector<T>(1), {1})}});
    const std::string flat = graph_.node("ScatterElements", {zeros, positions, graph_.list(name, kept)});
    return graph_.node("Reshape", {flat, graph_.list("shape", shape)});
  }

  std::string tensor(const std::string& name, bool has_gates = false) {
    OnnxShape shape = trained_.network.tensor(name).shape;
    const std::int64_t rows = shape.front();
    if (has_gates) shape.insert(shape.begin(), 1);
    const auto ordered = [&](const auto& values) { return has_gates ? in_onnx_gate_order(values) : values; };
    const std::map<std::string, OnnxAttribute> by_row{{"axis", std::int64_t{0}}};
    if (const auto bias = integers_.biases.find(name); bias != integers_.biases.end())
      return graph_.node(
          "DequantizeLinear",
          {graph_.list(name, bias->second.levels), graph_.list(name + ".scale", bias->second.scales)},
          by_row);
    const auto weight = integers_.weights.find(name);
    if (weight == integers_.weights.end())
      return add_constant(name, ordered(trained_.values.at(name)), shape);
    const std::string levels = add_constant(name, ordered(weight->second.levels), shape);
    if (integers_.grids.empty()) {
      // Uses Cast and Mul: runtimes would repeat a DequantizeLinear before a float operator in each call.
      const OnnxTensor scales = onnx_tensor(ordered(weight->second.scales), {rows, 1});
      return graph_.node("Mul",
                         {graph_.cast(levels, OnnxType::float32), graph_.constant(name + ".scale", scales)});
    }
    return graph_.node(
        "DequantizeLinear",
        {levels, graph_.list(name + ".scale", weight->second.scales),
         graph_.list(name + ".zero_point", std::vector<std::int8_t>(static_cast<std::size_t>(rows)))},
        by_row);
  }

  std::vector<std::string> node_inputs(const std::string& x, const Operation& operation) {
    std::vector<std::string> inputs{x};
    for (const std::string& name : operation.tensors) inputs.push_back(tensor(name));
    return inputs;
  }

  std::string add_dense(const Operation& operation, const std::string& x) {
    const bool has_steps = operation.shape.size() > 1;
    const std::string rows = has_steps ? graph_.reshape_to_batch(x, {input_shape(operation).back()}) : x;
    const std::string y = graph_.node("Gemm", node_inputs(rows, operation), {{"transB", std::int64_t{1}}});
    return has_steps ? graph_.reshape_to_batch(y, operation.shape) : y;
  }

  std::string add_crop(const Operation& operation, const std::string& x) {
    const std::int64_t size = operation.kernel;
    const std::int64_t top = (input_shape(operation)[1] - size) / 2,
                       left = (input_shape(operation)[2] - size) / 2;
    return graph_.node("Slice", {x, graph_.list("starts", OnnxShape{top, left}),
                                 graph_.list("ends", OnnxShape{top + size, left + size}),
                                 graph_.list("axes", OnnxShape{2, 3})});
  }

  std::string add_lstm(const Operation& operation, const std::string& x) {
    const std::int64_t width = operation.shape.back();
    const std::map<std::string, OnnxAttribute> swapped{{"perm", OnnxShape{1, 0, 2}}};
    std::vector<float> biases = in_onnx_gate_order(trained_.values.at(operation.tensors[2]));
    for (const float bias : in_onnx_gate_order(trained_.values.at(operation.tensors[3])))
      biases.push_back(bias);
    const std::string steps =
        graph_.node("LSTM",
                    {graph_.node("Transpose", {x}, swapped), tensor(operation.tensors[0], true),
                     tensor(operation.tensors[1], true),
                     graph_.constant(operation.name + ".bias", onnx_tensor(biases, {1, 8 * width}))},
                    {{"hidden_size", width}});
    return graph_.node("Transpose", {graph_.node("Squeeze", {steps, graph_.list("axes", OnnxShape{1})})},
                       swapped);
  }

  std::string add_operation(const Operation& operation, const std::string& x) {
    const std::map<std::string, OnnxAttribute> window{{"kernel_shape", OnnxShape(2, operation.kernel)},
                                                      {"strides", OnnxShape(2, operation.stride)},
                                                      {"pads", OnnxShape(4, operation.padding)}};
    switch (operation.kind) {
      case Operation::Kind::reshape:
        return graph_.reshape_to_batch(x, operation.shape);
      case Operation::Kind::crop:
        return add_crop(operation, x);
      case Operation::Kind::convolution:
        return graph_.node("Conv", node_inputs(x, operation), window);
      case Operation::Kind::dense:
        return add_dense(operation, x);
      case Operation::Kind::relu:
        return graph_.node("Relu", {x});
      case Operation::Kind::tanh:
        return graph_.node("Tanh", {x});
      case Operation::Kind::max_pool:
        return graph_.node("MaxPool", {x}, window);
      case Operation::Kind::add:
        return graph_.node("Add", {x, values_.at(operation.inputs.back())});
      case Operation::Kind::mean:
        return graph_.reshape_to_batch(add_rounding(operation.name, graph_.node("GlobalAveragePool", {x})),
                                       operation.shape);
      case Operation::Kind::dropout:
        return x;
      case Operation::Kind::embedding:
        return graph_.node("Gather", {tensor(operation.tensors.front()), x});
      case Operation::Kind::lstm:
        return add_lstm(operation, x);
      case Operation::Kind::batch_norm:
        break;
    }
    throw std::logic_error(operation.name + ": an operation without an export");
  }

  const OnnxShape& input_shape(const Operation& operation) const {
    return trained_.network.shape_of(operation.inputs.front());
  }

  OnnxGraph& graph_;
  const TrainedNetwork& trained_;
  const IntegerNetwork& integers_;
  bool packs_zeros_;
  std::map<std::string, std::string> values_;  // maps the network's output names to the graph's
};

}  // namespace

std::string add_layers(OnnxGraph& graph, const std::string& input, const TrainedNetwork& trained,
                       const IntegerNetwork& integers, bool packs_zeros) {
  return LayerWriter(graph, trained, integers, packs_zeros).write(input);
}

}  // namespace gossamer
