#include "models/kernels/fused_attention.h"

#include <ATen/ExpandUtils.h>
#include <torch/torch.h>

#include <cmath>

#include "models/kernels/attention.h"
#include "models/kernels/attention_kernels.h"
#include "models/torchscript/script_dropout.h"

namespace gossamer {
namespace {

// Returns one head's matrix of x [examples, heads, positions, width]; `head` counts over the first two axes.
template <class Float>
MatrixLines<Float> matrix_of_head(const at::Tensor& x, std::int64_t head) {
  if (!x.defined()) return {nullptr, 0};
  return {x.data_ptr<float>() + head / x.size(1) * x.stride(0) + head % x.size(1) * x.stride(1),
          static_cast<std::size_t>(x.stride(2))};
}

at::Tensor with_dense_rows(const at::Tensor& x) { return x.stride(3) == 1 ? x : x.contiguous(); }

// Allocates x's gradient, in x's memory order if possible, which saves a copy in the backward pass of views.
at::Tensor empty_gradient_like(const at::Tensor& x) {
  at::Tensor room = at::empty_like(x);
  return room.stride(3) == 1 ? room : at::empty(x.sizes(), at::kFloat);
}

struct AttentionCall {
  at::Tensor query, key, value, weights;
  double scale;
  DropoutMask dropout;
  bool is_causal;

  std::int64_t heads() const { return query.size(0) * query.size(1); }
  AttentionHead head(std::int64_t i) const {
    const auto extent = [](const at::Tensor& x, int axis) { return static_cast<std::size_t>(x.size(axis)); };
    const std::size_t queries = extent(query, 2), keys = extent(key, 2);
    return {queries,
            keys,
            extent(query, 3),
            extent(value, 3),
            matrix_of_head<const float>(query, i),
            matrix_of_head<const float>(key, i),
            matrix_of_head<const float>(value, i),
            static_cast<float>(scale),
            {dropout.key, dropout.probability, static_cast<std::size_t>(i) * queries * keys},
            is_causal,
            matrix_of_head<float>(weights, i).values};
  }
};

struct AttentionNode : torch::autograd::Function<AttentionNode> {
  static at::Tensor forward(torch::autograd::AutogradContext* context, const at::Tensor& query,
                            const at::Tensor& key, const at::Tensor& value, const AttentionCall& call,
                            const c10::optional<at::Tensor>& addend) {
    const std::int64_t heads = query.size(1), queries = query.size(2), width = value.size(3);
    const std::array<std::int64_t, 4> sizes{query.size(0), heads, queries, width};
    // Allocates the result in the memory order of plain_attention().
    at::Tensor y =
        query.stride(1) < query.stride(2) && call.dropout.probability == 0
            ? at::empty_strided(sizes, {queries * heads * width, width, heads * width, 1}, at::kFloat)
            : at::empty(sizes, at::kFloat);
    for (std::int64_t i = 0; i < call.heads(); ++i)
      attend(call.head(i), matrix_of_head<const float>(addend.value_or(at::Tensor()), i),
             matrix_of_head<float>(y, i));
    context->save_for_backward({query, key, value, call.weights});
    context->saved_data["scale"] = call.scale;
    context->saved_data["key"] = static_cast<std::int64_t>(call.dropout.key);
    context->saved_data["causal"] = call.is_causal;
    context->saved_data["p"] = call.dropout.probability;
    return y;
  }

  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* context,
                                                 const torch::autograd::variable_list& gradients) {
    const torch::autograd::variable_list saved = context->get_saved_variables();
    const DropoutMask dropout{static_cast<std::uint64_t>(context->saved_data["key"].toInt()),
                              context->saved_data["p"].toDouble()};
    const AttentionCall call{saved[0],
                             saved[1],
                             saved[2],
                             saved[3],
                             context->saved_data["scale"].toDouble(),
                             dropout,
                             context->saved_data["causal"].toBool()};
    const at::Tensor grad_y = with_dense_rows(gradients[0]), grad_query = empty_gradient_like(call.query);
    const at::Tensor grad_key = empty_gradient_like(call.key), grad_value = empty_gradient_like(call.value);
    for (std::int64_t i = 0; i < call.heads(); ++i) {
      attend_back(call.head(i), matrix_of_head<const float>(grad_y, i),
                  {matrix_of_head<float>(grad_query, i), matrix_of_head<float>(grad_key, i),
                   matrix_of_head<float>(grad_value, i)});
    }
    return {grad_query, grad_key, grad_value, at::Tensor(), at::Tensor()};
  }
};

bool supports_fusion(const at::Tensor& query, const at::Tensor& key, const at::Tensor& value) {
  for (const at::Tensor* x : {&query, &key, &value}) {
    if (!x->is_cpu() || x->scalar_type() != at::kFloat || x->layout() != at::kStrided || x->is_nested() ||
        x->dim() != 4 || x->numel() == 0 || x->size(0) != query.size(0) || x->size(1) != query.size(1))
      return false;
  }
  return key.size(3) == query.size(3) && key.size(2) == value.size(2);
}

bool mask_fits_scores(const at::Tensor& mask, at::IntArrayRef scores) {
  return mask.is_cpu() && mask.layout() == at::kStrided && !mask.requires_grad() && mask.dim() > 0 &&
         (mask.scalar_type() == at::kBool || mask.scalar_type() == at::kFloat) &&
         at::is_expandable_to(mask.sizes(), scores);
}

// Returns whether the mask hides all future keys. Exported language models often pass such a tensor.
bool is_causal_mask(const at::Tensor& mask, std::int64_t keys) {
  if (mask.dim() < 2 || mask.size(-1) != keys || mask.size(-2) != keys) return false;
  return !(mask.scalar_type() == at::kBool ? mask : mask.ne(-HUGE_VAL))
              .contiguous()
              .triu(1)
              .any()
              .item<bool>();
}

at::Tensor additive_mask(const at::Tensor& mask, at::IntArrayRef scores) {
  std::vector<std::int64_t> sizes = mask.sizes().vec();
  sizes.back() = scores.back();
  const at::Tensor addend = mask.scalar_type() == at::kBool
                                ? at::full(sizes, -HUGE_VAL, at::kFloat).masked_fill_(mask, 0)
                                : mask.expand(sizes).contiguous();
  return addend.expand(scores);
}

}  // namespace

