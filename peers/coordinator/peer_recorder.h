#pragma once

#include <functional>
#include <optional>
#include <string>

#include "peers/coordinator/peer_coordinator.h"
#include "server/run_keeper.h"

namespace gossamer {

// Keeps the run of peers: turns what the coordinator wants into frames for them and their frames into events
// for it. The same in simulation, under MPI (on rank 0) and over ZeroMQ (in `gossamer server`). One thread.
class PeerRecorder {
 public:
  using Send = std::function<void(ClientId, const Frame&)>;
  // All references outlive it. `send` queues a frame for a peer; `now` is the driver's clock.
  PeerRecorder(const Options& options, PeerCoordinator& coordinator, RunKeeper& keeper, Send send,
               std::function<Seconds()> now);

  void join(ClientId client);
  void leave(ClientId client, const std::string& reason);
  // With topology.min_peers, instead of join(): these peers get the model of this version.
  void begin(const std::vector<ClientId>& peers, Round version);
  // Likewise: a peer takes part again from this round on; one is put out; the run fails.
  void rejoin(ClientId client, Round first) { perform(coordinator_.rejoined(client, first)); }
  void expel(ClientId client, const std::string& reason) { perform(Expel{client, reason}); }
  void fail(const std::string& reason) { perform(coordinator_.fail(reason)); }
  // A ready, a report, a state or a leave. What it is not is dropped.
  void take(const Frame& frame);
  void stop();

  // Set once the run is over; the peers have been told.
  const std::optional<Finish>& end() const noexcept { return end_; }

 private:
  void send_model(ClientId peer);
  void cancel_late();
  void perform(PeerActions actions);
  void perform(const Grant& grant);
  void perform(const Expel& expel);
  void tell(ClientId client, const Frame& frame);

  PeerCoordinator& coordinator_;
  RunKeeper& keeper_;
  Send send_;
  std::function<Seconds()> now_;
  std::uint64_t run_id_;
  bool began_ = false;
  std::optional<Finish> end_;
};

}  // namespace gossamer
