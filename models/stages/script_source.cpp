// The BlockSource of a TorchScript module in model.file.
#include <torch/csrc/jit/api/function_impl.h>
#include <torch/torch.h>

#include <algorithm>
#include <exception>
#include <map>
#include <ostream>
#include <utility>

#include "core/error.h"
#include "models/files/described_model.h"
#include "models/losses.h"
#include "models/networks/networks.h"
#include "models/stages/block_source.h"
#include "models/stages/lazy_module.h"
#include "models/stages/script_part.h"
#include "models/stages/script_sequence.h"
#include "models/torchscript/script_dropout.h"
#include "models/torchscript/script_input_choice.h"
#include "models/torchscript/script_modes.h"
#include "models/torchscript/script_rewrite.h"
#include "models/torchscript/script_state.h"

namespace gossamer {
namespace {

// The blocks that use each tensor of a module.
class TensorOwners {
 public:
  TensorOwners(const torch::jit::Module& module, const ScriptSequence& sequence, const ScriptEffects& effects)
      : last_block_(sequence.links().size() - 1) {
    for (const auto& attribute : module.named_attributes()) {
      if (attribute.value.isModule()) continue;
      const std::string own_name = attribute.name.substr(attribute.name.rfind('.') + 1);
      const bool is_assigned =
          std::ranges::any_of(effects.assigned, [&](const auto& entry) { return entry.second == own_name; });
      for (std::size_t block = 0; block <= last_block_; ++block) {
        if (!sequence.links()[block].has_use_of(attribute.name)) continue;
        if (is_assigned) of_assigned_[attribute.name][block] = attribute.name;
        for (const at::Tensor& tensor : tensors_in(attribute.value))
          of_memory_[storage_identity(tensor)].emplace(block, attribute.name);
      }
    }
  }

  // Returns the first block that uses the tensor. An unused tensor belongs to the last block.
  std::size_t owning_block(const at::Tensor& tensor) const {
    const auto found = of_memory_.find(storage_identity(tensor));
    return found == of_memory_.end() ? last_block_ : found->second.begin()->first;
  }
  bool is_used_by(const at::Tensor& tensor, std::size_t block) const {
    const auto found = of_memory_.find(storage_identity(tensor));
    return found != of_memory_.end() && found->second.contains(block);
  }

  // Returns a clause like "a.weight and b.weight are tied" if a cut after this block would separate users.
  std::string describe_tie_across_cut(std::size_t block) const {
    std::string tie;
    const auto look_at = [&](const auto& table) {
      for (const auto& entry : table) {
        const auto &first = *entry.second.begin(), &last = *entry.second.rbegin();
        if (first.first > block || last.first <= block) continue;
        const std::string clause = first.second == last.second
                                       ? first.second + " is used on both sides"
                                       : first.second + " and " + last.second + " are tied";
        tie = tie.empty() ? clause : std::min(tie, clause);  // deterministic, unlike the order of addresses
      }
    };
    look_at(of_memory_);
    look_at(of_assigned_);
    return tie;
  }

 private:
  using Users = std::map<std::size_t, std::string>;  // block -> its name for the tensor
  std::size_t last_block_;
  std::map<const void*, Users> of_memory_;
  std::map<std::string, Users> of_assigned_;
};

// A module that runs block by block, with the weights of one block at a time.
class BlockwiseTrialRun {
 public:
  static constexpr std::uint64_t kSeed = 1;
  using Watcher = std::function<void(std::size_t block, const at::Tensor& output, const ScriptDraws& draws)>;

  BlockwiseTrialRun(const ModuleFile& file, const std::string& path)
      : lazy(file),
        modes(lazy.module()),
        effects(effects_of(lazy.module())),
        state(lazy.module(), effects, path),
        sequence(lazy.module()),
        owners(lazy.module(), sequence, effects) {
    for (std::size_t block = 0; block < sequence.links().size(); ++block) {
      const auto plain = sequence.graph({block, block + 1}), safe = with_safe_gradients(*plain);
      functions_.push_back(
          std::make_unique<torch::jit::GraphFunction>("forward", safe ? safe : plain, nullptr));
      functions_.back()->setSchema(sequence.schema({block, block + 1}));
    }
  }

  at::Tensor predict(std::vector<c10::IValue> values, bool training, const Watcher& watch = {}) {
    const at::NoGradGuard no_grad;
    const ScriptDraws draws(kSeed, effects.needs_generator);
    modes.set(training);
    state.reset_local();
    for (std::size_t block = 0; block < functions_.size(); ++block) {
      for (const auto& entry : state.tensors().all) {
        if (owners.is_used_by(entry.second, block)) lazy.attach(entry.second);
      }
      const c10::IValue result =
          state.run(training, [&] { return call_with_hooks(lazy.module(), *functions_[block], values); });
      const at::Tensor output = prediction_in(result).clone();  // it may be a view of a weight
      for (const auto& entry : state.tensors().all) lazy.detach(entry.second);
      if (watch) watch(block, output, draws);
      values = {output};
    }
    return values.front().toTensor();
  }

