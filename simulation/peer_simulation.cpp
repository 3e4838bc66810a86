#include "simulation/peer_simulation.h"

#include "client/descriptions.h"
#include "core/error.h"
#include "simulation/peer_loop.h"
#include "simulation/pooled_peers.h"

namespace gossamer {

int threads_for_peers(const Options& options, int wanted) {
  if (!rules_of_algorithm(options).traits.exchanges_gradients) return wanted;
  const std::int64_t peers = options.integer("data.clients");
  if (peers > kMostTrainers)
    throw ConfigError(
        "data.clients = " + std::to_string(peers) + ": algorithm.name = " + options.text("algorithm.name") +
        " trains all of them at once; in a simulation expected at most " + std::to_string(kMostTrainers));
  return static_cast<int>(peers);
}

PeerSimulation::PeerSimulation(const Options& options, const FederatedData& data, TrainerPool& pool)
    : peers_(std::make_unique<PooledPeers>(options, data, pool)),
      evaluator_(pool, data.test()),
      loop_(std::make_unique<PeerLoop>(options, *pool.clients().front()->model().layout(), *peers_)) {}

PeerSimulation::~PeerSimulation() = default;

std::string PeerSimulation::run(PeerCoordinator& coordinator, RunKeeper& keeper,
                                const std::function<bool()>& stop_requested) {
  return loop_->run(coordinator, keeper, stop_requested);
}

const PeerModel& PeerSimulation::model_of(ClientId client) const { return loop_->model_of(client); }

}  // namespace gossamer
