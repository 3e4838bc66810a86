// Arivazhagan, Aggarwal, Singh, Choudhary: "Federated learning with personalization layers", 2019 (FedPer:
// the last layers); Li, Jiang, Zhang, Kamp, Dou: "FedBN: federated learning on non-IID features via local
// batch normalization", ICLR 2021 (the norms).
#include "client/trainers/personal_layers.h"

#include <algorithm>
#include <utility>

#include "client/trainers/foreign_state.h"
#include "core/checksum.h"

namespace gossamer {
namespace {

class PersonalTrainer final : public LocalTrainer {
 public:
  PersonalTrainer(PersonalLayers layers, std::unique_ptr<LocalTrainer> trainer)
      : layers_(std::move(layers)), trainer_(std::move(trainer)) {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    TrainingState& state = *task.state;
    model_.assign(global.begin(), global.end());
    layers_.put(&state, task.client, model_);
    // The inner trainer gets a copy of the state, so an error leaves the state unchanged.
    TrainingState rest = state;
    TrainTask own = task;
    own.state = &rest;
    Update update = trainer_->train(model_, own);
    update.bring_to_host();
    FloatBuffer personal = layers_.take(model_, update.values);
    if (!all_finite(std::as_bytes(std::span<const float>(personal))))
      throw Coded(TrainingError(task.client, task.round, divergence(": a personal layer is not finite")),
                  {FailureCode::diverged});
    rest[Kept::personal_layers] = std::move(personal);
    state = std::move(rest);
    return update;
  }

 private:
  PersonalLayers layers_;
  std::unique_ptr<LocalTrainer> trainer_;
  FloatBuffer model_;
};

}  // namespace

FloatBuffer personal_part(const ParameterLayout& layout, std::span<const float> values) {
  FloatBuffer part;
  for (const TensorSpec& tensor : layout.tensors()) {
    if (!tensor.personal) continue;
    const auto own = values.subspan(tensor.offset, tensor.size);
    part.insert(part.end(), own.begin(), own.end());
  }
  return part;
}

bool put_personal_part(const ParameterLayout& layout, std::span<const float> part, std::span<float> values) {
  std::size_t floats = 0;
  for (const TensorSpec& tensor : layout.tensors()) floats += tensor.personal ? tensor.size : 0;
  if (part.size() != floats) return false;
  for (const TensorSpec& tensor : layout.tensors()) {
    if (!tensor.personal) continue;
    std::ranges::copy(part.first(tensor.size), values.subspan(tensor.offset).begin());
    part = part.subspan(tensor.size);
  }
  return true;
}

std::optional<FloatBuffer> personal_part_in(const TrainingState& state) {
  if (!state.contains(Kept::personal_layers)) return std::nullopt;
  return state.at(Kept::personal_layers);
}

PersonalLayers::PersonalLayers(const Model& model)
    : layout_(model.layout()), initial_(personal_part(*layout_, model.values())) {}

void PersonalLayers::put(const TrainingState* state, ClientId client, std::span<float> model) const {
  if (none()) return;
  const bool has_trained = state != nullptr && state->contains(Kept::personal_layers);
  if (!put_personal_part(*layout_, has_trained ? state->at(Kept::personal_layers) : initial_, model))
    throw ForeignState(client);
}

FloatBuffer PersonalLayers::take(std::span<const float> before, std::span<float> update) const {
  FloatBuffer own;
  own.reserve(initial_.size());
  for (const TensorSpec& tensor : layout_->tensors()) {
    if (!tensor.personal) continue;
    for (std::size_t i = tensor.offset; i < tensor.offset + tensor.size; ++i)
      own.push_back(before[i] + std::exchange(update[i], 0.0F));
  }
  return own;
}

std::unique_ptr<LocalTrainer> with_personal_layers(const PersonalLayers& layers,
                                                   std::unique_ptr<LocalTrainer> trainer) {
  if (layers.none()) return trainer;
  return std::make_unique<PersonalTrainer>(layers, std::move(trainer));
}

}  // namespace gossamer
