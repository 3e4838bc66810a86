#include "cli/added/module_tensors.h"

#include <torch/script.h>

#include <fstream>
#include <set>

#include "cli/added/torch.h"
#include "cli/added/users_code.h"
#include "core/checksum.h"
#include "core/logging.h"
#include "core/run_folder.h"
#include "models/files/described_model.h"
#include "models/files/model_file.h"
#include "models/files/weight_files.h"
#include "models/torchscript/script_file.h"
#include "models/torchscript/script_state.h"

namespace gossamer {
namespace {

// Returns the tensors of a weights file. torch::save() writes them as a TorchScript module without methods.
NamedTensors tensors_in_file(const std::string& path) {
  if (!is_torchscript_file(path)) return read_weights(path);
  std::ifstream archive(path, std::ios::binary);
  check_records(path, archive);
  const auto saved = run_users_code<FileError>(path, [&] { return torch::jit::load(archive, at::kCPU); });
  NamedTensors found;
  for (const auto& attribute : saved.named_attributes()) {
    if (attribute.value.isTensor()) found.emplace_back(attribute.name, attribute.value.toTensor());
  }
  return found;
}

// Checks a run's model.safetensors against its hash. Warns if the module has `local` tensors (those that are
// never sent), since such a file lacks them.
void check_described_weights(const std::string& file, const std::string& hash, const NamedTensors& local) {
  const auto lacking =
      std::ranges::find_if_not(local, [](const auto& entry) { return is_batch_counter(entry.first); });
  if (lacking != local.end())
    log_warning(file + ": lacks " + lacking->first + ", which stays as it is; the run's model.pt has it");
  std::vector<at::Tensor> parts{at::empty({0})};
  for (const auto& entry : read_weights(file)) parts.push_back(entry.second.flatten().to(at::kFloat));
  const at::Tensor values = at::cat(parts);
  if (!hash.empty() && hash != sha256(std::span<const float>(values.data_ptr<float>(), values.numel())))
    refuse_damaged_weights(file);
}

}  // namespace

ModuleTensors::ModuleTensors(const torch::nn::Module& module) {
  std::set<const at::TensorImpl*> seen;
  for (const bool is_buffer : {false, true}) {
    for (const auto& item : is_buffer ? module.named_buffers() : module.named_parameters()) {
      all.push_back(item.pair());
      if (!seen.insert(item->unsafeGetTensorImpl()).second) continue;
      NamedTensors& role = !is_buffer && item->requires_grad()    ? parameters
                           : !fits_among_values(*item, is_buffer) ? local
                           : is_buffer                            ? buffers
                                                                  : frozen;
      role.push_back(item.pair());
    }
  }
}

void ModuleTensors::save(const std::string& path) const {
  NamedTensors state;
  for (const auto& [name, tensor] : all)
    state.emplace_back(name,
                       tensor.detach().to(at::kCPU, tensor.is_floating_point() ? at::kFloat : at::kLong));
  save_state_dict(path, state);
}

std::vector<std::string> ModuleTensors::load(const std::string& path, bool keeps_local, NewHead head) const {
  using Rule = WeightSlot::Rule;
  std::vector<WeightSlot> slots;
  for (const auto& entry : all) {
    const auto is_it = [&](const auto& other) { return other.second.is_same(entry.second); };
    slots.push_back({entry.first, entry.second,
                     std::ranges::none_of(local, is_it) ? Rule::needed
                     : !keeps_local                     ? Rule::optional
                     : is_batch_counter(entry.first)    ? Rule::ignored
                                                        : Rule::fixed});
  }
  return fill_slots(path, tensors_in_file(path), slots, head);
}

TensorMap tensors_of(const torch::nn::Module& net) {
  TensorMap copies;
  for (const auto& [name, tensor] : ModuleTensors(net).all) copies[name] = tensor.detach().clone();
  return copies;
}

void load(torch::nn::Module& net, const TensorMap& tensors) {
  for (const auto& [name, tensor] : ModuleTensors(net).all) {
    const auto found = tensors.find(name);
    TORCH_CHECK(found != tensors.end() && found->second.sizes() == tensor.sizes(),
                "load(): expected a tensor ", name, " of the shape ", tensor.sizes());
    tensor.detach().copy_(found->second.detach());
  }
}

void load(torch::nn::Module& net, const std::string& file) {
  const ModuleTensors tensors(net);
  const std::string beside = RunFolder::described(file).string();
  const auto description =
      is_safetensors_file(beside) ? inspect_model_file(beside).description : std::nullopt;
  if (description && beside == file)
    check_described_weights(file, description->weights_sha256, tensors.local);
  tensors.load(file, /*keeps_local=*/false, NewHead::refused);
  if (!description) return;
  const Preparation& preparation = description->data.preparation;
  if (description->lacks_scale || !preparation.scales.empty() || !preparation.target.is_identity())
    log_warning(file + ": its run scaled the data, which the module does not do; the command predict does");
  if (!description->personal.empty() && !description->has_personal_layers)
    log_warning(file + ": the layers of model.personal are untrained; a client's model file has them");
}

}  // namespace gossamer
