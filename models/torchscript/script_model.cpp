// Any TorchScript module as a model: what torch.jit.script(module).save("model.pt") wrote.
#include <ATen/CPUGeneratorImpl.h>
#include <torch/csrc/jit/api/function_impl.h>
#include <torch/script.h>
#include <torch/torch.h>

#include <optional>
#include <sstream>
#include <utility>

#include "core/error.h"
#include "models/batching/batched_pass.h"
#include "models/files/model_file.h"
#include "models/methods.h"
#include "gpu/libtorch/turn.h"
#include "models/stages/script_part.h"
#include "models/torch_reason.h"
#include "models/torchscript/script_comparison.h"
#include "models/torchscript/script_dropout.h"
#include "models/torchscript/script_file.h"
#include "models/torchscript/script_graph.h"
#include "models/torchscript/script_guards.h"
#include "models/torchscript/script_loss.h"
#include "models/torchscript/script_modes.h"
#include "models/torchscript/script_rewrite.h"
#include "models/torchscript/script_state.h"
#include "models/torchscript/script_weights.h"
#include "models/trial/users_module.h"

namespace gossamer {
namespace {

class ScriptModel final : public UsersModule {
 public:
  // `part` is null for a whole module.
  ScriptModel(const Options& options, const ExampleShape& shape, const ScriptPart* part)
      : UsersModule(options.text("model.file"), options, shape),
        module_(part != nullptr ? part->module : load_module(name_)),
        modes_(module_),
        effects_(effects_of(module_)),
        state_(module_, effects_, name_) {
    for (const std::string& clause : modes_.warnings()) warn(clause);
    const ScriptState::Tensors& tensors = state_.tensors();
    if (tensors.parameters.empty() && part == nullptr)
      throw FileError(name_ + ": has no parameters to train");
    adopt(tensors.parameters, tensors.buffers, tensors.frozen);
    safe_ = rewritten(with_safe_gradients);
    plain_ = safe_ ? safe_.get() : &module_.get_method("forward").function();
    choose_loss(options);
    if (part != nullptr) {
      take_place_of(*part);
    } else {
      learn_inputs(options);
    }
    try_passes(options);
    if (draws_in_evaluation_)
      warn(std::string("draws random numbers in evaluation too, so its tests and predictions have noise") +
           (was_exported(module_) ? "" : " (a trace keeps the branch of one mode; a scripted module keeps both)"));
    wants_fast_layers_ = options.flag("model.fast_layers");
    // Their trial takes twice the memory of training, which the stage of a large model may not have.
    const bool is_large_part = part != nullptr && layout()->size() > kLargestTriedPart;
    if (wants_fast_layers_ && !tensors.parameters.empty() && !is_large_part && has_tensor_) use_fast_layers();
    set_training(true);
  }

  at::Tensor forward(const at::Tensor& features) override {
    return guards_.run(is_training_, features, [&](const at::Tensor& batch) {
      return batch.is_cpu() ? run_seeded(fast_ ? *fast_ : *plain_, batch) : run_on_gpu(batch);
    });
  }
  at::Tensor forward_traced(const at::Tensor& features, std::vector<LayerTrace>& traces) override {
    if (own_loss_) throw NotBatchable("the module's own loss may mix examples");
    if (!wants_fast_layers_) throw NotBatchable("model.fast_layers = false");
    if (!batched_) batched_.emplace(module_, *plain_, state_.tensors().parameters);
    return run_seeded(*batched_->tracing(features.size(0), traces), features);
  }
  at::Tensor examples_to_trace() const override { return trial_features(3 * kTrialBatch); }

  at::Tensor loss(const at::Tensor& logits, const at::Tensor& labels) override {
    if (loss_) return (*loss_)(logits, labels, is_training_, class_weights());
    if (!logits.is_same(std::exchange(latest_rows_, {})))
      throw std::logic_error("a module's own loss is that of its latest forward pass");
    const c10::IValue result = std::exchange(latest_result_, {});
    const at::Tensor target = outputs_.target(find_prediction(result), labels);
    return state_.run(is_training_, [&] { return c10::IValue((*own_loss_)(result, target)); }).toTensor();
  }
  at::Tensor summed_loss(const at::Tensor& logits, const at::Tensor& labels, std::int64_t examples) override {
    if (!loss_) throw std::logic_error("a module's own loss may mix the examples");
    return loss_->summed(logits, labels, examples, is_training_, class_weights());
  }
  void set_training(bool training) override {
    modes_.set(training);
    is_training_ = training;
  }
  void reset_local_state() noexcept override { state_.reset_local(); }

