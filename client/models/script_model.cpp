// Any TorchScript module as a model: what torch.jit.script(module).save("model.pt") wrote.
#include <ATen/CPUGeneratorImpl.h>
#include <torch/csrc/jit/api/function_impl.h>
#include <torch/script.h>
#include <torch/torch.h>

#include <cstring>
#include <mutex>
#include <optional>
#include <sstream>

#include "client/models/losses.h"
#include "client/models/methods.h"
#include "client/models/model_file.h"
#include "client/models/script_comparison.h"
#include "client/models/script_graph.h"
#include "client/models/script_modes.h"
#include "client/models/script_rewrite.h"
#include "client/models/script_state.h"
#include "client/models/torch_reason.h"
#include "core/error.h"

namespace gossamer {
namespace {

torch::jit::Module load_module(const std::string& path) {
  std::istringstream bytes(read_file(path));
  check_records(path, bytes);
  try {
    return torch::jit::load(bytes, at::Device(at::kCPU));
  } catch (const std::exception& error) {
    throw FileError(
        path + ": is no TorchScript module of torch.jit.save() that libtorch " TORCH_VERSION " can load: " +
        torch_reason(error));
  }
}

// A module draws from libtorch's only generator for processors, which all replicas share: one draws at a
// time, from a seed of its own, and puts the generator back.
class SeededDraws {
 public:
  explicit SeededDraws(std::uint64_t seed) : turn_(one_at_a_time()), seed_(seed) {
    const std::lock_guard<std::mutex> lock(generator_.mutex());
    before_ = generator_.get_state();
    generator_.set_current_seed(seed);
  }
  ~SeededDraws() {
    const std::lock_guard<std::mutex> lock(generator_.mutex());
    generator_.set_state(before_);
  }
  SeededDraws(const SeededDraws&) = delete;
  SeededDraws& operator=(const SeededDraws&) = delete;

  // It draws, too, so only its first answer counts.
  bool were_used() const {
    return !at::equal(at::rand({4}), at::rand({4}, at::detail::createCPUGenerator(seed_)));
  }

 private:
  static std::mutex& one_at_a_time() {
    static std::mutex mutex;
    return mutex;
  }

  std::lock_guard<std::mutex> turn_;
  std::uint64_t seed_;
  at::Generator generator_ = at::detail::getDefaultCPUGenerator();
  at::Tensor before_;
};

class ScriptModel final : public Model {
 public:
  ScriptModel(const Options& options, const ExampleShape& shape)
      : path_(options.text("model.file")),
        module_(load_module(path_)),
        modes_(module_),
        effects_(effects_of(module_)),
        state_(module_, effects_, path_),
        loss_(options),
        shape_(shape),
        one_logit_(has_one_logit(options)),
        warnings_(modes_.warnings()) {
    const ScriptState::Tensors& tensors = state_.tensors();
    if (tensors.parameters.empty()) throw FileError(path_ + ": has no parameters to train");
    adopt(tensors.parameters, tensors.buffers, tensors.frozen);
    safe_ = rewritten(with_safe_gradients);
    plain_ = safe_ ? safe_.get() : &module_.get_method("forward").function();
    check_output();
    check_changes();
    if (options.flag("model.fast_layers")) use_fast_layers();
    set_training(true);
  }

  at::Tensor forward(const at::Tensor& features) override {
    std::optional<SeededDraws> draws;
    if (is_training_ ? effects_.may_draw : draws_in_evaluation_)
      draws.emplace(is_training_ ? randomness().bits64() : kFixedSeed);
    return run(fast_ ? *fast_ : *plain_, features);
  }

  at::Tensor loss(const at::Tensor& logits, const at::Tensor& labels) override {
    return loss_(logits, labels, is_training_, class_weights());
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
    copy_state(path, ScriptState(load_module(path), {}, path).tensors().all, state_.tensors().all);
    state_.reset_local();
  }

 private:
  static constexpr std::uint64_t kFixedSeed = 1;  // for evaluations and trials
  static constexpr std::int64_t kTrialBatch = 3;

  // While it lasts, the module runs on a copy of the model's values, and draws the same numbers as in any
  // other trial.
  class Trial {
   public:
    Trial(ScriptModel& model, bool training)
        : model_(model),
          copy_(model.values().begin(), model.values().end()),
          was_training_(model.is_training_) {
      if (model_.effects_.may_draw) draws_.emplace(kFixedSeed);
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
    std::optional<SeededDraws> draws_;
  };

