#pragma once

#include <deque>
#include <set>

#include "peers/coordinator/peer_checkpoints.h"

// The two ways in which peers' reports and states become a round of the run. Both classes have add_report(),
// which returns false for a repeated report; add_state(), which returns false for an unwanted state; and
// advance(), for the round after the last closed one.
namespace gossamer {

// Under bsp and ssp: a round is complete when all its participants have reported that round.
class SynchronousRounds {
 public:
  // `asks_late`: states are requested after a round's reports, and not with its grant.
  SynchronousRounds(const PeerPace& pace, bool asks_late) : pace_(pace), asks_late_(asks_late) {}

  bool add_report(const PeerReport& report) {
    return open_[report.info.round].reports.try_emplace(report.info.client, report).second;
  }
  bool add_state(const FrameHeader& header, std::shared_ptr<FloatBuffer> state, const PeerProgress& progress,
                 PeerCheckpoints&);
  RoundStep advance(PeerProgress& progress, PeerCheckpoints& checkpoints, Seconds now);

  void forget_state_request(ClientId client) { asked_.erase(client); }
  // See PeerCoordinator::ready() and take_late().
  void add_ready(ClientId client, Round round) { open_[round].ready.insert(client); }
  std::vector<ClientId> take_late(const PeerProgress& progress);

 private:
  struct OpenRound : CollectedRound {
    std::set<ClientId> ready;
    bool has_cancelled_late = false;
  };

  PeerPace pace_;
  bool asks_late_;
  std::map<Round, OpenRound> open_;
  // The peers whose states were requested for the next round, and whether their models sufficed then.
  std::map<ClientId, bool> asked_;
};

// Under async: N present peers complete a round with any N reports, or with more until the run has had N
// times `update_examples` per round.
class AsynchronousRounds {
 public:
  AsynchronousRounds(const PeerPace& pace, std::int64_t update_examples)
      : obeys_grants_(pace.obeys_grants()), update_examples_(static_cast<double>(update_examples)) {}

  bool add_report(const PeerReport& report);
  bool add_state(const FrameHeader& header, std::shared_ptr<FloatBuffer> state, const PeerProgress&,
                 PeerCheckpoints& checkpoints);
  RoundStep advance(PeerProgress& progress, PeerCheckpoints& checkpoints, Seconds);

 private:
  bool has_used_all_grants(const PeerProgress& progress) const;

  bool obeys_grants_;
  double update_examples_;
  double spare_examples_ = 0;              // reported examples that no closed round has needed
  std::deque<PeerReport> reports_;         // reports that are not yet part of a round
  std::map<ClientId, Round> reached_;      // the last round that each peer has reported
  std::optional<CollectedRound> closing_;  // the round that waits for states
  bool asked_for_models_ = false;          // its peers were told that their models suffice
};

}  // namespace gossamer
