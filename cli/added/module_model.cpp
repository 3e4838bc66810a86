#include "cli/added/module_model.h"

#include <torch/csrc/autograd/functions/accumulate_grad.h>

#include <set>
#include <utility>

#include "cli/added/thread_generator.h"
#include "cli/added/users_code.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "datasets/arrays/array_options.h"
#include "gpu/libtorch/turn.h"
#include "models/files/weight_files.h"
#include "models/torchscript/script_dropout.h"
#include "models/torchscript/script_state.h"

namespace gossamer {
namespace {

constexpr const char* kClaimed = "gossamer";  // the tensor name that marks a tensor as part of a replica

// Returns the tensors that get a gradient from `output`, but belong to no replica.
std::vector<at::Tensor> leaves_of_no_replica(const at::Tensor& output) {
  std::vector<at::Tensor> leaves;
  std::set<const torch::autograd::Node*> seen{nullptr};
  for (std::vector waiting{output.grad_fn().get()}; !waiting.empty();) {
    const torch::autograd::Node* const node = waiting.back();
    waiting.pop_back();
    if (!seen.insert(node).second) continue;
    for (const auto& edge : node->next_edges()) waiting.push_back(edge.function.get());
    const auto* const leaf = dynamic_cast<const torch::autograd::AccumulateGrad*>(node);
    if (leaf != nullptr && leaf->variable.name() != kClaimed) leaves.push_back(leaf->variable);
  }
  return leaves;
}

// Returns the first `count` rows, and repeats them if there are fewer.
at::Tensor first_rows(const at::Tensor& rows, std::int64_t count) {
  return rows.index_select(0, at::arange(count).remainder(rows.size(0)));
}

}  // namespace

const at::Tensor& detail::only_target(const ExampleBatch& batch) {
  TORCH_CHECK(batch.targets.size() == 1, "an example has ", batch.targets.size(),
              " targets; take a const gossamer::ExampleBatch& in place of the target");
  return batch.targets.front();
}

ModuleModel::ModuleModel(const Options& options, const ExampleShape& shape, detail::AnyNet net)
    : UsersModule("model.name = " + options.text("model.name"), options, shape),
      dataset_(is_added(options, "data.dataset") ? options.text("data.dataset") : ""),
      sample_(added_dataset_sample(dataset_)),
      net_(std::move(net)),
      state_(*net_.module) {
  claim_tensors_for_replica();
  adopt(state_.parameters, state_.buffers, state_.frozen);
  for (const auto& entry : state_.local) first_local_.push_back(entry.second.clone());
  if (net_.module->is_training()) record_training_modes(*net_.module, "", true);
  choose_loss(options);
  infer_input_forms(options);
  try_passes(options);
  check_training(options);
  check_augmentation(options);
  latest_ = {};
  return_to_values();
  set_training(true);
}

// Validates and marks the tensors. Refuses shared memory, since views would not follow when adopt() moves it.
void ModuleModel::claim_tensors_for_replica() const {
  if (state_.parameters.empty()) refuse("has no parameters to train; add its layers by register_module()");
  for (const auto& [name, tensor] : state_.all) {
    if (tensor.name() == kClaimed)
      refuse(name + " belongs to an earlier module; make a new one in each call");
    if (!tensor.is_cpu()) refuse(name + " is not on the CPU; leave the module there, and give run.device");
  }
  for (const auto& [name, tensor] : state_.parameters) {
    if (!fits_among_values(tensor, /*is_buffer=*/false))
      refuse(name + " is " + c10::toString(tensor.scalar_type()) + "; expected dense 32-bit floats");
    if (tensor.storage().use_count() > (tensor.is_view() ? 2U : 1U))
      refuse(name + " shares its memory with another tensor; to tie weights, use the parameter itself in " +
             "forward(), and otherwise clone() it");
  }
  for (const auto& entry : state_.all) torch::autograd::impl::set_name(entry.second, kClaimed);
}

// Records submodules whose mode differs from their parent's, so that a frozen batch norm stays in eval().
void ModuleModel::record_training_modes(torch::nn::Module& part, const std::string& name,
                                        bool parent_trains) {
  if (part.is_training() != parent_trains) {
    own_modes_.emplace_back(&part, part.is_training());
    if (parent_trains && std::ranges::any_of(part.parameters(), &at::Tensor::requires_grad))
      warn("trains its part '" + name + "' in evaluation mode, as it was made (train() changes this)");
  }
  for (const auto& child : part.named_children())
    record_training_modes(*child.value(), name.empty() ? child.key() : name + '.' + child.key(),
                          part.is_training());
}

void ModuleModel::choose_loss(const Options& options) {
  traits_.has_metrics = net_.has_metrics;
  if (!has_own_loss(options)) {
    loss_.emplace(options);
  } else if (!net_.has_loss) {
    refuse("was added without the loss that model.loss = module asks for");
  } else if (options.real("model.label_smoothing") > 0) {
    refuse("has its own loss; leave model.label_smoothing out");
  }
  const auto is_whole = [](const at::Tensor& target) {
    return target.defined() && !target.is_floating_point();
  };
  if (!dataset_.empty() && options.flag("data.standardize_target") &&
      std::ranges::any_of(sample_.targets, is_whole) && (!loss_ || has_own_loop(options)))
    refuse("gets integers as targets, which data.standardize_target would change; leave it out");
}

void ModuleModel::infer_input_forms(Options options) {
  if (!dataset_.empty() && !shape_.arrays.empty()) options.set("model.arrays", "unchanged");
  const std::vector<ScriptInputs> candidates = ScriptInputs::candidates(options, shape_);
  const bool may_misfit = !loss_ || has_own_loop(options) || net_.has_metrics;
  const bool needs_output = !may_misfit || (!loss_ && !net_.without_forward.loss) ||
                            (net_.has_metrics && !net_.without_forward.metrics);
  std::optional<std::string> objection = "its loss calls the module itself";
  if (loss_ || needs_output) {
    std::optional<std::string> wrong_signature;
    objection = choose_inputs(candidates, may_misfit, [&](const at::Tensor& features) {
      const at::AutoGradMode with_gradients(true);  // forward() may differentiate
      try {
        at::Tensor prediction =
            predict(shape_.arrays.size() > 1 ? trial_features(features.size(0)) : features);
        if (prediction.defined() && features.size(0) == kTrialBatch) predicted_ = prediction.sizes().vec();
        return prediction;
      } catch (const detail::WrongSignature& error) {
        wrong_signature = error.what();
        throw;
      }
    });
    if (wrong_signature) objection = wrong_signature;
  }
  if (objection && needs_output) refuse(*objection);
  if (objection) {
    const auto unchanged = std::ranges::find_if(candidates, &ScriptInputs::is_unchanged);
    inputs_ = unchanged != candidates.end() ? *unchanged : candidates.front();
    calls_forward_ = false;
    give_up_prediction(*objection);
  } else if (const std::size_t targets = sample_.targets.size(); targets != 1) {
    const std::string reason = targets == 0 ? "the data has no target" : "the data has several targets";
    if (!may_misfit) refuse(reason + "; give add_model() a loss");
    give_up_prediction(reason);
  }
  inputs_->check_unscaled(options, name_);
}

// Checks for unregistered weights and hidden state, which a replica would carry from one client to the next.
void ModuleModel::check_training(const Options& options) {
  const auto pass = [&](bool training) {
    const Trial trial(*this, training, /*with_gradients=*/true);
    return try_output(kTrialBatch).clone();
  };
  const at::Tensor untrained = pass(false).detach(), first = pass(true), second = pass(true);
  // Refuse an unregistered tensor only if both passes use it. Any other is a temporary, such as an input with
  // respect to which forward() differentiates.
  for (const at::Tensor& leaf : leaves_of_no_replica(first)) {
    if (std::ranges::any_of(leaves_of_no_replica(second),
                            [&](const auto& other) { return other.is_same(leaf); }))
      refuse(
          "forward() uses weights of " + shown_extents(leaf.sizes().vec()) +
          " that would be neither trained nor saved; add them by register_module() or register_parameter()");
  }
  if (has_stored_values(first, second) && has_stored_values(untrained, pass(false))) return;
  const std::string unknown =
      "forward() depends on earlier calls, or on random numbers that are not libtorch's";
  const std::string remedy = "keep state in a registered buffer, and change it in place";
  if (is_private_run(options)) refuse(unknown + ", which could carry data past the clipping; " + remedy);
  warn(unknown + ", so runs do not repeat, and the model file may be incomplete (" + remedy + ")");
}

void ModuleModel::check_augmentation(const Options& options) {
  const auto is_image = [](const at::Tensor& target) { return target.defined() && target.dim() > 1; };
  for (const std::string key : {"client.random_crop", "client.random_flip"}) {
    if (options.changed(key) && sample_.targets.size() > 1 && std::ranges::any_of(sample_.targets, is_image))
      refuse(key +
             " would not move a mask that is one of several targets; leave it out, and augment in your loss "
             "or loop");
  }
  // A random crop pads labels with -100. A user's loop cannot be tried out, so assume that it ignores this
  // label, unless the model has one logit or float targets.
  if (!loss_ || !has_own_loop(options) || !shape_.may_ignore_labels() ||
      options.integer("client.random_crop") == 0 || options.chosen("data.ignore_index"))
    return;
  const at::Tensor labels = trial_labels(kTrialBatch);
  traits_.ignores_labels = traits_.predicts() && !has_one_logit(options) &&
                           !(labels.defined() && to_user_targets(labels).at(0).is_floating_point());
  if (traits_.ignores_labels)
    warn(
        "its loop gets the label -100 in the border of client.random_crop (give data.ignore_index = -100 if "
        "the loop ignores it, and otherwise the loop's loss to add_model())");
}

std::vector<std::string> ModuleModel::changed_local() const {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < first_local_.size(); ++i) {
    if (!at::equal(state_.local[i].second, first_local_[i])) names.push_back(state_.local[i].first);
  }
  return names;
}

