#include "models/kernels/lstm_layer.h"

#include <torch/torch.h>

#include <algorithm>

#include "models/kernels/lstm_kernels.h"
#include "models/kernels/matrix_product.h"

namespace gossamer {
namespace {

constexpr std::int64_t kGates = 4;

// An LSTM's time steps as one autograd node. Needs contiguous tensors and a multiple of kPanelColumns units.
struct LstmRecurrence : torch::autograd::Function<LstmRecurrence> {
  static torch::autograd::variable_list forward(torch::autograd::AutogradContext* ctx,
                                                const at::Tensor& gates, const at::Tensor& of_hidden,
                                                const at::Tensor& first_hidden,
                                                const at::Tensor& first_cell) {
    const std::int64_t steps = gates.size(0), n = gates.size(1), width = of_hidden.size(1);
    const auto states = [&] { return at::empty({steps, n, width}, at::kFloat); };
    const at::Tensor cells = states(), squashed = states(), hidden = states();
    const auto w = static_cast<std::size_t>(width), count = static_cast<std::size_t>(n);
    PackedMatrix recurrent;
    recurrent.pack(of_hidden.data_ptr<float>(), w, 4 * w, true);
    const float* hidden_before = first_hidden.data_ptr<float>();
    const float* cell_before = first_cell.data_ptr<float>();
    const bool from_zero =
        std::all_of(hidden_before, hidden_before + count * w, [](float x) { return x == 0; });
    for (std::size_t step = 0; step < static_cast<std::size_t>(steps); ++step) {
      const std::size_t at = step * count * w;
      const LstmStep now{count,
                         w,
                         gates.data_ptr<float>() + 4 * at,
                         cell_before,
                         cells.data_ptr<float>() + at,
                         squashed.data_ptr<float>() + at,
                         hidden.data_ptr<float>() + at};
      if (step > 0 || !from_zero) recurrent.add_product(hidden_before, count, now.gates);
      lstm_forward(now);
      hidden_before = now.hidden;
      cell_before = now.cell;
    }
    ctx->save_for_backward({of_hidden, first_hidden, first_cell, gates, cells, squashed, hidden});
    ctx->saved_data["from_zero"] = from_zero;
    return {hidden, cells.select(0, steps - 1).clone()};
  }

  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* ctx,
                                                 torch::autograd::variable_list gradients) {
    const torch::autograd::variable_list saved = ctx->get_saved_variables();
    const at::Tensor &of_hidden = saved[0], &first_hidden = saved[1], &first_cell = saved[2],
                     &gates = saved[3], &cells = saved[4], &squashed = saved[5], &hidden = saved[6];
    const std::int64_t steps = gates.size(0), n = gates.size(1), width = of_hidden.size(1);
    const auto w = static_cast<std::size_t>(width), count = static_cast<std::size_t>(n);
    const at::Tensor grad_outputs = gradients[0].contiguous();
    const at::Tensor cell_gradient = gradients[1].clone(at::MemoryFormat::Contiguous);
    const at::Tensor hidden_gradient = at::empty({n, width}, at::kFloat);
    const at::Tensor sums = at::empty(gates.sizes(), at::kFloat);
    PackedMatrix recurrent;
    recurrent.pack(of_hidden.data_ptr<float>(), 4 * w, w, false);
    float* const grad_hidden = hidden_gradient.data_ptr<float>();
    for (auto step = static_cast<std::size_t>(steps); step-- > 0;) {
      const std::size_t at = step * count * w;
      std::copy_n(grad_outputs.data_ptr<float>() + at, count * w, grad_hidden);
      float* const grad_sums = sums.data_ptr<float>() + 4 * at;
      if (step + 1 < static_cast<std::size_t>(steps))
        recurrent.add_product(grad_sums + 4 * count * w, count, grad_hidden);
      lstm_backward({count, w, gates.data_ptr<float>() + 4 * at,
                     step > 0 ? cells.data_ptr<float>() + at - count * w : first_cell.data_ptr<float>(),
                     squashed.data_ptr<float>() + at, grad_hidden, cell_gradient.data_ptr<float>(),
                     grad_sums});
    }
    at::Tensor grad_weight, grad_start;
    if (of_hidden.requires_grad()) {
      grad_weight =
          steps > 1 ? at::empty(of_hidden.sizes(), at::kFloat) : at::zeros(of_hidden.sizes(), at::kFloat);
      if (steps > 1) {
        multiply_into(grad_weight, sums.narrow(0, 1, steps - 1).flatten(0, 1).t(),
                      hidden.narrow(0, 0, steps - 1).flatten(0, 1));
      }
      if (!ctx->saved_data["from_zero"].toBool()) multiply_into(grad_weight, sums[0].t(), first_hidden, 1);
    }
    if (first_hidden.requires_grad()) {
      grad_start = at::zeros({n, width}, at::kFloat);
      recurrent.add_product(sums.data_ptr<float>(), count, grad_start.data_ptr<float>());
    }
    return {sums, grad_weight, grad_start, cell_gradient};
  }
};

bool has_float_shape(const at::Tensor& tensor, at::IntArrayRef sizes) {
  return tensor.defined() && tensor.is_cpu() && tensor.layout() == at::kStrided &&
         tensor.scalar_type() == at::kFloat && tensor.numel() > 0 && tensor.sizes() == sizes;
}

}  // namespace

