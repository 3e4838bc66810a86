#pragma once

#include <cstdint>
#include <memory>

#include "client/datasets/preparation/normalised.h"
#include "client/trainers/client_options.h"
#include "client/trainers/trainer.h"

namespace gossamer {

// Random crops and flips: images that look a little different each time that a client
// trains on them. The change to one follows from run.seed, client, round, its index and how often it came
// before, so neither threads nor other examples make a difference. With data.split = content its pixels stand
// for client and index, which other examples would shift. Thread-safe.
class Augmentation {
 public:
  explicit Augmentation(const Options& options);

  bool is_none() const noexcept { return padding_ == 0 && !flips_ && least_area_ == 0; }
  // Throws ConfigError if the examples are no images.
  void check(const ExampleShape& shape) const;
  // The task's examples as it is to see them. Threads may gather different examples at once.
  std::shared_ptr<const ExampleSet> of(const TrainTask& task) const;

 private:
  std::uint64_t seed_;
  std::int64_t padding_;
  bool flips_;
  bool by_content_;
  double least_area_;
  Normalisation normalisation_;
};

}  // namespace gossamer
