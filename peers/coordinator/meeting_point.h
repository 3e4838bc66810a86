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

// The rendezvous of peer-to-peer training, run by `gossamer server`. It waits until all data.clients have
// sent their addresses, introduces them to one another, and then records the run. One thread.
class MeetingPoint : private MembershipHost::Owner {
 public:
  // All references must outlive this object. A peer silent for `client_timeout` is lost (transport.h).
  MeetingPoint(const Options& options, Transport& transport);

  // Prepares the folder so that peers of topology.min_peers can continue after this process dies, or after an
  // earlier one died. Call before the RunKeeper resumes.
  void look_into(const RunFolder& folder);

  // Runs to the end and tells the peers. Returns why the run ended, or throws RunError if it failed.
  std::string run(PeerCoordinator& coordinator, RunKeeper& keeper,
                  const std::function<bool()>& stop_requested);

 private:
  using Clock = Transport::Clock;

  void handle_received(Result<Message> received);
  void admit(const Connections::Applicant& applicant);
  void note_address(const Frame& frame);
  void introduce_peers();
  void wait_in_lobby();
  void start_clock();
  void handle_lost_peers(const Connections::Lost& lost);
  void ping();

  // The functions below serve topology.min_peers.
  bool can_peers_continue() const;
  bool may_resume_with_fewer();
  void begin_memberships();
  void add_member(ClientId client);
  void sync_with_recorder();
  void wait_for_min_peers(bool is_stopped);
  void dismiss_newcomers();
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
  // The listening address of each connected peer that has sent one.
  std::map<ClientId, std::string> addresses_;
  bool introduced_ = false;
  Clock::time_point last_ping_{};
  RunKeeper* run_keeper_ = nullptr;
  Clock::time_point clock_start_{};
  Seconds clock_offset_ = 0;

  const std::int64_t min_peers_;
  std::optional<EarlierRounds> earlier_;
  std::map<ClientId, Round> completed_;        // the last round of each peer that joined with a model
  std::optional<MembershipHost> memberships_;  // set once the peers are introduced
  std::set<ClientId> newcomers_;               // welcomed peers whose addresses are awaited
  std::set<ClientId> entered_;                 // peers known to the coordinator
  std::string last_loss_ = "a peer is lost";
  std::optional<Clock::time_point> enough_since_;
};

}  // namespace gossamer
