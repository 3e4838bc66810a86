#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "client/trainers/exchange/gradient_exchange.h"
#include "peers/coordinator/peer_recorder.h"
#include "peers/peer_protocol.h"
#include "simulation/peer_wires.h"
#include "simulation/pool_evaluator.h"

namespace gossamer {

class PeerLoop;
class PooledPeers;

// How many trainer threads a simulation of peers needs if `wanted` are at hand: peers that exchange gradients
// all train at the same time. Throws ConfigError if they are too many.
int threads_for_peers(const Options& options, int wanted);

// The driver of a PeerProtocol in virtual time, with all peers in it. Training really runs, on the pool's
// threads; what it and every message would have taken comes from the device model. A run does not depend on
// the number of threads.
class PeerSimulation {
 public:
  // All references outlive it. Requires threads_for_peers() in the pool.
  PeerSimulation(const Options& options, const FederatedData& data, TrainerPool& pool);
  ~PeerSimulation();

  // Runs to the end; returns the reason for the end. Throws RunError if the run failed.
  std::string run(PeerCoordinator& coordinator, RunKeeper& keeper,
                  const std::function<bool()>& stop_requested);

  Evaluation evaluate(const Parameters& model) { return evaluator_.evaluate(model); }
  // The peers' own models, by client: for tests.
  const PeerModel& model_of(ClientId client) const;

 private:
  std::unique_ptr<PooledPeers> peers_;
  PoolEvaluator evaluator_;
  std::unique_ptr<PeerLoop> loop_;
};

}  // namespace gossamer
