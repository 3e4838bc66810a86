#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "compression/compressor.h"
#include "server/phases/evaluation.h"
#include "server/phases/phase.h"
#include "server/wrapping_coordinator.h"

namespace gossamer {

// Kept for compatibility; the program uses make_evaluation_phase(). Implements server.evaluate = clients:
// between a round and its commit, all connected clients evaluate the new model on their own test examples.
// Events for the wrapped coordinator wait until then. Not thread-safe.
class EvaluatingCoordinator final : public WrappingCoordinator {
 public:
  EvaluatingCoordinator(const Options& options, std::unique_ptr<Coordinator> trains);

  Actions handle(Event event, Seconds now) override;
  std::vector<Event> roll_call() const override;
  std::vector<Event> take_held_events() override { return std::exchange(deferred_events_, {}); }

 private:
  // Holds back a commit whose model is to be evaluated.
  Actions hold_commit(Actions actions, Seconds now);
  Actions begin_evaluation(Commit commit, Seconds now);
  Actions end_evaluation();

  const std::unique_ptr<Compressor> down_;
  const std::uint64_t seed_;
  const Round rounds_, every_;
  const Seconds deadline_s_;
  Phase phase_;
  std::optional<Commit> held_;          // the commit that waits for the evaluation
  std::vector<Event> deferred_events_;  // events held for the wrapped coordinator
};

// Wraps `trains` in an EvaluatingCoordinator if server.evaluate = clients; otherwise returns it unchanged.
std::unique_ptr<Coordinator> with_evaluation(const Options& options, std::unique_ptr<Coordinator> trains);

}  // namespace gossamer
