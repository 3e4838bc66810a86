#include "models/torchscript/script_operators.h"

#include <torch/library.h>
#include <torch/torch.h>

#include <algorithm>

#include "models/kernels/attention.h"
#include "models/kernels/channels_last.h"
#include "models/kernels/depthwise_kernels.h"
#include "models/kernels/fused_attention.h"
#include "models/kernels/group_norm.h"
#include "models/kernels/lstm_layer.h"
#include "models/kernels/matrix_product.h"
#include "models/kernels/pooled_convolution.h"
#include "models/kernels/product_kernels.h"
#include "models/kernels/row_products.h"
#include "models/kernels/separable_convolution.h"
#include "models/kernels/tap_convolution.h"
#include "models/layers.h"
#include "models/torchscript/script_dropout.h"

namespace gossamer {
namespace {

using OptionalTensor = c10::optional<at::Tensor>;

// Returns whether the kernels can read a tensor: they trust their arguments, which come from a user's file.
bool is_host_floats(const at::Tensor& tensor, std::int64_t axes) {
  return tensor.defined() && tensor.is_cpu() && tensor.scalar_type() == at::kFloat &&
         tensor.layout() == at::kStrided && !tensor.is_nested() && tensor.dim() == axes && tensor.numel() > 0;
}

bool is_per_channel(const OptionalTensor& tensor, std::int64_t channels) {
  return tensor && is_host_floats(*tensor, 1) && tensor->size(0) == channels && tensor->is_contiguous();
}

bool is_multiple(std::int64_t channels, std::size_t of) {
  return static_cast<std::size_t>(channels) % of == 0;
}

// Returns the value of both axes, or -1 if they differ.
std::int64_t common_value_of_axes(at::IntArrayRef values) {
  return !values.empty() && values.size() <= 2 && values.front() == values.back() ? values.front() : -1;
}

bool is_host_convolution(const at::Tensor& x, const at::Tensor& weight, const OptionalTensor& bias) {
  return is_host_floats(x, 4) && is_host_floats(weight, 4) && weight.is_contiguous() &&
         (!bias || is_per_channel(bias, weight.size(0)));
}

bool is_plain_convolution(const at::Tensor& x, const at::Tensor& weight, const OptionalTensor& bias,
                          at::IntArrayRef dilation, std::int64_t groups) {
  return is_host_convolution(x, weight, bias) && weight.size(2) == weight.size(3) &&
         x.size(1) == weight.size(1) * groups && common_value_of_axes(dilation) == 1;
}

// Runs a specialized convolution kernel; returns an undefined tensor if none fits.
at::Tensor try_specialized_convolution(const at::Tensor& x, const at::Tensor& weight, std::int64_t stride,
                                       std::int64_t padding, std::int64_t groups) {
  const std::int64_t kernel = weight.size(2), inputs = x.size(1), outputs = weight.size(0);
  if (kernel == 1 && stride == 1 && padding == 0 && groups == 1) return pointwise_convolution(x, weight);
  if (kernel != 3 || padding != 1) return {};
  if (groups == 1 && stride == 1 && is_multiple(inputs, kPanelColumns) && is_multiple(outputs, kPanelColumns))
    return same_convolution(x, weight);
  if (groups == inputs && groups == outputs && stride > 0 && is_multiple(groups, kDepthwiseChannels))
    return depthwise_convolution(x, weight, stride);
  return {};
}

// Runs the fastest own convolution for these arguments; returns an undefined tensor if none fits.
at::Tensor try_fast_convolution(const at::Tensor& x, const at::Tensor& weight, const OptionalTensor& bias,
                                at::IntArrayRef stride, at::IntArrayRef padding, at::IntArrayRef dilation,
                                std::int64_t groups) {
  std::optional<TapShape> taps;
  if (groups == 1 && is_host_convolution(x, weight, bias))
    taps = tap_shape(x, weight, stride, padding, dilation);
  if (taps && !taps_are_faster(*taps)) taps.reset();
  if (is_plain_convolution(x, weight, bias, dilation, groups) && !(taps && is_mostly_padding(*taps))) {
    const at::Tensor y = try_specialized_convolution(x, weight, common_value_of_axes(stride),
                                                     common_value_of_axes(padding), groups);
    if (y.defined()) return bias ? y.add_(bias->view({-1, 1, 1})) : y;
  }
  return taps ? tap_convolution(x, weight, bias, *taps) : at::Tensor();
}

at::Tensor script_convolution(const at::Tensor& x, const at::Tensor& weight, const OptionalTensor& bias,
                              at::IntArrayRef stride, at::IntArrayRef padding, at::IntArrayRef dilation,
                              std::int64_t groups) {
  at::Tensor y = try_fast_convolution(x, weight, bias, stride, padding, dilation, groups);
  if (y.defined()) return y;
  const bool takes_any_layout = groups == 1 && !needs_channels_first(weight, common_value_of_axes(stride));
  // Converts a first layer's input rather than its far larger result: the next layers want channels last.
  if (takes_any_layout && is_host_convolution(x, weight, bias) && x.size(1) == 3 &&
      is_multiple(weight.size(0), kPanelColumns))
    return at::conv2d(channels_last(x), weight, bias, stride, padding, dilation, groups);
  return at::conv2d(takes_any_layout ? x : channels_first(x), weight, bias, stride, padding, dilation,
                    groups);
}

// Computes conv1d() by treating a sequence [examples, channels, steps] as an image of one row.
at::Tensor script_sequence_convolution(const at::Tensor& x, const at::Tensor& weight,
                                       const OptionalTensor& bias, at::IntArrayRef stride,
                                       at::IntArrayRef padding, at::IntArrayRef dilation,
                                       std::int64_t groups) {
  if (is_host_floats(x, 3) && is_host_floats(weight, 3) && stride.size() == 1 && padding.size() == 1 &&
      dilation.size() == 1) {
    const at::Tensor y = try_fast_convolution(x.unsqueeze(2), weight.unsqueeze(2), bias, {1, stride[0]},
                                              {0, padding[0]}, {1, dilation[0]}, groups);
    if (y.defined()) return y.squeeze(2);
  }
  return at::conv1d(channels_first(x), weight, bias, stride, padding, dilation, groups);
}

bool has_channels_last(const at::Tensor& x, std::int64_t axes) {
  return is_host_floats(x, axes) && x.stride(1) == 1 && !x.is_contiguous();
}

at::Tensor script_pooled_convolution(const at::Tensor& x, const at::Tensor& weight,
                                     const OptionalTensor& bias, at::IntArrayRef stride,
                                     at::IntArrayRef padding, at::IntArrayRef dilation, std::int64_t groups) {
  if (is_plain_convolution(x, weight, bias, dilation, groups) && bias && groups == 1 && weight.size(2) == 5 &&
      common_value_of_axes(stride) == 1 && common_value_of_axes(padding) >= 0)
    return pooled_convolution(x, weight, *bias, padding.front());
  const at::Tensor y = script_convolution(x, weight, bias, stride, padding, dilation, groups);
  if (is_host_floats(y, 4) && y.is_contiguous() && std::min(y.size(2), y.size(3)) >= 2)
    return max_pool2_relu(y);
  // Uses threshold(), since relu() keeps its result for the backward pass, and the module may write to it.
  return at::threshold(at::max_pool2d(y, 2), 0, 0);
}

template <bool kRelu>
at::Tensor script_norm(const at::Tensor& x, const OptionalTensor& scale, const OptionalTensor& shift,
                       const OptionalTensor& mean, const OptionalTensor& variance, bool training,
                       double momentum, double epsilon, bool cudnn) {
  if (has_channels_last(x, 3))
    return script_norm<kRelu>(x.unsqueeze(2), scale, shift, mean, variance, training, momentum, epsilon,
                              cudnn)
        .squeeze(2);
  const auto fits = [&](const OptionalTensor& tensor) { return is_per_channel(tensor, x.size(1)); };
  if (is_host_floats(x, 4) && fits(scale) && fits(shift) && fits(mean) && fits(variance))
    return normalise(x, {*scale, *shift, *mean, *variance, momentum, epsilon}, training, {{}, kRelu});
  const at::Tensor y = with_safe_norm_gradient(
      at::batch_norm(x, scale, shift, mean, variance, training, momentum, epsilon, cudnn));
  return kRelu ? y.relu_() : y;
}

template <bool kRelu>
at::Tensor script_group_norm(const at::Tensor& x, std::int64_t groups, const OptionalTensor& scale,
                             const OptionalTensor& shift, double epsilon, bool cudnn) {
  if ((has_channels_last(x, 3) || has_channels_last(x, 4)) && is_multiple(x.size(1), kPanelColumns) &&
      groups > 0 && x.size(1) % groups == 0 && is_per_channel(scale, x.size(1)) &&
      is_per_channel(shift, x.size(1))) {
    const GroupNorm norm{*scale, *shift, groups, epsilon, kRelu};
    return x.dim() == 4 ? normalise_groups(x, norm) : normalise_groups(x.unsqueeze(2), norm).squeeze(2);
  }
  const at::Tensor y = at::group_norm(channels_first(x), groups, scale, shift, epsilon, cudnn);
  return kRelu ? y.relu_() : y;
}

at::Tensor script_linear(const at::Tensor& x, const at::Tensor& weight, const OptionalTensor& bias) {
  if (x.dim() > 0 && is_host_floats(x, x.dim()) && is_host_floats(weight, 2) &&
      x.size(-1) == weight.size(1) && (!bias || is_per_channel(bias, weight.size(0))) &&
      static_cast<std::size_t>(weight.size(0)) >= kPanelColumns &&
      products_beat_blas(
          static_cast<std::size_t>(std::min({x.numel() / x.size(-1), weight.size(0), weight.size(1)}))))
    return linear_layer(x, weight, bias);
  return at::linear(x, weight, bias);
}

at::Tensor script_dropout_in_place(const at::Tensor& x, double p, bool train) {
  return train && p != 0 ? x.mul_(script_dropout(at::ones(x.sizes(), x.options()), p, train)) : x;
}

at::Tensor script_feature_dropout_in_place(const at::Tensor& x, double p, bool train) {
  return train && p != 0 ? x.mul_(script_feature_dropout(at::ones(x.sizes(), x.options()), p, train)) : x;
}

std::tuple<at::Tensor, at::Tensor, at::Tensor> script_lstm(const at::Tensor& input, at::TensorList start,
                                                           at::TensorList weights, bool has_biases,
                                                           std::int64_t layers, double dropout, bool training,
                                                           bool bidirectional, bool batch_first) {
  const bool transposed = batch_first && input.dim() == 3;
  const LstmStack stack{transposed ? input.transpose(0, 1) : input,
                        start.vec(),
                        weights.vec(),
                        has_biases,
                        layers,
                        dropout,
                        training,
                        bidirectional};
  if (!stack.is_supported())
    return at::lstm(input, start, weights, has_biases, layers, dropout, training, bidirectional, batch_first);
  auto results = stack.run(run_lstm_direction);
  if (transposed) std::get<0>(results) = std::get<0>(results).transpose(0, 1);
  return results;
}

class ContiguousGradient final : public torch::autograd::FunctionPreHook {
 public:
  explicit ContiguousGradient(std::size_t output) : output_(output) {}

