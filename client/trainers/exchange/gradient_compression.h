#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include "client/trainers/clipping/factor_rule.h"
#include "client/trainers/rules/training_rules.h"
#include "client/trainers/training_state.h"
#include "compression/compressor.h"
#include "core/options.h"
#include "models/model.h"

namespace gossamer {

class StateMigration;

// Compresses one peer's gradients into messages of fixed length, one per part of at most `longest` floats
// that the backward pass emits (GradientFlow::cut()). A message's residual goes into the part's next one.
// Peers all-gather these messages with compression.all_reduce = auto; otherwise they use GradientMeans. Not
// thread-safe.
class GradientCompression {
 public:
  // Layers whose gradients are sent as `factors` get no messages.
  GradientCompression(const Options& options, const Model& model, const FactorRule& factors,
                      std::size_t longest);

  // Load the residuals from the client's state, and store them back. Throws ForeignState.
  void begin_round(ClientId client, Round round, TrainingState& state);
  void end_round(TrainingState& state);

  // Returns the floats in a part's message. A part is identified by its offset among the parameters.
  std::size_t message_floats(std::size_t offset) const { return parts_.at(offset).message; }
  // Compresses a part into `message`. Throws RunError, naming the tensor, if a value is NaN or infinite.
  void encode(std::size_t offset, std::span<const float> gradient, std::span<float> message);
  // Decompresses all peers' concatenated `messages` for a part, and writes their total to `sum`.
  Result<std::monostate> sum(std::size_t offset, std::span<const float> messages, std::span<float> sum) const;

  // Returns the total floats of all parts, and of their messages.
  StepFloats floats() const noexcept { return floats_; }

 private:
  struct Part {
    std::unique_ptr<Compressor> compressor;
    std::size_t message;  // message length in floats
    std::size_t bytes;    // payload length in bytes
    std::size_t memory;   // offset of the compressor's state in memory_
  };
  std::uint64_t seed_;
  std::size_t trained_;
  std::map<std::size_t, Part> parts_;
  StepFloats floats_;
  FloatBuffer memory_;  // residuals, padded to a multiple of the parameter count for checkpoints
  std::shared_ptr<StateMigration> migration_;
  Rng rng_;
  Round round_ = 0;
};

// Returns the floats that peers exchange per step of this model, if they all-gather their messages.
StepFloats floats_of_step(const Options& options, const Model& model);

}  // namespace gossamer
