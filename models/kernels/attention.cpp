#include "models/kernels/attention.h"

#include <torch/types.h>

#include <cmath>

#include "models/torchscript/script_dropout.h"

namespace gossamer {
namespace {

constexpr double kHiddenScore = -HUGE_VAL;

// Widens 16-bit floats to 32 bits: libtorch has few operators for them, and PyTorch sums in 32 bits too.
at::Tensor widened_for_attention(const at::Tensor& tensor) {
  return tensor.element_size() < 4 ? tensor.to(at::kFloat) : tensor;
}

at::Tensor repeat_heads(const at::Tensor& query, const at::Tensor& tensor) {
  const std::int64_t heads = query.size(-3), groups = tensor.size(-3);
  TORCH_CHECK(groups > 0 && heads % groups == 0, "attention has ", heads,
              " heads of queries, which is not a multiple of its ", groups, " heads of keys or values");
  return heads == groups ? tensor : tensor.repeat_interleave(heads / groups, -3);
}

// The term that is added to the scores; not defined without a mask.
at::Tensor attention_bias(const at::Tensor& scores, const c10::optional<at::Tensor>& mask, bool is_causal) {
  at::Tensor bias;
  if (mask && mask->scalar_type() == at::kBool) {
    bias = at::zeros(mask->sizes(), scores.options()).masked_fill_(mask->logical_not(), kHiddenScore);
  } else if (mask) {
    TORCH_CHECK(mask->is_floating_point(), "the mask of attention is ", mask->scalar_type(),
                "; it has to hold booleans or floats");
    bias = mask->to(scores.scalar_type());
  }
  if (!is_causal) return bias;
  const at::Tensor future =
      at::full({scores.size(-2), scores.size(-1)}, kHiddenScore, scores.options()).triu_(1);
  return bias.defined() ? bias + future : future;
}

at::Tensor attention_weights(const at::Tensor& scores, const at::Tensor& bias) {
  if (!bias.defined()) return scores.softmax(-1);
  const at::Tensor has_no_key = bias.eq(kHiddenScore).all(-1, /*keepdim=*/true);
  if (bias.is_cpu() && !has_no_key.any().item<bool>()) return (scores + bias).softmax(-1);
  return (scores + bias.masked_fill(has_no_key, 0)).softmax(-1).masked_fill(has_no_key, 0);
}

}  // namespace

at::Tensor plain_attention(const at::Tensor& query, const at::Tensor& key, const at::Tensor& value,
                           const c10::optional<at::Tensor>& mask, double dropout, bool is_causal,
                           c10::optional<double> scale, bool has_grouped_queries) {
  const at::Tensor keys = widened_for_attention(has_grouped_queries ? repeat_heads(query, key) : key);
  const at::Tensor values = widened_for_attention(has_grouped_queries ? repeat_heads(query, value) : value);
  const double factor = scale.value_or(1 / std::sqrt(static_cast<double>(query.size(-1))));
  const at::Tensor scores = at::matmul(widened_for_attention(query) * factor, keys.transpose(-2, -1));
  at::Tensor weights = attention_weights(scores, attention_bias(scores, mask, is_causal));
  if (dropout != 0) weights = script_dropout(weights, dropout, true);
  at::Tensor result = at::matmul(weights, values).to(query.scalar_type());
  // PyTorch's kernel returns the heads in the order of the query's memory, and a module may rely on it with
  // transpose(1, 2).view().
  if (result.dim() == 4 && query.dim() == 4 && query.stride(1) < query.stride(2) && dropout == 0)
    return result.transpose(1, 2).contiguous().transpose(1, 2);
  return result;
}

}  // namespace gossamer
