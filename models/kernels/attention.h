#pragma once

#include <ATen/core/Tensor.h>

namespace gossamer {

// PyTorch's scaled_dot_product_attention() from libtorch's operators, with gradients. The tensors are
// [..., heads, positions, width]. A boolean mask is true for the keys that count; a mask of floats is added.
// A query without any key gives zeros. Dropout is script_dropout() on the weights.
at::Tensor plain_attention(const at::Tensor& query, const at::Tensor& key, const at::Tensor& value,
                           const c10::optional<at::Tensor>& mask, double dropout, bool is_causal,
                           c10::optional<double> scale, bool has_grouped_queries);

}  // namespace gossamer