at::Tensor ModuleModel::predict(const at::Tensor& features) {
  if (!is_training_) reset_local_state();
  for (const auto& [name, tensor] : state_.local) {
    if (tensor.device() == features.device()) continue;
    const c10::InferenceMode lasting(false);
    tensor.set_data(tensor.to(features.device()));
  }
  seed_ = is_training_ ? randomness().bits64() : kFixedSeed;
  if (!features.is_cpu()) seed_gpu(features.device(), seed_);
  const ThreadGenerator generator(seed_);
  latest_inputs_ = to_user_inputs(features);
  latest_ = calls_forward_ ? net_.forward(latest_inputs_) : net_.without_forward;
  return std::exchange(latest_.prediction, {});
}

at::Tensor ModuleModel::forward(const at::Tensor& features) { return outputs_.rows(predict(features)); }

at::Tensor ModuleModel::loss(const at::Tensor& logits, const at::Tensor& labels) {
  const auto own = std::exchange(latest_, {}).loss;
  if (loss_) return (*loss_)(logits, labels, is_training_, class_weights());
  if (!own) throw std::logic_error("a module's own loss is that of its latest forward pass");
  const ThreadGenerator generator(seed_ + 1);
  return own({std::move(latest_inputs_), to_user_targets(labels)}).squeeze();
}

