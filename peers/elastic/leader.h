#pragma once

#include <limits>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "peers/elastic/membership.h"

namespace gossamer::membership {

// Which memberships need a Quorum. A group is founded again by the first membership of a new leader.
enum class Majority : std::uint8_t { never, to_found, always };

// The meeting point's side of an elastic all-reduce: it numbers memberships, and decides whether a sum
// counts. It stores nothing, so a new one can take over from the members' answers. Messages to and from one
// peer must keep their order. Deterministic; no I/O, no clock. Not thread-safe.
class Leader {
 public:
  // After so many memberships in a row that broke although nobody was lost, one peer is expelled.
  static constexpr int kAttempts = 3;

  struct Send {
    ClientId to;
    Order order;
  };
  // The peer is forgotten, as by lost(). The driver tells it.
  struct Expel {
    ClientId client;
    std::string reason;
  };
  // No peer that is here holds the state. The leader goes on if one comes.
  struct StateIsLost {};
  using Action = std::variant<Send, Expel, StateIsLost>;
  using Actions = std::vector<Action>;

  // The first membership waits until each of `awaited` is ready or lost(): after a restart, all that may
  // hold the state. No membership has fewer than `min_members`; until then the leader waits.
  Leader(std::size_t min_members, std::set<ClientId> awaited, Majority majority = Majority::never);

  // Before the first membership, if the driver hands out the first state: no peer's own can replace it.
  void begin_with(const StateId& state) noexcept {
    state_ = state;
    has_state_ = true;
  }

  // A peer has a new connection. lost() comes between two such calls.
  Actions came(ClientId client);
  Actions lost(ClientId client);
  // Instead of lost(), if it has said so: the group is smaller from now on.
  Actions left(ClientId client);
  Actions heard(const Answer& answer);
  // Verdicts on later steps wait, so that members keep the state before them. At first none waits.
  Actions allow(Round step);

  // The absent peers for lack of which there is no majority.
  Quorum::Ids missing() const { return ready_.size() == here_.size() ? missing_ : Quorum::Ids{}; }
  // Whether the next verdict or membership depends on a peer that is here.
  bool needs(ClientId client) const {
    return members_.empty() ? !ready_.contains(client) : members_.contains(client);
  }

 private:
  void take(const Ready& ready);
  void take(const Vote& vote);
  void take(const auto& /*for_the_driver*/) {}
  void forget(ClientId client);
  void blame(ClientId witness, std::optional<ClientId> suspect);
  void dissolve();
  void decide();
  void form();
  void expel_stale();
  void expel_worst();
  bool has_majority(const Quorum& quorum);
  const Ready* newest() const;
  std::optional<StateId> state_after(const Ready* newest) const;
  Actions take_actions() { return std::exchange(actions_, {}); }

  const std::size_t min_members_;
  const Majority majority_;
  Quorum quorum_;
  Quorum::Ids missing_;
  std::set<ClientId> here_;
  std::set<ClientId> awaited_;  // before the next membership
  std::map<ClientId, Ready> ready_;
  std::set<ClientId> members_;  // empty between memberships
  std::uint64_t number_ = 0;
  bool has_state_ = false;  // from then on state_ is the only valid one
  StateId state_;
  std::map<ClientId, std::uint64_t> votes_;
  Round allowed_ = std::numeric_limits<Round>::max();
  int failures_ = 0;  // since the last verdict or loss
  std::map<ClientId, int> blamed_;
  Actions actions_;
};

}  // namespace gossamer::membership
