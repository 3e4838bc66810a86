#pragma once

#include "peers/elastic/membership.h"

namespace gossamer::membership {

// A peer's side of an elastic all-reduce. Its driver does the duty() and reports the outcome by the function
// that is named beside it. Deterministic; no I/O, no clock, no vectors. Not thread-safe.
class Member {
 public:
  enum class Duty : std::uint8_t {
    wait,     // for the leader
    listen,   // drop the link and take a new address: listening()
    connect,  // to the membership(): connected() or broke()
    copy,     // the first member's state: copied() or broke()
    sum,      // the next step's input, once there is one: summed() or broke()
    apply,    // the sum that it has voted for: applied()
  };

  explicit Member(ClientId self) : self_(self) {}

  // The state with which the peer begins. Without one it is a newcomer. Not within a membership.
  void hold(const StateId& state) noexcept;
  // Orders that do not fit are ignored.
  void heard(const Order& order);
  // The connection to the leader is new, and the leader may be too.
  void reconnected() noexcept;

  Duty duty() const noexcept;
  const Membership& membership() const noexcept { return membership_; }
  const std::optional<StateId>& state() const noexcept { return state_; }
  bool lacks_state() const noexcept { return state_ != membership_.state; }

  Ready listening(std::string address);
  void connected() noexcept { phase_ = membership_.copies ? Phase::copying : Phase::summing; }
  void copied();
  Vote summed(std::uint64_t checksum) noexcept;
  void applied() noexcept { has_verdict_ = false; }
  // `rank`: in the membership, as a link's Fault::peer.
  void broke(Rank rank);

 private:
  enum class Phase : std::uint8_t { apart, called, ready, connecting, copying, summing, voted };

  void hold_in_membership();

  ClientId self_;
  Phase phase_ = Phase::apart;
  bool has_verdict_ = false;
  Membership membership_;
  std::optional<StateId> state_;
  std::optional<StateId> voted_for_;  // until a verdict or the next membership
  bool is_in_doubt_ = false;          // that vote's verdict may have been lost with a connection
  std::uint64_t number_of_state_ = 0;
  Quorum quorum_;
  std::optional<ClientId> suspect_;
};

}  // namespace gossamer::membership
