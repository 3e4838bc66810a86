#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "client/client_states.h"
#include "core/shard_plan.h"
#include "simulation/event_loop.h"
#include "simulation/virtual_clients.h"

namespace gossamer {

class Journey;
class ReceivedMasks;
class SiteSums;

// Thrown by a wait for work that the host has interrupted. The run ends as after a signal.
struct SimulationStopped {};

// Virtual clients with their lasting states, whoever trains them. Work is done on a copy of a state: work
// that is called off, or under way when the run is saved, has changed nothing.
class SimulatedClients : public VirtualClients {
 public:
  SimulatedClients(const Options& options, ClientStates states);

  virtual const ShardPlan& shards() const = 0;
  // A masked update has a known length, so a cohort's updates need not wait in memory for one another.
  std::size_t answer_bytes(const Parcel& model) const final;
  void arrived(Work work) final;

  ClientStates& states() noexcept { return states_; }
  // Whether a state has changed since the last begin_round().
  bool has_changed() const noexcept { return has_changed_; }
  void begin_round() noexcept { has_changed_ = false; }
  // Returns whether the run ends now, for a wait that the host can interrupt.
  std::function<bool()> should_stop = [] { return false; };

 protected:
  // For each journey that serves these clients, before their first work.
  void share_with(const Options& options, Journey& journey);
  // For outcome(): the client's state after this work; not set if it is as before.
  void keep(Work work, ClientId client, std::optional<ClientState> state);
  virtual void changed(ClientId /*client*/) {}

 private:
  const bool saves_under_way_;  // checkpoints are made while updates travel, whose work a resumed run repeats
  std::map<Work, std::pair<ClientId, ClientState>> under_way_;
  ClientStates states_;
  std::shared_ptr<SiteSums> sums_;        // null without secure aggregation
  std::shared_ptr<ReceivedMasks> masks_;  // null unless the model is pruned
  bool has_settings_ = false;             // requests to train end with a strategy's settings
  bool has_changed_ = false;
};

// The lengths of the frames of every update, if all of them are known before training.
EventLoop::Lengths update_lengths(const Options& options, const ShardPlan& plan);

}  // namespace gossamer
