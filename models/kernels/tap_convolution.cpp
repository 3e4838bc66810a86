#include "models/kernels/tap_convolution.h"

#include <torch/torch.h>

#include <limits>

#include "models/kernels/channels_last.h"
#include "models/kernels/product_kernels.h"

namespace gossamer {
namespace {

// Returns one axis of the convolution (0: height, 1: width); not set if the kernels do not support it.
std::optional<TapAxis> tap_axis(const at::Tensor& x, const at::Tensor& weight,
                                const std::array<at::IntArrayRef, 3>& lists, int axis) {
  constexpr std::int64_t kLargest = 1 << 15;
  std::array<std::size_t, 3> values{};
  for (std::size_t i = 0; i < lists.size(); ++i) {
    if (lists[i].empty() || lists[i].size() > 2) return std::nullopt;
    const std::int64_t value = axis == 0 ? lists[i].front() : lists[i].back();
    if (value < 0 || value > kLargest) return std::nullopt;
    values[i] = static_cast<std::size_t>(value);
  }
  const TapAxis result{static_cast<std::size_t>(x.size(2 + axis)),
                       static_cast<std::size_t>(weight.size(2 + axis)), values[0], values[1], values[2]};
  if (result.stride == 0 || result.dilation == 0 ||
      result.dilation * (result.kernel - 1) >= result.input + 2 * result.padding)
    return std::nullopt;
  return result;
}

struct TapConvolutionNode : torch::autograd::Function<TapConvolutionNode> {
  static at::Tensor forward(torch::autograd::AutogradContext* context, const at::Tensor& x,
                            const at::Tensor& weight, const c10::optional<at::Tensor>& bias,
                            const TapShape& shape) {
    const auto number = [](std::size_t value) { return static_cast<std::int64_t>(value); };
    const at::Tensor image = channels_last(x),
                     arranged = at::empty({number(arranged_weight_size(shape))}, at::kFloat);
    arrange_weight(shape, weight.data_ptr<float>(), arranged.data_ptr<float>());
    at::Tensor y = empty_channels_last(
        {x.size(0), weight.size(0), number(shape.height.output()), number(shape.width.output())});
    convolve_taps(shape, image.data_ptr<float>(), arranged.data_ptr<float>(),
                  bias ? bias->data_ptr<float>() : nullptr, y.data_ptr<float>());
    context->save_for_backward({image, weight, x.requires_grad() ? arranged : at::Tensor()});
    context->saved_data["bias"] = bias && bias->requires_grad();
    const auto of_axes = [&](std::size_t TapAxis::*member) {
      return std::vector{number(shape.height.*member), number(shape.width.*member)};
    };
    context->saved_data["stride"] = of_axes(&TapAxis::stride);
    context->saved_data["padding"] = of_axes(&TapAxis::padding);
    context->saved_data["dilation"] = of_axes(&TapAxis::dilation);
    return y;
  }

  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* context,
                                                 const torch::autograd::variable_list& gradients) {
    const torch::autograd::variable_list saved = context->get_saved_variables();
    const at::Tensor &x = saved[0], &weight = saved[1], &arranged = saved[2],
                     grad_y = channels_last(gradients[0]);
    const auto list = [&](const char* name) { return context->saved_data[name].toIntVector(); };
    const TapShape shape = tap_shape(x, weight, list("stride"), list("padding"), list("dilation")).value();
    at::Tensor grad_x, grad_weight;
    if (arranged.defined()) {
      grad_x = empty_channels_last(x.sizes());
      convolve_taps_back(shape, grad_y.data_ptr<float>(), arranged.data_ptr<float>(),
                         grad_x.data_ptr<float>());
    }
    if (weight.requires_grad()) {
      grad_weight = at::empty(weight.sizes(), at::kFloat);
      tap_weight_gradient(shape, x.data_ptr<float>(), grad_y.data_ptr<float>(),
                          grad_weight.data_ptr<float>());
    }
    return {grad_x, grad_weight,
            context->saved_data["bias"].toBool() ? as_pixel_rows(grad_y).sum(0) : at::Tensor(), at::Tensor()};
  }
};

}  // namespace

std::optional<TapShape> tap_shape(const at::Tensor& x, const at::Tensor& weight, at::IntArrayRef stride,
                                  at::IntArrayRef padding, at::IntArrayRef dilation) {
  if (x.dim() != 4 || weight.dim() != 4 || x.numel() == 0 || weight.numel() == 0 ||
      x.size(1) != weight.size(1))
    return std::nullopt;
  const auto height = tap_axis(x, weight, {stride, padding, dilation}, 0);
  const auto width = tap_axis(x, weight, {stride, padding, dilation}, 1);
  if (!height || !width) return std::nullopt;
  const auto examples = static_cast<std::size_t>(x.size(0));
  const std::size_t pixels = (height->input + 2 * height->padding) * (width->input + 2 * width->padding);
  if (pixels > std::numeric_limits<std::int32_t>::max() / examples) return std::nullopt;
  return TapShape{examples, static_cast<std::size_t>(x.size(1)), static_cast<std::size_t>(weight.size(0)),
                  *height, *width};
}

bool taps_are_faster(const TapShape& shape) {
  if (shape.out < 32) return false;
  if (is_mostly_padding(shape)) return true;
  // libtorch is as fast on large maps, and with 16 to 31 channels: too many for patches, too few for taps.
  const bool is_small = shape.height.input == 1 || shape.height.output() * shape.width.output() <= 1024;
  return products_beat_blas(1) && is_small && (shape.in < 16 || shape.in >= 32);
}

at::Tensor tap_convolution(const at::Tensor& x, const at::Tensor& weight,
                           const c10::optional<at::Tensor>& bias, const TapShape& shape) {
  return TapConvolutionNode::apply(x, weight, bias, shape);
}

}  // namespace gossamer