LstmStates run_lstm_recurrence(const at::Tensor& sums, const at::Tensor& of_hidden, const LstmStates& start) {
  constexpr auto kPanel = static_cast<std::int64_t>(kPanelColumns);
  const std::int64_t width = of_hidden.size(1), more = (kPanel - width % kPanel) % kPanel;
  if (more == 0) {
    const auto states = LstmRecurrence::apply(sums, of_hidden.contiguous(), start.hidden.contiguous(),
                                              start.cell.contiguous());
    return {states[0], states[1]};
  }
  // Pads the width with units that have no weights, and so stay at 0.
  const auto wider = [&](const at::Tensor& tensor) { return at::constant_pad_nd(tensor, {0, more}); };
  const LstmStates states = run_lstm_recurrence(
      wider(sums.unflatten(2, {kGates, width})).contiguous().flatten(2),
      at::constant_pad_nd(of_hidden.unflatten(0, {kGates, width}), {0, more, 0, more}).flatten(0, 1),
      {wider(start.hidden), wider(start.cell)});
  return {states.hidden.narrow(2, 0, width), states.cell.narrow(1, 0, width)};
}

LstmStates run_lstm_direction(const at::Tensor& x, const LstmWeights& weights, const LstmStates& start) {
  c10::optional<at::Tensor> bias;
  if (weights.input_bias.defined()) bias = weights.input_bias + weights.hidden_bias;
  return run_lstm_recurrence(linear_layer(x.contiguous(), weights.of_input, bias), weights.of_hidden, start);
}

at::Tensor lstm_layer(const at::Tensor& x, const LstmWeights& weights) {
  const at::Tensor zeros = at::zeros({x.size(1), weights.of_hidden.size(1)}, at::kFloat);
  return run_lstm_direction(x, weights, {zeros, zeros}).hidden;
}

bool LstmStack::is_supported() const {
  const std::int64_t directions = bidirectional ? 2 : 1, each = has_biases ? 4 : 2;
  if (layers < 1 || layers > std::ssize(weights) || std::ssize(weights) != layers * directions * each ||
      start.size() != 2 || input.dim() != 3 || start[0].dim() != 3 || !has_float_shape(input, input.sizes()))
    return false;
  const std::int64_t width = start[0].size(2);
  for (const at::Tensor& state : start) {
    if (!has_float_shape(state, {layers * directions, input.size(1), width})) return false;
  }
  for (std::int64_t i = 0; i < std::ssize(weights); ++i) {
    std::vector<std::int64_t> sizes{kGates * width};
    if (i % each == 0) sizes.push_back(i < directions * each ? input.size(2) : directions * width);
    if (i % each == 1) sizes.push_back(width);
    if (!has_float_shape(weights[static_cast<std::size_t>(i)], sizes)) return false;
  }
  return true;
}

std::tuple<at::Tensor, at::Tensor, at::Tensor> LstmStack::run(const Direction& direction) const {
  std::vector<at::Tensor> last_hidden, last_cells;
  auto next = weights.begin();
  const auto along = [&](const at::Tensor& steps) {
    LstmWeights own{next[0], next[1], {}, {}};
    if (has_biases) own = {next[0], next[1], next[2], next[3]};
    next += has_biases ? 4 : 2;
    const std::int64_t i = std::ssize(last_cells);
    const LstmStates states = direction(steps, own, {start[0][i], start[1][i]});
    last_hidden.push_back(states.hidden[-1]);
    last_cells.push_back(states.cell);
    return states.hidden;
  };
  at::Tensor x = input;
  for (std::int64_t layer = 0; layer < layers; ++layer) {
    // Draws the same dropout masks as at::lstm().
    if (layer > 0 && dropout != 0 && training) x = at::dropout(x.contiguous(), dropout, true);
    const at::Tensor forwards = along(x);
    x = bidirectional ? at::cat({forwards, along(x.flip(0)).flip(0)}, 2) : forwards;
  }
  // Returns a copy, since the caller may write to the result.
  return {bidirectional ? x : x.clone(at::MemoryFormat::Contiguous), at::stack(last_hidden),
          at::stack(last_cells)};
}

}  // namespace gossamer
