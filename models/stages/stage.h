#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "core/buffers.h"
#include "core/layout.h"
#include "core/rng.h"

namespace gossamer {

// Consecutive examples of a batch, in row-major order. The stage copies them.
struct StageInput {
  std::int64_t examples = 0;
  std::span<const float> floats{};
  std::span<const std::int64_t> tokens{};  // in place of floats, for a first stage that reads tokens
};

struct MicroBatch {
  std::uint64_t id = 0;  // unique among the micro-batches in flight
  // The size of the whole batch if this is its first micro-batch, else 0. The micro-batches of a batch must
  // go forward in order.
  std::int64_t begins_batch_of = 0;
  // Set if the parameters may change before the backward pass, which then uses a copy of the current ones.
  // Micro-batches of equal versions share the copy.
  std::optional<std::uint64_t> stash_version{};
};

struct StageShape {
  std::vector<std::int64_t> input, output;  // per example; the last stage's output is its logits
  bool is_first = false, is_last = false;
};

// A pipeline stage: consecutive blocks of a model, with only their tensors. Needs no libtorch; stage_models.h
// makes the stages of built-in models and TorchScript files. Not thread-safe. A span of the wrong size or an
// unknown id throws std::invalid_argument, so check the lengths of a peer's data first.
class ModelStage {
 public:
  virtual ~ModelStage() = default;

  virtual const StageShape& shape() const = 0;
  // The stage's tensors, named as in the whole model. values() starts with the whole model's initial values,
  // model.initial included, and may be written between calls: by an optimizer, or from a checkpoint.
  virtual const std::shared_ptr<const ParameterLayout>& layout() const = 0;
  virtual std::span<float> values() = 0;
  // Returns the gradient accumulated since clear_gradient(): layout()->parameter_count() floats.
  virtual std::span<float> gradient() = 0;
  virtual void clear_gradient() = 0;

  // Sets the random stream, like Model::set_randomness(). If all stages get the same stream, a built-in
  // model's crops and dropout match those of a single process, whatever the cuts and micro-batches.
  virtual void set_randomness(const Rng& rng) = 0;
  virtual void set_class_weights(const std::vector<float>& weights) = 0;

  // Runs a training forward pass. Returns examples * shape().output floats, valid until the next call.
  virtual std::span<const float> forward(const MicroBatch& batch, const StageInput& input) = 0;
  // Returns the micro-batch's mean loss; only for the last stage, after forward(). backward() differentiates
  // `share` times this loss.
  virtual float loss(std::uint64_t id, std::span<const std::int64_t> labels, float share) = 0;
  // Runs the backward pass, adds to gradient() and forgets the micro-batch. `grad_output` is empty after
  // loss(). Returns the input's gradient, valid until the stage's next call; empty at the first stage.
  virtual std::span<const float> backward(std::uint64_t id, std::span<const float> grad_output) = 0;
  // Forgets all micro-batches in flight.
  virtual void abandon() = 0;

  // Runs a forward pass in evaluation mode, which keeps no activations and changes no buffer.
  virtual std::span<const float> evaluate(const StageInput& input) = 0;
};

}  // namespace gossamer
