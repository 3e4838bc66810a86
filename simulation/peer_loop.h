#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "peers/coordinator/peer_recorder.h"
#include "peers/peer_protocol.h"
#include "simulation/peer_wires.h"
#include "simulation/virtual_peers.h"

namespace gossamer {

// The driver of a PeerProtocol in virtual time, with all peers in it. Training really runs; its duration and
// that of every message come from the device model. A run does not depend on the order in which the training
// of its peers really ends.
class PeerLoop {
 public:
  // `options` and `peers` must outlive this object.
  PeerLoop(const Options& options, const ParameterLayout& layout, VirtualPeers& peers);

  // Runs to the end; returns the reason for the end. Throws RunError if the run failed.
  std::string run(PeerCoordinator& coordinator, RunKeeper& keeper,
                  const std::function<bool()>& stop_requested);

  const PeerModel& model_of(ClientId client) const { return protocol_.model_of(client); }

 private:
  // Lockstep peers end a round at different times, and go on from these if the run is resumed.
  std::vector<std::vector<Seconds>*> clocks_by_peer();
  std::vector<Seconds> clocks_at_commit(Round version);
  void restore_clocks(std::span<const Seconds> clocks, Round version);
  void handle_frame(const Frame& frame);
  void queue_actions(PeerProtocol::Actions actions);
  void perform_queued_actions();
  void perform(const PeerProtocol::Train& work);
  void perform(PeerProtocol::Send& message);
  void perform(const PeerProtocol::Sum& sum) { sums_.push_back(sum); }
  void perform(const PeerProtocol::Tell& told) { recorder_->take(told.frame); }
  void perform(const PeerProtocol::Leave& farewell) { recorder_->leave(farewell.client, farewell.reason); }
  static void perform(const PeerProtocol::Warn& warning);

  Seconds start_time_of(const PeerProtocol::Train& work);
  void begin_round_with_backups();
  void charge_reported_samples(ClientId client);
  void end_training(ClientId client);
  // Advances a lockstep run, in which all peers are in one phase: training, then messages or an all-reduce.
  void advance_lockstep();
  void advance_clocks(const std::vector<Seconds>& clocks);
  Round common_round() const;
  void deliver_sent_shares();
  void hand_over_sent_shares();
  void run_all_reduce();
  std::vector<ExchangeBytes> exchange_messages(const std::vector<PeerProtocol::Sum>& sums);
  void advance_clocks_by_steps(VirtualPeers::StepExchange floats);
  // Advances an asynchronous run, one event after the other.
  void advance_async();

  const Options& options_;
  VirtualPeers& peers_;
  const DeviceModel devices_;
  const PeerPace pace_;
  const bool lockstep_, overlaps_;
  std::unique_ptr<Topology> topology_;
  PeerWires wires_;
  PeerProtocol protocol_;
  std::optional<PeerRecorder> recorder_;

  // By client: its round, when that round began, and when its work so far ends.
  std::vector<Round> round_;
  std::vector<Seconds> began_, ready_;
  // Each client's virtual time in the all-reduces, which may lag behind training: now, and after each round.
  std::vector<Seconds> summing_;
  std::map<Round, std::vector<Seconds>> summed_;
  std::map<Round, Seconds> granted_;
  std::deque<PeerProtocol::Action> actions_;

  std::set<ClientId> uncounted_;           // peers whose loop may report other samples than planned
  std::vector<ClientId> trainers_;         // lockstep: the peers that are training
  std::vector<PeerProtocol::Train> held_;  // with backup workers: work held until all times are known
  std::map<ClientId, std::shared_ptr<double>> done_;  // the share of its steps that a late peer has made
  std::vector<PeerProtocol::Send> sent_;
  std::vector<PeerProtocol::Sum> sums_;

  Seconds now_ = 0;
  std::uint64_t order_ = 0;
  using Event = std::variant<ClientId, PeerProtocol::Send>;    // a peer that has trained, or a message
  std::map<std::pair<Seconds, std::uint64_t>, Event> events_;  // ordered by time, then by creation
};

}  // namespace gossamer
