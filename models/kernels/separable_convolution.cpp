#include "models/kernels/separable_convolution.h"

#include <torch/torch.h>

#include "models/kernels/channels_last.h"
#include "models/kernels/depthwise_kernels.h"
#include "models/kernels/matrix_product.h"

namespace gossamer {
namespace {

using torch::autograd::AutogradContext;
using torch::autograd::variable_list;

struct DepthwiseNode : torch::autograd::Function<DepthwiseNode> {
  static DepthwiseShape shape_of(const at::Tensor& x, std::int64_t stride) {
    const auto size = [&](int axis) { return static_cast<std::size_t>(x.size(axis)); };
    return {size(0), size(1), size(2), size(3), static_cast<std::size_t>(stride)};
  }

  static at::Tensor forward(AutogradContext* context, const at::Tensor& x, const at::Tensor& taps,
                            std::int64_t stride) {
    const DepthwiseShape shape = shape_of(x, stride);
    at::Tensor y = empty_channels_last({x.size(0), x.size(1), static_cast<std::int64_t>(shape.rows()),
                                        static_cast<std::int64_t>(shape.columns())});
    depthwise_forward(shape, x.data_ptr<float>(), taps.data_ptr<float>(), y.data_ptr<float>());
    context->save_for_backward({x, taps});
    context->saved_data["stride"] = stride;
    return y;
  }

  static variable_list backward(AutogradContext* context, const variable_list& gradients) {
    const variable_list saved = context->get_saved_variables();
    const at::Tensor &x = saved[0], &taps = saved[1];
    const at::Tensor grad_x = empty_channels_last(x.sizes()).zero_(), grad_taps = at::zeros_like(taps);
    depthwise_backward(shape_of(x, context->saved_data["stride"].toInt()), x.data_ptr<float>(),
                       taps.data_ptr<float>(), channels_last(gradients[0]).data_ptr<float>(),
                       grad_x.data_ptr<float>(), grad_taps.data_ptr<float>());
    return {grad_x, grad_taps, at::Tensor()};
  }
};

struct PointwiseNode : torch::autograd::Function<PointwiseNode> {
  static at::Tensor product(const at::Tensor& x, const at::Tensor& matrix) {
    at::Tensor y = empty_channels_last({x.size(0), matrix.size(1), x.size(2), x.size(3)});
    multiply_into(as_pixel_rows(y), as_pixel_rows(x), matrix);
    return y;
  }

  static at::Tensor forward(AutogradContext* context, const at::Tensor& x, const at::Tensor& matrix) {
    context->save_for_backward({x, matrix});
    return product(x, matrix.t());
  }

  static variable_list backward(AutogradContext* context, const variable_list& gradients) {
    const variable_list saved = context->get_saved_variables();
    const at::Tensor &x = saved[0], &matrix = saved[1], grad_y = channels_last(gradients[0]);
    return {x.requires_grad() ? product(grad_y, matrix) : at::Tensor(),
            matrix.requires_grad() ? at::mm(as_pixel_rows(grad_y).t(), as_pixel_rows(x)) : at::Tensor()};
  }
};

}  // namespace

at::Tensor depthwise_convolution(const at::Tensor& x, const at::Tensor& weight, std::int64_t stride) {
  return DepthwiseNode::apply(channels_last(x), weight.flatten(1).t().contiguous(), stride);
}

at::Tensor pointwise_convolution(const at::Tensor& x, const at::Tensor& weight) {
  return PointwiseNode::apply(channels_last(x), weight.flatten(1));
}

}  // namespace gossamer
