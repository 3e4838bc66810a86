#include "models/torchscript/script_weights.h"

#include <torch/types.h>

#include <map>

#include "models/files/weight_files.h"
#include "models/torchscript/script_file.h"

namespace gossamer {

std::vector<std::string> load_module_weights(const std::string& path, const torch::jit::Module& module,
                                             const ScriptState::Tensors& tensors, NewHead head) {
  using Rule = WeightSlot::Rule;
  std::map<const at::TensorImpl*, Rule> rules;
  for (const auto& [name, tensor] : tensors.all)
    rules[tensor.unsafeGetTensorImpl()] = name.ends_with("num_batches_tracked") ? Rule::ignored : Rule::fixed;
  for (const auto& entry : tensors.parameters) rules[entry.second.unsafeGetTensorImpl()] = Rule::needed;
  for (const auto& entry : tensors.frozen) rules[entry.second.unsafeGetTensorImpl()] = Rule::frozen;
  // Buffers other than statistics are optional: a state_dict lacks non-persistent buffers, and TorchScript
  // forgets which those are.
  for (const auto& [name, tensor] : tensors.buffers) {
    const bool is_statistic = name.ends_with("running_mean") || name.ends_with("running_var");
    rules[tensor.unsafeGetTensorImpl()] = is_statistic ? Rule::needed : Rule::optional;
  }
  std::vector<WeightSlot> slots;
  for (const auto& attribute : module.named_attributes()) {
    if (!attribute.value.isTensor()) continue;
    const at::Tensor& tensor = attribute.value.toTensor();
    const auto rule = rules.find(tensor.unsafeGetTensorImpl());
    // A tensor without a rule is a view, such as a transpose: it is ignored, and changes with its owner.
    slots.push_back({attribute.name, tensor, rule == rules.end() ? Rule::ignored : rule->second});
  }
  return fill_slots(
      path,
      is_module_file(path) ? ScriptState(load_module(path), {}, path).tensors().all : read_weights(path),
      slots, head);
}

}  // namespace gossamer
