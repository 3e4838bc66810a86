#pragma once

#include <memory>
#include <optional>
#include <span>

#include "client/trainers/rules/training_rules.h"
#include "client/trainers/trainer.h"

namespace gossamer {

// Handles the tensors that never leave a client (model.personal). Each client's trained values are in
// its TrainingState; before its first round, they are those of the model that the client made.
class PersonalLayers {
 public:
  // Takes the initial values from `model`.
  explicit PersonalLayers(const Model& model);

  bool none() const noexcept { return initial_.empty(); }
  // Writes the client's tensors into a received model. `state` may be null or empty. Throws ForeignState.
  void put(const TrainingState* state, ClientId client, std::span<float> model) const;
  // Returns the trained personal tensors (before + update), and sets their part of `update` to 0.
  FloatBuffer take(std::span<const float> before, std::span<float> update) const;

 private:
  std::shared_ptr<const ParameterLayout> layout_;
  FloatBuffer initial_;
};

// Returns the personal tensors among a model's values, concatenated as in a client's state.
FloatBuffer personal_part(const ParameterLayout& layout, std::span<const float> values);
// Writes `part` into the personal tensors. Returns false, and changes nothing, if its length is wrong.
bool put_personal_part(const ParameterLayout& layout, std::span<const float> part, std::span<float> values);
// Returns a state's personal tensors; not set if the model has none, or the client has not trained yet.
std::optional<FloatBuffer> personal_part_in(const TrainingState& state);

// Wraps a trainer so that it keeps the personal layers local; returns it unchanged if there are none.
std::unique_ptr<LocalTrainer> with_personal_layers(const PersonalLayers& layers,
                                                   std::unique_ptr<LocalTrainer> trainer);

}  // namespace gossamer
