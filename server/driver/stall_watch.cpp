#include "server/driver/stall_watch.h"

#include <algorithm>
#include <utility>

#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "core/settings/sync_kind.h"

namespace gossamer {

bool avoids_stalled_ranks(const Options& options) {
  const bool has_spare_clients = has_unbounded_staleness(options) || ends_rounds_early(options);
  // Epsilon and the thresholds of secure sums rest on how clients are drawn.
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
  return std::exchange(ranks_[rank], Watched{now}).is_stalled;
}

StallWatch::Findings StallWatch::look(Seconds now) {
  constexpr Seconds kQuiet = 1, kLeastPatience = 2;
  const Seconds passed = now - std::exchange(looked_at_, now);
  Findings findings;
  if (!usual_s_) return findings;
  const Seconds patience = std::max(kLeastPatience, 3 * *usual_s_);
  for (auto& [rank, watched] : ranks_) {
    if (watched.is_stalled || now - watched.heard_at < kQuiet) continue;
    if (!watched.waited) findings.to_probe.push_back(rank);
    // This process receives nothing while it trains or evaluates, so one long pause proves nothing.
    watched.waited = watched.waited ? *watched.waited + std::min(passed, patience / 4) : 0;
    watched.is_stalled = *watched.waited > patience;
    if (watched.is_stalled) findings.stalled.push_back(rank);
  }
  return findings;
}

std::vector<Rank> StallWatch::stalled() const {
  std::vector<Rank> all;
  for (const auto& [rank, watched] : ranks_) {
    if (watched.is_stalled) all.push_back(rank);
  }
  return all;
}

}  // namespace gossamer
