#include "models/batching/batched_layers.h"

#include <torch/torch.h>

#include <algorithm>
#include <utility>

#include "models/kernels/channels_last.h"
#include "models/kernels/lstm_layer.h"
#include "models/kernels/matrix_product.h"

namespace gossamer {
namespace {

using Extents = std::vector<std::int64_t>;

struct FixedWeights {
  at::Tensor weight;
  c10::optional<at::Tensor> bias;
};

// linear() of a contiguous x, without gradients for the weights. `tap`, [rows, out], is not read, and gets
// the gradient of the result. It is one autograd node, since a small layer's nodes and views cost as much as
// its products.
struct LinearWithGradientTap : torch::autograd::Function<LinearWithGradientTap> {
  static at::Tensor forward(torch::autograd::AutogradContext* ctx, const at::Tensor& x,
                            const at::Tensor& /*tap*/, const FixedWeights& weights) {
    if (x.requires_grad()) ctx->saved_data["weight"] = weights.weight;
    return linear_layer(x, weights.weight, weights.bias);
  }

  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* ctx,
                                                 torch::autograd::variable_list gradients) {
    Extents sizes = gradients[0].sizes().vec();
    const at::Tensor delta = gradients[0].contiguous().view({-1, sizes.back()});
    if (ctx->saved_data.empty()) return {at::Tensor(), delta, at::Tensor()};
    const at::Tensor weight = ctx->saved_data["weight"].toTensor();
    sizes.back() = weight.size(1);
    const at::Tensor grad_rows = at::empty({delta.size(0), sizes.back()}, at::kFloat);
    multiply_into(grad_rows, delta, weight);
    return {grad_rows.view(sizes), delta, at::Tensor()};
  }
};

struct ConvGeometry {
  Extents stride, padding, dilation, output_padding;
  bool transposed = false;
  std::int64_t groups = 1;

  at::Tensor convolve(const at::Tensor& x, const at::Tensor& weight) const {
    return at::convolution(x, weight, {}, stride, padding, dilation, transposed, output_padding, groups);
  }
  at::Tensor gradient(const at::Tensor& delta, const at::Tensor& x, const at::Tensor& weight,
                      bool for_weight) const {
    const auto gradients =
        at::convolution_backward(delta, x, weight, c10::OptionalIntArrayRef{}, stride, padding, dilation,
                                 transposed, output_padding, groups, {!for_weight, for_weight, false});
    return for_weight ? std::get<1>(gradients) : std::get<0>(gradients);
  }
};

// A convolution with per-example weight gradients: `weights` repeats the one weight for each example.
struct PerExampleConvolution : torch::autograd::Function<PerExampleConvolution> {
  static at::Tensor forward(torch::autograd::AutogradContext* ctx, const at::Tensor& x,
                            const at::Tensor& weights, const ConvGeometry& geometry) {
    ctx->save_for_backward({x, weights});
    ctx->saved_data["stride"] = geometry.stride;
    ctx->saved_data["padding"] = geometry.padding;
    ctx->saved_data["dilation"] = geometry.dilation;
    ctx->saved_data["output_padding"] = geometry.output_padding;
    ctx->saved_data["transposed"] = geometry.transposed;
    ctx->saved_data["groups"] = geometry.groups;
    return geometry.convolve(x, weights[0]);
  }

  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* ctx,
                                                 torch::autograd::variable_list gradients) {
    const torch::autograd::variable_list saved = ctx->get_saved_variables();
    auto& data = ctx->saved_data;
    const ConvGeometry geometry{data["stride"].toIntVector(),   data["padding"].toIntVector(),
                                data["dilation"].toIntVector(), data["output_padding"].toIntVector(),
                                data["transposed"].toBool(),    data["groups"].toInt()};
    const at::Tensor &x = saved[0], weight = saved[1][0], delta = gradients[0].contiguous();
    const std::int64_t each = x.size(0) / saved[1].size(0);
    const at::Tensor grad_weights = at::empty(saved[1].sizes(), at::kFloat);
    for (std::int64_t i = 0; i < grad_weights.size(0); ++i)
      grad_weights[i].copy_(
          geometry.gradient(delta.narrow(0, i * each, each), x.narrow(0, i * each, each), weight, true));
    return {x.requires_grad() ? geometry.gradient(delta, x, weight, false) : at::Tensor(), grad_weights,
            at::Tensor()};
  }
};

