#pragma once

#include <cstdint>
#include <memory>

#include "client/trainers/rules/client_options.h"
#include "client/trainers/trainer.h"
#include "datasets/preparation/normalised.h"

namespace gossamer {

// Random crops and flips of training images. An image's change depends only on run.seed, client, round, its
// index and how often it was drawn before, so neither on threads nor on other examples. With data.split =
// content its pixels replace client and index, which other examples would shift. Thread-safe.
class Augmentation {
 public:
  explicit Augmentation(const Options& options);

  bool is_none() const noexcept { return padding_ == 0 && !flips_ && least_area_ == 0; }
  // Throws ConfigError if the examples are not images.
  void check(const ExampleShape& shape) const;
  // Returns the task's examples with random crops and flips. Threads may gather different examples at once.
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
