#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "peers/elastic/leader.h"
#include "server/driver/connections.h"

// The meeting point of peers whose training loops are their own (docs/internals/memberships.md). "Terms" are
// lines of "NAME = VALUE" that must be equal at all peers.
namespace gossamer {

inline constexpr std::uint64_t kMostTermsBytes = std::uint64_t{16} << 20U;

// A peer's first frame after its welcome. The meeting point has no configuration of the group but this.
struct LoopIntroduction {
  std::int64_t population = 0;     // data.clients
  std::int64_t min_peers = 0;      // 1 or more
  std::int64_t start_clients = 0;  // 0: all
  bool is_running = false;         // it has been a member, maybe at an earlier meeting point
  std::string terms;               // they cover the three numbers

  Frame frame(ClientId from) const;
};

// `plain`: options at their defaults. Peers compare their terms instead, which can name a difference.
Hello loop_hello(const Options& plain);
// A vote with the terms of its step. `seniority`: the sums that the peer has taken part in.
Frame with_terms(const Frame& vote, std::int64_t seniority, std::string_view terms);

// Admits peers with equal terms, and drives a membership::Leader. It stores nothing and has no clock. One
// thread.
class LoopMeeting {
 public:
  using Clock = Transport::Clock;
  // The time that the members of an earlier meeting point have to come, after the first of them.
  static constexpr std::chrono::seconds kGrace{1};

  // Both references outlive it. Peers that are too few for `patience` are sent away.
  LoopMeeting(const Options& plain, Transport& transport, std::chrono::duration<double> patience);

  // Takes every result of Transport::receive(), time-outs too.
  void take(Result<Message> received, Clock::time_point now);
  // Whether a peer is here that has begun to train.
  bool is_needed() const;

 private:
  struct Peer {
    LoopIntroduction introduction;
    Clock::time_point since;
    std::optional<membership::Ready> ready{};  // until it is in a membership
  };
  struct Ballot {
    std::int64_t seniority;
    std::string terms;
  };

  void admit(const Connections::Applicant& applicant);
  void hear(const Frame& frame);
  void introduce(const Frame& frame);
  void compare_ballots();
  void send_away(ClientId client, const std::string& reason, FrameType as = FrameType::finish);
  void ask_to_reconnect(ClientId client, const std::string& reason);
  void forget(ClientId client, const std::string& reason, bool is_loss = true);
  void begin_if_complete();
  void end_long_waits();
  void perform(const membership::Leader::Actions& actions);

  Transport& transport_;
  Connections connections_;
  const std::chrono::duration<double> patience_;
  Clock::time_point now_;
  std::map<ClientId, Peer> peers_;
  std::optional<membership::Leader> leader_;  // once the peers that may hold a state have come
  LinkGroup group_;
  std::map<ClientId, Ballot> ballots_;
  std::optional<Clock::time_point> too_few_since_;
  bool has_warned_ = false;  // in this wait
};

}  // namespace gossamer