  torch::autograd::variable_list operator()(const torch::autograd::variable_list& gradients) override {
    torch::autograd::variable_list result = gradients;
    if (result[output_].defined()) result[output_] = channels_first(result[output_]);
    return result;
  }

 private:
  std::size_t output_;
};

// Makes x's gradient contiguous by a hook; an autograd function would forbid writes to x or to its views.
at::Tensor script_contiguous_gradient(const at::Tensor& x) {
  if (at::GradMode::is_enabled() && x.requires_grad() && x.grad_fn() != nullptr)
    x.grad_fn()->add_pre_hook(std::make_unique<ContiguousGradient>(static_cast<std::size_t>(x.output_nr())));
  return x;
}

}  // namespace

void register_script_operators() {
  static const torch::Library registered = [] {
    torch::Library library(torch::Library::FRAGMENT, "gossamer", c10::nullopt, __FILE__, __LINE__);
    library.def(kScriptConvolution, script_convolution);
    library.def(kScriptPooledConvolution, script_pooled_convolution);
    library.def(kScriptNorm, script_norm<false>);
    library.def(kScriptNormRelu, script_norm<true>);
    library.def(kScriptSequenceConvolution, script_sequence_convolution);
    library.def(kScriptGroupNorm, script_group_norm<false>);
    library.def(kScriptGroupNormRelu, script_group_norm<true>);
    library.def(kScriptLinear, script_linear);
    library.def(kScriptFusedAttention, fused_attention);
    library.def(kScriptLstm, script_lstm);
    library.def(kScriptDropout, script_dropout);
    library.def(kScriptDropoutInPlace, script_dropout_in_place);
    library.def(kScriptFeatureDropout, script_feature_dropout);
    library.def(kScriptFeatureDropoutInPlace, script_feature_dropout_in_place);
    library.def(kScriptAttention, plain_attention);
    library.def(kScriptContiguous, channels_first);
    library.def(kScriptContiguousGradient, script_contiguous_gradient);
    library.def(kScriptSafeNormGradient, with_safe_norm_gradient);
    return library;
  }();
}

}  // namespace gossamer
