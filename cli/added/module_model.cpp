#include "cli/added/module_model.h"

#include <ATen/CPUGeneratorImpl.h>
#include <torch/csrc/autograd/functions/accumulate_grad.h>

#include <set>
#include <utility>

#include "cli/added/dataset_examples.h"
#include "cli/added/thread_generator.h"
#include "cli/added/users_code.h"
#include "client/datasets/arrays/array_options.h"
#include "client/models/files/weight_files.h"
#include "client/models/on_device.h"
#include "client/models/torchscript/script_dropout.h"
#include "client/models/torchscript/script_input_choice.h"
#include "client/models/torchscript/script_state.h"
#include "core/checksum.h"
#include "core/settings/added_methods.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kFixedSeed = 1;  // for evaluations and trials
constexpr std::int64_t kTrialBatch = 3;
constexpr const char* kClaimed = "gossamer";  // autograd's name for the tensors of a replica

// The tensors that get a gradient from `output`, and that no replica has claimed.
std::vector<at::Tensor> unclaimed_leaves(const at::Tensor& output) {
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

}  // namespace

ModuleModel::ModuleModel(const Options& options, const ExampleShape& shape, detail::AnyNet net)
    : name_("model.name = " + options.text("model.name")),
      dataset_(is_added(options, "data.dataset") ? options.text("data.dataset") : ""),
      shape_(shape),
      net_(std::move(net)),
      state_(*net_.module),
      outputs_(options, shape) {
  claim_tensors();
  adopt(state_.parameters, state_.buffers, state_.frozen);
  for (const auto& entry : state_.local) first_local_.push_back(entry.second.clone());
  choose_inputs(options);
  check_training(options);
  check_changes();
  choose_loss(options);
  latest_ = {};
  return_to_values();
  reset_local_state();
  set_training(true);
}

