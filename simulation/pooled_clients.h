#pragma once

#include <deque>
#include <future>
#include <optional>
#include <vector>

#include "simulation/simulated_clients.h"
#include "simulation/trainer_pool.h"

namespace gossamer {

// Clients whose work is done on the pool's threads.
class PooledClients final : public SimulatedClients {
 public:
  // `data` and `pool` must outlive this object.
  PooledClients(const Options& options, const FederatedData& data, TrainerPool& pool, ClientStates states);
  // Waits for the work under way, which uses the states of this object.
  ~PooledClients() override;
  PooledClients(const PooledClients&) = delete;
  PooledClients& operator=(const PooledClients&) = delete;

  const ShardPlan& shards() const override { return pool_.clients().front()->shards(); }
  std::int64_t examples(ClientId client) const override { return data_.examples(client); }
  // Returns how much work to begin ahead: one more than the threads, so that an early finisher has work.
  std::size_t ahead() const override { return static_cast<std::size_t>(pool_.threads()) + 1; }

  void begin(Work work, const Parcel& model) override;
  bool may_report_samples() const override { return reports_samples_; }
  std::int64_t reported_samples(Work work) override;
  Result<Parcel> outcome(Work work) override;
  void forget(Work work) override { training_[work] = {}; }
  void go_on(Work work, const FrameHeader& model) override;
  void wait(Work work) override;
  void finish_training() override {
    while (!borrowed_.empty()) return_state(borrowed_.front());
  }

 private:
  struct TrainedWork {
    ClientId client;
    std::optional<ClientState> state;  // the client's state after the work
    bool grown;                        // the worker thread has reallocated the state
    Result<Parcel> update;
    std::int64_t samples;
  };
  struct BorrowedState {
    Work work;
    ClientId client;
    bool operator==(const BorrowedState&) const = default;
  };

  // Returns a borrowed state to the store, after waiting for its work.
  void return_state(BorrowedState borrowed);

  const FederatedData& data_;
  TrainerPool& pool_;
  const bool keeps_state_, reports_samples_;
  std::vector<std::future<TrainedWork>> training_;  // indexed by Work
  std::vector<std::future<void>> continued_training_;
  std::deque<BorrowedState> borrowed_;  // states of clients that train on after answering, oldest first
};

}  // namespace gossamer
