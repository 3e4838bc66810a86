#include <algorithm>
#include <utility>

#include "peers/coordinator/peer_rounds.h"

namespace gossamer {

bool AsynchronousRounds::add_report(const PeerReport& report) {
  reports_.push_back(report);
  spare_examples_ += report.info.weight;
  reached_[report.info.client] = report.info.round;
  return true;
}

bool AsynchronousRounds::add_state(const FrameHeader& header, std::shared_ptr<FloatBuffer> state,
                                   const PeerProgress&, PeerCheckpoints& checkpoints) {
  if (!checkpoints.take_cancelled_request(header.client) && closing_)
    closing_->add_state(header, std::move(state));
  return true;
}

RoundStep AsynchronousRounds::advance(PeerProgress& progress, PeerCheckpoints& checkpoints, Seconds) {
  const Round round = progress.next_round();
  const std::int64_t present = progress.members.present();
  if (!closing_) {
    // Close the round with too few reports if no peer may train further, as after the loss of slow peers.
    const bool all_wait = has_used_all_grants(progress);
    const double needed = update_examples_ * static_cast<double>(present);
    if ((std::ssize(reports_) < present || spare_examples_ < needed) && !all_wait) return {};
    spare_examples_ -= needed;
    const std::int64_t taken = needed > 0 ? std::ssize(reports_) : present;
    closing_.emplace();
    for (ClientId place = 0; place < taken && !reports_.empty(); ++place) {
      closing_->reports.try_emplace(place, reports_.front());
      reports_.pop_front();
    }
    if (all_wait && progress.granted == progress.last_grant && std::ssize(reports_) < present)
      progress.unpaid = round + 1;
    asked_for_models_ = checkpoints.model_suffices(round, progress);
    if (checkpoints.needs_states(round, progress)) return {checkpoints.state_senders(round, progress)};
    return {{}, std::exchange(closing_, std::nullopt)};
  }
  const std::vector<ClientId> missing = checkpoints.missing_states(round, *closing_, progress);
  // A signal has made this round the last.
  if (!checkpoints.model_suffices(round, progress) && std::exchange(asked_for_models_, false))
    return {missing};
  if (!missing.empty()) {
    // Wait for the missing states, but cancel an optional checkpoint once the next round's reports are in.
    if (checkpoints.requires_states(round, progress) || std::ssize(reports_) < present) return {};
    checkpoints.cancel_extra_checkpoints(missing);
  }
  return {{}, std::exchange(closing_, std::nullopt)};
}

bool AsynchronousRounds::has_used_all_grants(const PeerProgress& progress) const {
  return obeys_grants_ && std::ranges::all_of(progress.members.here(), [&](ClientId client) {
           const auto found = reached_.find(client);
           return found != reached_.end() && found->second >= progress.granted;
         });
}

}  // namespace gossamer