  // The module may write to its input, which the caller uses again.
  at::Tensor run(torch::jit::Function& function, const at::Tensor& features) {
    const at::Tensor output =
        state_.run(is_training_, [&] { return call_with_hooks(module_, function, features.clone()); })
            .toTensor();
    if (output.dim() < 2 && (one_logit_ || shape_.has_numbers())) return output.reshape({-1, 1});
    return output.dim() == 2 ? output : output.reshape({-1, output.size(-1)});
  }

  // Null if there is nothing to rewrite. The module keeps its own forward(), so that PyTorch loads the saved
  // one.
  std::unique_ptr<torch::jit::Function> rewritten(
      std::shared_ptr<torch::jit::Graph> (*rewrite)(torch::jit::Graph&)) const {
    const torch::jit::Method method = module_.get_method("forward");
    auto graph = rewrite(*method.graph());
    if (!graph) return nullptr;
    auto function = std::make_unique<torch::jit::GraphFunction>("forward", std::move(graph), nullptr);
    function->setSchema(method.function().getSchema());  // with the defaults of further arguments
    return function;
  }

  at::Tensor zeros(std::int64_t examples) const {
    std::vector<std::int64_t> extents{examples};
    extents.insert(extents.end(), shape_.features.begin(), shape_.features.end());
    return at::zeros(extents, shape_.kind == FeatureKind::tokens ? at::kLong : at::kFloat);
  }

  at::Tensor random_batch(const at::Generator& generator) const {
    const at::Tensor batch = zeros(kTrialBatch);
    return batch.is_floating_point() ? batch.uniform_(0, 1, generator)
                                     : batch.random_(shape_.classes, generator);
  }

  // A module that does not fit the data is refused here, in one line, not in the middle of a run. It is
  // tried with two batch sizes, since torch.jit.trace() can write the one that it saw into the module.
  void check_output() {
    const at::NoGradGuard no_grad;
    const Trial trial(*this, false);
    for (const std::int64_t examples : {2, 3}) {
      const at::Tensor batch = zeros(examples);
      at::Tensor output;
      try {
        output = run(*plain_, batch);
      } catch (const std::exception& error) {
        std::ostringstream text;
        text << path_ << ": forward() fails on a batch of " << batch.sizes() << ": " << torch_reason(error);
        if (examples > 2)
          text << "; it takes 2 examples, and batches have other sizes too: torch.jit.script() in place of "
                  "torch.jit.trace() saves a module for all of them";
        throw FileError(text.str());
      }
      const std::int64_t labels = examples * shape_.labels;
      if (!one_logit_ && shape_.classes == 2 && output.numel() == labels) {
        throw FileError(path_ +
                        ": forward() gives one number per example for 2 classes; if that is a logit, give "
                        "model.loss = binary_cross_entropy");
      }
      if (one_logit_ && (output.size(0) != labels || output.size(1) != 1)) {
        std::ostringstream text;
        text << path_ << ": forward() gives " << output.sizes() << " for " << labels
             << " labels; model.loss = binary_cross_entropy needs one logit per label";
        throw FileError(text.str());
      }
      if (output.size(0) != labels || (!one_logit_ && output.size(1) < shape_.classes)) {
        std::ostringstream text;
        text << path_ << ": forward() gives " << output.sizes() << " for " << labels << " labels of "
             << shape_.classes << " classes; it has to give [labels, classes]";
        throw FileError(text.str());
      }
      if (shape_.has_numbers() && output.size(1) != 1) {
        throw FileError(path_ + ": forward() gives " + std::to_string(output.size(1)) +
                        " numbers per example; data.target = number needs one");
      }
    }
    draws_in_evaluation_ = trial.has_drawn();
    if (draws_in_evaluation_)
      warnings_.emplace_back(
          "draws random numbers in evaluation too, so its tests have noise (a trace keeps the branch of one "
          "mode; torch.jit.script() keeps both)");
  }

  // Only float buffers carry a change that forward() makes to the server and into the saved module.
  void check_changes() {
    const at::NoGradGuard no_grad;
    const Trial trial(*this, true);
    try {
      run(*plain_, random_batch(at::detail::createCPUGenerator(kFixedSeed)));
    } catch (const std::exception&) {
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
          "(changes of a float buffer are kept)");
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
  std::unique_ptr<torch::jit::Function> safe_, fast_;  // in place of the module's forward()
  torch::jit::Function* plain_ = nullptr;              // safe_, or else the module's
  ModelLoss loss_;
  ExampleShape shape_;
  bool one_logit_;
  std::vector<std::string> warnings_;
  bool is_training_ = true;
  bool draws_in_evaluation_ = false;
  std::int64_t smallest_batch_ = 0;  // 0: not known yet
};

}  // namespace

std::unique_ptr<Model> make_script_model(const Options& options, const ExampleShape& shape) {
  return std::make_unique<ScriptModel>(options, shape);
}

}  // namespace gossamer
