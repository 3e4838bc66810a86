#include "models/batching/batching_rules.h"

#include <torch/torch.h>

#include <algorithm>
#include <string>

#include "models/batching/batched_layers.h"

namespace gossamer {
namespace {

// Replaces the tensor arguments from `first` on by zeros of the shape and type that the module sees.
void replace_by_zeros(const BatchedCall& call, std::size_t first) {
  for (std::size_t i = first; i < call.stack.size(); ++i) {
    if (!call.stack[i].isTensor()) continue;
    const at::Tensor tensor = call.stack[i].toTensor();
    call.stack[i] = at::zeros({}, tensor.scalar_type()).expand(call.values.shape_of(tensor));
  }
  call.require_constant_arguments(first);
}

void shape_query_rule(const BatchedCall& call) {
  replace_by_zeros(call, 0);
  call.operation(call.stack);
}

void conversion_rule(const BatchedCall& call) {
  replace_by_zeros(call, 1);
  if (!call.values.has_non_constant_tensor(call.stack[0])) return call.operation(call.stack);
  call.stack[0] = call.values.batched(call.stack[0].toTensor());
  call.run();
}

// Gives the non-constant operands the largest rank among all, and returns that rank. Constants need no
// change: their broadcast never reaches the examples' axis.
std::int64_t align_operands(const BatchedCall& call) {
  std::int64_t rank = 0;
  for (const c10::IValue& operand : call.stack) {
    call.require(operand.isTensor() || !call.values.has_non_constant_tensor(operand));
    if (operand.isTensor()) rank = std::max(rank, call.values.rank_of(operand.toTensor()));
  }
  for (c10::IValue& operand : call.stack) {
    if (call.values.has_non_constant_tensor(operand))
      operand = call.values.batched_with_rank(operand.toTensor(), rank);
  }
  return rank;
}

void elementwise_rule(const BatchedCall& call) {
  const c10::IValue first = call.stack[0];
  // Type promotion treats a scalar tensor differently from its batched form, so the types must be equal.
  for (const c10::IValue& scalar : call.stack) {
    if (!scalar.isTensor() || !call.values.has_non_constant_tensor(scalar) ||
        call.values.rank_of(scalar.toTensor()) > 0)
      continue;
    for (const c10::IValue& other : call.stack)
      call.require(!other.isTensor() || other.toTensor().scalar_type() == scalar.toTensor().scalar_type());
  }
  const std::int64_t rank = align_operands(call);
  if (call.schema.is_mutable())
    call.require(call.values.has_non_constant_tensor(first) && first.isSameIdentity(call.stack[0]));
  call.run();
  call.require(call.stack.size() == 1 && call.stack[0].isTensor() &&
               call.stack[0].toTensor().dim() == rank + 1);
}

// Requires matrix arguments, for an operator that works on the last two axes and broadcasts along the others.
void require_matrices(const BatchedCall& call, std::size_t first, std::size_t end) {
  for (std::size_t i = first; i < std::min(end, call.stack.size()); ++i)
    call.require(!call.stack[i].isTensor() || call.values.rank_of(call.stack[i].toTensor()) >= 2);
}

void matmul_rule(const BatchedCall& call) {
  call.require(call.stack.size() == 2);
  require_matrices(call, 0, 2);
  align_operands(call);
  call.set_result(at::matmul(call.stack[0].toTensor(), call.stack[1].toTensor()));
}

void addmm_rule(const BatchedCall& call) {
  call.require(call.stack.size() == 5);
  require_matrices(call, 1, 3);
  align_operands(call);
  const at::Scalar beta = call.argument("beta").toScalar();
  const at::Tensor product =
      at::matmul(call.stack[1].toTensor(), call.stack[2].toTensor()) * call.argument("alpha").toScalar();
  // With beta = 0 the first operand is ignored, even if it is NaN.
  call.set_result(beta.toDouble() == 0 ? product : product.add(call.stack[0].toTensor(), beta));
}

void attention_rule(const BatchedCall& call) {
  require_matrices(call, 0, 3);
  for (std::size_t i = 0; i < 3; ++i) call.stack[i] = call.values.batched(call.stack[i].toTensor());
  align_operands(call);
  call.run();
}

// Shifts each axis argument by one, past the examples' axis; the call must name axes. The operands are the
// first argument, or its elements. `new_axes` counts the result's extra axes that arguments may name too.
void shift_axes(const BatchedCall& call, std::int64_t new_axes) {
  std::vector<at::Tensor> operands =
      call.stack[0].isTensor() ? std::vector{call.stack[0].toTensor()} : call.stack[0].toTensorVector();
  const std::int64_t rank = call.values.rank_of(operands.at(0)) + new_axes;
  for (at::Tensor& operand : operands) operand = call.values.batched(operand);
  call.stack[0] = call.stack[0].isTensor() ? c10::IValue(operands[0]) : c10::IValue(operands);
  const auto shifted = [&](std::int64_t axis) {
    call.require(axis >= -rank && axis < rank);
    return (axis + rank) % rank + 1;
  };
  bool found = false;
  for (const std::string_view name :
       {"dim", "dims", "dim0", "dim1", "start_dim", "end_dim", "dimension", "source", "destination"}) {
    c10::IValue* const argument = call.find(name);
    if (argument == nullptr) continue;
    found = true;
    if (argument->isInt()) {
      *argument = shifted(argument->toInt());
      continue;
    }
    call.require(argument->isIntList() && !argument->toListRef().empty());  // an empty list means all axes
    std::vector<std::int64_t> axes = argument->toIntVector();
    std::ranges::transform(axes, axes.begin(), shifted);
    *argument = axes;
  }
  call.require(found);
}

template <std::int64_t kNewAxes>
void axis_rule(const BatchedCall& call) {
  call.require_constant_arguments(1);
  shift_axes(call, kNewAxes);
  call.run();
}

void gather_rule(const BatchedCall& call) {
  call.argument("index") = call.values.batched(call.tensor("index"));
  shift_axes(call, 0);
  call.run();
}

std::vector<std::int64_t> prepend_extent(std::int64_t first, std::vector<std::int64_t> others) {
  others.insert(others.begin(), first);
  return others;
}

void permute_rule(const BatchedCall& call) {
  shift_axes(call, 0);
  call.argument("dims") = prepend_extent(0, call.argument("dims").toIntVector());
  call.run();
}

void matrix_transpose_rule(const BatchedCall& call) {
  const at::Tensor matrix = call.values.batched(call.stack[0].toTensor());
  call.require(matrix.dim() == 3);
  call.set_result(matrix.transpose(1, 2));
}

// The rule of operators whose second argument is the new shape, or a tensor that has it.
template <bool kExpands>
void reshape_rule(const BatchedCall& call) {
  replace_by_zeros(call, 1);
  if (!call.values.has_non_constant_tensor(call.stack[0])) return call.operation(call.stack);
  call.require(call.stack[1].isTensor() || call.stack[1].isIntList());
  const std::vector<std::int64_t> sizes =
      prepend_extent(call.values.examples(), call.stack[1].isTensor() ? call.stack[1].toTensor().sizes().vec()
                                                                      : call.stack[1].toIntVector());
  const at::Tensor x = call.stack[0].toTensor();
  call.set_result(kExpands ? call.values.batched_with_rank(x, std::ssize(sizes) - 1).expand(sizes)
                           : call.values.batched(x).reshape(sizes));
}

void repeat_rule(const BatchedCall& call) {
  const std::vector<std::int64_t> times = call.stack[1].toIntVector();
  call.set_result(call.values.batched_with_rank(call.stack[0].toTensor(), std::ssize(times))
                      .repeat(prepend_extent(1, times)));
}

// The rule of operators that, given at least kRank axes, treat each index of the first one independently.
template <std::int64_t kRank>
void independent_first_axis_rule(const BatchedCall& call) {
  call.require(call.values.rank_of(call.stack[0].toTensor()) >= kRank);
  call.run_with_merged_batch_axis();
}

// The rule of batch norm, which treats each example independently only with frozen statistics.
void frozen_norm_rule(const BatchedCall& call) {
  call.require(!call.argument("training").toBool());
  independent_first_axis_rule<2>(call);
}

void padding_rule(const BatchedCall& call) {
  call.require(std::ssize(call.stack[1].toListRef()) < 2 * call.values.rank_of(call.stack[0].toTensor()));
  call.run_with_merged_batch_axis();
}

struct RuleForOperators {
  BatchingRule rule;
  std::string_view names;  // operator names without "aten::", each between blanks
};
constexpr RuleForOperators kBatchingRules[] = {
    {shape_query_rule, " size dim numel len prim::shape new_zeros new_ones new_full "},
    {conversion_rule, " to type_as "},
    {elementwise_rule,
     " abs add addcmul alias alpha_dropout bitwise_and bitwise_not bitwise_or celu clamp clamp_max clamp_min"
     " clip clone"
     " contiguous copy cos detach div dropout elu eq erf exp expm1 fill floor full_like ge gelu gt hardshrink"
     " hardsigmoid hardswish hardtanh isfinite isnan le leaky_relu lerp log log1p log_sigmoid logical_and"
     " logical_not logical_or lt masked_fill maximum minimum mish mul nan_to_num ne neg ones_like pow "
     "rand_like"
     " randn_like reciprocal relu relu6 round rsqrt rsub selu sigmoid sign silu sin softplus softshrink sqrt"
     " square sub tanh threshold true_divide where zeros_like __and__ __or__ gossamer::contiguous_gradient"
     " gossamer::safe_norm_gradient gossamer::dropout "},
    {matmul_rule, " matmul mm bmm "},
    {addmm_rule, " addmm baddbmm "},
    {attention_rule, " scaled_dot_product_attention gossamer::attention "},
    {axis_rule<0>,
     " all amax amin any argmax argmin cat chunk concat cumsum flatten flip frobenius_norm glu index_select"
     " linalg_vector_norm log_softmax logsumexp max mean min movedim narrow norm roll select slice softmax "
     "sort"
     " split split_with_sizes squeeze std sum topk transpose unbind unflatten unfold var "},
    {axis_rule<1>, " unsqueeze stack "},
    {gather_rule, " gather "},
    {permute_rule, " permute "},
    {matrix_transpose_rule, " t "},
    {reshape_rule<false>, " view view_as reshape reshape_as "},
    {reshape_rule<true>, " expand expand_as "},
    {repeat_rule, " repeat "},
    {independent_first_axis_rule<2>,
     " adaptive_avg_pool1d adaptive_max_pool1d avg_pool1d max_pool1d max_pool1d_with_indices feature_dropout"
     " gossamer::feature_dropout "},
    {independent_first_axis_rule<3>,
     " adaptive_avg_pool2d adaptive_max_pool2d avg_pool2d max_pool2d max_pool2d_with_indices __interpolate"
     " upsample_linear1d upsample_nearest1d "},
    {independent_first_axis_rule<4>,
     " adaptive_avg_pool3d avg_pool3d max_pool3d pixel_shuffle pixel_unshuffle upsample_bicubic2d"
     " upsample_bilinear2d upsample_nearest2d upsample_nearest3d upsample_trilinear3d "},
    {padding_rule,
     " pad constant_pad_nd reflection_pad1d reflection_pad2d replication_pad1d replication_pad2d "},
    {linear_rule, " linear "},
    {convolution_rule,
     " conv1d conv2d conv3d conv_transpose1d conv_transpose2d conv_transpose3d convolution _convolution"
     " _convolution_mode "},
    {embedding_rule, " embedding "},
    {trailing_norm_rule, " layer_norm rms_norm "},
    {channel_norm_rule, " group_norm instance_norm "},
    {frozen_norm_rule, " batch_norm "},
    {prelu_rule, " prelu "},
    {lstm_rule, " lstm "}};

bool is_among(std::string_view name, std::string_view names) {
  if (name.starts_with("aten::")) name.remove_prefix(std::string_view("aten::").size());
  return names.contains(' ' + std::string(name) + ' ');
}

}  // namespace

c10::IValue* BatchedCall::find(std::string_view name) const {
  for (std::size_t i = 0; i < schema.arguments().size(); ++i) {
    if (std::string_view(schema.arguments()[i].name()) == name) return &stack.at(i);
  }
  return nullptr;
}

c10::IValue& BatchedCall::argument(std::string_view name) const {
  c10::IValue* const value = find(name);
  require(value != nullptr);
  return *value;
}

at::Tensor BatchedCall::tensor(std::string_view name) const {
  const c10::IValue* const value = find(name);
  return value == nullptr || value->isNone() ? at::Tensor() : value->toTensor();
}

void BatchedCall::require(bool condition) const {
  if (!condition) throw NotBatchable("this use of " + schema.name() + " is not known to keep examples apart");
}

void BatchedCall::require_constant_arguments(std::size_t first) const {
  for (std::size_t i = first; i < stack.size(); ++i) require(!values.has_non_constant_tensor(stack[i]));
}

void BatchedCall::run() const {
  operation(stack);
  for (const c10::IValue& result : stack) {
    require(result.isTensor() || result.isTensorList());
    for (const at::Tensor& part :
         result.isTensor() ? std::vector{result.toTensor()} : result.toTensorVector())
      values.mark_batched(part);
  }
}

void BatchedCall::run_with_merged_batch_axis() const {
  require_constant_arguments(1);
  const at::Tensor x = values.batched(stack[0].toTensor());
  stack[0] = x.flatten(0, 1).contiguous();
  operation(stack);
  for (c10::IValue& result : stack)
    result = values.mark_batched(result.toTensor().unflatten(0, x.sizes().slice(0, 2)));
}

void BatchedCall::set_result(const at::Tensor& result) const { stack.assign(1, values.mark_batched(result)); }

BatchingRule batching_rule(std::string_view name) {
  const bool in_place = name.ends_with('_') && !name.ends_with("__");
  if (in_place) name.remove_suffix(1);
  for (const auto& [rule, names] : kBatchingRules) {
    if (is_among(name, names)) return !in_place || rule == elementwise_rule ? rule : nullptr;
  }
  return nullptr;
}

bool needs_no_batching_rule(std::string_view name, const torch::jit::Stack& arguments) {
  if (is_among(
          name,
          " __is__ __isnot__ _unwrap_optional prim::unchecked_unwrap_optional prim::TupleIndex prim::device"
          " prim::dtype prim::layout prim::is_cuda prim::is_cpu prim::is_nested prim::requires_grad"
          " is_floating_point "))
    return true;
  return (arguments.at(0).isList() || arguments[0].isGenericDict()) &&
         is_among(name, " __getitem__ _set_item add append extend insert len list pop slice ");
}

}  // namespace gossamer
