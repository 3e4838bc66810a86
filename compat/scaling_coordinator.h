#pragma once

#include <memory>
#include <set>
#include <vector>

#include "core/notes/feature_sums.h"
#include "server/phases/phase.h"
#include "server/phases/scaling.h"
#include "server/wrapping_coordinator.h"

namespace gossamer {

// Kept for compatibility; the program uses make_scaling_phase(). Implements data.standardize = shared: before
// the first model is sent, all connected clients send their feature sums, and no client gets a model before
// the resulting scale. Events for the wrapped coordinator wait meanwhile. Not thread-safe.
class ScalingCoordinator final : public WrappingCoordinator {
 public:
  // `scale` is an already known scale, or empty.
  ScalingCoordinator(std::size_t features, std::vector<float> scale, std::unique_ptr<Coordinator> trains);

  Actions handle(Event event, Seconds now) override;
  std::vector<Event> roll_call() const override;

  void save(CheckpointWriter& writer) override;
  void restore(const CheckpointReader& reader) override;

 private:
  // Holds back actions that send a model to a client that does not know the scale.
  Actions hold_unscaled_work(Actions actions, Seconds now);
  Actions ask_clients(std::int64_t task, Compressed content, Seconds now);
  Actions end_phase(Seconds now);
  Actions release_held_work(Seconds now);

  const std::size_t features_;
  std::vector<float> scale_;               // means and deviations; empty until they are known
  bool announced_ = false;                 // the driver has been told the scale
  std::set<ClientId> clients_with_scale_;  // clients that got the scale since they joined
  Phase phase_;
  std::set<ClientId> asked_;  // the clients asked in phase_
  Actions held_;
  Seconds since_ = 0;                   // when the actions in held_ were held back
  std::vector<Event> deferred_events_;  // events held for the wrapped coordinator
};

// Wraps `trains` if data.standardize = shared; otherwise returns it. `scale` is data.shared_scale.
std::unique_ptr<Coordinator> with_scaling(const Options& options, std::size_t features,
                                          std::vector<float> scale, std::unique_ptr<Coordinator> trains);

}  // namespace gossamer
