#pragma once

#include <cstdint>

#include "client/trainers/minibatches.h"
#include "client/trainers/trainer.h"
#include "core/model.h"

namespace gossamer {

// What a client's batches are drawn by.
struct BatchSettings {
  explicit BatchSettings(const Options& options);

  std::uint64_t seed;
  std::int64_t size;  // 0: all examples of the client
  std::int64_t micro_batch;
  bool prefetches;
};

// Throws ConfigError for batches that the model cannot train on: of one example, with batch norm.
void check_batches(const BatchSettings& settings, Model& model);

// Begins the batches of a client with examples, in the order that belongs to its round, none of which is too
// small for the model. Throws TrainingError where the client has too few examples.
void start_batches(Minibatches& batches, const BatchSettings& settings, const TrainTask& task, Model& model);

}  // namespace gossamer
