#pragma once

#include <ATen/core/Tensor.h>

namespace gossamer {

// Computes out = keep * out + factor * a b, for matrices, outside of autograd; keep = 0 does not read `out`.
// Uses the kernels of product_kernels.h if they are faster than BLAS.
void multiply_into(const at::Tensor& out, const at::Tensor& a, const at::Tensor& b, float keep = 0,
                   float factor = 1);

// Computes linear() as one autograd node, for floats in host memory: x [..., in], weight [out, in], and an
// optional contiguous bias [out]. No tensor may be empty.
at::Tensor linear_layer(const at::Tensor& x, const at::Tensor& weight, const c10::optional<at::Tensor>& bias);

}  // namespace gossamer