  LazyModule lazy;
  ScriptModes modes;
  ScriptEffects effects;
  ScriptState state;
  ScriptSequence sequence;
  TensorOwners owners;

 private:
  std::vector<std::unique_ptr<torch::jit::Function>> functions_;
};

// A stream buffer that writes a file, and defers errors to commit(): libtorch lets no exception pass.
class FileBuffer final : public std::streambuf {
 public:
  explicit FileBuffer(const std::string& path) : file_(path) {}
  void commit() {
    if (failure_) std::rethrow_exception(failure_);
    file_.commit();
  }

 private:
  std::streamsize xsputn(const char* bytes, std::streamsize count) override {
    try {
      if (!failure_) file_.append(std::as_bytes(std::span(bytes, static_cast<std::size_t>(count))));
    } catch (const RunError&) {
      failure_ = std::current_exception();
    }
    return count;
  }

  AtomicFile file_;
  std::exception_ptr failure_;
};

class ScriptSource final : public BlockSource {
 public:
  ScriptSource(const Options& options, const ExampleShape& shape)
      : options_(options),
        shape_(shape),
        path_(options.text("model.file")),
        file_(path_),
        outputs_(options, shape) {
    outline_ = {"model.file = " + path_, shape.features, {}};
    BlockwiseTrialRun trial(file_, path_);
    if (was_exported(trial.lazy.module()))
      throw ConfigError(outline_.name +
                        ": cannot be cut, since it comes from torch.export; save the module as TorchScript");
    const c10::ClassTypePtr type = trial.lazy.module().type();
    if (!type->getForwardHooks().empty() || !type->getForwardPreHooks().empty())
      throw ConfigError(outline_.name + ": cannot be cut, since the whole module has hooks");
    if (trial.sequence.links().size() < 2)
      throw ConfigError(
          outline_.name +
          ": cannot be cut, since its forward() is not a sequence of modules that hand on one tensor");
    if (trial.state.tensors().parameters.empty()) throw FileError(path_ + ": has no parameters to train");
    list_blocks(trial);
    choose_inputs(trial);
    find_output_shapes(trial);
    count_random_draws(trial);
  }

  const ModelOutline& outline() const override { return outline_; }

  std::unique_ptr<Model> make(BlockRange blocks) const override {
    const torch::jit::Module module = module_of_blocks(blocks);
    const bool is_first = blocks.first == 0, is_last = blocks.end == outline_.blocks.size();
    return make_script_part(
        options_, shape_,
        {module, is_first ? *inputs_ : inputs_after_cut(blocks.first - 1, module),
         is_last ? std::optional(outputs_) : std::nullopt, earlier_[blocks.first], is_first ? warning_ : ""});
  }

  void save(const std::string& path, const ParameterLayout& layout, std::span<const float> values,
            const ModelDescription& description) const override {
    const LazyModule lazy(file_);
    const ScriptState state(lazy.module(), {}, path_);
    for (const TensorSpec& spec : layout.tensors()) {
      std::ranges::find(state.tensors().all, spec.name, &NamedTensors::value_type::first)
          ->second.set_data(view_of_tensor(spec, values));
    }
    state.prepare_saving();
    FileBuffer file(path);
    std::ostream bytes(&file);
    lazy.module().save(bytes, {{kDescriptionFile, to_json(description)}});
    file.commit();
  }

 private:
  // Returns a module of these blocks. Its tensors alone keep their parts of the file mapped, until a model
  // takes over their values.
  torch::jit::Module module_of_blocks(BlockRange blocks) const {
    const LazyModule lazy(file_);
    const torch::jit::Module& module = lazy.module();
    // Omits effects_of(), which would freeze the submodules' code before ScriptModes has changed it.
    const TensorOwners owners(module, ScriptSequence(module), {});
    const auto is_own = [&](const at::Tensor& tensor) {
      return owners.owning_block(tensor) >= blocks.first && owners.owning_block(tensor) < blocks.end;
    };
    for (const torch::jit::Module& part : module.modules()) {
      for (std::size_t slot = 0; slot < part.num_slots(); ++slot) {
        const c10::IValue value = part._ivalue()->getSlot(slot);
        if (value.isModule()) continue;
        const std::vector<at::Tensor> tensors = tensors_in(value);
        if (!std::ranges::all_of(tensors, is_own)) {
          part._ivalue()->setSlot(slot, {});
          continue;
        }
        for (const at::Tensor& tensor : tensors) lazy.attach(tensor);
      }
    }
    restrict_to_blocks(module, blocks);
    return module;
  }

