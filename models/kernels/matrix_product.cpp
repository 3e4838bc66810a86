#include "models/kernels/matrix_product.h"

#include <torch/torch.h>

#include <algorithm>
#include <optional>

#include "models/kernels/product_kernels.h"

namespace gossamer {
namespace {

std::size_t matrix_extent(const at::Tensor& matrix, int axis) {
  return static_cast<std::size_t>(matrix.size(axis));
}

// Views a matrix as a ProductFactor; not set unless its rows or columns are contiguous floats in host memory.
std::optional<ProductFactor> as_product_factor(const at::Tensor& matrix) {
  if (!matrix.is_cpu() || matrix.scalar_type() != at::kFloat || matrix.dim() != 2 || matrix.numel() == 0)
    return std::nullopt;
  const bool transposed = matrix.stride(1) != 1;
  if (transposed && matrix.stride(0) != 1) return std::nullopt;
  const auto step = static_cast<std::size_t>(matrix.stride(transposed ? 1 : 0));
  return ProductFactor{{matrix.data_ptr<float>(), step}, transposed};
}

// Returns out = a b as a MatrixProduct; not set if it is better left to ATen, which also reports bad shapes.
std::optional<MatrixProduct> as_matrix_product(const at::Tensor& out, const at::Tensor& a,
                                               const at::Tensor& b) {
  const auto left = as_product_factor(a), right = as_product_factor(b), result = as_product_factor(out);
  if (!left || !right || !result || result->transposed || result->lines.step < matrix_extent(out, 1) ||
      a.size(1) != b.size(0) || out.size(0) != a.size(0) || out.size(1) != b.size(1) ||
      !products_beat_blas(std::min({matrix_extent(a, 0), matrix_extent(a, 1), matrix_extent(b, 1)})))
    return std::nullopt;
  return MatrixProduct{matrix_extent(a, 0),
                       matrix_extent(b, 1),
                       matrix_extent(a, 1),
                       *left,
                       *right,
                       {out.data_ptr<float>(), result->lines.step}};
}

at::Tensor flatten_to_rows(const at::Tensor& x) { return x.reshape({-1, x.size(-1)}); }

struct LinearNode : torch::autograd::Function<LinearNode> {
  static at::Tensor forward(torch::autograd::AutogradContext* context, const at::Tensor& x,
                            const at::Tensor& weight, const c10::optional<at::Tensor>& bias) {
    std::vector<std::int64_t> sizes = x.sizes().vec();
    sizes.back() = weight.size(0);
    at::Tensor y = at::empty(sizes, at::kFloat), y_rows = flatten_to_rows(y);
    const at::Tensor x_rows = flatten_to_rows(x);
    if (auto product = as_matrix_product(y_rows, x_rows, weight.t())) {
      if (bias) product->bias = bias->data_ptr<float>();
      multiply_matrices(*product);
    } else if (bias) {
      at::addmm_out(y_rows, *bias, x_rows, weight.t());
    } else {
      at::mm_out(y_rows, x_rows, weight.t());
    }
    // Saves only the tensors that gradients need, so the module may write to the others, as in linear().
    context->save_for_backward(
        {weight.requires_grad() ? x_rows : at::Tensor(), x.requires_grad() ? weight : at::Tensor()});
    context->saved_data["bias"] = bias && bias->requires_grad();
    return y;
  }

  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* context,
                                                 const torch::autograd::variable_list& gradients) {
    const torch::autograd::variable_list saved = context->get_saved_variables();
    const at::Tensor &x_rows = saved[0], &weight = saved[1], grad_y = flatten_to_rows(gradients[0]);
    const bool trains_bias = context->saved_data["bias"].toBool();
    at::Tensor grad_x, grad_weight, grad_bias;
    if (x_rows.defined()) {
      grad_weight = at::empty({grad_y.size(1), x_rows.size(1)}, at::kFloat);
      auto product = as_matrix_product(grad_weight, grad_y.t(), x_rows);
      if (product && product->left.transposed && trains_bias) {
        grad_bias = at::zeros({grad_y.size(1)}, at::kFloat);
        product->left_sums = grad_bias.data_ptr<float>();
      }
      product ? multiply_matrices(*product) : multiply_into(grad_weight, grad_y.t(), x_rows);
    }
    if (trains_bias && !grad_bias.defined()) grad_bias = grad_y.sum(0);
    if (weight.defined()) {
      std::vector<std::int64_t> sizes = gradients[0].sizes().vec();
      sizes.back() = weight.size(1);
      grad_x = at::empty(sizes, at::kFloat);
      multiply_into(flatten_to_rows(grad_x), grad_y, weight);
    }
    return {grad_x, grad_weight, grad_bias};
  }
};

}  // namespace

void multiply_into(const at::Tensor& out, const at::Tensor& a, const at::Tensor& b, float keep,
                   float factor) {
  if (auto product = as_matrix_product(out, a, b)) {
    product->keep = keep;
    product->factor = factor;
    multiply_matrices(*product);
  } else {
    const at::NoGradGuard no_grad;
    out.addmm_(a, b, keep, factor);
  }
}

at::Tensor linear_layer(const at::Tensor& x, const at::Tensor& weight,
                        const c10::optional<at::Tensor>& bias) {
  return LinearNode::apply(x, weight, bias);
}

}  // namespace gossamer
