#include <algorithm>
#include <utility>

#include "peers/coordinator/peer_rounds.h"

namespace gossamer {

bool SynchronousRounds::add_state(const FrameHeader& header, std::shared_ptr<FloatBuffer> state,
                                  const PeerProgress& progress, PeerCheckpoints&) {
  // A peer that gossips at its own pace sends its current model, perhaps of a later round. Accept that model
  // only if it was requested, and count it for the round that closes next.
  if (!pace_.exchanges_together() && !asked_.contains(header.client)) return false;
  const Round round = pace_.exchanges_together() ? header.round : progress.next_round();
  if (!progress.is_open(round)) return false;
  open_[round].add_state(header, std::move(state));
  return true;
}

RoundStep SynchronousRounds::advance(PeerProgress& progress, PeerCheckpoints& checkpoints, Seconds now) {
  const Round round = progress.next_round();
  const auto found = open_.find(round);
  if (found == open_.end()) return {};
  OpenRound& open = found->second;
  const std::vector<ClientId> participants = progress.participants(round);
  const auto has_reported = [&](ClientId client) { return open.reports.contains(client); };
  if (participants.empty() || !std::ranges::all_of(participants, has_reported)) return {};
  if (!open.reported_at) open.reported_at = now;
  const std::vector<ClientId> missing = checkpoints.missing_states(round, open, progress);
  if (missing.empty()) {
    asked_.clear();
    return {{}, std::move(open_.extract(found).mapped())};
  }
  // Request the missing states now. With topology.min_peers any survivor still has this round's model, since
  // the next all-reduce does not count before this round is closed.
  RoundStep step;
  if (!asks_late_) return step;
  const bool suffices = checkpoints.model_suffices(round, progress);
  for (const ClientId client : missing) {
    const auto [asked, is_first] = asked_.try_emplace(client, suffices);
    if (std::exchange(asked->second, suffices) != suffices || is_first) step.to_ask.push_back(client);
  }
  return step;
}

std::vector<ClientId> SynchronousRounds::take_late(const PeerProgress& progress) {
  const auto found = open_.find(progress.next_round());
  if (found == open_.end()) return {};
  OpenRound& open = found->second;
  if (open.ready.empty() || open.has_cancelled_late) return {};
  std::vector<ClientId> late = progress.members.here();
  std::erase_if(late, [&](ClientId client) { return open.ready.contains(client); });
  open.has_cancelled_late = std::ssize(late) <= pace_.backups();
  return open.has_cancelled_late ? late : std::vector<ClientId>{};
}

}  // namespace gossamer