// Reshapes a tensor with one value per channel, or one for all, to broadcast along the channels of the
// batched `x`: the second axis that the module sees.
at::Tensor broadcast_along_channels(const BatchedCall& call, const at::Tensor& per_channel,
                                    const at::Tensor& x) {
  call.require(x.dim() >= 3 && call.values.rank_of(per_channel) <= 1);
  Extents sizes(static_cast<std::size_t>(x.dim()), 1);
  sizes[0] = call.values.examples();
  sizes[2] = -1;
  return call.values.batched(per_channel).reshape(sizes);
}

// Adds trace.bias to y, [rows of all examples, channels, ...], which may change. If the weight is trained,
// the addend becomes trace.output: it has the gradient of y, whatever the module does to y later. The trace
// keeps only a trained bias.
at::Tensor add_traced_bias(const BatchedCall& call, LayerTrace& trace, const at::Tensor& y) {
  at::Tensor bias = std::exchange(trace.bias, {});
  call.require(!bias.defined() || call.values.shape_of(bias) == y.sizes().slice(1, 1));
  if (call.values.is_parameter(trace.weight)) {
    if (call.values.is_parameter(bias)) std::swap(bias, trace.bias);
    Extents sizes(static_cast<std::size_t>(y.dim() - 1), 1);
    sizes[0] = -1;
    trace.output = expand_as_autograd_leaf(
        trace.bias.defined() ? trace.bias.detach().view(sizes) : at::zeros({}), y.sizes());
    y.add_(trace.output);
  }
  if (!bias.defined()) return y;
  const at::Tensor apart = y.unflatten(0, {call.values.examples(), -1});
  return (apart + broadcast_along_channels(call, bias, apart)).flatten(0, 1);
}

bool is_shared_weight(const BatchedCall& call, const at::Tensor& weight) {
  return call.values.is_parameter(weight) || !call.values.has_non_constant_tensor(weight);
}

bool is_dense_floats(const at::Tensor& tensor, at::IntArrayRef sizes) {
  return tensor.scalar_type() == at::kFloat && tensor.layout() == at::kStrided && tensor.sizes() == sizes &&
         tensor.numel() > 0;
}

// Computes linear() of x [examples, ..., in], and traces the layer.
at::Tensor traced_linear(const BatchedCall& call, const at::Tensor& x, const at::Tensor& weight,
                         const at::Tensor& bias) {
  call.require(is_shared_weight(call, weight) && x.dim() >= 2 && is_dense_floats(x, x.sizes()));
  const std::int64_t in = x.size(-1), out = weight.size(0);
  call.require(is_dense_floats(weight, {out, in}) && (!bias.defined() || call.values.rank_of(bias) <= 1));
  const bool trains = call.values.is_parameter(weight),
             trains_bias = trains && call.values.is_parameter(bias);
  FixedWeights fixed{weight, c10::nullopt};
  if (bias.defined() && (trains_bias || !call.values.has_non_constant_tensor(bias)) &&
      is_dense_floats(bias, {out}))
    fixed.bias = bias.contiguous();
  const at::Tensor input = x.contiguous();
  const at::Tensor tap = at::empty_strided({x.numel() / in, out}, {0, 0}, at::kFloat).requires_grad_(trains);
  at::Tensor y = LinearWithGradientTap::apply(input, tap, fixed);
  if (trains) {
    call.values.add_layer({.kind = LayerTrace::Kind::dense,
                           .weight = weight,
                           .bias = trains_bias && fixed.bias ? bias : at::Tensor(),
                           .input = input.detach().view({-1, in}),
                           .output = tap});
  }
  return !bias.defined() || fixed.bias ? y : y + call.values.batched_with_rank(bias, y.dim() - 1);
}

// Returns the call's stride, padding and dilation. Pads x if the padding is "same" and not symmetric.
ConvGeometry geometry_of_call(const BatchedCall& call, const at::Tensor& weight, at::Tensor& x) {
  const auto axes = static_cast<std::size_t>(weight.dim() - 2);
  const auto per_axis = [&](std::string_view name) {
    const c10::IValue* const value = call.find(name);
    Extents extents = value != nullptr && value->isIntList() ? value->toIntVector() : Extents{0};
    if (extents.size() == 1) extents.resize(axes, extents.front());
    call.require(extents.size() == axes);
    return extents;
  };
  const c10::IValue* const transposed = call.find("transposed");
  ConvGeometry geometry{per_axis("stride"),
                        per_axis("padding"),
                        per_axis("dilation"),
                        per_axis("output_padding"),
                        transposed != nullptr ? transposed->toBool() : call.find("output_padding") != nullptr,
                        call.argument("groups").toInt()};
  const c10::IValue& padding = call.argument("padding");
  if (!padding.isString() || padding.toStringRef() != "same") return geometry;
  Extents at_ends(2 * axes, 0);
  for (std::size_t axis = 0; axis < axes; ++axis) {
    const std::int64_t both = geometry.dilation[axis] * (weight.sizes()[axis + 2] - 1);
    geometry.padding[axis] = both / 2;
    at_ends[2 * (axes - axis) - 1] = both % 2;
  }
  if (std::ranges::contains(at_ends, 1)) x = at::constant_pad_nd(x, at_ends);
  return geometry;
}

