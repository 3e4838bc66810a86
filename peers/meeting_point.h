#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "comms/transport.h"
#include "peers/membership_keeper.h"
#include "peers/peer_recorder.h"
#include "server/connections.h"

namespace gossamer {

// The driver of `gossamer server` where peers train without one: it introduces them to one another, once all
// data.clients have come and said where they listen, and then keeps the run. One thread.
class MeetingPoint {
 public:
  // All references outlive it. A peer that is silent for `client_timeout` is lost (transport.h).
  MeetingPoint(const Options& options, Transport& transport);

  // Runs to the end and tells the peers; returns what ended the run. Throws RunError where it failed.
  std::string run(PeerCoordinator& coordinator, RunKeeper& keeper,
                  const std::function<bool()>& stop_requested);

 private:
  using Clock = Transport::Clock;

  void take(Result<Message> received);
  void admit(const Connections::Applicant& applicant);
  void note_address(const Frame& frame);
  void lose(const Connections::Lost& lost);
  void ping();

  // meeting_members.cpp
  void begin_memberships(const std::vector<ClientId>& peers);
  void admit_newcomer(const Connections::Applicant& applicant);
  void introduce_newcomer(ClientId client);
  void take_from_member(const Frame& frame);
  void dismiss(ClientId client, const std::string& reason);
  void follow_recorder();
  void perform(const membership::Keeper::Actions& actions);
  void see_newcomers_off();

  const Options& options_;
  Transport& transport_;
  std::uint64_t run_id_;
  PeerCoordinator* coordinator_ = nullptr;
  std::optional<Connections> connections_;
  std::optional<PeerRecorder> recorder_;
  std::map<ClientId, std::string> addresses_;  // present peers that have given theirs
  bool introduced_ = false;
  Clock::time_point last_ping_{};
  RunKeeper* run_keeper_ = nullptr;
  std::optional<membership::Keeper> memberships_;  // with topology.min_peers, once the run has begun
  std::set<ClientId> entered_;                     // peers that have been given to the coordinator
  std::set<ClientId> newcomers_;                   // welcomed; their addresses are awaited
};

}  // namespace gossamer
