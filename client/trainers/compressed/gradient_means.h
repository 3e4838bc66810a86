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

// One peer's compressed gradients, in buckets of whole tensors that each take one collective of messages.
// Parts and buckets are named by their offset among the parameters. One thread at a time.
class GradientMeans {
 public:
  struct Collective {
    std::size_t offset, count;  // the bucket's floats
    const Routes& routes;
    MessageHandler& handler;
  };
  using Use = std::function<void(std::size_t offset, std::span<const float> sum)>;
  virtual ~GradientMeans() = default;

  // A round takes its residuals from the client's state, and puts them back. Their stored form does not
  // depend on the number of peers. Throws ForeignState.
  virtual void begin_round(ClientId client, Round round, TrainingState& state) = 0;
  virtual void end_round(TrainingState& state) = 0;

  // Where to write a part. Empty if its tensor is in no bucket, and is summed as floats.
  virtual std::span<float> room(std::size_t offset, std::size_t count) = 0;
  // After each part is written, the last one first. Returns the collective to start once a bucket is full.
  // Throws RunError if a value is NaN or infinite.
  virtual std::optional<Collective> written(std::size_t offset, bool has_gradient) = 0;
  // After that collective: `use` gets the sum of each tensor for which any peer had a gradient. Factor
  // masking resets `velocity`, which is empty or as long as the parameters, at the values that this peer has
  // sent.
  virtual Result<std::monostate> finish(std::size_t offset, const Use& use, std::span<float> velocity) = 0;
};

}  // namespace gossamer
