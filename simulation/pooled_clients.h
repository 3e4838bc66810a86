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
  // `data` and `pool` outlive it.
  PooledClients(const Options& options, const FederatedData& data, TrainerPool& pool, ClientStates states);
  // Waits for the work under way, which uses the states of this object.
  ~PooledClients() override;
  PooledClients(const PooledClients&) = delete;
  PooledClients& operator=(const PooledClients&) = delete;

  const ShardPlan& shards() const override { return pool_.clients().front()->shards(); }
  std::int64_t examples(ClientId client) const override { return data_.examples(client); }
  // One more than there are threads, so that a thread that ends early has a next one.
  std::size_t ahead() const override { return static_cast<std::size_t>(pool_.threads()) + 1; }

  void begin(Work work, const Parcel& model) override;
  Result<Parcel> outcome(Work work) override;
  void forget(Work work) override { training_[work] = {}; }
  void go_on(Work work, const FrameHeader& model) override;
  void wait(Work work) override;

 private:
  struct Trained {
    ClientId client;
    std::optional<ClientState> state;  // afterwards
    bool grown;                        // in the worker's memory
    Result<Parcel> update;
  };
  struct Borrowed {
    Work work;
    ClientId client;
    bool operator==(const Borrowed&) const = default;
  };

  // Waits until its work is done.
  void give_back(Borrowed borrowed);

  const FederatedData& data_;
  TrainerPool& pool_;
  const bool keeps_state_;
  std::vector<std::future<Trained>> training_;  // by work
  std::vector<std::future<void>> going_on_;
  std::deque<Borrowed> borrowed_;  // by the clients that go on, in the order in which they began
};

}  // namespace gossamer
