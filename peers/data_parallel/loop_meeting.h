#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>

#include "peers/elastic/membership_host.h"

namespace gossamer {

// Returns a loop peer's Hello. `plain` has default options: peers compare their settings as text later, so
// that an error can name the one that differs.
Hello loop_hello(const Options& plain);

// The rendezvous of peers with their own training loops (docs/internals/memberships.md). It admits peers with
// equal terms, and expels stuck ones. It stores nothing and has no clock. One thread.
class LoopMeeting : private MembershipHost::Owner {
 public:
  using Clock = Transport::Clock;
  // How long the members of an earlier rendezvous have to connect, after the first of them.
  static constexpr std::chrono::seconds kGrace{1};

  // Both references must outlive this object. Dismisses peers that have been too few for `patience`.
  LoopMeeting(const Options& plain, Transport& transport, std::chrono::duration<double> patience);

  // Handles a result of Transport::receive(). Must get every result, timeouts too.
  void handle_received(Result<Message> received, Clock::time_point now);
  // Returns whether any connected peer has begun to train.
  bool is_needed() const;

 private:
  struct Peer {
    membership::Introduction introduction;
    Clock::time_point since;
    std::optional<Clock::time_point> waits_since{};  // set while the peer's loop is blocked
    std::optional<Clock::time_point> slow_since{};   // set while a member waits for this peer's loop
    bool was_told_why = false;                       // the peer was told why it waits
    bool is_reported_slow = false;
  };

  void take_introduction(const membership::Introduction& own);
  void compare_step_terms(const membership::Vote& vote);
  void dismiss_peer(ClientId client, const std::string& reason, FrameType as, FailureCode code);
  void start_leader_if_ready();
  std::string describe_missing_peers(const std::string& after) const;
  void end_long_waits();
  void find_stuck_peers();
  bool is_member(const Peer& peer) const;
  void warn(ClientId client, const std::string& text);
  void tell(ClientId client, const Frame& frame) override { connections_.send(client, frame); }
  void check(const membership::Answer& answer) override;
  void expel(ClientId client, const std::string& reason) override {
    dismiss_peer(client, reason, FrameType::finish, FailureCode::none);
  }
  void forget(ClientId client, const std::string& reason, bool is_loss) override;
  void enter(const membership::Membership& formed) override;
  void lose_state() override;

  Transport& transport_;
  Connections connections_;
  MembershipHost host_{*this, connections_, 0};  // leads once all peers that may hold a state have joined
  const std::chrono::duration<double> patience_;
  Clock::time_point now_;
  std::map<ClientId, Peer> peers_;
  LinkGroup group_;
  std::map<ClientId, membership::Vote> votes_;
  std::set<ClientId> copying_;  // members that have not sent StateCopied
};

}  // namespace gossamer
