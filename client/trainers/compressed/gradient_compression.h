#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include "client/trainers/factor_rule.h"
#include "client/trainers/rules/training_rules.h"
#include "client/trainers/training_state.h"
#include "compression/compressor.h"
#include "core/model.h"
#include "core/options.h"

namespace gossamer {

class StateMigration;

// One peer's gradients as messages of fixed length, one for each part of at most `longest` floats that the
// backward pass gives away (GradientFlow::cut()). What the method leaves out of a message goes into the
// part's next one. Peers gather these with compression.all_reduce = auto; otherwise they use GradientMeans.
// Not thread-safe.
class GradientCompression {
 public:
  // Parts of layers that travel as factors have none.
  GradientCompression(const Options& options, const Model& model, const FactorRule& factors,
                      std::size_t longest);

  // A round continues with the memory that the earlier one has left in the client's state, and leaves it
  // there. Throws ForeignState.
  void begin_round(ClientId client, Round round, TrainingState& state);
  void end_round(TrainingState& state);

  // Parts are named by their offset among the parameters. How many floats a message takes:
  std::size_t message_floats(std::size_t offset) const { return parts_.at(offset).message; }
  // Throws RunError if a value is NaN or infinite, with the name of its tensor.
  void encode(std::size_t offset, std::span<const float> gradient, std::span<float> message);
  // The sum of all peers' messages, which lie one after another.
  Result<std::monostate> sum(std::size_t offset, std::span<const float> messages, std::span<float> sum) const;

  // Floats of all parts, and of their messages.
  StepFloats floats() const noexcept { return floats_; }

 private:
  struct Part {
    std::unique_ptr<Compressor> compressor;
    std::size_t message;  // floats
    std::size_t bytes;    // of them
    std::size_t memory;   // where its state begins
  };
  std::uint64_t seed_;
  std::size_t trained_;
  std::map<std::size_t, Part> parts_;
  StepFloats floats_;
  FloatBuffer memory_;  // a multiple of the parameters, as checkpoints of peers want it
  std::shared_ptr<StateMigration> migration_;
  Rng rng_;
  Round round_ = 0;
};

// What peers exchange in a step of this model, with messages of all of them.
StepFloats floats_of_step(const Options& options, const Model& model);

}  // namespace gossamer
