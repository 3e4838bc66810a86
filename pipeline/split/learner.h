#pragma once

#include <memory>
#include <span>

#include "core/optimizers/client_optimizer.h"
#include "core/optimizers/learning_rate.h"
#include "models/stages/stage.h"
#include "pipeline/split/plan.h"

namespace gossamer {

// A part of a split model with its client.optimizer, reused for one round after another. Not thread-safe.
class SplitLearner {
 public:
  // `whole` is the layout of the models and updates below, and has the stage's tensors among others.
  SplitLearner(const Options& options, std::unique_ptr<ModelStage> stage, const ParameterLayout& whole);

  ModelStage& stage() noexcept { return *stage_; }
  // Loads the weights from `model`, with a fresh optimizer and the random stream of an unsplit client.
  void begin(std::span<const float> model, ClientId client, Round round);
  // Makes one optimizer step with the gradient accumulated since the last step.
  void step();
  // Writes the stage's weights minus those of `model` into `update`.
  void write_update(std::span<const float> model, std::span<float> update);

 private:
  std::unique_ptr<ModelStage> stage_;
  ModelPartMap map_;
  std::unique_ptr<ClientOptimizer> optimizer_;
  LearningRate rates_;
  std::uint64_t seed_;
};

}  // namespace gossamer
