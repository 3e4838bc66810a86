#include "models/networks/network_builder.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace gossamer {

NetworkBuilder::NetworkBuilder(std::vector<std::int64_t> input, bool reads_tokens, std::uint64_t first_stream)
    : network_{std::move(input), reads_tokens, {}}, next_stream_(first_stream) {}

NetworkBuilder& NetworkBuilder::block(const std::string& name) {
  network_.blocks.push_back({name, {}, {}});
  block_input_ = latest_;
  layer_ = name;
  return *this;
}

NetworkBuilder& NetworkBuilder::append(Operation operation) {
  if (operation.inputs.empty()) operation.inputs = {latest_};
  latest_ = operation.name;
  if (!operation.tensors.empty()) layer_ = operation.name;
  network_.blocks.back().operations.push_back(std::move(operation));
  return *this;
}

NetworkBuilder& NetworkBuilder::append_without_weights(Operation::Kind kind, const char* suffix,
                                                       std::vector<std::int64_t> shape) {
  return append({.kind = kind, .name = layer_ + suffix, .shape = std::move(shape)});
}

std::string NetworkBuilder::declare(NetworkTensor tensor) {
  if (tensor.role == NetworkTensor::Role::parameter) tensor.stream = next_stream_++;
  return network_.blocks.back().tensors.emplace_back(std::move(tensor)).name;
}

std::string NetworkBuilder::declare_uniform(const std::string& name, std::vector<std::int64_t> shape,
                                            std::int64_t fan_in) {
  return declare({.name = name,
                  .shape = std::move(shape),
                  .start = NetworkTensor::Start::uniform,
                  .value = 1.0 / std::sqrt(static_cast<double>(fan_in))});
}

NetworkBuilder& NetworkBuilder::dense(const std::string& name, std::int64_t out) {
  Operation dense{.kind = Operation::Kind::dense, .name = name, .shape = shape()};
  const std::int64_t in = std::exchange(dense.shape.back(), out);
  dense.tensors.push_back(declare_uniform(name + ".weight", {out, in}, in));
  dense.tensors.push_back(declare_uniform(name + ".bias", {out}, in));
  return append(std::move(dense));
}

NetworkBuilder& NetworkBuilder::convolution(const std::string& name, std::int64_t out, Window window,
                                            bool has_bias) {
  const std::vector<std::int64_t> in = shape();
  const auto after = [&](std::int64_t extent) {
    return (extent + 2 * window.padding - window.kernel) / window.stride + 1;
  };
  Operation convolution{.kind = Operation::Kind::convolution,
                        .name = name,
                        .shape = {out, after(in.at(1)), after(in.at(2))},
                        .kernel = window.kernel,
                        .stride = window.stride,
                        .padding = window.padding};
  const std::int64_t fan_in = in[0] * window.kernel * window.kernel;
  convolution.tensors.push_back(
      declare_uniform(name + ".weight", {out, in[0], window.kernel, window.kernel}, fan_in));
  if (has_bias) convolution.tensors.push_back(declare_uniform(name + ".bias", {out}, fan_in));
  return append(std::move(convolution));
}

NetworkBuilder& NetworkBuilder::batch_norm(const std::string& name) {
  using Role = NetworkTensor::Role;
  Operation norm{.kind = Operation::Kind::batch_norm, .name = name, .shape = shape()};
  const auto add = [&](const char* suffix, Role role, double value) {
    norm.tensors.push_back(
        declare({.name = name + suffix, .shape = {norm.shape.front()}, .role = role, .value = value}));
  };
  add(".weight", Role::parameter, 1);
  add(".bias", Role::parameter, 0);
  add(".running_mean", Role::buffer, 0);
  add(".running_var", Role::buffer, 1);
  // Python's module expects the counter in a state_dict, but with a fixed momentum it is never read. It stays
  // 0, since counting would make files depend on which replica trained which client.
  declare({.name = name + ".num_batches_tracked", .shape = {}, .role = Role::counter});
  return append(std::move(norm));
}

NetworkBuilder& NetworkBuilder::embedding(const std::string& name, std::int64_t tokens, std::int64_t width) {
  Operation embedding{.kind = Operation::Kind::embedding, .name = name, .shape = {shape().at(0), width}};
  embedding.tensors.push_back(
      declare({.name = name + ".weight", .shape = {tokens, width}, .start = NetworkTensor::Start::normal}));
  return append(std::move(embedding));
}

NetworkBuilder& NetworkBuilder::lstm(const std::string& module, std::int64_t layer, std::int64_t width) {
  const std::string suffix = "_l" + std::to_string(layer);
  const std::int64_t in = shape().at(1), gates = 4 * width;
  Operation lstm{.kind = Operation::Kind::lstm, .name = module + suffix, .shape = {shape().front(), width}};
  lstm.tensors.push_back(declare_uniform(module + ".weight_ih" + suffix, {gates, in}, width));
  lstm.tensors.push_back(declare_uniform(module + ".weight_hh" + suffix, {gates, width}, width));
  lstm.tensors.push_back(declare_uniform(module + ".bias_ih" + suffix, {gates}, width));
  lstm.tensors.push_back(declare_uniform(module + ".bias_hh" + suffix, {gates}, width));
  return append(std::move(lstm));
}

NetworkBuilder& NetworkBuilder::reshape(const std::vector<std::int64_t>& shape) {
  return shape == this->shape() ? *this : append_without_weights(Operation::Kind::reshape, ".reshape", shape);
}

NetworkBuilder& NetworkBuilder::flatten() { return reshape({element_count(shape())}); }

NetworkBuilder& NetworkBuilder::crop(std::int64_t size) {
  return append({.kind = Operation::Kind::crop,
                 .name = layer_ + ".crop",
                 .shape = {shape().front(), size, size},
                 .kernel = size});
}

NetworkBuilder& NetworkBuilder::relu() {
  return append_without_weights(Operation::Kind::relu, ".relu", shape());
}

NetworkBuilder& NetworkBuilder::tanh() {
  return append_without_weights(Operation::Kind::tanh, ".tanh", shape());
}

NetworkBuilder& NetworkBuilder::max_pool(std::int64_t kernel, std::int64_t stride) {
  const auto after = [&](std::size_t axis) { return (shape().at(axis) - kernel) / stride + 1; };
  return append({.kind = Operation::Kind::max_pool,
                 .name = layer_ + ".pool",
                 .shape = {shape().front(), after(1), after(2)},
                 .kernel = kernel,
                 .stride = stride});
}

NetworkBuilder& NetworkBuilder::mean() {
  return append_without_weights(Operation::Kind::mean, ".mean", {shape().front()});
}

NetworkBuilder& NetworkBuilder::dropout(double rate) {
  return append(
      {.kind = Operation::Kind::dropout, .name = layer_ + ".dropout", .shape = shape(), .rate = rate});
}

NetworkBuilder& NetworkBuilder::shortcut() {
  main_path_ = network_.blocks.back().operations.size();
  latest_ = block_input_;
  return *this;
}

NetworkBuilder& NetworkBuilder::add_shortcut() {
  Block& block = network_.blocks.back();
  std::rotate(block.operations.begin(), block.operations.begin() + static_cast<std::ptrdiff_t>(main_path_),
              block.operations.end());
  layer_ = block.name;
  return append({.kind = Operation::Kind::add,
                 .name = layer_ + ".add",
                 .inputs = {block.operations.back().name, latest_},
                 .shape = shape()});
}

Network NetworkBuilder::finish() { return std::move(network_); }

}  // namespace gossamer
