#pragma once

#include <memory>
#include <set>
#include <vector>

#include "core/feature_sums.h"
#include "server/phases/phase.h"
#include "server/phases/scaling.h"
#include "server/wrapping_coordinator.h"

namespace gossamer {

// Released, and not used by the program: see make_scaling_phase().
// data.standardize = shared: before the first model leaves, all clients that are here tell sums over their
// features, and nobody gets a model before the scale that follows from them. Events that the other
// coordinator has to hear wait meanwhile. Not thread-safe.
class ScalingCoordinator final : public WrappingCoordinator {
 public:
  // `scale`: what is settled already, or nothing.
  ScalingCoordinator(std::size_t features, std::vector<float> scale, std::unique_ptr<Coordinator> trains);

  Actions handle(Event event, Seconds now) override;
  std::vector<Event> roll_call() const override;

  void save(CheckpointWriter& writer) override;
  void restore(const CheckpointReader& reader) override;

 private:
  // Holds actions back in which a model goes to a client that does not know the scale.
  Actions watch(Actions actions, Seconds now);
  Actions ask(std::int64_t task, Compressed content, Seconds now);
  Actions end_phase(Seconds now);
  Actions release(Seconds now);

  const std::size_t features_;
  std::vector<float> scale_;     // means and deviations; empty: not settled
  bool announced_ = false;       // to the driver
  std::set<ClientId> informed_;  // since they came
  Phase phase_;
  std::set<ClientId> asked_;  // in it
  Actions held_;
  Seconds since_ = 0;         // when they were held back
  std::vector<Event> later_;  // for the other coordinator
};

// The coordinator itself unless data.standardize = shared. `scale`: data.shared_scale.
std::unique_ptr<Coordinator> with_scaling(const Options& options, std::size_t features,
                                          std::vector<float> scale, std::unique_ptr<Coordinator> trains);

}  // namespace gossamer
