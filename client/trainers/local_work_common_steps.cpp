// The steps that a peer of sync_sgd makes together with all others.
#include <algorithm>
#include <utility>

#include "client/trainers/exchange/summed_steps.h"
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
  SummedSteps steps(workspace_, *optimizer_, scratch_, {settings_.clip_norm, settings_.corrects_momentum});
  if (settings_.batches.prefetches) batches_.prefetch(std::ssize(examples) - std::ranges::count(own, 0.0F));
  exchange.open(model_->values().first(model_->layout()->parameter_count()),
                steps.step_for(exchange.world_size()));
  for (std::size_t i = 0; i < examples.size(); ++i) {
    if (task_.called_off && task_.called_off()) throw WorkCalledOff();
    // The result is ignored, since no peer can stop early; an emulated device waits here for its step's end.
    if (task_.is_late) task_.is_late(static_cast<double>(i + 1) / static_cast<double>(examples.size()));
    give_gradient(examples[i], own.empty() ? epoch_steps_ > 0 : own[i] > 0, exchange);
    steps.end_step(exchange);
  }
  exchange.close();
  // Zeroes the optimizer's moments for the rows that other peers have stepped, so that a run resumed with
  // other peers can tell whose moments are valid for each row.
  for (const Floats moment : optimizer_->moments()) {
    for (const auto& [begin, end] : exchange.rows_of_others())
      fill_floats(workspace_.part(moment, begin, end - begin), 0);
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
    const BatchSum own = add_parts(next_part(), examples);
    const float all = counted_by_all(own.counted);
    rescale_gradient(examples, all);
    count_loss(own.loss, examples, all);
    return own.counted == 0 && all > 0 ? give_no_gradient(exchange) : gradients_->give(exchange);
  }
  const Minibatches::Part& part = next_part();
  const float all = counted_by_all(part.counted);
  samples_ += part.examples;
  // A module's own mean loss over no labels would be NaN.
  if (part.counted == 0 && all > 0) return give_no_gradient(exchange);
  const float share = all > 0 ? part.counted / all : static_cast<float>(part.examples) / examples;
  const LossValue loss = gradients_->compute_through(part.features, part.labels, share, exchange);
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
