#include "client/trainers/gradients/stack_pass.h"

#include <torch/torch.h>

#include <algorithm>

#include "client/trainers/gradients/stack_kernels.h"
#include "models/kernels/pooled_kernels.h"
#include "models/layers.h"

namespace gossamer {

std::span<float> floats(const at::Tensor& tensor) {
  return {tensor.data_ptr<float>(), static_cast<std::size_t>(tensor.numel())};
}

at::Tensor StackPass::Convolution::forward(const at::Tensor& input) {
  x = input.contiguous();
  if (!fits()) throw std::logic_error("a batch that does not fit its convolution");
  return PooledConvolution::forward(bias, &winners);
}

at::Tensor StackPass::Convolution::delta(const at::Tensor& gradient) const {
  const auto convolved = [&](int axis) { return x.size(axis) + 2 * padding - weight.size(axis) + 1; };
  return max_pool2_relu_backward(gradient, winners, convolved(2), convolved(3));
}

bool StackPass::fits(const Model& model) {
  const std::vector<StackLayer> layers = model.stack();
  const auto is_known = [](const StackLayer& layer) {
    return layer.weight.dim() == 2 || (layer.pool && std::cmp_equal(layer.weight.size(2), kPooledKernel));
  };
  return !layers.empty() && layers.back().weight.dim() == 2 && std::ranges::all_of(layers, is_known);
}

StackPass::StackPass(Model& model) : model_(model) {
  for (const StackLayer& layer : model.stack()) {
    const at::Tensor weight = layer.weight.detach(), bias = layer.bias.detach();
    if (weight.dim() == 4) {
      convolutions_.push_back({{{}, weight, layer.padding}, bias});
    } else {
      dense_.push_back({weight, weight.t(), bias, layer.relu});
    }
  }
}

// The weights and the bias of a layer are about to be read.
void StackPass::announce(GradientFlow* flow, std::size_t layer) const {
  if (flow == nullptr) return;
  const auto& tensors = model_.layout()->tensors();
  flow->before_use(tensors[2 * layer].offset, tensors[2 * layer].size + tensors[2 * layer + 1].size);
}

float StackPass::forward(const at::Tensor& features, const at::Tensor& labels, float share,
                         GradientFlow* flow) {
  const std::int64_t batch = features.size(0);
  at::Tensor x = features;
  if (!convolutions_.empty()) {
    const at::IntArrayRef extents = features.sizes();  // an image without a channel axis has one channel
    const std::int64_t channels = convolutions_.front().weight.size(1);
    x = features.view({batch, channels, extents[extents.size() - 2], extents.back()});
    for (std::size_t i = 0; i < convolutions_.size(); ++i) {
      announce(flow, i);
      x = convolutions_[i].forward(x);
    }
    image_shape_ = x.sizes().vec();
  }
  if (batch != batch_) make_room(batch);
  dense_.front().input = x.view({batch, -1});
  for (std::size_t i = 0; i < dense_.size(); ++i) {
    Dense& layer = dense_[i];
    announce(flow, convolutions_.size() + i);
    at::mm_out(layer.output, layer.input, layer.weight_t);
    add_bias(floats(layer.output), floats(layer.bias), layer.relu);
  }
  Dense& last = dense_.back();
  const std::span<const std::int64_t> all{labels.data_ptr<std::int64_t>(),
                                          static_cast<std::size_t>(labels.numel())};
  const auto width = static_cast<std::size_t>(last.weight.size(0));
  // The summed loss of examples that have one weight; it does not apply to others' probabilities.
  const auto loss_of = [&](std::size_t first, std::size_t count, float weight) {
    const auto rows = [&](const at::Tensor& tensor) {
      return floats(tensor).subspan(first * width, count * width);
    };
    const std::span<const std::int64_t> classes = all.subspan(first, count);
    const float scale = weight * share / static_cast<float>(batch);
    double loss = softmax_cross_entropy(rows(last.output), classes, scale, rows(last.delta));
    if (probabilities_.defined())
      add_cross_entropy(rows(probabilities_), classes, weight_ / weight, scale, rows(last.delta));
    if (const double smoothing = model_.label_smoothing(); smoothing != 0)
      loss += smooth_labels(rows(last.output), classes, smoothing, scale, rows(last.delta));
    return loss * static_cast<double>(weight);
  };
  double sum = 0;
  if (const std::span<const float> weights = model_.class_weights(); weights.empty()) {
    sum = loss_of(0, all.size(), 1);
  } else {
    for (std::size_t i = 0; i < all.size(); ++i) {
      const auto label = static_cast<std::size_t>(all[i]);
      sum += loss_of(i, 1, label < weights.size() ? weights[label] : 1);  // the loss refuses other labels
    }
  }
  return static_cast<float>(sum / static_cast<double>(batch));
}

void StackPass::through_dense(std::size_t layer) {
  Dense& below = dense_[layer - 1];
  at::mm_out(below.delta, dense_[layer].delta, dense_[layer].weight);
  if (below.relu) mask_by_relu(floats(below.delta), floats(below.output));
}

void StackPass::make_room(std::int64_t batch) {
  for (std::size_t i = 0; i < dense_.size(); ++i) {
    Dense& layer = dense_[i];
    if (batch > capacity_) {
      layer.output_room = at::empty({batch, layer.weight.size(0)});
      layer.delta_room = at::empty({batch, layer.weight.size(0)});
    }
    layer.output = layer.output_room.narrow(0, 0, batch);
    layer.delta = layer.delta_room.narrow(0, 0, batch);
    layer.delta_t = layer.delta.t();
    if (i > 0) layer.input = dense_[i - 1].output;
  }
  batch_ = batch;
  capacity_ = std::max(capacity_, batch);
}

}  // namespace gossamer
