#include "simulation/pooled_peers.h"

#include <algorithm>
#include <stdexcept>
#include <thread>
#include <utility>

#include "client/descriptions.h"
#include "comms/collectives/in_process_link.h"
#include "core/error.h"
#include "peers/process/peer_process_exchange.h"
#include "simulation/reported_samples.h"

namespace gossamer {
namespace {

constexpr int kBusyTurns = 64;  // polls before a trainer that waits for others yields

ProportionalBatches batches_of_peers(const Options& options, const FederatedData& data) {
  std::vector<float> sizes(static_cast<std::size_t>(data.clients()));
  for (ClientId client = 0; client < data.clients(); ++client)
    sizes[static_cast<std::size_t>(client)] = static_cast<float>(data.examples(client));
  return {sizes, ProportionalBatches::batch_of(options)};
}

}  // namespace

int threads_for_peers(const Options& options, int wanted) {
  if (!rules_of_algorithm(options).traits.exchanges_gradients) return wanted;
  const std::int64_t peers = options.integer("data.clients");
  if (peers > kMostTrainers)
    throw ConfigError(
        "data.clients = " + std::to_string(peers) + ": algorithm.name = " + options.text("algorithm.name") +
        " trains all of them at once; in a simulation expected at most " + std::to_string(kMostTrainers));
  return static_cast<int>(peers);
}

std::int64_t common_steps_per_round(const Options& options, const FederatedData& data) {
  if (const std::int64_t steps = options.integer("client.local_steps"); steps > 0) return steps;
  if (const ProportionalBatches batches = batches_of_peers(options, data); batches.are_needed())
    return options.integer("client.local_epochs") * batches.steps_per_epoch();
  std::int64_t most = 1;
  for (ClientId client = 0; client < data.clients(); ++client) most = std::max(most, data.examples(client));
  const std::int64_t batch = options.integer("client.batch_size");
  return options.integer("client.local_epochs") * (batch > 0 ? (most - 1) / batch + 1 : 1);
}

PooledPeers::PooledPeers(const Options& options, const FederatedData& data, TrainerPool& pool)
    : options_(options),
      data_(data),
      pool_(pool),
      reports_samples_(clock_follows_loop(options)),
      topology_(topologies().make(options)) {
  const auto peers = static_cast<int>(options.integer("data.clients"));
  training_.resize(static_cast<std::size_t>(peers));
  if (!rules_of_algorithm(options).traits.exchanges_gradients) return;
  if (pool.threads() < peers) throw std::logic_error("PooledPeers: fewer threads than peers");
  const auto idle = [this](int turns) {
    if (broken_) throw WorkCalledOff();
    if (turns > kBusyTurns) std::this_thread::yield();
  };
  const StepPlan plan(options, pool.clients().front()->model(), *topology_, peers);
  step_floats_ = plan.floats();
  step_means_ = plan.means();
  if (const ProportionalBatches batches = batches_of_peers(options, data); batches.are_needed()) {
    if (options.integer("client.local_steps") > 0) proportional_ = batches;
    if (step_means_.empty()) step_floats_ = {pool.clients().front()->model().layout()->parameter_count(), 0};
  }
  for (auto& link : make_in_process_links(*topology_, peers)) {
    gradient_sums_.push_back(make_all_reduce(*topology_, std::move(link)));
    exchanges_.push_back(std::make_unique<GradientExchange>(
        *gradient_sums_.back(), *topology_, plan.settings_of(gradient_sums_.back()->self()), idle));
  }
}

// Waits for any training that a failed run has left running, since it uses this object.
PooledPeers::~PooledPeers() {
  is_ending_ = broken_ = true;
  for (const Training& training : training_) {
    if (training.update.valid()) training.update.wait();
  }
}

void PooledPeers::begin(const PeerProtocol::Train& work) {
  const auto i = static_cast<std::size_t>(work.client);
  // A peer's exchange may move between threads, but is never used by two at once.
  GradientExchange* const exchange = exchanges_.empty() ? nullptr : exchanges_[i].get();
  training_[i].state = work.state;
  training_[i].copy = work.state == nullptr ? nullptr : std::make_shared<TrainingState>(*work.state);
  training_[i].update = pool_.submit([this, work, exchange, state = training_[i].copy](Client& worker) {
    try {
      if (is_ending_) throw WorkCalledOff();
      TrainTask task{work.client,   work.round,      {}, state.get(), {}, 0, exchange,
                     work.teachers, work.model_round};
      task.is_late = work.is_late;
      Result<PrivateUpdate> update = worker.train(work.model.values, std::move(task));
      // The others would wait for this peer's gradients. Divergence is found only after the last step.
      if (!update && exchange != nullptr && update.fault().code != FailureCode::diverged)
        throw RunError(update.fault().reason);
      return update;
    } catch (...) {
      if (!broken_.exchange(true)) first_failure_ = std::current_exception();
      throw;
    }
  });
}

std::int64_t PooledPeers::reported_samples(ClientId client) {
  return peek(training_[static_cast<std::size_t>(client)].update,
              [](const Result<PrivateUpdate>& update) { return update ? update.value().info.samples : 0; });
}

Result<PrivateUpdate> PooledPeers::outcome(ClientId client) {
  Training& training = training_[static_cast<std::size_t>(client)];
  Result<PrivateUpdate> update = training.update.get();
  if (training.copy) *training.state = std::move(*training.copy);
  return update;
}

// Waits for all peers, since until the last gradient exchange ends they use objects that this thread owns.
VirtualPeers::StepExchange PooledPeers::wait_for_all() {
  for (const auto& training : training_) training.update.wait();
  if (first_failure_) std::rethrow_exception(first_failure_);  // the others were only cancelled
  return {step_floats_.summed, step_floats_.gathered, common_steps_per_round(options_, data_), step_means_};
}

ExchangeBytes PooledPeers::take_exchanged_bytes(ClientId client) {
  return exchanges_.empty() ? ExchangeBytes{} : exchanges_[static_cast<std::size_t>(client)]->take_bytes();
}

}  // namespace gossamer