// Returns whether this is a plain square 2-D convolution, the only kind that a LayerTrace can describe.
bool is_plain_square_convolution(const ConvGeometry& geometry, const at::Tensor& weight) {
  return weight.dim() == 4 && weight.size(2) == weight.size(3) && !geometry.transposed &&
         geometry.groups == 1 && geometry.stride[0] == geometry.stride[1] &&
         geometry.padding[0] == geometry.padding[1] && geometry.dilation == Extents{1, 1};
}

// Takes a norm's scale or shift out of its arguments.
at::Tensor take_affine_argument(const BatchedCall& call, std::string_view name) {
  at::Tensor tensor = call.tensor(name);
  if (tensor.defined()) call.argument(name) = c10::IValue();
  return tensor;
}

void set_affine_result(const BatchedCall& call, const at::Tensor& scale, const at::Tensor& shift) {
  at::Tensor y = call.stack[0].toTensor();
  if (scale.defined()) y = y * scale;
  call.set_result(shift.defined() ? y + shift : y);
}

// Runs and traces one LSTM direction as two dense layers: on x, and on the hidden states before each step.
LstmStates trace_lstm_direction(const BatchedCall& call, const at::Tensor& x, const LstmWeights& weights,
                                const LstmStates& start) {
  call.require(is_shared_weight(call, weights.of_hidden));
  const std::int64_t steps = x.size(0), n = x.size(1);
  LayerTrace trace{.kind = LayerTrace::Kind::dense, .weight = weights.of_hidden, .bias = weights.hidden_bias};
  const at::Tensor rows = x.transpose(0, 1).reshape({call.values.examples(), -1, x.size(2)});
  const at::Tensor of_input = traced_linear(call, rows, weights.of_input, weights.input_bias);
  const at::Tensor sums = add_traced_bias(call, trace, at::_unsafe_view(of_input, {n * steps, -1}));
  LstmStates states = run_lstm_recurrence(sums.view({n, steps, -1}).transpose(0, 1).contiguous(),
                                          weights.of_hidden.detach(), start);
  const at::Tensor earlier = states.hidden.detach().narrow(0, 0, steps - 1).transpose(0, 1);
  trace.input = at::cat({start.hidden.detach().unsqueeze(1), earlier}, 1).flatten(0, 1);
  call.values.add_layer(std::move(trace));
  return states;
}

}  // namespace

void linear_rule(const BatchedCall& call) {
  const at::Tensor x = call.values.batched(call.tensor("input")), weight = call.tensor("weight");
  const at::Tensor bias = call.tensor("bias");
  if (is_shared_weight(call, weight)) return call.set_result(traced_linear(call, x, weight, bias));
  // The weight is computed, such as a slice of a parameter, so it cannot be traced as a layer.
  call.require(x.dim() >= 2 && call.values.rank_of(weight) == 2 &&
               (!bias.defined() || call.values.rank_of(bias) <= 1));
  Extents sizes = x.sizes().vec();
  sizes.back() = -1;
  const at::Tensor y =
      at::bmm(x.reshape({x.size(0), -1, x.size(-1)}), call.values.batched(weight).transpose(1, 2))
          .view(sizes);
  call.set_result(bias.defined() ? y + call.values.batched_with_rank(bias, y.dim() - 1) : y);
}

void convolution_rule(const BatchedCall& call) {
  const at::Tensor apart = call.values.batched(call.tensor("input")), weight = call.tensor("weight");
  call.require(is_shared_weight(call, weight) && weight.dim() >= 3 && apart.dim() == weight.dim() + 1);
  at::Tensor x = channels_first(apart.flatten(0, 1));
  const ConvGeometry geometry = geometry_of_call(call, weight, x);
  const bool expands = call.values.is_parameter(weight) &&
                       !(is_plain_square_convolution(geometry, weight) && apart.size(1) == 1);
  LayerTrace trace{.kind = LayerTrace::Kind::convolution,
                   .weight = expands ? at::Tensor() : weight,
                   .bias = call.tensor("bias"),
                   .padding = geometry.padding[0],
                   .stride = geometry.stride[0],
                   .input = x};
  const at::Tensor y =
      add_traced_bias(call, trace,
                      expands ? PerExampleConvolution::apply(x, call.values.batched(weight), geometry)
                              : geometry.convolve(x, weight.detach()));
  call.values.add_layer(std::move(trace));
  Extents sizes = y.sizes().vec();
  sizes[0] = apart.size(1);
  sizes.insert(sizes.begin(), apart.size(0));
  call.set_result(at::_unsafe_view(y.contiguous(), sizes));
}

