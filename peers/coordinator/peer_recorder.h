#pragma once

#include <functional>
#include <optional>
#include <string>

#include "peers/coordinator/gossip_links.h"
#include "peers/coordinator/peer_coordinator.h"
#include "server/keeper/run_keeper.h"

namespace gossamer {

// Records a run of peers: turns the coordinator's actions into frames, and the peers' frames into its events.
// The same in simulation, under MPI (on rank 0) and over ZeroMQ (in `gossamer server`). One thread.
class PeerRecorder {
 public:
  using Send = std::function<void(ClientId, const Frame&)>;
  // All references must outlive this object. `send` queues a frame for a peer; `now` is the driver's clock.
  PeerRecorder(const Options& options, PeerCoordinator& coordinator, RunKeeper& keeper, Send send,
               std::function<Seconds()> now);

  std::function<void()> before_commit;  // optional

  void join(ClientId client);
  void leave(ClientId client, const std::string& reason);
  // Sends these peers the model of this version. Replaces join() with topology.min_peers.
  void begin(const std::vector<ClientId>& peers, Round version);
  // With topology.min_peers: readmit a peer from round `first` on, expel a peer, or fail the run.
  void rejoin(ClientId client, Round first) { perform(coordinator_.rejoined(client, first)); }
  void expel(ClientId client, const std::string& reason) { perform(Expel{client, reason}); }
  void fail(const std::string& reason) { perform(coordinator_.fail(reason)); }
  // Handles a peer's ready, report, state, lost or leave frame, and drops any other.
  void take(const Frame& frame);
  void stop();

  // Returns the run's result once it is over and the peers have been told; until then nothing.
  const std::optional<Finish>& end() const noexcept { return end_; }

 private:
  void send_model(ClientId peer);
  void note_fault(ClientId client, const std::string& reason);
  void lose_link(ClientId witness, ClientId other);
  void fail_if_in_parts(const std::string& cause);
  void cancel_late();
  void skip_evaluation(Round round);
  void perform(PeerActions actions);
  void perform(const Grant& grant);
  void perform(const Expel& expel);
  void count(const Frame& frame);
  void send_to_peer(ClientId client, const Frame& frame);

  PeerCoordinator& coordinator_;
  RunKeeper& keeper_;
  Send send_;
  std::function<Seconds()> now_;
  std::uint64_t run_id_;
  std::optional<GossipLinks> links_;  // set if peers gossip
  bool needs_all_links_;
  bool explains_gaps_;  // between evaluations, once
  bool began_ = false;
  std::optional<Finish> end_;
};

}  // namespace gossamer
