#include "peers/stale_rounds.h"

#include <algorithm>
#include <utility>

namespace gossamer {

StaleRounds::StaleRounds(Round lag, std::size_t statistics, Round round, SharedFloats model)
    : lag_(lag), first_(round), trained_(round), parameters_(model.size() - statistics) {
  models_[round] = std::move(model);
}

Round StaleRounds::base_round() const noexcept { return std::max(first_, trained_ - lag_); }

Round StaleRounds::staleness_of(Round round) const noexcept { return std::min(lag_, round - 1 - first_); }

SharedFloats StaleRounds::begin_round() {
  is_training_ = true;
  models_.erase(models_.begin(), models_.find(base_round()));
  updates_.erase(updates_.begin(), updates_.upper_bound(base_round()));
  const std::span<const float> model = models_.at(base_round()).values;
  FloatBuffer start(model.begin(), model.end());
  for (const auto& [round, update] : updates_) {
    for (std::size_t i = 0; i < parameters_; ++i) start[i] += update.values[i] / 2;
  }
  return SharedFloats::of(std::move(start));
}

void StaleRounds::end_round(const UpdateInfo& info, FloatBuffer update) {
  const std::span<const float> start = models_.at(base_round()).values;
  for (std::size_t i = parameters_; i < update.size(); ++i) update[i] += start[i];
  updates_[++trained_] = {info, std::move(update)};
  is_training_ = false;
}

StaleRounds::UnsummedUpdate StaleRounds::next_unsummed_update() const {
  const auto& [round, model] = *models_.rbegin();
  UnsummedUpdate next = updates_.at(round + 1);
  for (std::size_t i = parameters_; i < next.values.size(); ++i) next.values[i] -= model.values[i];
  return next;
}

void StaleRounds::set_summed_model(SharedFloats model) {
  models_[models_.rbegin()->first + 1] = std::move(model);
}

}  // namespace gossamer
