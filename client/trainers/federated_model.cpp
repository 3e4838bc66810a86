#include "client/trainers/federated_model.h"

#include <torch/torch.h>

#include <algorithm>

#include "client/trainers/batches/augmentation.h"
#include "client/trainers/objective/class_weights.h"
#include "client/trainers/objective/objective.h"
#include "client/trainers/trainer.h"
#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/settings/line_search.h"
#include "core/text/text.h"
#include "datasets/leaf/last_labels.h"
#include "models/files/described_model.h"

namespace gossamer {
namespace {

// Tries the model on synthetic examples. Throws ConfigError if training draws random numbers or changes its
// buffers, since its loss is then not a function of its parameters alone.
void require_fixed_loss(const Options& options, Model& model, const ExampleShape& shape) {
  constexpr std::int64_t kExamples = 8;
  std::vector<std::int64_t> extents{kExamples};
  extents.insert(extents.end(), shape.features.begin(), shape.features.end());
  const at::Tensor numbers = at::arange(kExamples * shape.feature_count(), at::kLong).view(extents);
  at::Tensor features = model.trial_features(kExamples);
  if (!features.defined())
    features = shape.kind == FeatureKind::tokens ? numbers.remainder(shape.classes)
                                                 : numbers.mul(7).remainder(11).add(1).to(at::kFloat).div(12);
  const FloatBuffer before(model.values().begin(), model.values().end());
  model.set_training(true);
  const auto outputs = [&](std::uint64_t seed) {
    model.set_randomness(Rng(seed, Purpose::dropout));
    return model.forward(features).detach().nan_to_num();
  };
  const bool draws = !at::equal(outputs(1), outputs(2));
  const bool moves = !std::ranges::equal(std::as_bytes(model.values()), std::as_bytes(std::span(before)));
  model.reset_local_state();
  if (!draws && !moves) return;
  const std::string key = options.text("model.file").empty() ? "model.name" : "model.file";
  throw ConfigError(key + " = " + options.text(key) + ": " +
                    (moves ? "it keeps running statistics, as batch norm does"
                           : "it draws random numbers, as dropout does") +
                    ", and algorithm.name = " + options.text("algorithm.name") +
                    " needs a loss that depends on the parameters alone; use a model without such layers, or "
                    "algorithm.name = fedavg");
}

}  // namespace

void check_training_data(const Options& options, const ExampleShape& shape) {
  Augmentation(options).check(shape);
  if (options.text("model.loss") == "squared_error" && !shape.has_numbers())
    throw ConfigError("model.loss = squared_error: is for data.target = number; use mse for classes");
  static_cast<void>(ClassWeights(options, shape));  // validates the setting before the run begins
}

std::unique_ptr<FederatedData> with_labels_of_module(Options options, std::unique_ptr<FederatedData> data) {
  ExampleShape once = data->shape();
  if (options.text("data.dataset") != "leaf" || once.kind != FeatureKind::tokens ||
      !has_users_module(options))
    return data;
  once.labels = 1;
  options.set("model.fast_layers", "false");  // verifying them is slow
  try {
    if (!make_model(options, once)->traits().predicts()) return data;
  } catch (const Error&) {
    return data;  // it predicts every position, or the run reports what is wrong with it
  }
  return with_last_labels(std::move(data));
}

std::unique_ptr<Model> make_federated_model(const Options& options, const ExampleShape& shape) {
  check_training_data(options, shape);
  auto model = make_model(options, shape);
  const ModelTraits& traits = model->traits();
  if ((!traits.has_loss && !is_added(options, "algorithm.name")) ||
      (!traits.predicts() && has_line_search(options)))
    throw ConfigError("algorithm.name = " + options.text("algorithm.name") + ": needs a prediction, but " +
                      traits.misfit);
  if (has_line_search(options)) require_fixed_loss(options, *model, shape);
  set_up_objective(options, shape, *model);  // before the algorithm's companions, which must be last
  if (auto companions = algorithms().make(options)->companions(*model->layout()); !companions.empty())
    model->add_companions(std::move(companions));
  if (const std::string& personal = options.text("model.personal"); !personal.empty())
    model->set_personal(split(personal));
  // Personal layers never travel with a model, so each replica begins with those of model.initial.
  if (!options.text("model.personal").empty() && !options.text("model.initial").empty())
    load_weights(*model, options.text("model.initial"), NewHead::allowed);
  return model;
}

}  // namespace gossamer
