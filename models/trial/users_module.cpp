#include "models/trial/users_module.h"

#include <ATen/CPUGeneratorImpl.h>
#include <torch/torch.h>

#include <cstring>
#include <utility>

#include "core/checksum.h"
#include "core/metrics/named_metrics.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/arrays/array_options.h"
#include "models/machine_fault.h"
#include "models/torch_reason.h"
#include "models/torchscript/newer_operators.h"

namespace gossamer {

UsersModule::Trial::Trial(UsersModule& module, bool training, bool with_gradients)
    : module_(module),
      copy_(module.values().begin(), module.values().end()),
      randomness_(module.randomness()),
      was_training_(module.is_training_),
      gradients_(with_gradients) {
  module_.view_into(copy_);
  module_.set_training(training);
  module_.set_randomness(Rng(kFixedSeed, Purpose::dropout));
}

UsersModule::Trial::~Trial() {
  module_.set_randomness(randomness_);
  module_.set_training(was_training_);
  module_.view_into(module_.values());
}

UsersModule::UsersModule(std::string name, const Options& options, const ExampleShape& shape)
    : name_(std::move(name)), shape_(shape), outputs_(options, shape) {}

at::Tensor UsersModule::trial_features(std::int64_t examples) const {
  return inputs_->random(examples, at::detail::createCPUGenerator(kFixedSeed));
}

at::Tensor UsersModule::trial_labels(std::int64_t examples) const {
  return at::zeros({examples * shape_.labels}, at::kLong);
}

std::string UsersModule::warning() const {
  return warnings_.empty() ? "" : name_ + ": " + joined(warnings_, "; ");
}

std::optional<std::string> UsersModule::choose_inputs(
    std::span<const ScriptInputs> candidates, bool may_misfit,
    const std::function<at::Tensor(const at::Tensor&)>& predict) {
  const InputChoice choice =
      choose_input_form(candidates, outputs_, [&](const ScriptInputs& inputs, const at::Tensor& features) {
        const Trial trial(*this, /*training=*/false, /*with_gradients=*/false);
        inputs_ = inputs;
        const at::Tensor prediction = predict(features);
        return prediction.defined() ? prediction.detach().clone() : prediction;
      });
  if (choice.chosen != nullptr) {
    inputs_ = *choice.chosen;
    if (!choice.objection.empty()) warn(choice.objection);
  } else if (may_misfit && choice.running != nullptr) {
    inputs_ = *choice.running;
    give_up_prediction(choice.objection);
  } else {
    return choice.objection;
  }
  return std::nullopt;
}

void UsersModule::give_up_prediction(std::string reason) {
  traits_.misfit = std::move(reason);
  traits_.has_loss = traits_.has_loss && !loss_;
  outputs_.drop_prediction();
}

void UsersModule::try_passes(const Options& options) {
  try_evaluation(options);
  check_state_changes();
  if (has_example_noise(options)) check_unused_parameters();
  if (shape_.may_ignore_labels() && !loss_ &&
      (options.schema().find("client.random_crop") == nullptr || options.integer("client.random_crop") != 0))
    traits_.ignores_labels = ignores_labels();
}

at::Tensor UsersModule::try_output(std::int64_t examples) {
  const at::Tensor rows = try_forward(trial_features(examples));
  return traits_.predicts() || !can_try_loss() ? rows : loss(rows, trial_labels(examples));
}

std::optional<std::string> UsersModule::failure_of_pass(bool training, bool with_gradients) {
  constexpr std::int64_t kExamples = 2;
  const Trial trial(*this, training, with_gradients);
  const at::Tensor features = blank_features(kExamples), labels = trial_labels(kExamples);
  const c10::InferenceMode inference(!with_gradients);
  const char* step = "forward()";
  try {
    const at::Tensor rows = try_forward(features);
    if (!labels.defined()) return std::nullopt;
    step = "its function of metrics";
    NamedMetrics named;
    traits_.metrics.clear();
    for (const auto& metric : metrics(labels)) named[traits_.metrics.emplace_back(metric.first)] = {};
    if (const auto refusal = error_in_metric_names(named)) return refusal;
    if (named.contains("loss")) return "has a metric with the name loss; give it another";
    step = "loss()";
    if (loss_ || !traits_.has_loss) return std::nullopt;
    const at::Tensor mean = loss(rows, labels);
    if (mean.numel() == 1) return std::nullopt;
    return "its loss gives " + shown_extents(mean.sizes().vec()) + "; expected their mean";
  } catch (const std::exception& error) {
    if (machine_fault_line(error)) throw;
    return std::string(step) + " fails on a batch of 2 examples: " + torch_reason(error);
  }
}

// Finds out whether evaluation needs gradients, as a gradient penalty does. Inference mode is faster.
void UsersModule::try_evaluation(const Options& options) {
  traits_.evaluates_with_gradients = failure_of_pass(false, false) || !trial_labels(1).defined();
  if (!traits_.evaluates_with_gradients) return;
  const auto failure = failure_of_pass(/*training=*/never_evaluates(options), true);
  if (failure) refuse(*failure);
}

// Checks what forward() changes in training: only float buffers reach the server and the model file.
void UsersModule::check_state_changes() {
  const Trial trial(*this, /*training=*/true, traits_.evaluates_with_gradients);
  try {
    try_output(kTrialBatch);
  } catch (const std::exception& error) {
    if (const auto clause = stub_error_clause(error)) refuse(*clause);
    return;  // skips the check, since the module may need real examples
  }
  std::vector<std::string> lost = changed_local();
  std::erase_if(lost, [](const std::string& name) { return name.ends_with("num_batches_tracked"); });
  for (std::size_t i = 0; i < tensors().size(); ++i) {
    const TensorSpec& spec = layout()->tensors()[i];
    const float* const now = trial.values().data() + spec.offset;
    if (spec.size == 0) continue;
    if (tensors()[i].data_ptr() != now)
      refuse("forward() gives " + spec.name + " new memory; change it in place, as by copy_()");
    const bool is_kept = std::memcmp(now, values().data() + spec.offset, spec.size * sizeof(float)) == 0;
    if (spec.role == TensorRole::frozen && !is_kept) lost.push_back(spec.name);
    if (spec.role == TensorRole::buffer && is_kept) traits_.fixed_buffers.push_back(spec.name);
  }
  if (!lost.empty())
    warn("changes " + lost.front() +
         " in forward(), but each round begins with its first value, and that value is saved "
         "(changes of a finite 32-bit float buffer are kept)");
}

std::vector<at::Tensor> UsersModule::parameter_gradients(const at::Tensor& output) {
  if (output.requires_grad()) output.sum().backward({}, {}, /*create_graph=*/false, parameters());
  std::vector<at::Tensor> gradients;
  for (const at::Tensor& parameter : parameters())
    gradients.push_back(std::exchange(parameter.mutable_grad(), {}));
  return gradients;
}

// Warns of parameters that get no gradient. A plain step skips them, but a private step adds noise to them
// too, since it must not reveal which they are.
void UsersModule::check_unused_parameters() {
  constexpr std::size_t kMostNamed = 4;
  if (!can_try_loss()) return;
  const Trial trial(*this, /*training=*/true, /*with_gradients=*/true);
  std::vector<std::string> names;
  try {
    const auto gradients =
        parameter_gradients(loss(try_forward(trial_features(kTrialBatch)), trial_labels(kTrialBatch)));
    for (std::size_t i = 0; i < gradients.size(); ++i) {
      if (!gradients[i].defined()) names.push_back(layout()->tensors()[i].name);
    }
  } catch (const std::exception&) {
    return;  // skips the check, since the module may need real examples
  }
  if (names.empty()) return;
  if (const std::size_t all = names.size(); all > kMostNamed) {
    names.resize(kMostNamed);
    names.back() += " and " + std::to_string(all - kMostNamed) + " more";
  }
  warn("gives no gradient to " + joined(names) +
       " in a trial, but a private step adds noise and weight decay to all parameters (freeze those that no "
       "example reaches)");
}

// Returns whether the loss honours ignored labels: with only those, the gradient must not depend on features.
bool UsersModule::ignores_labels() {
  if (!can_try_loss()) return true;
  const at::Tensor labels = at::full({kTrialBatch * shape_.labels}, kIgnoredLabel, at::kLong);
  const auto gradient_at = [&](const at::Tensor& features) {
    const Trial trial(*this, /*training=*/true, /*with_gradients=*/true);
    std::vector<at::Tensor> parts{at::zeros({1})};
    for (const at::Tensor& gradient : parameter_gradients(loss(try_forward(features), labels))) {
      if (gradient.defined()) parts.push_back(gradient.to_dense().flatten().nan_to_num());
    }
    return at::cat(parts);
  };
  try {
    return at::equal(gradient_at(trial_features(kTrialBatch)), gradient_at(blank_features(kTrialBatch)));
  } catch (const std::exception&) {
    return false;  // one_hot(), for example, throws on ignored labels
  }
}

bool UsersModule::trains_on_batch(std::int64_t examples) {
  const Trial trial(*this, /*training=*/true, traits_.evaluates_with_gradients);
  try {
    try_output(examples);
  } catch (const std::exception&) {
    return false;
  }
  return all_finite(std::as_bytes(trial.values().subspan(layout()->parameter_count())));
}

std::int64_t UsersModule::smallest_batch() {
  if (smallest_batch_ == 0) smallest_batch_ = !trains_on_batch(1) && trains_on_batch(2) ? 2 : 1;
  return smallest_batch_;
}

}  // namespace gossamer