// adopt() gives each tensor new memory, which a view of it would not follow.
void ModuleModel::claim_tensors() const {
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

void ModuleModel::choose_inputs(Options options) {
  if (shape_.arrays.size() > 1) refuse("takes one tensor, and data.inputs names several");
  if (!dataset_.empty() && !shape_.arrays.empty()) options.set("model.arrays", "unchanged");
  options.set("model.file", name_);  // for the messages
  const at::NoGradGuard no_grad;
  const c10::FunctionSchema one_input("forward", "", {c10::Argument("self"), c10::Argument("x")}, {});
  const std::vector<ScriptInputs> candidates = ScriptInputs::candidates(options, shape_, one_input);
  FloatBuffer copy;
  const InputChoice choice =
      choose_input_form(candidates, outputs_, [&](const ScriptInputs& inputs, const at::Tensor& features) {
        inputs_ = inputs;
        return try_on(copy, false, features);
      });
  if (choice.chosen == nullptr) refuse(choice.objection);
  inputs_ = *choice.chosen;
  inputs_->check_unscaled(options);
  if (!choice.objection.empty()) warn(choice.objection);
}

// One replica trains many clients, so whatever it keeps in plain members would pass from one to the next.
void ModuleModel::check_training(const Options& options) {
  FloatBuffer copy;
  const at::AutoGradMode with_gradients(true);
  const auto pass = [&](bool training) { return try_on(copy, training, trial_features(kTrialBatch)); };
  const at::Tensor untrained = pass(false).detach(), first = pass(true), second = pass(true);
  predicted_ = first.sizes().vec();
  // A leaf of only one pass is a temporary, such as an input by which forward() differentiates.
  for (const at::Tensor& leaf : unclaimed_leaves(first)) {
    if (std::ranges::any_of(unclaimed_leaves(second), [&](const auto& other) { return other.is_same(leaf); }))
      refuse(
          "forward() uses weights of " + shown_extents(leaf.sizes().vec()) +
          " that would be neither trained nor saved; add them by register_module() or register_parameter()");
  }
  if (has_stored_values(first, second) && has_stored_values(untrained, pass(false))) return;
  const std::string unknown =
      "forward() depends on earlier calls, or on random numbers that are not libtorch's";
  const std::string remedy = "; keep state in a registered buffer, and change it in place";
  if (options.text("privacy.mechanism") != "none")
    refuse(unknown + ", which could carry data past the clipping" + remedy);
  warn(unknown + ", so runs do not repeat, and the model file may be incomplete" + remedy);
}

// Only float buffers carry a change to the server.
void ModuleModel::check_changes() {
  FloatBuffer copy;
  try_on(copy, true, trial_features(kTrialBatch));
  const auto warn_of = [&](const std::string& name) {
    warn("changes " + name + " in forward(), but each round begins with its first value; use a float buffer");
  };
  for (std::size_t i = 0; i < tensors().size(); ++i) {
    const TensorSpec& spec = layout()->tensors()[i];
    const std::span<const float> now(copy.data() + spec.offset, spec.size);
    if (!now.empty() && tensors()[i].data_ptr() != now.data())
      refuse("forward() gives " + spec.name + " new memory; change it in place, as by copy_()");
    if (spec.role == TensorRole::frozen && !std::ranges::equal(now, values().subspan(spec.offset, spec.size)))
      warn_of(spec.name);
  }
  for (std::size_t i = 0; i < first_local_.size(); ++i) {
    const auto& [name, tensor] = state_.local[i];
    if (!counts_batches(name) && !at::equal(tensor, first_local_[i])) warn_of(name);
  }
  try {
    try_on(copy, true, trial_features(1));
    if (!all_finite(std::as_bytes(std::span(copy)))) smallest_batch_ = 2;
  } catch (const std::exception&) {
    smallest_batch_ = 2;
  }
}

void ModuleModel::choose_loss(const Options& options) {
  if (!has_own_loss(options)) {
    loss_.emplace(options);
    return;
  }
  if (!latest_.loss) refuse("was added without the loss that model.loss = module asks for");
  if (options.real("model.label_smoothing") > 0) refuse("has its own loss; leave model.label_smoothing out");
  if (!dataset_.empty() && !first_target_of(dataset_).defined()) return;  // this process has no data
  FloatBuffer copy;
  const at::Tensor prediction = try_on(copy, true, trial_features(kTrialBatch));
  const at::Tensor mean = run_users_code<ConfigError>(name_ + ": its loss fails", [&] {
    return loss(prediction, at::zeros({kTrialBatch * shape_.labels}, at::kLong));
  });
  if (mean.numel() != 1)
    refuse("its loss gives " + shown_extents(mean.sizes().vec()) + "; expected their mean");
}

at::Tensor ModuleModel::try_on(FloatBuffer& copy, bool training, const at::Tensor& features) {
  copy.assign(values().begin(), values().end());
  view_into(copy);
  set_training(training);
  set_randomness(Rng(kFixedSeed, Purpose::dropout));
  return predict(features).clone();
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
  latest_ = net_.forward(input_of(features));
  return std::exchange(latest_.prediction, {});
}

at::Tensor ModuleModel::forward(const at::Tensor& features) { return outputs_.rows(predict(features)); }

at::Tensor ModuleModel::loss(const at::Tensor& logits, const at::Tensor& labels) {
  const auto own = std::exchange(latest_.loss, {});
  if (loss_) return (*loss_)(logits, labels, is_training_, class_weights());
  if (!own) throw std::logic_error("a module's own loss is that of its latest forward pass");
  const ThreadGenerator generator(seed_ + 1);
  return own(target_of(labels)).squeeze();
}

at::Tensor ModuleModel::target_of(const at::Tensor& labels) const {
  const std::int64_t examples = labels.numel() / shape_.labels;
  std::vector<std::int64_t> extents = predicted_;
  extents[0] = extents[0] * examples / kTrialBatch;
  at::Tensor target = outputs_.target(at::empty({}).expand(extents), labels);
  const at::Tensor first = first_target_of(dataset_);
  if (!first.defined()) return target;
  extents = first.sizes().vec();
  extents.insert(extents.begin(), examples);
  return target.to(first.scalar_type()).reshape(extents);
}

at::Tensor ModuleModel::trial_features(std::int64_t examples) const {
  return inputs_->random(examples, at::detail::createCPUGenerator(kFixedSeed));
}

void ModuleModel::set_training(bool training) {
  net_.module->train(training);
  is_training_ = training;
}

void ModuleModel::reset_local_state() noexcept {
  const c10::InferenceMode lasting(false);
  for (std::size_t i = 0; i < first_local_.size(); ++i)
    state_.local[i].second.set_data(first_local_[i].clone());
}

void ModuleModel::save(const std::string& path) const { state_.save(path); }

void ModuleModel::load(const std::string& path) { state_.load(path, /*keeps_local=*/true); }

void detail::add_module(const std::string& name, bool has_loss, const MakeNet& make) {
  ThreadGenerator::install();
  const auto factory = [=](const Options& options, const ExampleShape& shape) {
    return run_users_code<ConfigError>("model.name = " + name, [&] {
      // With libtorch's own generator, so that manual_seed() works in a constructor.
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
