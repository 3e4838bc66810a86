#pragma once

#include <limits>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "peers/elastic/membership.h"

namespace gossamer::membership {

// When a membership needs a majority of the earlier members (Quorum): never, only if it is a new leader's
// first, or always.
enum class MajorityRule : std::uint8_t { never, to_found, always };

// The rendezvous's side of an elastic all-reduce: it numbers memberships, and decides whether a sum counts.
// It stores nothing, so a new leader can take over from the members' answers. Messages to and from one peer
// must keep their order. Deterministic; no I/O, no clock. Not thread-safe.
class Leader {
 public:
  // The number of memberships in a row that may break with no peer lost, before one peer is expelled.
  static constexpr int kAttempts = 3;

  struct Send {
    ClientId to;
    Order order;
  };
  // Asks the driver to tell a peer that it is expelled. The leader has forgotten it, as by peer_lost().
  struct Expel {
    ClientId client;
    std::string reason;
  };
  // Reports that no connected peer holds the state. The leader continues if such a peer connects.
  struct StateIsLost {};
  using Action = std::variant<Send, Expel, StateIsLost>;
  using Actions = std::vector<Action>;

  // The first membership waits until each of `awaited` is ready or peer_lost(): after a restart, all that may
  // hold the state. No membership has fewer than `min_members`; until then the leader waits.
  Leader(std::size_t min_members, std::set<ClientId> awaited, MajorityRule majority = MajorityRule::never);

  // Fixes the first state, handed out by the driver, so no peer's replaces it. Call before any membership.
  void set_first_state(const StateId& state) noexcept {
    state_ = state;
    has_state_ = true;
  }

  // Registers a peer's new connection. Call peer_lost() before the same peer connects again.
  Actions add_peer(ClientId client);
  Actions peer_lost(ClientId client);
  // Like peer_lost(), for a peer that announced its departure: later majorities no longer count it.
  Actions peer_left(ClientId client);
  Actions handle_answer(const Answer& answer);
  // Holds back verdicts on steps after `step`, so that members keep their state. Initially none is held back.
  Actions allow_steps_to(Round step);

  // Returns the absent peers without which there is no majority.
  Quorum::Ids missing_peers() const { return ready_.size() == connected_.size() ? missing_ : Quorum::Ids{}; }
  // Returns whether the next verdict or membership depends on this connected peer.
  bool waits_for_peer(ClientId client) const {
    return members_.empty() ? !ready_.contains(client) : members_.contains(client);
  }

 private:
  void process_answer(const Ready& ready);
  void process_answer(const Vote& vote);
  void process_answer(const auto& /*for_the_driver*/) {}
  void remove_peer(ClientId client);
  void record_suspect(ClientId witness, std::optional<ClientId> suspect);
  void end_membership();
  void issue_verdict();
  void form_membership();
  void expel_members_of_ended_group();
  void expel_most_blamed();
  bool has_majority(const Quorum& quorum);
  const Ready* newest_ready() const;
  std::optional<StateId> state_to_continue_from(const Ready* newest) const;
  Actions take_actions() { return std::exchange(actions_, {}); }

  const std::size_t min_members_;
  const MajorityRule majority_;
  Quorum quorum_;
  Quorum::Ids missing_;
  std::set<ClientId> connected_;
  std::set<ClientId> awaited_;  // peers that the next membership waits for
  std::map<ClientId, Ready> ready_;
  std::set<ClientId> members_;  // empty between memberships
  std::uint64_t number_ = 0;
  bool has_state_ = false;  // once true, state_ is the only valid state
  StateId state_;
  std::map<ClientId, std::uint64_t> votes_;
  Round allowed_ = std::numeric_limits<Round>::max();
  int failures_ = 0;  // broken memberships since the last verdict or lost peer
  std::map<ClientId, int> blamed_;
  Actions actions_;
};

}  // namespace gossamer::membership
