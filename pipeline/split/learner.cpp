#include "pipeline/split/learner.h"

#include <utility>

#include "core/optimizers/selective_decay.h"

namespace gossamer {

SplitLearner::SplitLearner(const Options& options, std::unique_ptr<ModelStage> stage,
                           const ParameterLayout& whole)
    : stage_(std::move(stage)),
      map_(*stage_->layout(), whole),
      optimizer_(make_client_optimizer(options, stage_->layout()->tensors())),
      rates_(options),
      seed_(static_cast<std::uint64_t>(options.integer("run.seed"))) {}

void SplitLearner::begin(std::span<const float> model, ClientId client, Round round) {
  stage_->abandon();
  stage_->clear_gradient();
  map_.copy_to_part(model, stage_->values());
  stage_->set_randomness(
      Rng(seed_, Purpose::dropout, static_cast<std::uint64_t>(client), static_cast<std::uint64_t>(round)));
  optimizer_->reset();
  if (!rates_.is_constant()) optimizer_->set_rate(rates_.at(round));
}

void SplitLearner::step() {
  optimizer_->begin_step();
  for (const TensorSpec& tensor : stage_->layout()->tensors()) {
    if (tensor.role != TensorRole::parameter) break;
    optimizer_->step(stage_->values().subspan(tensor.offset, tensor.size),
                     stage_->gradient().subspan(tensor.offset, tensor.size), tensor.offset);
  }
  stage_->clear_gradient();
}

void SplitLearner::write_update(std::span<const float> model, std::span<float> update) {
  map_.difference(stage_->values(), model, update);
}

}  // namespace gossamer
