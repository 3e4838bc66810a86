// Any TorchScript module as a model: what torch.jit.script(module).save("model.pt") wrote.
#include <ATen/CPUGeneratorImpl.h>
#include <torch/csrc/jit/api/function_impl.h>
#include <torch/script.h>
#include <torch/torch.h>

#include <cstring>
#include <optional>
#include <sstream>
#include <utility>

#include "client/models/batching/batched_pass.h"
#include "client/models/losses.h"
#include "client/models/methods.h"
#include "client/models/model_file.h"
#include "client/models/on_device.h"
#include "client/models/script_rewrite.h"
#include "client/models/stages/script_part.h"
#include "client/models/torch_reason.h"
#include "client/models/torchscript/newer_operators.h"
#include "client/models/torchscript/script_comparison.h"
#include "client/models/torchscript/script_dropout.h"
#include "client/models/torchscript/script_file.h"
#include "client/models/torchscript/script_graph.h"
#include "client/models/torchscript/script_guards.h"
#include "client/models/torchscript/script_input_choice.h"
#include "client/models/torchscript/script_loss.h"
#include "client/models/torchscript/script_modes.h"
#include "client/models/torchscript/script_outputs.h"
#include "client/models/torchscript/script_state.h"
#include "client/models/torchscript/script_weights.h"
#include "core/error.h"

namespace gossamer {
namespace {

class ScriptModel final : public Model {
 public:
  // `part` is null for a whole module.
  ScriptModel(const Options& options, const ExampleShape& shape, const ScriptPart* part)
      : path_(options.text("model.file")),
        module_(part != nullptr ? part->module : load_module(path_)),
        modes_(module_),
        effects_(effects_of(module_)),
        state_(module_, effects_, path_),
        shape_(shape),
        outputs_(options, shape),
        warnings_(modes_.warnings()) {
    const ScriptState::Tensors& tensors = state_.tensors();
    if (tensors.parameters.empty() && part == nullptr)
      throw FileError(path_ + ": has no parameters to train");
    adopt(tensors.parameters, tensors.buffers, tensors.frozen);
    safe_ = rewritten(with_safe_gradients);
    plain_ = safe_ ? safe_.get() : &module_.get_method("forward").function();
    choose_loss(options);
    if (part != nullptr) {
      take_place_of(*part);
    } else {
      choose_inputs(options);
    }
    try_evaluation();
    check_changes();
    wants_fast_layers_ = options.flag("model.fast_layers");
    // Their trial takes twice the memory of training, which the stage of a large model may not have.
    const bool is_large_part = part != nullptr && layout()->size() > kLargestTriedPart;
    if (wants_fast_layers_ && !tensors.parameters.empty() && !is_large_part) use_fast_layers();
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
    const at::Tensor target = outputs_.target(prediction_in(result), labels);
    return state_.run(is_training_, [&] { return c10::IValue((*own_loss_)(result, target)); }).toTensor();
  }
  at::Tensor summed_loss(const at::Tensor& logits, const at::Tensor& labels, std::int64_t examples) override {
    if (!loss_) throw std::logic_error("a module's own loss may mix the examples");
    return loss_->summed(logits, labels, examples, is_training_, class_weights());
  }
  at::Tensor trial_features(std::int64_t examples) const override {
    return inputs_->random(examples, at::detail::createCPUGenerator(kFixedSeed));
  }
  void set_training(bool training) override {
    modes_.set(training);
    is_training_ = training;
  }
  void reset_local_state() noexcept override { state_.reset_local(); }

  std::string warning() const override {
    std::string line;
    for (const std::string& clause : warnings_) line += (line.empty() ? path_ + ": " : "; ") + clause;
    return line;
  }

  std::int64_t smallest_batch() override {
    if (smallest_batch_ == 0) smallest_batch_ = !trains_on(1) && trains_on(2) ? 2 : 1;
    return smallest_batch_;
  }