void embedding_rule(const BatchedCall& call) {
  const at::Tensor weight = call.tensor("weight"), tokens = call.values.batched(call.tensor("indices"));
  // scale_grad_by_freq would count tokens over the whole batch.
  call.require(is_shared_weight(call, weight) && !call.argument("scale_grad_by_freq").toBool());
  const at::Tensor y = at::embedding(weight.detach(), tokens);
  if (!call.values.is_parameter(weight)) return call.set_result(y);
  const at::Tensor rows = tokens.reshape({tokens.size(0), -1}).to(at::kLong);
  const at::Tensor zeros =
      expand_as_autograd_leaf(at::zeros({}), {rows.size(0), rows.size(1), weight.size(1)});
  call.values.add_layer(
      {.kind = LayerTrace::Kind::embedding, .weight = weight, .bias = {}, .input = rows, .output = zeros});
  const std::int64_t padding = call.argument("padding_idx").toInt();
  const at::Tensor addend = padding < 0 ? zeros : zeros.masked_fill(rows.eq(padding).unsqueeze(2), 0);
  call.set_result(y + addend.reshape(y.sizes()));
}

void lstm_rule(const BatchedCall& call) {
  const bool batch_first = call.argument("batch_first").toBool();
  // [examples, a, b, c] -> [a, examples * b, c], and back.
  const auto merged = [&](const at::Tensor& tensor, bool swapped) {
    const at::Tensor all = call.values.batched(tensor);
    call.require(all.dim() == 4);
    return (swapped ? all.transpose(1, 2) : all).transpose(0, 1).flatten(1, 2);
  };
  const auto apart = [&](const at::Tensor& tensor, bool swapped) {
    const at::Tensor all = tensor.unflatten(1, {call.values.examples(), -1}).transpose(0, 1);
    return call.values.mark_batched(swapped ? all.transpose(1, 2) : all);
  };
  LstmStack stack{merged(call.tensor("input"), batch_first), call.argument("hx").toTensorVector(),
                  call.argument("params").toTensorVector(),  call.argument("has_biases").toBool(),
                  call.argument("num_layers").toInt(),       call.argument("dropout").toDouble(),
                  call.argument("train").toBool(),           call.argument("bidirectional").toBool()};
  for (at::Tensor& state : stack.start) state = merged(state, false);
  call.require(stack.is_supported());
  const auto [output, hidden, cell] =
      stack.run([&](const at::Tensor& x, const LstmWeights& weights, const LstmStates& start) {
        return trace_lstm_direction(call, x, weights, start);
      });
  call.stack = {apart(output, batch_first), apart(hidden, false), apart(cell, false)};
}

void trailing_norm_rule(const BatchedCall& call) {
  const std::int64_t rank = call.values.rank_of(call.stack[0].toTensor());
  call.require(std::ssize(call.argument("normalized_shape").toListRef()) <= rank);
  at::Tensor scale = take_affine_argument(call, "weight"), shift = take_affine_argument(call, "bias");
  call.stack[0] = call.values.batched(call.stack[0].toTensor());
  call.run();
  for (at::Tensor* affine : {&scale, &shift}) {
    if (affine->defined()) *affine = call.values.batched_with_rank(*affine, rank);
  }
  set_affine_result(call, scale, shift);
}

void channel_norm_rule(const BatchedCall& call) {
  call.require(!call.tensor("running_mean").defined() && !call.tensor("running_var").defined() &&
               call.values.rank_of(call.stack[0].toTensor()) >= 2);
  at::Tensor scale = take_affine_argument(call, "weight"), shift = take_affine_argument(call, "bias");
  call.run_with_merged_batch_axis();
  for (at::Tensor* affine : {&scale, &shift}) {
    if (affine->defined()) *affine = broadcast_along_channels(call, *affine, call.stack[0].toTensor());
  }
  set_affine_result(call, scale, shift);
}

void prelu_rule(const BatchedCall& call) {
  const at::Tensor x = call.values.batched(call.stack[0].toTensor());
  call.set_result(at::where(x > 0, x, x * broadcast_along_channels(call, call.tensor("weight"), x)));
}

}  // namespace gossamer
