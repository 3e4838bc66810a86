// Any TorchScript module as a model: what torch.jit.script(module).save("model.pt") wrote.
#include <ATen/CPUGeneratorImpl.h>
#include <torch/csrc/jit/api/function_impl.h>
#include <torch/csrc/jit/ir/constants.h>
#include <torch/csrc/jit/passes/inliner.h>
#include <torch/csrc/jit/runtime/graph_executor.h>
#include <torch/script.h>
#include <torch/torch.h>

#include <map>
#include <mutex>
#include <optional>
#include <sstream>
#include <string_view>

#include "client/models/losses.h"
#include "client/models/methods.h"
#include "client/models/model_file.h"
#include "client/models/script_rewrite.h"
#include "client/models/torch_reason.h"
#include "core/error.h"
#include "core/logging.h"

namespace gossamer {
namespace {

torch::jit::Module load_module(const std::string& path) {
  std::istringstream bytes(read_file(path));
  try {
    return torch::jit::load(bytes, at::Device(at::kCPU));
  } catch (const std::exception& error) {
    throw FileError(
        path + ": is no TorchScript module of torch.jit.save() that libtorch " TORCH_VERSION " can load: " +
        torch_reason(error));
  }
}

// Tied tensors come out of a file as two that share one storage. They have to be one again, or each would
// become a view of its own and gather gradients of its own.
void tie_shared_parameters(torch::jit::Module& module) {
  std::map<const void*, at::Tensor> seen;
  for (torch::jit::Module part : module.modules()) {
    for (const auto& slot : part.named_parameters(/*recurse=*/false)) {
      if (slot.value.numel() == 0) continue;
      const auto [first, is_new] = seen.emplace(slot.value.data_ptr(), slot.value);
      if (!is_new && first->second.sizes() == slot.value.sizes()) part.setattr(slot.name, first->second);
    }
  }
}

void set_mode(const torch::jit::Module& module, bool training) {
  for (torch::jit::Module part : module.modules()) {
    if (part.hasattr("training")) part.setattr("training", training);
  }
}

struct State {
  NamedTensors parameters, frozen, buffers, all;
};

// The tensors of a module; integer buffers are in `all` only.
State state_of(const torch::jit::Module& module, const std::string& path) {
  State state;
  std::vector<const at::TensorImpl*> seen;
  const auto add = [&](const std::string& name, const at::Tensor& tensor, bool parameter) {
    for (const at::TensorImpl* other : seen) {
      if (other == tensor.unsafeGetTensorImpl()) return;
    }
    seen.push_back(tensor.unsafeGetTensorImpl());
    state.all.emplace_back(name, tensor);
    const bool integer = at::isIntegralType(tensor.scalar_type(), /*includeBool=*/true);
    if (!parameter && integer) return;
    if (tensor.scalar_type() != at::kFloat || tensor.layout() != at::kStrided) {
      throw FileError(path + ": tensor " + name + " is " + c10::toString(tensor.scalar_type()) +
                      "; a model's parameters and buffers have to be dense 32-bit floats");
    }
    (!parameter               ? state.buffers
     : tensor.requires_grad() ? state.parameters
                              : state.frozen)
        .emplace_back(name, tensor);
  };
  for (const auto& item : module.named_parameters()) add(item.name, item.value, true);
  for (const auto& item : module.named_buffers()) add(item.name, item.value, false);
  return state;
}

// What forward() draws at random.
struct ScriptRandomness {
  bool draws = false;                 // in training
  std::optional<bool> fixed_dropout;  // of a traced module: always on, or always off
};

bool is_random(std::string_view name) {
  for (const std::string_view drawn :
       {"aten::rand", "aten::normal", "aten::bernoulli", "aten::multinomial", "aten::poisson",
        "aten::exponential", "aten::uniform", "aten::rrelu"}) {
    if (name.starts_with(drawn)) return true;
  }
  return name.find("dropout") != std::string_view::npos;
}

void look_at(const torch::jit::Block& block, ScriptRandomness& found) {
  for (const torch::jit::Node* node : block.nodes()) {
    const std::string_view name = node->kind().toQualString();
    if (is_random(name)) {
      found.draws = true;
      // input, probability, whether it trains: a constant where a trace has seen one mode only
      if (name == "aten::dropout" && node->inputs().size() == 3) {
        const auto trains = torch::jit::toIValue(node->input(2));
        if (trains && trains->isBool()) found.fixed_dropout = trains->toBool();
      }
    }
    for (const torch::jit::Block* inner : node->blocks()) look_at(*inner, found);
  }
}

ScriptRandomness randomness_of(const torch::jit::Module& module) {
  const auto graph = module.get_method("forward").graph()->copy();
  torch::jit::Inline(*graph);
  ScriptRandomness found;
  look_at(*graph->block(), found);
  return found;
}

class ScriptModel final : public Model {
 public:
  ScriptModel(const Options& options, const ExampleShape& shape)
      : path_(options.text("model.file")),
        module_(load_module(path_)),
        loss_(options),
        shape_(shape),
        random_(randomness_of(module_)) {
    tie_shared_parameters(module_);
    const State state = state_of(module_, path_);
    if (state.parameters.empty()) throw FileError(path_ + ": has no parameters to train");
    adopt(state.parameters, state.buffers, state.frozen);
    state_ = state.all;
    check_output();
    if (options.flag("model.fast_layers")) use_fast_layers();
    set_training(true);
  }

