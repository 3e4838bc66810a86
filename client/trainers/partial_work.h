#pragma once

#include <cstdint>

#include "client/trainers/local_work.h"
#include "core/straggler.h"

namespace gossamer {

// Decides how many steps a client does under an algorithm that accepts stragglers' partial work. Devices that
// are only slowed by devices.straggler_slowdown do all their steps.
class PartialWork {
 public:
  explicit PartialWork(const Options& options)
      : seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
        fraction_(
            options.real("devices.straggler_slowdown") > 1 ? 0 : options.real("devices.straggler_fraction")) {
  }

  // Returns the task's number of steps. Call it after work.begin(task).
  std::int64_t steps(const LocalWork& work, const TrainTask& task) const {
    return is_straggler(seed_, fraction_, task.client, task.round) ? work.straggler_steps() : work.steps();
  }

 private:
  std::uint64_t seed_;
  double fraction_;
};

}  // namespace gossamer
