#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <variant>

#include "client/trainers/training_state.h"
#include "comms/collectives/message_exchange.h"
#include "core/types.h"

namespace gossamer {

// Compresses one peer's gradients in buckets of whole tensors, with one collective per bucket. Parts and
// buckets are identified by their offset among the parameters. Not thread-safe.
class GradientMeans {
 public:
  struct Collective {
    std::size_t offset, count;  // the bucket's range among the parameters
    const Routes& routes;
    MessageHandler& handler;
  };
  using Use = std::function<void(std::size_t offset, std::span<const float> sum)>;
  virtual ~GradientMeans() = default;

  // Load the residuals from the client's state, and store them back. Their stored form does not depend on the
  // number of peers. Throws ForeignState.
  virtual void begin_round(ClientId client, Round round, TrainingState& state) = 0;
  virtual void end_round(TrainingState& state) = 0;

  // Returns the buffer to write a part into; empty if its tensor is in no bucket, and is sent uncompressed.
  virtual std::span<float> room(std::size_t offset, std::size_t count) = 0;
  // Marks a part as written; parts come last first. Returns the collective to start once a bucket is full.
  // Throws RunError if a value is NaN or infinite.
  virtual std::optional<Collective> written(std::size_t offset, bool has_gradient) = 0;
  // Ends a bucket's collective: `use` gets the sum of each tensor for which any peer had a gradient. Momentum
  // factor masking resets `velocity` (empty or as long as the parameters) at the values that this peer sent.
  virtual Result<std::monostate> finish(std::size_t offset, const Use& use, std::span<float> velocity) = 0;
};

}  // namespace gossamer
