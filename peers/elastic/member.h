#pragma once

#include "peers/elastic/membership.h"

namespace gossamer::membership {

// A peer's side of an elastic all-reduce. Its driver does the duty() and reports the outcome by the function
// that is named beside it. Deterministic; no I/O, no clock, no vectors. Not thread-safe.
class Member {
 public:
  enum class Duty : std::uint8_t {
    wait,     // wait for the leader
    listen,   // drop the link and take a new address: on_listening()
    connect,  // connect to the membership(): on_connected() or report_broken_link()
    copy,     // copy the first member's state: on_copied() or report_broken_link()
    sum,      // all-reduce the next step's input, once there is one: on_summed() or report_broken_link()
    apply,    // apply the sum that this member voted for: on_applied()
  };

  explicit Member(ClientId self) : self_(self) {}

  // Sets the peer's initial state; a peer without one is a newcomer. Must not be called within a membership.
  void set_initial_state(const StateId& state) noexcept;
  // Handles an order of the leader. Ignores orders that do not fit the current phase.
  void handle_order(const Order& order);
  // Notes a new connection to the leader, which may itself be new.
  void reconnected() noexcept;

  Duty duty() const noexcept;
  const Membership& membership() const noexcept { return membership_; }
  const std::optional<StateId>& state() const noexcept { return state_; }
  bool lacks_state() const noexcept { return state_ != membership_.state; }

  Ready on_listening(std::string address);
  void on_connected() noexcept { phase_ = membership_.copies ? Phase::copying : Phase::summing; }
  void on_copied();
  Vote on_summed(std::uint64_t checksum) noexcept;
  void on_applied() noexcept { has_verdict_ = false; }
  // Reports that the link failed at `rank`, a rank in the membership as in a link's Fault::peer.
  void report_broken_link(Rank rank);

 private:
  enum class Phase : std::uint8_t { apart, called, ready, connecting, copying, summing, voted };

  void record_membership_of_state();

  ClientId self_;
  Phase phase_ = Phase::apart;
  bool has_verdict_ = false;
  Membership membership_;
  std::optional<StateId> state_;
  std::optional<StateId> voted_for_;  // the state voted for, until a verdict or the next membership
  bool is_in_doubt_ = false;          // the last vote's verdict may have been lost with a connection
  std::uint64_t number_of_state_ = 0;
  Quorum quorum_;
  std::optional<ClientId> suspect_;
};

}  // namespace gossamer::membership
