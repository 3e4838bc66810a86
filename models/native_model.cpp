#include "models/native_model.h"

#include <torch/torch.h>

#include <cmath>
#include <cstring>

#include "core/error.h"
#include "core/system/input_memory.h"
#include "models/files/model_file.h"
#include "models/kernels/pooled_convolution.h"
#include "models/layers.h"

namespace gossamer {
namespace {

double default_bound(std::int64_t fan_in) { return 1.0 / std::sqrt(static_cast<double>(fan_in)); }

}  // namespace

NativeModel::NativeModel(const Options& options)
    : seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      loss_(options),
      cross_entropy_(options.text("model.loss") == "cross_entropy") {}

Rng NativeModel::next_stream() { return {seed_, Purpose::model_init, next_stream_}; }

at::Tensor NativeModel::declare(const std::string& name, at::Tensor tensor) {
  tensor.set_requires_grad(true);
  ++next_stream_;
  parameters_.emplace_back(name, tensor);
  state_.emplace_back(name, tensor);
  return tensor;
}

at::Tensor NativeModel::uniform(const std::string& name, std::vector<std::int64_t> shape, double bound) {
  Rng rng = next_stream();
  at::Tensor tensor = at::empty(shape, at::kFloat);
  float* values = tensor.data_ptr<float>();
  for (std::int64_t i = 0; i < tensor.numel(); ++i) {
    values[i] = static_cast<float>(bound * (2.0 * static_cast<double>(rng.uniform_float()) - 1.0));
  }
  return declare(name, tensor);
}

at::Tensor NativeModel::normal(const std::string& name, std::vector<std::int64_t> shape) {
  Rng rng = next_stream();
  at::Tensor tensor = at::empty(shape, at::kFloat);
  float* values = tensor.data_ptr<float>();
  for (std::int64_t i = 0; i < tensor.numel(); ++i) values[i] = static_cast<float>(rng.normal());
  return declare(name, tensor);
}

at::Tensor NativeModel::constant(const std::string& name, std::vector<std::int64_t> shape, float value) {
  return declare(name, at::full(shape, value, at::kFloat));
}

at::Tensor NativeModel::buffer(const std::string& name, std::vector<std::int64_t> shape, float value) {
  at::Tensor tensor = at::full(shape, value, at::kFloat);
  buffers_.emplace_back(name, tensor);
  state_.emplace_back(name, tensor);
  return tensor;
}

at::Tensor NativeModel::counter(const std::string& name) {
  at::Tensor tensor = at::zeros({}, at::kLong);
  state_.emplace_back(name, tensor);
  return tensor;
}

void NativeModel::require_room(const std::string& name, std::int64_t in, std::int64_t out) {
  constexpr std::uint64_t kCopies = 3;  // weights, gradients and update
  if (const auto shortage = memory_shortage(kCopies * sizeof(float) * static_cast<std::uint64_t>(in * out)))
    throw ConfigError("model.name: its layer " + name + " of " + std::to_string(in) + " x " +
                      std::to_string(out) + " weights " + *shortage +
                      "; take a smaller model, or fewer features (of images: data.pictures.size)");
}

NativeModel::Layer NativeModel::dense_layer(const std::string& name, std::int64_t in, std::int64_t out) {
  require_room(name, in, out);
  const double bound = default_bound(in);
  at::Tensor weight = uniform(name + ".weight", {out, in}, bound);
  return {weight, uniform(name + ".bias", {out}, bound)};
}

at::Tensor NativeModel::forward_traced(const at::Tensor& features, std::vector<LayerTrace>& traces) {
  struct Scope {
    NativeModel& model;
    ~Scope() { model.traces_ = nullptr; }
  };
  const Scope scope{*this};
  traces_ = &traces;
  return forward(features);
}

at::Tensor NativeModel::note(LayerTrace trace) const {
  // What depends on no earlier layer is where the graph begins.
  if (!trace.output.requires_grad()) trace.output.set_requires_grad(true);
  trace.input = trace.input.detach();
  traces_->push_back(trace);
  return trace.output;
}

at::Tensor NativeModel::apply_dense(const at::Tensor& x, const Layer& layer) const {
  if (!tracing()) return dense(x, layer.weight, layer.bias);
  return note({.kind = LayerTrace::Kind::dense,
               .weight = layer.weight,
               .bias = layer.bias,
               .input = x,
               .output = at::addmm(layer.bias.detach(), x, layer.weight.detach().t())});
}

at::Tensor NativeModel::apply_dense_relu(const at::Tensor& x, const Layer& layer) const {
  return tracing() ? apply_dense(x, layer).relu() : dense_relu(x, layer.weight, layer.bias);
}

at::Tensor NativeModel::apply_convolution(const at::Tensor& x, const Layer& layer, std::int64_t padding,
                                          std::int64_t stride) const {
  if (!tracing()) return at::conv2d(x, layer.weight, layer.bias, stride, padding);
  return note({.kind = LayerTrace::Kind::convolution,
               .weight = layer.weight,
               .bias = layer.bias,
               .padding = padding,
               .stride = stride,
               .input = x,
               .output = at::conv2d(x, layer.weight.detach(), layer.bias.detach(), stride, padding)});
}

at::Tensor NativeModel::apply_pooled_convolution(const at::Tensor& x, const Layer& layer,
                                                 std::int64_t padding) const {
  if (tracing()) return max_pool2_relu(apply_convolution(x, layer, padding));
  return pooled_convolution(x, layer.weight, layer.bias, padding);
}

at::Tensor NativeModel::apply_embedding(const at::Tensor& tokens, const at::Tensor& weight) const {
  if (!tracing()) return at::embedding(weight, tokens);
  return note({.kind = LayerTrace::Kind::embedding,
               .weight = weight,
               .bias = {},
               .input = tokens,
               .output = at::embedding(weight.detach(), tokens)});
}

void NativeModel::seal() { adopt(parameters_, buffers_); }

void NativeModel::save(const std::string& path) const { save_state_dict(path, state_); }

std::vector<std::string> NativeModel::load_tensors(const std::string& path, NewHead head) {
  return load_state_dict(path, state_, head);
}

}  // namespace gossamer