  void save(const std::string& path) const override {
    std::ostringstream bytes;
    state_.prepare_saving();
    modes_.set_as_saved();
    module_.save(bytes);
    modes_.set(is_training_);
    replace_file(path, bytes.str());
  }

  void load(const std::string& path) override {
    load_module_weights(path, module_, state_.tensors());
    state_.reset_local();
  }

 private:
  static constexpr std::uint64_t kFixedSeed = 1;  // for evaluations and trials
  static constexpr std::int64_t kTrialBatch = 3;
  static constexpr std::size_t kLargestTriedPart = 25'000'000;  // floats

  // While it lasts, the module runs on a copy of the model's values, and draws the same numbers as in any
  // other trial.
  class Trial {
   public:
    Trial(ScriptModel& model, bool training)
        : model_(model),
          copy_(model.values().begin(), model.values().end()),
          was_training_(model.is_training_) {
      if (model_.effects_.may_draw) draws_.emplace(kFixedSeed, model_.effects_.needs_generator);
      model_.view_into(copy_);
      model_.set_training(training);
      model_.reset_local_state();
    }
    ~Trial() {
      model_.reset_local_state();
      model_.set_training(was_training_);
      model_.view_into(model_.values());
    }
    Trial(const Trial&) = delete;
    Trial& operator=(const Trial&) = delete;

    bool has_drawn() const { return draws_ && draws_->were_used(); }
    bool has_changed(const TensorSpec& tensor) const {
      return tensor.size > 0 &&
             std::memcmp(copy_.data() + tensor.offset, model_.values().data() + tensor.offset,
                         tensor.size * sizeof(float)) != 0;
    }

   private:
    ScriptModel& model_;
    FloatBuffer copy_;
    bool was_training_;
    std::optional<ScriptDraws> draws_;
  };

  c10::IValue call(torch::jit::Function& function, const at::Tensor& features) {
    return state_.run(is_training_,
                      [&] { return call_with_hooks(module_, function, inputs_->arguments(features)); });
  }

  at::Tensor run(torch::jit::Function& function, const at::Tensor& features) {
    c10::IValue result = call(function, features);
    at::Tensor rows = hands_on_ ? result.toTensor() : outputs_.rows(prediction_in(result));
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

  at::Tensor zeros(std::int64_t examples) const { return inputs_->zeros(examples); }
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
    own_loss_.emplace(module_, effects_, path_);
  }

  // A module that does not fit the data is refused here, in one line, not in the middle of a run.
  void choose_inputs(const Options& options) {
    const at::NoGradGuard no_grad;
    const std::vector<ScriptInputs> candidates =
        ScriptInputs::candidates(options, shape_, module_.get_method("forward").function().getSchema());
    const InputChoice choice =
        choose_input_form(candidates, outputs_, [&](const ScriptInputs& inputs, const at::Tensor& features) {
          const Trial trial(*this, false);
          inputs_ = inputs;
          return prediction_in(call(*plain_, features)).clone();
        });
    if (choice.chosen == nullptr) throw FileError(path_ + ": " + choice.objection);
    inputs_ = *choice.chosen;
    inputs_->check_unscaled(options);
    if (was_exported(module_)) guards_ = {module_, inputs_->arguments(zeros(2)), path_};
    if (!guards_.warning().empty()) warnings_.push_back(guards_.warning());
    if (!choice.objection.empty()) warnings_.push_back(choice.objection);
    if (loss_ && !options.given("model.loss") && module_.find_method("loss"))
      warnings_.emplace_back("has a method loss(), which only model.loss = module uses");
  }

  void take_place_of(const ScriptPart& part) {
    inputs_ = part.inputs;
    hands_on_ = !part.outputs;
    if (part.outputs) outputs_ = *part.outputs;
    earlier_ = part.earlier;
    if (!part.warning.empty()) warnings_.push_back(part.warning);
  }