  void save(const std::string& path) const override {
    std::ostringstream bytes;
    state_.prepare_saving();
    modes_.set_as_saved();
    module_.save(bytes);
    modes_.set(is_training_);
    replace_file(path, bytes.str());
  }

  std::vector<std::string> load_tensors(const std::string& path, NewHead head) override {
    std::vector<std::string> kept = load_module_weights(path, module_, state_.tensors(), head);
    state_.reset_local();
    return kept;
  }

 private:
  static constexpr std::size_t kLargestTriedPart = 25'000'000;  // floats

  at::Tensor try_forward(const at::Tensor& features) override { return try_with(*plain_, features); }
  std::vector<std::string> changed_local() const override { return state_.changed_local(); }
  void refuse(const std::string& reason) const override { throw FileError(name_ + ": " + reason); }

  at::Tensor try_with(torch::jit::Function& function, const at::Tensor& features) {
    const ScriptDraws draws(kFixedSeed, effects_.needs_generator);
    at::Tensor rows = run(function, features);
    if (!is_training_ && effects_.may_draw && draws.were_used()) draws_in_evaluation_ = true;
    return rows;
  }

  c10::IValue call(torch::jit::Function& function, const at::Tensor& features) {
    return state_.run(is_training_,
                      [&] { return call_with_hooks(module_, function, inputs_->arguments(features)); });
  }

  at::Tensor run(torch::jit::Function& function, const at::Tensor& features) {
    c10::IValue result = call(function, features);
    at::Tensor rows = hands_on_ ? result.toTensor() : outputs_.rows(find_prediction(result));
    rows = rows.to(features.device());  // the loss reads them beside the labels
    if (own_loss_) {
      latest_result_ = std::move(result);
      latest_rows_ = rows;
    }
    return rows;
  }

  at::Tensor run_seeded(torch::jit::Function& function, const at::Tensor& features) {
    const ScriptDraws draws(
        is_training_ && effects_.may_draw ? randomness().bits64() + earlier_.seed_offset : kFixedSeed,
        effects_.needs_generator && (is_training_ || draws_in_evaluation_));
    for (std::int64_t key = 0; key < earlier_.keys; ++key) ScriptDraws::next_key();
    return run(function, features);
  }

  at::Tensor run_on_gpu(const at::Tensor& features) {
    const torch::jit::Method method = module_.get_method("forward");
    if (!on_gpu_) on_gpu_ = with_graph(method, for_device(*method.graph(), features.device()));
    if (effects_.may_draw) seed_gpu(features.device(), is_training_ ? randomness().bits64() : kFixedSeed);
    return run_seeded(*on_gpu_, features);
  }

  // Null if there is nothing to rewrite. The module keeps its own forward(), so that PyTorch loads the saved
  // one.
  std::unique_ptr<torch::jit::Function> rewritten(
      std::shared_ptr<torch::jit::Graph> (*rewrite)(torch::jit::Graph&)) const {
    const torch::jit::Method method = module_.get_method("forward");
    auto graph = rewrite(*method.graph());
    return graph ? with_graph(method, std::move(graph)) : nullptr;
  }

  at::Tensor random_batch(const at::Generator& generator) const {
    return inputs_->random(kTrialBatch, generator);
  }

  void choose_loss(const Options& options) {
    if (!has_own_loss(options)) {
      loss_.emplace(options);
      return;
    }
    if (options.real("model.label_smoothing") > 0)
      throw ConfigError("model.label_smoothing = " + options.raw("model.label_smoothing") +
                        ": with model.loss = module only the module can smooth labels; leave it out");
    own_loss_.emplace(module_, effects_, name_);
  }

  void learn_inputs(const Options& options) {
    const std::vector<ScriptInputs> candidates =
        ScriptInputs::candidates(options, shape_, module_.get_method("forward").function().getSchema());
    const auto objection = choose_inputs(candidates, own_loss_.has_value(), [&](const at::Tensor& features) {
      const ScriptDraws draws(kFixedSeed, effects_.needs_generator);
      const c10::IValue result = call(*plain_, features);
      has_tensor_ = find_prediction(result).defined();
      return own_loss_ ? find_prediction(result) : prediction_in(result);
    });
    if (objection) refuse(*objection);
    inputs_->check_unscaled(options, name_);
    if (was_exported(module_)) guards_ = {module_, inputs_->arguments(blank_features(2)), name_};
    if (!guards_.warning().empty()) warn(guards_.warning());
    if (loss_ && !options.given("model.loss") && module_.find_method("loss"))
      warn("has a method loss(), which only model.loss = module uses");
  }

