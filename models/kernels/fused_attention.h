#pragma once

#include <ATen/core/Tensor.h>

namespace gossamer {

// Computes plain_attention(), with the same dropout, as one autograd node that works head by head. Falls back
// to plain_attention() if the kernels do not support the arguments.
at::Tensor fused_attention(const at::Tensor& query, const at::Tensor& key, const at::Tensor& value,
                           const c10::optional<at::Tensor>& mask, double dropout, bool is_causal,
                           c10::optional<double> scale, bool has_grouped_queries);

}  // namespace gossamer