  void try_evaluation() {
    const at::NoGradGuard no_grad;
    const Trial trial(*this, false);
    const at::Tensor rows = run(*plain_, zeros(2));
    try {
      if (own_loss_) loss(rows, at::zeros({2 * shape_.labels}, at::kLong));
    } catch (const std::exception& error) {
      throw FileError(path_ + ": loss() fails on a batch of 2 examples: " + torch_reason(error));
    }
    draws_in_evaluation_ = trial.has_drawn();
    if (draws_in_evaluation_)
      warnings_.push_back(
          std::string("draws random numbers in evaluation too, so its tests and predictions have noise") +
          (was_exported(module_) ? "" : " (a trace keeps the branch of one mode; a scripted module keeps both)"));
  }

  // Only float buffers carry a change that forward() makes to the server and into the saved module.
  void check_changes() {
    const at::NoGradGuard no_grad;
    const Trial trial(*this, true);
    try {
      run(*plain_, random_batch(at::detail::createCPUGenerator(kFixedSeed)));
    } catch (const std::exception& error) {
      if (const auto clause = lacking_operator_in(error)) throw FileError(path_ + ": " + *clause);
      return;  // it may need real examples
    }
    std::vector<std::string> lost = state_.changed_local();
    std::erase_if(lost, [](const std::string& name) { return name.ends_with("num_batches_tracked"); });
    for (const TensorSpec& tensor : layout()->tensors()) {
      if (tensor.role == TensorRole::frozen && trial.has_changed(tensor)) lost.push_back(tensor.name);
    }
    if (!lost.empty())
      warnings_.push_back(
          "changes " + lost.front() +
          " in forward(), but each round begins with the file's value, and that value is saved "
          "(changes of a finite 32-bit float buffer are kept)");
  }

  // A pass in evaluation, and one forward and backward in training.
  TrialResults results_of(torch::jit::Function& function, const at::Tensor& features) {
    const Trial trial(*this, false);
    const at::Generator generator = at::detail::createCPUGenerator(kFixedSeed);
    TrialResults results;
    {
      const at::NoGradGuard no_grad;
      // A scale that begins as 0 would hide the gradients of all layers before it.
      for (const at::Tensor& parameter : parameters()) {
        if (!parameter.any().item<bool>()) parameter.uniform_(-0.1, 0.1, generator);
      }
      results.others.emplace_back("the output in evaluation", run(function, features).clone());
    }
    set_training(true);
    const at::AutoGradMode with_gradients(true);
    const at::Tensor output = run(function, features);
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
    warnings_.push_back(
        "runs on libtorch's layers, as with model.fast_layers = false, since the fast layers "
        "failed their trial: " +
        *objection);
  }

  bool trains_on(std::int64_t examples) {
    const at::NoGradGuard no_grad;
    const Trial trial(*this, true);
    try {
      run(*plain_, zeros(examples));
    } catch (const std::exception&) {
      return false;
    }
    for (const auto& buffer : state_.tensors().buffers) {
      if (!at::isfinite(buffer.second).all().item<bool>()) return false;
    }
    return true;
  }

  std::string path_;
  torch::jit::Module module_;
  ScriptModes modes_;
  ScriptEffects effects_;
  ScriptState state_;
  std::unique_ptr<torch::jit::Function> safe_, fast_, on_gpu_;  // in place of the module's forward()
  torch::jit::Function* plain_ = nullptr;              // safe_, or else the module's
  std::optional<BatchedPass> batched_;
  ExampleShape shape_;
  ScriptOutputs outputs_;
  std::optional<ScriptInputs> inputs_;
  ScriptGuards guards_;
  std::optional<ModelLoss> loss_;  // either this, or the module's own
  std::optional<ScriptLoss> own_loss_;
  c10::IValue latest_result_;  // of forward(), for own_loss_
  at::Tensor latest_rows_;
  std::vector<std::string> warnings_;
  ScriptPart::EarlierDraws earlier_;
  bool hands_on_ = false;  // its output is the input of another part
  bool is_training_ = true;
  bool wants_fast_layers_ = false;
  bool draws_in_evaluation_ = false;
  std::int64_t smallest_batch_ = 0;  // 0: not known yet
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
