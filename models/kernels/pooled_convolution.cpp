#include "models/kernels/pooled_convolution.h"

#include <torch/torch.h>

#include <algorithm>

#include "models/kernels/pooled_kernels.h"
#include "models/layers.h"

namespace gossamer {
namespace {

PooledShape pooled_shape(const PooledConvolution& layer) {
  const auto size = [](std::int64_t extent) { return static_cast<std::size_t>(extent); };
  return {size(layer.x.size(0)), size(layer.x.size(1)), size(layer.weight.size(0)),
          size(layer.x.size(2)), size(layer.x.size(3)), size(layer.padding)};
}

struct PooledConvolutionNode : torch::autograd::Function<PooledConvolutionNode> {
  static at::Tensor forward(torch::autograd::AutogradContext* context, const at::Tensor& x,
                            const at::Tensor& weight, const at::Tensor& bias, std::int64_t padding) {
    at::Tensor winners;
    at::Tensor y = PooledConvolution{x, weight, padding}.forward(bias, &winners);
    context->save_for_backward({x, weight, winners});
    context->saved_data["padding"] = padding;
    context->saved_data["input_gradient"] = x.requires_grad();
    return y;
  }

  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* context,
                                                 const torch::autograd::variable_list& gradients) {
    const auto saved = context->get_saved_variables();
    const PooledConvolution layer{saved[0], saved[1], context->saved_data["padding"].toInt()};
    const auto [grad_weight, grad_bias] = layer.weight_and_bias_gradients(gradients[0], saved[2]);
    at::Tensor grad_x;
    if (context->saved_data["input_gradient"].toBool()) grad_x = layer.input_gradient(gradients[0], saved[2]);
    return {grad_x, grad_weight, grad_bias, at::Tensor()};
  }
};

}  // namespace

bool PooledConvolution::fits() const {
  constexpr auto kSide = static_cast<std::int64_t>(kPooledKernel);
  return x.is_cpu() && x.scalar_type() == at::kFloat && x.dim() == 4 && x.is_contiguous() &&
         weight.is_contiguous() && weight.size(1) == x.size(1) && weight.size(2) == kSide &&
         weight.size(3) == kSide && std::min(x.size(2), x.size(3)) + 2 * padding > kSide;
}

at::Tensor PooledConvolution::forward(const at::Tensor& bias, at::Tensor* winners) const {
  const PooledShape shape = pooled_shape(*this);
  at::Tensor y = at::empty({x.size(0), weight.size(0), static_cast<std::int64_t>(shape.rows()),
                            static_cast<std::int64_t>(shape.columns())},
                           at::kFloat);
  if (winners != nullptr) *winners = at::empty(y.sizes(), at::kInt);
  pooled_forward(shape, x.data_ptr<float>(), weight.data_ptr<float>(), bias.data_ptr<float>(),
                 {y.data_ptr<float>(), winners != nullptr ? winners->data_ptr<std::int32_t>() : nullptr});
  return y;
}

std::pair<at::Tensor, at::Tensor> PooledConvolution::weight_and_bias_gradients(
    const at::Tensor& gradient, const at::Tensor& winners) const {
  const at::Tensor grad_y = gradient.contiguous();
  const at::Tensor grad_weight = at::empty(weight.sizes(), at::kFloat);
  const at::Tensor grad_bias = at::empty({weight.size(0)}, at::kFloat);
  pooled_weight_gradient(pooled_shape(*this), x.data_ptr<float>(),
                         {grad_y.data_ptr<float>(), winners.data_ptr<std::int32_t>()},
                         grad_weight.data_ptr<float>(), grad_bias.data_ptr<float>());
  return {grad_weight, grad_bias};
}

at::Tensor PooledConvolution::input_gradient(const at::Tensor& gradient, const at::Tensor& winners) const {
  const at::Tensor grad_y = gradient.contiguous();
  at::Tensor grad_x = at::empty(x.sizes(), at::kFloat);
  pooled_input_gradient(pooled_shape(*this), weight.data_ptr<float>(),
                        {grad_y.data_ptr<float>(), winners.data_ptr<std::int32_t>()},
                        grad_x.data_ptr<float>());
  return grad_x;
}

at::Tensor pooled_convolution(const at::Tensor& x, const at::Tensor& weight, const at::Tensor& bias,
                              std::int64_t padding) {
  const PooledConvolution layer{x.contiguous(), weight, padding};
  if (!layer.fits()) return max_pool2_relu(at::conv2d(x, weight, bias, 1, padding));
  if (!at::GradMode::is_enabled()) return layer.forward(bias, nullptr);
  return PooledConvolutionNode::apply(layer.x, weight, bias, padding);
}

}  // namespace gossamer
