#pragma once

#include <memory>
#include <span>

#include "client/models/stages/stage.h"
#include "client/optimizers/client_optimizer.h"
#include "client/trainers/rules/learning_rate.h"
#include "pipeline/split/plan.h"

namespace gossamer {

// A stage with its client.optimizer, for one device's round after another. Not thread-safe.
class SplitLearner {
 public:
  // `whole`: the layout of the models and updates below, which has the stage's tensors among others.
  SplitLearner(const Options& options, std::unique_ptr<ModelStage> stage, const ParameterLayout& whole);

  ModelStage& stage() noexcept { return *stage_; }
  // Takes its weights from `model`, with a fresh optimizer and the random stream of an uncut client.
  void begin(std::span<const float> model, ClientId client, Round round);
  // One step by the gradient since the last one.
  void step();
  // Writes its weights less those of `model`.
  void write_update(std::span<const float> model, std::span<float> update);

 private:
  std::unique_ptr<ModelStage> stage_;
  TensorMap map_;
  std::unique_ptr<ClientOptimizer> optimizer_;
  LearningRate rates_;
  std::uint64_t seed_;
};

}  // namespace gossamer
