#pragma once

#include <memory>
#include <optional>
#include <span>

#include "client/trainers/rules/training_rules.h"
#include "client/trainers/trainer.h"

namespace gossamer {

// The tensors of a model that never leave a client (model.personal), as each client has trained them: the
// last vector of its TrainingState. Before its first round they are those of the model that the client made.
class PersonalLayers {
 public:
  // As they are in this model.
  explicit PersonalLayers(const Model& model);

  bool none() const noexcept { return initial_.empty(); }
  // Puts the client's own into a model that was received. `state` may be null or empty. Throws ForeignState.
  void put(const TrainingState* state, ClientId client, std::span<float> model) const;
  // Takes what training made of them, and leaves no trace of it in the update.
  FloatBuffer take(std::span<const float> before, std::span<float> update) const;

 private:
  std::shared_ptr<const ParameterLayout> layout_;
  FloatBuffer initial_;
};

// The personal tensors of a model's values, one after another, as a client's state has them.
FloatBuffer personal_part(const ParameterLayout& layout, std::span<const float> values);
// Returns false, and changes nothing, if `part` has another length than these tensors.
bool put_personal_part(const ParameterLayout& layout, std::span<const float> part, std::span<float> values);
// Not set if the model has no such tensors, or the client has not trained yet.
std::optional<FloatBuffer> personal_part_in(const ParameterLayout& layout, const TrainingState& state);

// The trainer itself if the model has no such tensors.
std::unique_ptr<LocalTrainer> with_personal_layers(const PersonalLayers& layers,
                                                   std::unique_ptr<LocalTrainer> trainer);

// What model.personal asks of the rest.
inline void check_personal_layers(Options& options, const Algorithm& algorithm) {
  check_personal_layers(options, algorithm.traits());
}

}  // namespace gossamer
