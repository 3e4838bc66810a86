#include "simulation/simulation.h"

#include <utility>

#include "simulation/pooled_clients.h"

namespace gossamer {

Simulation::Simulation(const Options& options, const FederatedData& data, TrainerPool& pool,
                       ClientStates states)
    : options_(options),
      clients_(std::make_unique<PooledClients>(options, data, pool, std::move(states))),
      evaluator_(pool, data.test()) {
  loop_ = std::make_unique<EventLoop>(options, *clients_, update_lengths(options, clients_->shards()));
}

Simulation::~Simulation() = default;

void Simulation::expect_any_length() {
  loop_ = std::make_unique<EventLoop>(options_, *clients_, EventLoop::Lengths{});
}

ClientStates& Simulation::states() noexcept { return clients_->states(); }

std::string Simulation::run(Coordinator& coordinator, RunKeeper& keeper,
                            const std::function<bool()>& stop_requested) {
  return loop_->run(coordinator, keeper, stop_requested);
}

}  // namespace gossamer
