#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "client/state/client_states.h"
#include "core/shard_plan.h"
#include "simulation/event_loop.h"
#include "simulation/virtual_clients.h"

namespace gossamer {

class Journey;
class ReceivedMasks;
class SiteSums;

// Thrown by a wait for work that the host has interrupted. The run ends as after a signal.
struct SimulationStopped {};

// Virtual clients with their persistent states; subclasses do the training. Work is done on a copy of a
// state, so work that is cancelled, or under way when the run is saved, has changed nothing.
class SimulatedClients : public VirtualClients {
 public:
  SimulatedClients(const Options& options, ClientStates states);

  virtual const ShardPlan& shards() const = 0;
  // Returns an answer's length if it is known, as for masked updates, which then need not wait in memory.
  std::size_t answer_bytes(const Parcel& model) const final;
  void arrived(Work work) final;

  ClientStates& states() noexcept { return states_; }
  // Waits for the clients that train on after their answers, so that states() can be read.
  virtual void finish_training() {}
  // Returns whether any state has changed since the last begin_round().
  bool has_changed() const noexcept { return has_changed_; }
  void begin_round() noexcept { has_changed_ = false; }
  // The host's callback that interrupts a wait: returns whether the run ends now.
  std::function<bool()> should_stop = [] { return false; };

 protected:
  // Shares secure sums and masks with a Journey that serves these clients. Call before their first work.
  void share_sums_and_masks_with(const Options& options, Journey& journey);
  // Stores the client's state after this work, from outcome(). `state` is not set if it is unchanged.
  void keep(Work work, ClientId client, std::optional<ClientState> state);
  virtual void changed(ClientId /*client*/) {}

 private:
  const bool saves_under_way_;  // checkpoints occur while updates are in flight; a resumed run repeats them
  std::map<Work, std::pair<ClientId, ClientState>> under_way_;
  ClientStates states_;
  std::shared_ptr<SiteSums> sums_;        // null without secure aggregation
  std::shared_ptr<ReceivedMasks> masks_;  // null unless the model is pruned
  bool has_settings_ = false;             // requests to train end with a strategy's settings
  bool has_changed_ = false;
};

// Returns the length of an update's frame for each shard, if known before training; otherwise none.
EventLoop::Lengths update_lengths(const Options& options, const ShardPlan& plan);

}  // namespace gossamer