MetricValues ModuleModel::metrics(const at::Tensor& labels) {
  if (!latest_.metrics) return {};
  ExampleBatch batch{latest_inputs_, to_user_targets(labels)};
  for (at::Tensor& input : batch.inputs) {
    if (!calls_forward_) input = input.clone();  // the module may overwrite it before the loss reads it
  }
  const ThreadGenerator generator(seed_ + 1);
  return latest_.metrics(batch);
}

std::vector<at::Tensor> ModuleModel::to_user_inputs(const at::Tensor& features) const {
  std::vector<at::Tensor> inputs;
  for (const c10::IValue& input : inputs_->arguments(features)) inputs.push_back(input.toTensor());
  return inputs;
}

std::vector<at::Tensor> ModuleModel::to_user_targets(const at::Tensor& labels) const {
  const std::int64_t examples = labels.numel() / shape_.labels;
  std::vector<std::int64_t> extents = predicted_;
  extents[0] = extents[0] * examples / kTrialBatch;
  const at::Tensor whole = outputs_.target(at::empty({}).expand(extents), labels);
  // Look the sample up if the constructor had none: commands that open a model file read their data later.
  std::vector<at::Tensor> targets =
      sample_.labels.defined() ? sample_.targets : added_dataset_sample(dataset_).targets;
  std::int64_t offset = 0;
  for (at::Tensor& target : targets) {
    if (!target.defined()) return {whole};
    extents = target.sizes().vec();
    extents.insert(extents.begin(), examples);
    const at::Tensor part = whole.reshape({examples, -1}).narrow(1, offset, target.numel());
    offset += target.numel();
    target = part.to(target.scalar_type()).reshape(extents).contiguous();
  }
  return targets;
}

