// Loads the tensors of some blocks from a file of the whole model.
#include <torch/torch.h>

#include <algorithm>

#include "models/files/described_model.h"
#include "models/files/weight_files.h"
#include "models/stages/block_source.h"
#include "models/stages/lazy_module.h"
#include "models/torchscript/script_file.h"
#include "models/torchscript/script_state.h"

namespace gossamer {
namespace {

NamedTensors map_module_weights(const std::string& path) {
  const LazyModule lazy{ModuleFile(path)};
  NamedTensors found = ScriptState(lazy.module(), {}, path).tensors().all;
  for (const auto& entry : found) lazy.attach(entry.second, FileMapping::Access::read);
  return found;
}

// Returns a tensor's loading rule, as in load_module_weights(). Frozen tensors always come from model.file.
WeightSlot::Rule loading_rule_of(const TensorSpec& tensor) {
  if (tensor.role == TensorRole::frozen) return WeightSlot::Rule::fixed;
  const bool is_needed = tensor.role == TensorRole::parameter || tensor.name.ends_with("running_mean") ||
                         tensor.name.ends_with("running_var");
  return is_needed ? WeightSlot::Rule::needed : WeightSlot::Rule::optional;
}

}  // namespace

void load_part_weights(Model& part, const ModelOutline& whole, const std::string& path) {
  const NamedTensors found = is_module_file(path) ? map_module_weights(path) : map_weights(path);
  const std::vector<TensorSpec> all = whole.tensors(whole.whole());
  const std::vector<TensorSpec>& own = part.layout()->tensors();
  std::vector<WeightSlot> slots;
  for (const TensorSpec& tensor : all) {
    const auto spec = std::ranges::find(own, tensor.name, &TensorSpec::name);
    if (spec == own.end()) {
      slots.push_back({tensor.name, {}, WeightSlot::Rule::ignored});
    } else {
      slots.push_back({tensor.name, part.tensors()[static_cast<std::size_t>(spec - own.begin())],
                       loading_rule_of(tensor)});
    }
  }
  for (const std::string& name : whole.other_tensors) slots.push_back({name, {}, WeightSlot::Rule::ignored});
  announce_new_head(path, fill_slots(path, found, slots, NewHead::allowed));
  check_whole_model_checksum(path, found, all);
}

}  // namespace gossamer