  void take_place_of(const ScriptPart& part) {
    inputs_ = part.inputs;
    hands_on_ = !part.outputs;
    if (part.outputs) outputs_ = *part.outputs;
    earlier_ = part.earlier;
    if (!part.warning.empty()) warn(part.warning);
  }

  // A pass in evaluation, and one forward and backward in training.
  TrialResults results_of(torch::jit::Function& function, const at::Tensor& features) {
    const Trial trial(*this, /*training=*/false, /*with_gradients=*/true);
    const at::Generator generator = at::detail::createCPUGenerator(kFixedSeed);
    TrialResults results;
    {
      const at::NoGradGuard no_grad;
      // A scale that begins as 0 would hide the gradients of all layers before it.
      for (const at::Tensor& parameter : parameters()) {
        if (!parameter.any().item<bool>()) parameter.uniform_(-0.1, 0.1, generator);
      }
      results.others.emplace_back("the output in evaluation", try_with(function, features).clone());
    }
    set_training(true);
    const at::Tensor output = try_with(function, features);
    results.others.emplace_back("the output in training", output.detach().clone());
    const auto gradients =
        torch::autograd::grad({output}, parameters(), {at::randn(output.sizes(), generator)},
                              /*retain_graph=*/false, /*create_graph=*/false,
                              /*allow_unused=*/true);
    for (std::size_t i = 0; i < gradients.size(); ++i) {
      const auto& [name, parameter] = state_.tensors().parameters[i];
      const at::Tensor gradient = gradients[i].defined() ? gradients[i] : at::zeros_like(parameter);
      results.gradients.emplace_back("the gradient of " + name,
                                     gradient.is_sparse() ? gradient.to_dense() : gradient);
    }
    for (const auto& [name, buffer] : state_.tensors().buffers)
      results.others.emplace_back("buffer " + name, buffer.detach().clone());
    return results;
  }

  void use_fast_layers() {
    std::optional<std::string> objection;
    try {
      fast_ = rewritten(with_fast_layers);
      if (!fast_) return;
      const at::Generator generator = at::detail::createCPUGenerator(kFixedSeed);
      objection = find_difference([&](const at::Tensor& features) { return results_of(*plain_, features); },
                                  [&](const at::Tensor& features) { return results_of(*fast_, features); },
                                  [&] { return random_batch(generator); });
    } catch (const std::exception& error) {  // it relies on a memory layout of its own choice, for example
      objection = torch_reason(error);
    }
    if (!objection) return;
    fast_.reset();
    warn(
        "runs on libtorch's layers, as with model.fast_layers = false, since the fast layers "
        "failed their trial: " +
        *objection);
  }

  torch::jit::Module module_;
  ScriptModes modes_;
  ScriptEffects effects_;
  ScriptState state_;
  std::unique_ptr<torch::jit::Function> safe_, fast_, on_gpu_;  // in place of the module's forward()
  torch::jit::Function* plain_ = nullptr;              // safe_, or else the module's
  std::optional<BatchedPass> batched_;
  ScriptGuards guards_;
  std::optional<ScriptLoss> own_loss_;
  c10::IValue latest_result_;  // of forward(), for own_loss_
  at::Tensor latest_rows_;
  ScriptPart::EarlierDraws earlier_;
  bool hands_on_ = false;  // its output is the input of another part
  bool has_tensor_ = true;  // in its result, by which the fast layers can be tried
  bool wants_fast_layers_ = false;
  bool draws_in_evaluation_ = false;
};

}  // namespace

std::unique_ptr<Model> make_script_model(const Options& options, const ExampleShape& shape) {
  return std::make_unique<ScriptModel>(options, shape, nullptr);
}

std::unique_ptr<Model> make_script_part(const Options& options, const ExampleShape& shape,
                                        const ScriptPart& part) {
  return std::make_unique<ScriptModel>(options, shape, &part);
}

}  // namespace gossamer
