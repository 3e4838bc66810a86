#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "compression/compressor.h"
#include "server/phases/evaluation.h"
#include "server/phases/phase.h"
#include "server/wrapping_coordinator.h"

namespace gossamer {

// Released, and not used by the program: see make_evaluation_phase().
// server.evaluate = clients: between a round and its commit all clients that are here evaluate the new model,
// each on its own test examples. Events that the other coordinator has to hear wait until then. Not
// thread-safe.
class EvaluatingCoordinator final : public WrappingCoordinator {
 public:
  EvaluatingCoordinator(const Options& options, std::unique_ptr<Coordinator> trains);

  Actions handle(Event event, Seconds now) override;
  std::vector<Event> roll_call() const override;
  std::vector<Event> take_held_events() override { return std::exchange(later_, {}); }

 private:
  // Holds back a commit whose model is to be evaluated.
  Actions watch(Actions actions, Seconds now);
  Actions evaluate(Commit commit, Seconds now);
  Actions end_evaluation();

  const std::unique_ptr<Compressor> down_;
  const std::uint64_t seed_;
  const Round rounds_, every_;
  const Seconds deadline_s_;
  Phase phase_;
  std::optional<Commit> held_;  // until it is over
  std::vector<Event> later_;    // for the other coordinator
};

// The coordinator itself unless server.evaluate = clients.
std::unique_ptr<Coordinator> with_evaluation(const Options& options, std::unique_ptr<Coordinator> trains);

}  // namespace gossamer
