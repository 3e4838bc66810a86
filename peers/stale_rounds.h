#pragma once

#include <cstddef>
#include <map>
#include <span>

#include "core/buffers.h"
#include "core/update.h"

namespace gossamer {

// One peer's training ahead of its all-reduces, which run in order: z(t) = z(t - 1) + mean u(t). Round t
// begins with z(t - 1 - lag), even if a newer model is there, so that times do not change the result. Half
// of the peer's own updates since then is added: without them (Pipe-SGD; Li et al. 2018), rounds of many
// steps repeat one another's work and overshoot. Holds 2 lag + 2 vectors at most. Not thread-safe.
class StaleRounds {
 public:
  struct UnsummedUpdate {
    UpdateInfo info;
    FloatBuffer values;
  };
  // `model` is z(round). Its last `statistics` floats are averaged as values, since stale differences could
  // make a variance negative.
  StaleRounds(Round lag, std::size_t statistics, Round round, SharedFloats model);

  Round trained_rounds() const noexcept { return trained_; }
  // Returns how many earlier all-reduces are missing from the model that this round begins with.
  Round staleness_of(Round round) const noexcept;
  // Returns whether no round is being trained, and the next round's model is available.
  bool may_train() const { return !is_training_ && models_.contains(base_round()); }
  // Returns the model that the next round begins with.
  SharedFloats begin_round();
  void end_round(const UpdateInfo& info, FloatBuffer update);

  // Returns the update for the next all-reduce. Requires a round that is trained and not summed.
  UnsummedUpdate next_unsummed_update() const;
  // Takes the model that results from the all-reduce of next_unsummed_update().
  void set_summed_model(SharedFloats model);

 private:
  Round base_round() const noexcept;

  Round lag_, first_, trained_;
  std::size_t parameters_;  // the floats before the statistics
  bool is_training_ = false;
  std::map<Round, SharedFloats> models_;  // the summed models from round base_round() on
  std::map<Round, UnsummedUpdate>
      updates_;  // the updates from round base_round() on, with the statistics as values
};

}  // namespace gossamer
