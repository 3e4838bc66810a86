#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "comms/peer_codec.h"
#include "core/buffers.h"
#include "server/members.h"

namespace gossamer {

// The states that peers have sent: each is a model, followed by the peer's residuals and momentum.
using PeerStates = std::map<ClientId, std::shared_ptr<FloatBuffer>>;

// The reports and states that have arrived for one round.
struct CollectedRound {
  std::map<ClientId, PeerReport> reports;
  PeerStates states;
  std::set<ClientId> whole;            // the peers whose entry in `states` is not just their model
  std::optional<Seconds> reported_at;  // when the last report arrived

  void add_state(const FrameHeader& header, std::shared_ptr<FloatBuffer> state) {
    if (is_model_only(header) && whole.contains(header.client)) return;
    if (!is_model_only(header)) whole.insert(header.client);
    states[header.client] = std::move(state);
  }
};

// The next step of a round. If both fields are empty, the round waits.
struct RoundStep {
  std::vector<ClientId> to_ask;  // peers that must be asked for their states
  std::optional<CollectedRound> complete{};
};

// How far a run of peers has come, who takes part, and with which round it ends.
struct PeerProgress {
  Round next_round() const noexcept { return version + 1; }
  // Returns whether peers may work on this round, and it is not yet closed.
  bool is_open(Round round) const noexcept { return round > version && round <= granted; }
  bool is_final_round(Round round) const noexcept {
    return round == last_round || unpaid == round + 1 || last_search == round ||
           (is_stopping && (!stop_round || round == *stop_round));
  }
  std::vector<ClientId> participants(Round round) const {
    std::vector<ClientId> present = members.here();
    for (const auto& [client, first] : first_rounds) {
      if (first > round) std::erase(present, client);
    }
    return present;
  }

  Members members;
  Round last_round, last_grant;
  Round version = 0, granted = 0;            // the last closed round, and the last that peers may begin
  std::map<ClientId, Round> first_rounds{};  // the first round of each peer that has joined again
  std::optional<Round> unpaid{};             // the first round that the privacy budget does not cover
  std::optional<Round> last_search{};        // the round in which the peers' line search has ended
  bool is_stopping = false;
  std::optional<Round> stop_round{};  // the last round of a stopped synchronous run
};

}  // namespace gossamer
