#include "server/driver/stall_watch.h"

#include <algorithm>
#include <utility>

#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "core/settings/sync_kind.h"

namespace gossamer {

bool avoids_stalled_ranks(const Options& options) {
  const bool has_spare_clients = has_unbounded_staleness(options) || ends_rounds_early(options);
  // Not in private or secure runs: skipping ranks would change the sampling that their guarantees assume.
  return has_spare_clients && has_parameter_server(options) && !is_private_run(options) &&
         !has_secure_aggregation(options) && !is_split_learning(options);
}

void StallWatch::updated(ClientId client, Seconds now) {
  const auto asked = asked_at_.extract(client);
  if (!asked) return;
  const Seconds took = now - asked.mapped();
  // A running mean, which the late update of a stalled rank can at most double.
  constexpr double kUpdates = 10;
  const Seconds before = usual_s_.value_or(took);
  usual_s_ = before + std::min((took - before) / kUpdates, before);
}

bool StallWatch::heard(Rank rank, Seconds now) {
  heard_.record_message(rank, now);
  waited_.erase(rank);
  return stalled_.erase(rank) > 0;
}

StallWatch::Findings StallWatch::look(Seconds now) {
  constexpr Seconds kQuiet = 1, kLeastPatience = 2;
  const Seconds passed = now - std::exchange(looked_at_, now);
  Findings findings;
  if (!usual_s_) return findings;
  const Seconds patience = std::max(kLeastPatience, 3 * *usual_s_);
  for (const auto& [rank, silence] : heard_.ranks_silent_for(kQuiet, now)) {
    if (stalled_.contains(rank)) continue;
    const auto [waited, is_new] = waited_.try_emplace(rank, 0);
    // Cap each interval: this process receives nothing while it trains or evaluates, so a pause may be its
    // own.
    if (is_new) {
      findings.to_probe.push_back(rank);
    } else if ((waited->second += std::min(passed, patience / 4)) > patience) {
      stalled_.insert(rank);
      findings.stalled.push_back(rank);
    }
  }
  return findings;
}

}  // namespace gossamer
