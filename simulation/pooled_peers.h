#pragma once

#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <vector>

#include "client/trainers/exchange/gradient_exchange.h"
#include "core/cohort/proportional_batches.h"
#include "simulation/trainer_pool.h"
#include "simulation/virtual_peers.h"

namespace gossamer {

// How many trainer threads a simulation of peers needs if `wanted` are at hand: peers that exchange gradients
// all train at the same time. Throws ConfigError if they are too many.
int threads_for_peers(const Options& options, int wanted);

// Returns the steps per round of peers that exchange gradients, for plans and the virtual clock.
std::int64_t common_steps_per_round(const Options& options, const FederatedData& data);

// Peers whose training is done on the pool's threads.
class PooledPeers final : public VirtualPeers {
 public:
  // All references must outlive this object. The pool must have threads_for_peers() threads.
  PooledPeers(const Options& options, const FederatedData& data, TrainerPool& pool);
  ~PooledPeers() override;

  std::int64_t examples(ClientId client) const override { return data_.examples(client); }
  void begin(const PeerProtocol::Train& work) override;
  bool may_report_samples() const override { return reports_samples_; }
  std::int64_t reported_samples(ClientId client) override;
  Result<PrivateUpdate> outcome(ClientId client) override;

  bool exchanges_gradients() const override { return !exchanges_.empty(); }
  double relative_batch(ClientId client) const override {
    return proportional_ ? proportional_->relative_size(examples(client)) : 1;
  }
  StepExchange wait_for_all() override;
  ExchangeBytes take_exchanged_bytes(ClientId client) override;

 private:
  // A peer's running work. It uses a copy of the state, since the peer may report its own meanwhile.
  struct Training {
    std::future<Result<PrivateUpdate>> update;
    std::shared_ptr<TrainingState> copy;
    TrainingState* state = nullptr;
  };

  const Options& options_;
  const FederatedData& data_;
  TrainerPool& pool_;
  const bool reports_samples_;
  std::unique_ptr<Topology> topology_;
  std::atomic<bool> broken_{false};  // a peer's training threw, so the others must not wait for it
  std::exception_ptr first_failure_;
  std::atomic<bool> is_ending_{false};
  // The vectors below are by client; the first two are empty if peers exchange no gradients.
  std::vector<std::unique_ptr<AllReduce>> gradient_sums_;
  std::vector<std::unique_ptr<GradientExchange>> exchanges_;
  std::optional<ProportionalBatches> proportional_;  // set if a round's given steps follow them
  StepFloats step_floats_;
  std::vector<RoutedMessages> step_means_;
  std::vector<Training> training_;
};

}  // namespace gossamer