  at::Tensor forward(const at::Tensor& features) override {
    // The optimising executor rewrites a graph after its first runs, so that a result would depend on how
    // often this replica ran before. The flag is the calling thread's.
    const torch::jit::GraphOptimizerEnabledGuard plain_execution(false);
    const auto turn = random_.draws && is_training_ ? begin_draws() : std::unique_lock<std::mutex>();
    at::Tensor output =
        (fast_ ? (*fast_)({module_._ivalue(), features}) : module_.forward({features})).toTensor();
    return output.dim() == 2 ? output : output.reshape({-1, output.size(-1)});
  }

  at::Tensor loss(const at::Tensor& logits, const at::Tensor& labels) override {
    return loss_(logits, labels, is_training_);
  }
  void set_training(bool training) override {
    set_mode(module_, training);
    is_training_ = training;
  }

  std::string warning() const override {
    if (!random_.fixed_dropout) return {};
    return path_ + ": was traced in " + (*random_.fixed_dropout ? "training" : "evaluation") +
           " mode, so dropout is always " + (*random_.fixed_dropout ? "on, also in tests" : "off") +
           "; torch.jit.script() in place of torch.jit.trace() keeps both";
  }

  std::int64_t smallest_batch() override {
    if (smallest_batch_ == 0) smallest_batch_ = !trains_on(1) && trains_on(2) ? 2 : 1;
    return smallest_batch_;
  }

  void save(const std::string& path) const override {
    std::ostringstream bytes;
    module_.save(bytes);
    replace_file(path, bytes.str());
  }

  void load(const std::string& path) override {
    copy_state(path, state_of(load_module(path), path).all, state_);
  }

 private:
  // A module draws from libtorch's only generator for processors, which all replicas share: one draws at a
  // time, from its task's own stream.
  std::unique_lock<std::mutex> begin_draws() {
    static std::mutex one_at_a_time;
    std::unique_lock<std::mutex> turn(one_at_a_time);
    at::Generator generator = at::detail::getDefaultCPUGenerator();
    const std::lock_guard<std::mutex> lock(generator.mutex());
    generator.set_current_seed(randomness().bits64());
    return turn;
  }

  at::Tensor zeros(std::int64_t examples) const {
    std::vector<std::int64_t> extents{examples};
    extents.insert(extents.end(), shape_.features.begin(), shape_.features.end());
    return at::zeros(extents, shape_.kind == FeatureKind::tokens ? at::kLong : at::kFloat);
  }

  // A module that does not fit the data is refused here, in one line, not in the middle of a run. It is
  // tried with two batch sizes, since torch.jit.trace() can write the one that it saw into the module.
  void check_output() {
    const at::NoGradGuard no_grad;
    set_training(false);
    for (const std::int64_t examples : {2, 3}) {
      const at::Tensor batch = zeros(examples);
      at::Tensor output;
      try {
        output = forward(batch);
      } catch (const std::exception& error) {
        std::ostringstream text;
        text << path_ << ": forward() fails on a batch of " << batch.sizes() << ": " << torch_reason(error);
        if (examples > 2)
          text << "; it takes 2 examples, and batches have other sizes too: torch.jit.script() in place of "
                  "torch.jit.trace() saves a module for all of them";
        throw FileError(text.str());
      }
      const std::int64_t labels = examples * shape_.labels;
      if (output.dim() != 2 || output.size(0) != labels || output.size(1) < shape_.classes) {
        std::ostringstream text;
        text << path_ << ": forward() gives " << output.sizes() << " for " << labels << " labels of "
             << shape_.classes << " classes; it has to give [labels, classes]";
        throw FileError(text.str());
      }
    }
  }

  // The module stays unchanged, so that PyTorch loads the saved one.
  void use_fast_layers() {
    const at::NoGradGuard no_grad;
    try {
      auto graph = with_fast_layers(*module_.get_method("forward").graph());
      if (!graph) return;
      fast_.emplace("forward", std::move(graph), nullptr);
      forward(zeros(2));
    } catch (const std::exception& error) {  // it relies on a memory layout of its own choice, for example
      fast_.reset();
      log_debug(path_ + ": runs on libtorch's layers: " + torch_reason(error));
    }
  }

  // Tried on a copy, whose statistics may change, and with the random numbers put back that dropout takes.
  bool trains_on(std::int64_t examples) const {
    const at::NoGradGuard no_grad;
    const torch::jit::GraphOptimizerEnabledGuard plain_execution(false);
    torch::jit::Module copy = module_.deepcopy();
    set_mode(copy, true);
    at::Generator generator = at::detail::getDefaultCPUGenerator();
    const at::Tensor random_state = generator.get_state();
    bool trains = true;
    try {
      copy.forward({zeros(examples)});
      for (const at::Tensor& buffer : copy.buffers())
        trains = trains && (!buffer.is_floating_point() || at::isfinite(buffer).all().item<bool>());
    } catch (const std::exception&) {
      trains = false;
    }
    generator.set_state(random_state);
    return trains;
  }

  std::string path_;
  torch::jit::Module module_;
  std::optional<torch::jit::GraphFunction> fast_;  // in place of the module's forward()
  ModelLoss loss_;
  ExampleShape shape_;
  ScriptRandomness random_;
  bool is_training_ = true;
  NamedTensors state_;
  std::int64_t smallest_batch_ = 0;  // 0: not known yet
};

}  // namespace

std::unique_ptr<Model> make_script_model(const Options& options, const ExampleShape& shape) {
  return std::make_unique<ScriptModel>(options, shape);
}

}  // namespace gossamer
