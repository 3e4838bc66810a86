#pragma once

#include <cstdint>

#include "client/trainers/batches/minibatches.h"
#include "client/trainers/trainer.h"
#include "models/model.h"

namespace gossamer {

// The settings that determine a client's minibatches.
struct BatchSettings {
  explicit BatchSettings(const Options& options);

  std::uint64_t seed;
  std::int64_t size;  // batch size; 0: all examples of the client
  std::int64_t micro_batch;
  bool prefetches;
};

// Throws ConfigError if the batches are too small for the model, as one example is for batch norm.
void check_batches(const BatchSettings& settings, Model& model);

// Starts a client's batches, in its round's order and with no batch too small for the model. Returns false if
// the client has too few examples for any.
bool start_batches(Minibatches& batches, const BatchSettings& settings, const TrainTask& task, Model& model);

}  // namespace gossamer
