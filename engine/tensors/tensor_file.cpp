#include "engine/tensors/tensor_file.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/settings/strategy_rules.h"
#include "core/system/file_mapping.h"
#include "core/system/input_memory.h"
#include "core/tensors/safetensors.h"

namespace gossamer {
namespace {

constexpr const char* kRolesEntry = "gossamer_roles";
constexpr const char* kDescriptionEntry = "gossamer";
// The roles' names in a file, in the order of TensorRole.
constexpr std::array<std::string_view, 3> kStoredRoles{"parameter", "frozen", "buffer"};

// Returns the JSON object in an entry of the metadata, or an empty object if there is no such entry.
nlohmann::json object_in_metadata(const std::string& path, const Safetensors& content, const char* entry) {
  const auto text = content.metadata.find(entry);
  if (text == content.metadata.end()) return nlohmann::json::object();
  auto object = nlohmann::json::parse(text->second, nullptr, /*allow_exceptions=*/false);
  if (!object.is_object())
    throw FileError(path + ": its metadata " + entry + " is damaged; expected a JSON object");
  return object;
}

FileError stored_tensor_error(const std::string& path, const std::string& name, const std::string& why) {
  return FileError(path + ": tensor " + name + " " + why);
}

void read_stored_roles(const std::string& path, const nlohmann::json& stored,
                       std::map<std::string, TensorRole>& roles) {
  if (!stored.is_object()) throw FileError(path + ": its roles are damaged; expected a JSON object");
  for (auto entry = stored.begin(); entry != stored.end(); ++entry) {
    const auto tensor = roles.find(entry.key());
    if (tensor == roles.end())
      throw stored_tensor_error(path, entry.key(), "has a role, but is not in the file");
    const std::string name = entry->is_string() ? entry->get<std::string>() : "";
    const auto role = std::ranges::find(kStoredRoles, name);
    if (role == kStoredRoles.end())
      throw stored_tensor_error(path, entry.key(),
                                "has an invalid role; expected parameter, frozen or buffer");
    tensor->second = static_cast<TensorRole>(role - kStoredRoles.begin());
  }
}

TensorType stored_tensor_type(const std::string& path, const StoredTensor& tensor) {
  if (const auto type = tensor_type_named(tensor.type)) return *type;
  throw stored_tensor_error(
      path, tensor.name, "has the type " + tensor.type + "; expected F32, BF16, F16, F64, BOOL or integers");
}

// Returns the file's tensors sorted by role, and within a role in the file's order.
std::vector<TensorSpec> stored_tensor_specs(const std::string& path, const Safetensors& content,
                                            const nlohmann::json& description) {
  std::map<std::string, TensorRole> roles;
  for (const StoredTensor& tensor : content.tensors) {
    const bool is_statistic = tensor.name.ends_with("running_mean") || tensor.name.ends_with("running_var");
    roles[tensor.name] = is_statistic || is_integer(stored_tensor_type(path, tensor)) ? TensorRole::buffer
                                                                                      : TensorRole::parameter;
  }
  if (description.contains("roles")) read_stored_roles(path, description.at("roles"), roles);
  read_stored_roles(path, object_in_metadata(path, content, kRolesEntry), roles);
  std::vector<TensorSpec> specs;
  specs.reserve(content.tensors.size());
  for (const StoredTensor& tensor : content.tensors) {
    TensorSpec spec{tensor.name, tensor.shape, 0, 0, roles.at(tensor.name)};
    spec.type = stored_tensor_type(path, tensor);
    if (spec.role == TensorRole::parameter && is_integer(spec.type))
      throw stored_tensor_error(path, spec.name,
                                "is a parameter of integers; expected the role buffer or frozen");
    specs.push_back(std::move(spec));
  }
  std::ranges::stable_sort(specs, {}, &TensorSpec::role);
  return specs;
}

FloatBuffer read_stored_floats(const std::string& path, const Safetensors& content,
                               const ParameterLayout& layout) {
  std::map<std::string_view, std::span<const std::byte>> elements;
  for (const StoredTensor& tensor : content.tensors) elements[tensor.name] = tensor.bytes;
  require_memory(path, layout.size() * sizeof(float));
  FloatBuffer values(layout.size());
  for (const TensorSpec& tensor : layout.tensors()) {
    const std::span<float> own = std::span(values).subspan(tensor.offset, tensor.size);
    if (const auto refusal = to_floats(tensor.type, elements.at(tensor.name), own))
      throw stored_tensor_error(path, tensor.name, *refusal);
    if (!std::ranges::all_of(own, [](float value) { return std::isfinite(value); }))
      throw stored_tensor_error(path, tensor.name,
                                "has values that are not finite; leave it out of the file");
  }
  return values;
}

// Moves wide types to the front if a tensor would otherwise be misaligned, since the format allows no gaps.
void align_tensors(std::vector<StoredTensor>& tensors) {
  const auto width = [](const StoredTensor& tensor) {
    return element_bytes(tensor_type_named(tensor.type).value_or(TensorType::u8));
  };
  std::size_t offset = 0;
  bool are_aligned = true;
  for (const StoredTensor& tensor : tensors) {
    are_aligned = are_aligned && offset % width(tensor) == 0;
    offset += tensor.bytes.size();
  }
  if (!are_aligned) std::ranges::stable_sort(tensors, std::greater(), width);
}

void warn_of_doubles(const std::string& path, const ParameterLayout& layout) {
  const auto count = std::ranges::count(layout.tensors(), TensorType::f64, &TensorSpec::type);
  if (count == 0) return;
  log_warning(path + ": " + std::ranges::find(layout.tensors(), TensorType::f64, &TensorSpec::type)->name +
              (count > 1 ? " and " + std::to_string(count - 1) + " more are" : " is") +
              " F64; the run computes in float32, which keeps 24 of the 53 bits");
}

}  // namespace

TensorFile read_tensor_file(const std::string& path) {
  const FileMapping file(path);
  const Safetensors content = parse_safetensors(path, file.text());
  const nlohmann::json description = object_in_metadata(path, content, kDescriptionEntry);
  const ParameterLayout places(stored_tensor_specs(path, content, description));
  if (places.parameter_count() == 0)
    throw FileError(path + ": has no parameters; expected at least one tensor of floats to train");
  check_model_size(places.size());
  FloatBuffer values = read_stored_floats(path, content, places);
  if (const auto sum = description.find("weights_sha256"); sum != description.end()) {
    if (!sum->is_string() || (*sum != "" && *sum != sha256(values)))
      throw FileError(path +
                      ": the weights are damaged, or were changed: they do not have the weights_sha256 " +
                      "of the description; an empty one is not checked");
  }
  warn_of_doubles(path, places);

  std::size_t frozen = 0;
  for (const TensorSpec& tensor : places.tensors())
    frozen += tensor.role == TensorRole::frozen ? tensor.size : 0;
  const float* const first = values.data() + places.parameter_count();
  auto layout = std::make_shared<const ParameterLayout>(places.tensors(), FloatBuffer(first, first + frozen));
  TensorFileMetadata form{{}, content.metadata};
  form.order.reserve(content.tensors.size());
  for (const StoredTensor& tensor : content.tensors) form.order.push_back(tensor.name);
  // Drop the description, whose checksum, scale and epsilon belong to the run that wrote the file.
  form.metadata.erase(kDescriptionEntry);
  return {std::make_shared<const Parameters>(Parameters{std::move(layout), std::move(values)}),
          std::move(form)};
}

void write_tensor_file(const std::filesystem::path& path, const Parameters& model,
                       const TensorFileMetadata& form) {
  write_tensor_file(path, *model.layout, model.values, form);
}

void write_tensor_file(const std::filesystem::path& path, const ParameterLayout& layout,
                       std::span<const float> floats, const TensorFileMetadata& form) {
  Safetensors content{{}, form.metadata};
  nlohmann::json roles = nlohmann::json::object();
  std::size_t converted_bytes = 0;
  for (const TensorSpec& tensor : layout.tensors())
    converted_bytes += tensor.type == TensorType::f32 ? 0 : tensor.size * element_bytes(tensor.type);
  ByteBuffer converted(converted_bytes);
  std::span<std::byte> room = converted;
  for (const TensorSpec& tensor : layout.tensors()) {
    if (tensor.role == TensorRole::companion || is_extra(tensor)) continue;
    roles[tensor.name] = std::string(kStoredRoles.at(static_cast<std::size_t>(tensor.role)));
    const std::span<const float> values = floats.subspan(tensor.offset, tensor.size);
    std::span<const std::byte> elements = std::as_bytes(values);
    if (tensor.type != TensorType::f32) {
      const auto own = room.first(tensor.size * element_bytes(tensor.type));
      from_floats(tensor.type, values, own);
      elements = own;
      room = room.subspan(own.size());
    }
    content.tensors.push_back({tensor.name, std::string(name_of(tensor.type)), tensor.shape, elements});
  }
  content.metadata[kRolesEntry] = roles.dump();
  std::map<std::string, std::size_t> position;
  for (std::size_t i = 0; i < form.order.size(); ++i) position[form.order[i]] = i;
  std::ranges::stable_sort(content.tensors, {},
                           [&](const StoredTensor& tensor) { return position[tensor.name]; });
  align_tensors(content.tensors);
  write_safetensors(path, content);
}

}  // namespace gossamer