  void list_blocks(const BlockwiseTrialRun& trial) {
    for (const ScriptSequence::Link& link : trial.sequence.links()) {
      BlockOutline block{.name = link.name, .tensors = {}, .output = {}, .parts = link.calls};
      for (const auto& part : trial.lazy.module().named_modules()) {
        if (link.has_use_of(part.name)) block.parts.push_back(part.name);
      }
      if (const std::string tie = trial.owners.describe_tie_across_cut(outline_.blocks.size()); !tie.empty())
        block.no_cut_behind = "no cut is possible behind " + link.name + ", since " + tie;
      outline_.blocks.push_back(std::move(block));
    }
    std::size_t offset = 0;
    const auto add = [&](const NamedTensors& tensors, TensorRole role) {
      for (const auto& [name, tensor] : tensors) {
        const auto size = static_cast<std::size_t>(tensor.numel());
        outline_.blocks[trial.owners.owning_block(tensor)].tensors.push_back(
            {name, tensor.sizes().vec(), std::exchange(offset, offset + size), size, role});
      }
    };
    add(trial.state.tensors().parameters, TensorRole::parameter);
    add(trial.state.tensors().frozen, TensorRole::frozen);
    add(trial.state.tensors().buffers, TensorRole::buffer);
    const std::vector<TensorSpec> values = outline_.tensors(outline_.whole());
    for (const auto& attribute : trial.lazy.module().named_attributes()) {
      if (attribute.value.isTensor() && !std::ranges::contains(values, attribute.name, &TensorSpec::name))
        outline_.other_tensors.push_back(attribute.name);
    }
  }

  void choose_inputs(BlockwiseTrialRun& trial) {
    const std::vector<ScriptInputs> candidates =
        ScriptInputs::candidates(options_, shape_, trial.sequence.schema(outline_.whole()));
    const InputChoice choice =
        choose_input_form(candidates, outputs_, [&](const ScriptInputs& inputs, const at::Tensor& features) {
          return trial.predict(inputs.arguments(features), false);
        });
    if (choice.chosen == nullptr) throw FileError(path_ + ": " + choice.objection);
    inputs_ = *choice.chosen;
    inputs_->check_unscaled(options_, options_.text("model.file"));
    warning_ = choice.objection;
  }

  // Finds each block's output shape. Two batch sizes show whether the first axis counts the examples.
  void find_output_shapes(BlockwiseTrialRun& trial) {
    for (const std::int64_t examples : {2, 3}) {
      const auto watch = [&](std::size_t index, const at::Tensor& output, const ScriptDraws&) {
        BlockOutline& block = outline_.blocks[index];
        if (index + 1 == outline_.blocks.size()) {
          const std::int64_t width = outputs_.rows(output).size(1);
          block.output = shape_.labels == 1 ? std::vector{width} : std::vector{shape_.labels, width};
          return;
        }
        const bool is_batch = output.dim() > 0 && output.size(0) == examples;
        if (is_batch && examples == 2) block.output = output.sizes().slice(1).vec();
        if (block.no_cut_behind.empty() && (!is_batch || output.sizes().slice(1).vec() != block.output ||
                                            output.scalar_type() != at::kFloat))
          block.no_cut_behind =
              "no cut is possible behind " + block.name +
              ", since its output is not of 32-bit floats with the examples on the first axis";
      };
      trial.predict(inputs_->arguments(inputs_->zeros(examples)), false, watch);
    }
  }

  void count_random_draws(BlockwiseTrialRun& trial) {
    earlier_.resize(outline_.blocks.size() + 1);
    if (!trial.effects.may_draw) return;
    for (std::size_t block = 0; block < earlier_.size(); ++block) earlier_[block].seed_offset = block;
    if (trial.effects.needs_generator) return;
    try {
      trial.predict(inputs_->arguments(inputs_->zeros(2)), true,
                    [&](std::size_t block, const at::Tensor&, const ScriptDraws& draws) {
                      earlier_[block + 1] = {.keys = draws.keys_issued()};
                    });
    } catch (const std::exception&) {
      // The module may need real examples. The later blocks then keep the seed offsets that were set above.
    }
  }

  ScriptInputs inputs_after_cut(std::size_t block, const torch::jit::Module& part) const {
    Options options = options_;
    options.set("model.arrays", "auto");
    return ScriptInputs::candidates(options, {FeatureKind::reals, outline_.blocks[block].output},
                                    part.get_method("forward").function().getSchema())
        .front();
  }

  const Options& options_;
  ExampleShape shape_;
  std::string path_;
  ModuleFile file_;
  ScriptOutputs outputs_;
  std::optional<ScriptInputs> inputs_;
  std::string warning_;
  ModelOutline outline_;
  std::vector<ScriptPart::EarlierDraws> earlier_;  // per block: the draws of earlier blocks
};

}  // namespace

std::unique_ptr<BlockSource> make_script_source(const Options& options, const ExampleShape& shape) {
  check_one_logit(options, shape);
  if (has_own_loss(options))
    throw ConfigError("model.loss = module: a model that is cut takes one of the built-in losses");
  return std::make_unique<ScriptSource>(options, shape);
}

}  // namespace gossamer