at::Tensor fused_attention(const at::Tensor& query, const at::Tensor& key, const at::Tensor& value,
                           const c10::optional<at::Tensor>& mask, double dropout, bool is_causal,
                           c10::optional<double> scale, bool has_grouped_queries) {
  const auto plain = [&] {
    return plain_attention(query, key, value, mask, dropout, is_causal, scale, has_grouped_queries);
  };
  if (!supports_fusion(query, key, value) || !(dropout >= 0 && dropout < 1)) return plain();
  const std::array<std::int64_t, 4> scores{query.size(0), query.size(1), query.size(2), key.size(2)};
  if (mask && (is_causal || !mask_fits_scores(*mask, scores))) return plain();
  const std::optional<std::uint64_t> dropout_key = dropout > 0 ? ScriptDraws::next_key() : 0;
  if (!dropout_key) return plain();

  c10::optional<at::Tensor> addend;
  const bool skips_future =
      scores[2] == scores[3] && (is_causal || (mask && is_causal_mask(*mask, scores[3])));
  if (mask || is_causal != skips_future)
    addend = additive_mask(mask ? *mask : at::ones({scores[2], scores[3]}, at::kBool).tril(), scores);
  // Without a backward pass all heads share one buffer for their weights.
  const at::Tensor weights = at::GradMode::is_enabled()
                                 ? at::empty(scores, at::kFloat)
                                 : at::empty({scores[2], scores[3]}, at::kFloat).expand(scores);
  const AttentionCall call{with_dense_rows(query),
                           with_dense_rows(key),
                           with_dense_rows(value),
                           weights,
                           scale.value_or(1 / std::sqrt(static_cast<double>(query.size(3)))),
                           {*dropout_key, dropout},
                           skips_future};
  return AttentionNode::apply(call.query, call.key, call.value, call, addend);
}

}  // namespace gossamer
