// The part of LockstepCoordinator that only a run with secure aggregation needs.
#include <algorithm>
#include <utility>

#include "server/lockstep_coordinator.h"
#include "server/sums/secure_sums.h"

namespace gossamer {

// Polls take up most of a round. If the members lagged behind them, the next cohort would begin with losses.
void LockstepCoordinator::follow_members() {
  for (const Event& event : phases_.take_comings_and_goings()) {
    if (const auto* joined = std::get_if<Joined>(&event)) note_presence(*joined);
    if (const auto* left = std::get_if<Left>(&event)) note_absence(*left);
  }
}

// Only those who have the keys, and are still here, get the model.
void LockstepCoordinator::keep_only(std::vector<ClientId>& cohort) {
  std::erase_if(cohort, [&](ClientId client) { return !members_.is_present(client); });
  for (auto next = participants_.begin(); next != participants_.end();) {
    if (std::ranges::binary_search(cohort, next->first)) {
      ++next;
    } else {
      lose(next->second);
      next = participants_.erase(next);
    }
  }
}

// Sums of integers do not depend on their order.
void LockstepCoordinator::take_masked(const CompressedUpdate& update, Participant& participant) {
  participant.slot = Slot::added;
  ++progress_.arrived;
  if (const auto reason = sums_->take(update)) {
    refuse(update.info, *reason);
  } else {
    note_answer(update.info.client);
  }
}

void LockstepCoordinator::take_sum() {
  SecureSums::Outcome sum = sums_->take_outcome();
  const std::int64_t updates = std::ssize(sum.updates.clients);
  count_sum(sum.updates.pooled.info, updates, sum.weight);
  phases_.observe_sum(sum.updates);
  if (!sum.mean.empty()) server_.receive_mean(std::move(sum.mean), updates, sum.weight);
  denominator_ = sum.denominator;
}

}  // namespace gossamer
