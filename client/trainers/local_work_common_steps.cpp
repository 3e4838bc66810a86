// The steps that a peer of sync_sgd makes together with all others.
#include <torch/torch.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>
#include <set>
#include <utility>

#include "client/trainers/local_work.h"
#include "core/cohort/proportional_batches.h"
#include "core/error.h"
#include "core/vectors.h"

namespace gossamer {

std::vector<float> LocalWork::batch_sizes(std::int64_t steps) const {
  std::vector<float> sizes(static_cast<std::size_t>(steps));
  if (epoch_steps_ == 0) return sizes;
  for (std::int64_t i = 0; i < steps; ++i)
    sizes[static_cast<std::size_t>(i)] = static_cast<float>(batches_.size_of(i % epoch_steps_));
  return sizes;
}

std::vector<float> LocalWork::draw_in_proportion(const ProportionalBatches& plan, std::int64_t steps) {
  std::vector<float> sizes(static_cast<std::size_t>(steps));
  if (epoch_steps_ == 0) return sizes;
  const std::int64_t examples = task_.examples->size(), unit = model_->smallest_batch();
  const auto round = static_cast<std::uint64_t>(task_.round);
  const double phase = Rng(settings_.batches.seed, Purpose::ties, task_.stream_key(), round).uniform();
  const std::int64_t epoch = std::min(plan.steps_per_epoch(), steps);
  std::vector<std::int64_t> ends;
  for (std::int64_t step = 0, drawn = 0; step < epoch; ++step) {
    ends.push_back(plan.drawn_after(step + 1, examples, unit, phase));
    const auto size = static_cast<float>(ends.back() - std::exchange(drawn, ends.back()));
    for (std::int64_t again = step; again < steps; again += epoch)
      sizes[static_cast<std::size_t>(again)] = size;
  }
  batches_.end_batches_at(std::move(ends), unit);
  return sizes;
}

void LocalWork::common_steps(GradientExchange& exchange, std::span<const float> examples,
                             std::span<const float> own) {
  static_cast<void>(plain_gradients());
  const std::span<float> parameters = weights().first(model_->layout()->parameter_count());
  const bool clips = settings_.clip_norm > 0;
  if (clips) scratch_.resize(parameters.size());
  std::set<std::size_t> summed;  // the offsets in scratch_ that have a gradient
  GradientExchange::Step step{[this] { optimizer_->begin_step(); },
                              [this, clips, &summed](std::size_t offset, std::span<const float> gradient) {
                                if (clips) {
                                  std::ranges::copy(gradient, scratch_.data() + offset);
                                  summed.insert(offset);
                                } else {
                                  optimizer_->step(weights().subspan(offset, gradient.size()), gradient,
                                                   offset);
                                }
                              },
                              [this](const GradientExchange::Product& product) { apply_product(product); }};
  if (settings_.corrects_momentum) {
    step.to_step = [this, peers = static_cast<float>(exchange.world_size())](std::size_t offset,
                                                                             std::span<float> gradient) {
      to_own_step(offset, gradient, peers);
    };
    step.velocity = optimizer_->moments().front();
  }
  if (settings_.batches.prefetches) batches_.prefetch(std::ssize(examples) - std::ranges::count(own, 0.0F));
  exchange.open(parameters, step);
  for (std::size_t i = 0; i < examples.size(); ++i) {
    if (task_.called_off && task_.called_off()) throw WorkCalledOff();
    // The result is ignored, since no peer can stop early; an emulated device waits here for its step's end.
    if (task_.is_late) task_.is_late(static_cast<double>(i + 1) / static_cast<double>(examples.size()));
    give_gradient(examples[i], own.empty() ? epoch_steps_ > 0 : own[i] > 0, exchange);
    if (!clips) continue;
    exchange.before_use(0, parameters.size());
    step_by_clipped(scratch_, std::exchange(summed, {}));
  }
  exchange.close();
  // Zeroes the optimizer's moments for the rows that other peers have stepped, so that a run resumed with
  // other peers can tell whose moments are valid for each row.
  for (const std::span<float> moment : optimizer_->moments()) {
    for (const auto& [begin, end] : exchange.rows_of_others())
      std::ranges::fill(moment.subspan(begin, end - begin), 0.0F);
  }
}

// Turns a gradient into this peer's share of the step. SGD is linear, so shares add up to the mean's step.
void LocalWork::to_own_step(std::size_t offset, std::span<float> gradient, float peers) {
  const std::span<const float> w = weights().subspan(offset, gradient.size());
  scratch_.assign(w.begin(), w.end());
  scale(gradient, peers);
  optimizer_->step(scratch_, gradient, offset);
  subtract(scratch_, w, gradient);
  scale(gradient, 1 / peers);
}

// Clips the summed gradient and steps. Squares are added in a fixed order, so all CPUs get the same bits.
void LocalWork::step_by_clipped(std::span<float> gradient, const std::set<std::size_t>& summed) {
  const auto tensors = std::span(model_->layout()->tensors()).first(model_->parameters().size());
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
  for (std::size_t i = 0; i < tensors.size(); ++i) {
    if (summed.contains(tensors[i].offset))
      optimizer_->step(part_of(i), gradient.subspan(tensors[i].offset, tensors[i].size), tensors[i].offset);
  }
}

void LocalWork::apply_product(const GradientExchange::Product& product) {
  const at::NoGradGuard no_grad;
  const std::int64_t all_rows = product.weight.shape[0], columns = product.weight.shape[1];
  const std::int64_t width = all_rows + columns;
  const std::int64_t examples = static_cast<std::int64_t>(product.factors.size()) / width;
  const at::Tensor factors =
      at::from_blob(const_cast<float*>(product.factors.data()), {examples, width}, at::kFloat);
  const auto first = static_cast<std::int64_t>(product.row), rows = static_cast<std::int64_t>(product.rows);
  const at::Tensor delta_t = factors.narrow(1, first, rows).t(), x = factors.narrow(1, all_rows, columns);
  const std::size_t offset = product.weight.offset + static_cast<std::size_t>(first * columns);
  if (const auto descent = optimizer_->plain_descent()) {
    at::from_blob(weights().subspan(offset).data(), {rows, columns}, at::kFloat)
        .addmm_(delta_t, x, descent->keep, -descent->rate);
    return;
  }
  // Works in blocks of rows, so that the optimizer finds each block in the cache.
  constexpr std::int64_t kBlock = std::int64_t{1} << 16U;
  const std::int64_t block = std::clamp<std::int64_t>(kBlock / columns, 1, rows);
  scratch_.resize(static_cast<std::size_t>(block * columns));
  for (std::int64_t row = 0; row < rows; row += block) {
    const std::int64_t count = std::min(block, rows - row);
    const std::span<float> gradient = std::span(scratch_).first(static_cast<std::size_t>(count * columns));
    at::Tensor part = at::from_blob(gradient.data(), {count, columns}, at::kFloat);
    at::mm_out(part, delta_t.narrow(0, row, count), x);
    const std::size_t begin = offset + static_cast<std::size_t>(row * columns);
    optimizer_->step(weights().subspan(begin, gradient.size()), gradient, begin);
  }
}

// Sends this peer's part of the gradient of the mean loss over `examples` examples. If labels may be ignored,
// the peers first all-reduce how many labels count.
void LocalWork::give_gradient(float examples, bool has_batch, GradientExchange& exchange) {
  const auto counted_by_all = [&](float own) {
    if (!task_.examples->shape().may_ignore_labels()) return examples;
    exchange.sum({&own, 1});
    return own;
  };
  if (!has_batch) {
    counted_by_all(0);
    return give_no_gradient(exchange);
  }
  if (!batches_.next_is_whole()) {
    exchange.before_use(0, model_->layout()->parameter_count());
    const BatchSum own = add_parts(batches_.next(), examples);
    const float all = counted_by_all(own.counted);
    rescale_gradient(examples, all);
    count_loss(own.loss, examples, all);
    return own.counted == 0 && all > 0 ? give_no_gradient(exchange)
                                       : give_whole(*gradients_, *model_, exchange);
  }
  const Minibatches::Part& part = batches_.next();
  const float all = counted_by_all(part.counted);
  samples_ += part.examples;
  // A module's own mean loss over no labels would be NaN.
  if (part.counted == 0 && all > 0) return give_no_gradient(exchange);
  const float share = all > 0 ? part.counted / all : static_cast<float>(part.examples) / examples;
  const double loss = gradients_->compute_through(part.features, part.labels, share, exchange);
  count_loss(loss * part.counted, examples, all);
}

void LocalWork::give_no_gradient(GradientFlow& flow) {
  flow.before_use(0, model_->layout()->parameter_count());
  for (std::size_t i = model_->parameters().size(); i-- > 0;) {
    const TensorSpec& tensor = model_->layout()->tensors()[i];
    if (is_stack_ && !flow.factors(tensor).empty()) {
      flow.leave();
    } else {
      flow.skip(tensor);
    }
  }
}

}  // namespace gossamer