// Returns features for trial passes. Of several inputs, one may be a sequence length, which must be neither
// random nor 0. Such a model gets real examples, or all 1s if none have been read.
at::Tensor ModuleModel::trial_features(std::int64_t examples) const {
  if (dataset_.empty() || shape_.arrays.size() < 2) return UsersModule::trial_features(examples);
  return sample_.features.defined() ? first_rows(sample_.features, examples) : inputs_->zeros(examples) + 1;
}

at::Tensor ModuleModel::blank_features(std::int64_t examples) const {
  return shape_.arrays.size() > 1 ? trial_features(examples) : inputs_->zeros(examples);
}

at::Tensor ModuleModel::trial_labels(std::int64_t examples) const {
  if (dataset_.empty()) return UsersModule::trial_labels(examples);
  return sample_.labels.defined() ? first_rows(sample_.labels, examples).flatten() : at::Tensor();
}

void ModuleModel::set_training(bool training) {
  net_.module->train(training);
  for (const auto& [part, trains] : own_modes_) part->train(training && trains);
  is_training_ = training;
}

void ModuleModel::reset_local_state() noexcept {
  const c10::InferenceMode lasting(false);
  for (std::size_t i = 0; i < first_local_.size(); ++i)
    state_.local[i].second.set_data(first_local_[i].clone());
}

void ModuleModel::save(const std::string& path) const { state_.save(path); }

std::vector<std::string> ModuleModel::load_tensors(const std::string& path, NewHead head) {
  return state_.load(path, /*keeps_local=*/true, head);
}

void detail::add_module(const std::string& name, bool has_loss, const MakeNet& make) {
  ThreadGenerator::install();
  const auto factory = [=](const Options& options, const ExampleShape& shape) {
    return run_users_code<ConfigError>("model.name = " + name, [&] {
      // Use libtorch's own generator, so that manual_seed() works in a constructor.
      const ScriptDraws draws(Rng(options.integer("run.seed"), Purpose::model_init).bits64(), true);
      return std::make_unique<ModuleModel>(options, shape, make(shape, options));
    });
  };
  AddedMethod method{{name, "a module of this executable", "", {}},
                     Registry<Model, const ExampleShape&>::Factory(factory)};
  if (has_loss) method.implied = {{"model.loss", "module"}};
  add_method("model.name", std::move(method));
}

}  // namespace gossamer
