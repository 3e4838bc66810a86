#include "client/trainers/exchange/summed_steps.h"

#include <torch/torch.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>
#include <utility>

#include "core/vectors.h"
#include "gpu/libtorch/torch_gpu.h"
#include "gpu/libtorch/turn.h"

namespace gossamer {

SummedSteps::SummedSteps(Workspace& workspace, ClientOptimizer& optimizer, FloatBuffer& scratch,
                         Settings settings)
    : workspace_(workspace),
      optimizer_(optimizer),
      settings_(settings),
      on_host_(workspace.model().values().first(workspace.model().layout()->parameter_count())),
      weights_(settings.corrects_momentum ? on_host_ : workspace.weights()),
      scratch_(scratch) {
  if (settings_.clip_norm > 0 || weights_.gpu() != nullptr) scratch_.resize(on_host_.size());
}

GradientExchange::Step SummedSteps::step_for(int peers) {
  GradientExchange::Step step{.begin = [this] { optimizer_.begin_step(); },
                              .apply = std::bind_front(&SummedSteps::take_sum, this),
                              .multiply = std::bind_front(&SummedSteps::apply_product, this)};
  step.take_rows = [this](std::size_t offset, std::span<const float> rows) {
    workspace_.put(rows, weights_, offset);
  };
  if (settings_.corrects_momentum) {
    step.to_step = [this, peers](std::size_t offset, std::span<float> gradient) {
      to_own_step(offset, gradient, static_cast<float>(peers));
    };
    step.velocity = optimizer_.moments().front().host();
  }
  return step;
}

void SummedSteps::end_step(GradientExchange& exchange) {
  if (settings_.clip_norm == 0 && workspace_.gpu() == nullptr) return;
  exchange.before_use(0, on_host_.size());
  if (settings_.clip_norm > 0) step_by_clipped();
  upload_waiting();
  if (settings_.corrects_momentum) workspace_.put(on_host_, workspace_.weights());
}

void SummedSteps::take_sum(std::size_t offset, std::span<const float> sum) {
  if (settings_.clip_norm == 0) return step_by(offset, sum);
  std::ranges::copy(sum, scratch_.data() + offset);
  summed_.insert(offset);
}

// For a GPU, adjacent sums wait until they are worth an upload.
void SummedSteps::step_by(std::size_t offset, std::span<const float> gradient) {
  constexpr std::size_t kLeastUploadFloats = std::size_t{1} << 20U;
  if (weights_.gpu() == nullptr)
    return optimizer_.step(weights_.subspan(offset, gradient.size()), gradient, offset);
  const std::size_t end = offset + gradient.size();
  copy_floats(gradient, std::span(scratch_).subspan(offset, gradient.size()));
  if (waiting_begin_ == waiting_end_ || (end != waiting_begin_ && offset != waiting_end_)) {
    upload_waiting();
    waiting_begin_ = waiting_end_ = offset;
  }
  waiting_begin_ = std::min(waiting_begin_, offset);
  waiting_end_ = std::max(waiting_end_, end);
  if (waiting_end_ - waiting_begin_ >= kLeastUploadFloats) upload_waiting();
}

void SummedSteps::upload_waiting() {
  const std::size_t offset = std::exchange(waiting_begin_, 0),
                    count = std::exchange(waiting_end_, 0) - offset;
  if (count == 0) return;
  workspace_.put(std::span(scratch_).subspan(offset, count), workspace_.gradient(), offset);
  const Floats w = workspace_.part(weights_, offset, count);
  optimizer_.step(w, workspace_.part(workspace_.gradient(), offset, count), offset_of(w));
}

// Squares are added on the host and in a fixed order, so that all peers get the same bits.
void SummedSteps::step_by_clipped() {
  const std::span<float> gradient = scratch_;
  const std::set<std::size_t> summed = std::exchange(summed_, {});
  Model& model = workspace_.model();
  const auto tensors = std::span(model.layout()->tensors()).first(model.parameters().size());
  for (const TensorSpec& tensor : tensors) {
    if (!summed.contains(tensor.offset))
      std::ranges::fill(gradient.subspan(tensor.offset, tensor.size), 0.0F);
  }
  std::array<double, 8> squares{};
  std::size_t at = 0;
  for (; at + squares.size() <= gradient.size(); at += squares.size()) {
    for (std::size_t i = 0; i < squares.size(); ++i)
      squares[i] += double{gradient[at + i]} * gradient[at + i];
  }
  for (const float value : gradient.subspan(at)) squares[0] += double{value} * value;
  const double norm = std::sqrt(std::accumulate(squares.begin(), squares.end(), 0.0));
  if (norm > settings_.clip_norm) scale(gradient, static_cast<float>(settings_.clip_norm / norm));
  for (const TensorSpec& tensor : tensors) {
    if (summed.contains(tensor.offset)) step_by(tensor.offset, gradient.subspan(tensor.offset, tensor.size));
  }
}

// Turns a gradient into this peer's share of the step. SGD is linear, so shares add up to the mean's step.
void SummedSteps::to_own_step(std::size_t offset, std::span<float> gradient, float peers) {
  const std::span<const float> w = on_host_.subspan(offset, gradient.size());
  scratch_.assign(w.begin(), w.end());
  scale(gradient, peers);
  optimizer_.step(scratch_, gradient, offset);
  subtract(scratch_, w, gradient);
  scale(gradient, 1 / peers);
}

void SummedSteps::apply_product(const GradientExchange::Product& product) {
  const at::NoGradGuard no_grad;
  const bool is_on_gpu = weights_.gpu() != nullptr;
  const at::Device device = is_on_gpu ? workspace_.device() : at::kCPU;
  const GpuTurn exact(device);
  const std::int64_t all_rows = product.weight.shape[0], columns = product.weight.shape[1];
  const at::Tensor factors = upload(tensor_of(product.factors).view({-1, all_rows + columns}), device);
  const auto first = static_cast<std::int64_t>(product.row), rows = static_cast<std::int64_t>(product.rows);
  const at::Tensor delta_t = factors.narrow(1, first, rows).t(), x = factors.narrow(1, all_rows, columns);
  const std::size_t offset = product.weight.offset + static_cast<std::size_t>(first * columns);
  const Floats w = workspace_.part(weights_, offset, static_cast<std::size_t>(rows * columns));
  if (const auto descent = optimizer_.plain_descent()) {
    tensor_of(w).view({rows, columns}).addmm_(delta_t, x, descent->keep, -descent->rate);
  } else {
    // A CPU works in blocks of rows, so that the optimizer finds each block in the cache.
    constexpr std::int64_t kBlock = std::int64_t{1} << 16U;
    const std::int64_t block = is_on_gpu ? rows : std::clamp<std::int64_t>(kBlock / columns, 1, rows);
    if (!is_on_gpu) scratch_.resize(static_cast<std::size_t>(block * columns));
    const Floats room = is_on_gpu ? workspace_.part(workspace_.gradient(), offset, w.size()) : scratch_;
    for (std::int64_t row = 0; row < rows; row += block) {
      const std::int64_t count = std::min(block, rows - row);
      const Floats gradient = room.first(static_cast<std::size_t>(count * columns));
      at::Tensor part = tensor_of(gradient).view({count, columns});
      at::mm_out(part, delta_t.narrow(0, row, count), x);
      const Floats stepped = w.subspan(static_cast<std::size_t>(row * columns), gradient.size());
      optimizer_.step(stepped, gradient, offset_of(stepped));
    }
  }
  if (product.is_gathered) workspace_.fetch(weights_, on_host_.subspan(offset, w.size()), offset);
}

}  // namespace gossamer
