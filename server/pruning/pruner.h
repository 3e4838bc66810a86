#pragma once

#include <memory>
#include <set>
#include <vector>

#include "core/pruning_plan.h"
#include "server/actions.h"
#include "server/pruning/mask_choice.h"
#include "server/server.h"

namespace gossamer {

// Prunes a server's model by the schedule, and knows which clients have the mask. The mask changes at the end
// of a round, so each recorded or saved model is zero outside its own. No I/O, no clock.
class Pruner {
 public:
  // Requires PruningPlan::prunes(); `server` outlives it. Throws ConfigError if there is nothing to prune.
  Pruner(Options options, Server& server);

  // The client has answered the open round's model, so it has the mask.
  void note_answer(ClientId client);
  // The client may have lost the mask.
  void forget(ClientId client) { holders_.erase(client); }
  // The sends of a model of Server::broadcast(): with the mask for those who lack it.
  Actions address(SendModel send) const;
  // After the round's updates have changed the model.
  void close_round(Round round, RoundMetrics& metrics);

  void save(CheckpointWriter& writer) const;
  // Before Server::restore(). Throws FileError.
  void restore(const CheckpointReader& reader);

 private:
  void cut(double sparsity);
  void use(Mask mask);

  const Options options_;
  const PruningPlan plan_;
  Server& server_;
  const std::unique_ptr<MaskChoice> choice_;
  std::set<ClientId> holders_;
  // Those who have had the mask in a closed round. Unlike holders_ they outlast a restart, so that the run's
  // bytes_down does not depend on it.
  std::set<ClientId> told_;
  std::vector<ClientId> answered_;  // in the open round
};

// Null if the model stays dense.
std::unique_ptr<Pruner> make_pruner(const Options& options, Server& server);

}  // namespace gossamer
