#include "client/trainers/federated_model.h"

#include "client/models/files/described_model.h"
#include "client/trainers/augmentation.h"
#include "client/trainers/fixed_loss.h"
#include "client/trainers/objective/class_weights.h"
#include "client/trainers/objective/objective.h"
#include "client/trainers/trainer.h"
#include "client/trainers/training_data.h"
#include "core/error.h"
#include "core/line_search.h"
#include "core/text.h"

namespace gossamer {

void check_training_data(const Options& options, const ExampleShape& shape) {
  Augmentation(options).check(shape);
  if (options.text("model.loss") == "squared_error" && !shape.has_numbers())
    throw ConfigError("model.loss = squared_error: is for data.target = number; use mse for classes");
  static_cast<void>(ClassWeights(options, shape));  // refuses before the run begins
}

std::unique_ptr<Model> make_federated_model(const Options& options, const ExampleShape& shape) {
  check_training_data(options, shape);
  auto model = make_model(options, shape);
  if (has_line_search(options)) require_fixed_loss(options, *model, shape);
  set_up_objective(options, shape, *model);  // an algorithm finds its companion at the end
  if (auto companions = algorithms().make(options)->companions(*model->layout()); !companions.empty())
    model->add_companions(std::move(companions));
  if (const std::string& personal = options.text("model.personal"); !personal.empty())
    model->set_personal(split(personal));
  // Personal layers never travel with a model, so each replica begins with those of model.initial.
  if (!options.text("model.personal").empty() && !options.text("model.initial").empty())
    load_weights(*model, options.text("model.initial"));
  return model;
}

}  // namespace gossamer
