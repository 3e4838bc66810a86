#include "simulation/pooled_peers.h"

#include <stdexcept>
#include <thread>
#include <utility>

#include "client/descriptions.h"
#include "client/trainers/gradient_compression.h"
#include "comms/collectives/in_process_link.h"

namespace gossamer {
namespace {

constexpr int kBusyTurns = 64;  // of a trainer that waits for others

}  // namespace

PooledPeers::PooledPeers(const Options& options, const FederatedData& data, TrainerPool& pool)
    : options_(options), data_(data), pool_(pool), topology_(topologies().make(options)) {
  const auto peers = static_cast<int>(options.integer("data.clients"));
  training_.resize(static_cast<std::size_t>(peers));
  if (!rules_of_algorithm(options).traits.exchanges_gradients) return;
  if (pool.threads() < peers) throw std::logic_error("PeerSimulation: fewer threads than peers");
  const auto idle = [this](int turns) {
    if (broken_) throw WorkCalledOff();
    if (turns > kBusyTurns) std::this_thread::yield();
  };
  for (auto& link : make_in_process_links(*topology_, peers)) {
    gradient_sums_.push_back(make_all_reduce(*topology_, std::move(link)));
    exchanges_.push_back(std::make_unique<GradientExchange>(
        *gradient_sums_.back(), *topology_, exchange_settings(options, pool.clients().front()->model()),
        idle));
  }
}

void PooledPeers::begin(const PeerProtocol::Train& work) {
  const auto i = static_cast<std::size_t>(work.client);
  // Not always on the same thread, but never on two at once.
  GradientExchange* const exchange = exchanges_.empty() ? nullptr : exchanges_[i].get();
  training_[i] = pool_.submit([this, work, exchange](Client& worker) {
    try {
      TrainTask task{work.client, work.round, {}, work.state, {}, 0, exchange, work.teachers};
      task.is_late = work.is_late;
      return worker.train(work.model.values, std::move(task));
    } catch (...) {
      broken_ = true;
      throw;
    }
  });
}

Result<PrivateUpdate> PooledPeers::outcome(ClientId client) {
  return training_[static_cast<std::size_t>(client)].get();
}

// Peers that exchange gradients use objects of this thread until the last one is done.
VirtualPeers::StepExchange PooledPeers::wait_for_all() {
  for (const auto& training : training_) training.wait();
  const StepFloats floats = floats_of_step(options_, pool_.clients().front()->model());
  return {floats.summed, floats.gathered};
}

ExchangeBytes PooledPeers::take_bytes(ClientId client) {
  return exchanges_.empty() ? ExchangeBytes{} : exchanges_[static_cast<std::size_t>(client)]->take_bytes();
}

}  // namespace gossamer
