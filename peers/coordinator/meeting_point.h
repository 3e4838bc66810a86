#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "comms/transport.h"
#include "peers/coordinator/peer_recorder.h"
#include "peers/elastic/earlier_rounds.h"
#include "peers/elastic/membership_host.h"
#include "server/driver/connections.h"

namespace gossamer {

// The driver of `gossamer server` where peers train without one: it introduces them to one another, once all
// data.clients have come and said where they listen, and then keeps the run. One thread.
class MeetingPoint : private MembershipHost::Owner {
 public:
  // All references outlive it. A peer that is silent for `client_timeout` is lost (transport.h).
  MeetingPoint(const Options& options, Transport& transport);

  // With topology.min_peers, before the run's keeper resumes: lets peers go on that outlive this process, or
  // have outlived an earlier one.
  void look_into(const RunFolder& folder);

  // Runs to the end and tells the peers; returns what ended the run. Throws RunError where it failed.
  std::string run(PeerCoordinator& coordinator, RunKeeper& keeper,
                  const std::function<bool()>& stop_requested);

 private:
  using Clock = Transport::Clock;

  void take(Result<Message> received);
  void admit(const Connections::Applicant& applicant);
  void note_address(const Frame& frame);
  void introduce();
  void start_clock();
  void lose(const Connections::Lost& lost);
  void ping();

  // With topology.min_peers.
  bool peers_can_go_on() const;
  bool may_resume_with_fewer();
  void begin_memberships();
  void add_member(ClientId client);
  void follow_recorder();
  void wait_for_enough(bool is_stopped);
  void see_newcomers_off();
  void tell(ClientId client, const Frame& frame) override;
  void expel(ClientId client, const std::string& reason) override;
  void forget(ClientId client, const std::string& reason, bool is_loss) override;
  void enter(const membership::Membership& formed) override;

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
  Clock::time_point clock_start_{};
  Seconds clock_offset_ = 0;

  const std::int64_t min_peers_;
  std::optional<EarlierRounds> earlier_;
  std::map<ClientId, Round> completed_;        // the last rounds of peers that came with a model
  std::optional<MembershipHost> memberships_;  // once the peers are introduced
  std::set<ClientId> newcomers_;               // welcomed; their addresses are awaited
  std::set<ClientId> entered_;                 // known to the coordinator
  std::string last_loss_ = "a peer is lost";
  std::optional<Clock::time_point> enough_since_;
};

}  // namespace gossamer
