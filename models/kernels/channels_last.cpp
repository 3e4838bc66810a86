#include "models/kernels/channels_last.h"

#include <torch/torch.h>

#include "models/kernels/product_kernels.h"

namespace gossamer {
namespace {

// An autograd node that converts images between channels first and channels last.
struct ChannelOrderNode : torch::autograd::Function<ChannelOrderNode> {
  static at::Tensor forward(torch::autograd::AutogradContext* /*context*/, const at::Tensor& x) {
    const bool to_last = x.is_contiguous();
    at::Tensor y = to_last ? empty_channels_last(x.sizes()) : at::empty(x.sizes(), at::kFloat);
    const auto all = static_cast<std::size_t>(x.numel()), size = all / static_cast<std::size_t>(x.size(0));
    const auto channels = static_cast<std::size_t>(x.size(1));
    const std::size_t rows = to_last ? channels : size / channels, columns = size / rows;
    for (std::size_t at = 0; at < all; at += size)
      transpose_matrix({x.data_ptr<float>() + at, columns}, rows, columns, {y.data_ptr<float>() + at, rows});
    return y;
  }

  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* /*context*/,
                                                 const torch::autograd::variable_list& gradients) {
    return gradients;
  }
};

bool is_host_image_in_layout(const at::Tensor& x, bool channels_are_last) {
  if (!x.is_cpu() || x.scalar_type() != at::kFloat || x.layout() != at::kStrided || x.is_nested() ||
      (x.dim() != 3 && x.dim() != 4) || x.numel() == 0)
    return false;
  const bool are_last =
      x.dim() == 4 ? x.is_contiguous(at::MemoryFormat::ChannelsLast) : x.transpose(1, 2).is_contiguous();
  return are_last == channels_are_last && x.is_contiguous() != channels_are_last;
}

}  // namespace

at::Tensor channels_last(const at::Tensor& x) {
  return x.dim() == 4 && is_host_image_in_layout(x, false) ? ChannelOrderNode::apply(x)
                                                           : x.contiguous(at::MemoryFormat::ChannelsLast);
}

at::Tensor channels_first(const at::Tensor& x) {
  // One channel is contiguous in both layouts, but libtorch chooses its kernels by the strides.
  if (x.dim() == 4 && x.size(1) == 1 && x.suggest_memory_format() == at::MemoryFormat::ChannelsLast)
    return x.contiguous().flatten().view(x.sizes());
  return is_host_image_in_layout(x, true) ? ChannelOrderNode::apply(x) : x.contiguous();
}

at::Tensor with_safe_norm_gradient(const at::Tensor& y) {
  if (!y.requires_grad() || y.dim() < 4 || y.size(0) != 1) return y;
  y.register_hook([](const at::Tensor& gradient) {
    const bool seems_in_order =
        gradient.defined() && gradient.suggest_memory_format() == at::MemoryFormat::Contiguous;
    return seems_in_order ? gradient.contiguous() : gradient;
  });
  return y;
}

bool needs_channels_first(const at::Tensor& weight, std::int64_t stride) {
  return weight.dim() == 4 && weight.size(1) < 16 && weight.size(2) * weight.size(3) == 1 && stride != 1;
}

at::Tensor empty_channels_last(at::IntArrayRef sizes) {
  return at::empty(sizes, at::kFloat, at::MemoryFormat::ChannelsLast);
}

at::Tensor as_pixel_rows(const at::Tensor& x) {
  return x.as_strided({x.numel() / x.size(1), x.size(1)}, {x.size(1), 1});
}

}  // namespace gossamer
