#include "models/files/described_model.h"

#include <caffe2/serialize/inline_container.h>
#include <torch/csrc/jit/serialization/import.h>

#include <algorithm>
#include <charconv>
#include <fstream>
#include <sstream>

#include "core/error.h"
#include "core/logging.h"
#include "core/system/file_mapping.h"
#include "core/tensors/safetensors.h"
#include "core/text/text.h"
#include "datasets/files/zip_file.h"
#include "models/files/model_file.h"
#include "models/files/weight_files.h"
#include "models/models.h"
#include "models/networks/networks.h"
#include "models/torchscript/script_file.h"

namespace gossamer {
namespace {

constexpr const char* kDescriptionKey = "gossamer";
constexpr std::uint64_t kLongestDescription = 100'000'000;

std::optional<ModelDescription> stored_description(const std::string& path, const Safetensors& content) {
  const auto text = content.metadata.find(kDescriptionKey);
  if (text == content.metadata.end()) return std::nullopt;
  return parse_model_description(path, text->second);
}

std::optional<ModelDescription> description_in_archive(const std::string& path) {
  std::ifstream archive(path, std::ios::binary);
  std::vector<ZipMember> records;
  try {
    records = list_zip(path, archive);
  } catch (const FileError&) {
    return std::nullopt;  // Model::load() reports the error later
  }
  for (const ZipMember& record : records) {
    if (!record.name.ends_with(std::string("/extra/") + kDescriptionFile)) continue;
    const auto bytes = read_zip_member(path, archive, record, kLongestDescription);
    return parse_model_description(path, {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  }
  return std::nullopt;
}

// Returns whether the description is of a built-in network, as the default without model.name is.
bool has_built_in_network(const ModelDescription& description) {
  const auto name = description.keys.find("model.name");
  return !description.is_torchscript && (name == description.keys.end() || is_network(name->second));
}

// Refuses a description that needs more weights than the file has, before the model is allocated from it.
void check_file_has_enough_weights(const std::string& path, const ModelDescription& description,
                                   double floats) {
  const auto key = [&](const std::string& name) {
    const auto found = description.keys.find(name);
    return found == description.keys.end() ? std::string() : found->second;
  };
  const ExampleShape& shape = description.data.shape;
  const std::string name = key("model.name");
  const std::int64_t outputs = shape.has_label_array() ? shape.labels : shape.classes;
  auto least = static_cast<double>(outputs);
  if (name == "logistic" || name == "mlp") {
    auto width = static_cast<double>(shape.feature_count());
    for (const std::string& word : split(key("model.mlp.hidden"))) {
      std::uint64_t units = 0;
      if (std::from_chars(word.data(), word.data() + word.size(), units).ec != std::errc{}) continue;
      least += width * static_cast<double>(units);
      width = static_cast<double>(units);
    }
    least += width * static_cast<double>(std::max<std::int64_t>(outputs - 1, 1)) - 2;
  } else if (name != "resnet18" && shape.features.size() > 1) {
    least = std::max(least, static_cast<double>(shape.feature_count()) / 16);
  }
  if (has_built_in_network(description) && least > floats)
    throw FileError(path + ": has fewer weights than the model of its description");
}

}  // namespace

bool is_key_of_model_file(const OptionSpec& spec) {
  for (const char* key :
       {"model.name", "model.loss", "data.dataset", "data.target", "data.emnist.split",
        "data.shakespeare.window", "data.pictures.size", "model.arrays", "data.inputs", "data.ignore_index",
        "data.pictures.crop", "data.tokens.window", "data.tokens.type", "data.offsets"}) {
    if (spec.key == key) return true;
  }
  return std::ranges::contains(spec.choosers, "model.name");
}

void check_key_of_model_file(const OptionSchema& schema, const std::string& key) {
  if (Options::is_app_key(key) || key == "run.seed") return;  // a user-registered module is built from these
  const OptionSpec* const spec = schema.find(key);
  if (spec == nullptr || !is_key_of_model_file(*spec))
    throw ConfigError(key + " is not a setting that this program accepts in a model file");
}

std::string weights_sha256(const ParameterLayout& layout, std::span<const float> values) {
  const auto companion = std::ranges::find(layout.tensors(), TensorRole::companion, &TensorSpec::role);
  return sha256(companion == layout.tensors().end() ? values : values.first(companion->offset));
}

void describe_weights(const ParameterLayout& layout, std::span<const float> values,
                      ModelDescription& description) {
  description.personal.clear();
  for (const TensorSpec& tensor : layout.tensors()) {
    if (tensor.role == TensorRole::companion) continue;
    description.roles[tensor.name] = tensor.role == TensorRole::parameter ? "parameter"
                                     : tensor.role == TensorRole::frozen  ? "frozen"
                                                                          : "buffer";
    if (tensor.personal) description.personal.push_back(tensor.name);
  }
  description.weights_sha256 = weights_sha256(layout, values);
  description.ranges = ranges_by_name(layout, values);
}

void write_described_weights(const std::filesystem::path& path, const ParameterLayout& layout,
                             std::span<const float> values, const ModelDescription& description) {
  Safetensors content;
  content.metadata["format"] = "pt";  // the names and shapes are PyTorch's
  content.metadata[kDescriptionKey] = to_json(description);
  for (const TensorSpec& tensor : layout.tensors()) {
    if (tensor.role == TensorRole::companion) continue;
    content.tensors.push_back(
        {tensor.name, "F32", tensor.shape, std::as_bytes(values.subspan(tensor.offset, tensor.size))});
  }
  write_safetensors(path, content);
}

void describe_module_file(const std::filesystem::path& path, const ModelDescription& description) {
  // The records are copied, since loading the module would compile its code again.
  std::string bytes;
  {
    caffe2::serialize::PyTorchStreamReader module(path.string());
    caffe2::serialize::PyTorchStreamWriter copy([&](const void* data, std::size_t size) {
      bytes.append(static_cast<const char*>(data), size);
      return size;
    });
    copy.setMinVersion(module.version());
    const std::string own = std::string("extra/") + kDescriptionFile, json = to_json(description);
    copy.writeRecord(own, json.data(), json.size());
    for (const std::string& name : module.getAllRecords()) {
      if (name == own || name == "version" || name.starts_with(".data/")) continue;  // the writer adds these
      const auto [data, size] = module.getRecord(name);
      copy.writeRecord(name, data.get(), size, /*compress=*/name.starts_with("code/"));
    }
    copy.writeEndOfFile();
  }
  replace_file(path.string(), bytes);
}

ModelFileFacts inspect_model_file(const std::string& path) {
  if (!is_safetensors_file(path)) {
    std::error_code ignored;
    if (!std::filesystem::is_regular_file(path, ignored)) static_cast<void>(read_file(path));  // throws
    return {false, description_in_archive(path)};
  }
  const FileMapping file(path);
  const Safetensors content = parse_safetensors(path, file.text());
  ModelFileFacts facts{true, stored_description(path, content)};
  double floats = 0;
  for (const StoredTensor& tensor : content.tensors)
    floats += static_cast<double>(tensor.bytes.size()) / sizeof(float);
  if (facts.description) check_file_has_enough_weights(path, *facts.description, floats);
  return facts;
}

std::vector<std::string> load_weights(Model& model, const std::string& path, NewHead head) {
  const std::optional<ModelDescription> description =
      is_safetensors_file(path) ? stored_description(path, parse_safetensors(path, read_weights_file(path)))
                                : std::nullopt;
  if (!description || description->weights_sha256.empty()) return model.load_tensors(path, head);
  const FloatBuffer before(model.values().begin(), model.values().end());
  std::vector<std::string> kept = model.load_tensors(path, head);
  if (!kept.empty()) check_whole_model_checksum(path, map_weights(path), model.layout()->tensors());
  if (!kept.empty() || description->weights_sha256 == weights_sha256(*model.layout(), model.values()))
    return kept;
  std::ranges::copy(before, model.values().begin());
  refuse_damaged_weights(path);
}

void check_whole_model_checksum(const std::string& path, const NamedTensors& found,
                                const std::vector<TensorSpec>& tensors) {
  const std::optional<ModelDescription> description =
      is_safetensors_file(path) ? inspect_model_file(path).description : std::nullopt;
  if (!description || description->weights_sha256.empty()) return;
  std::vector<std::span<const float>> parts;
  for (const TensorSpec& spec : tensors) {
    if (spec.role == TensorRole::companion) continue;
    const auto entry = std::ranges::find(found, spec.name, &NamedTensors::value_type::first);
    if (entry == found.end() || entry->second.scalar_type() != at::kFloat) refuse_damaged_weights(path);
    parts.emplace_back(entry->second.data_ptr<float>(), static_cast<std::size_t>(entry->second.numel()));
  }
  if (sha256_of_parts(parts) != description->weights_sha256) refuse_damaged_weights(path);
}

void announce_new_head(const std::string& path, const std::vector<std::string>& tensors) {
  if (!tensors.empty())
    log_info("model.initial = " + path +
             ": has another number of outputs, so these begin anew: " + joined(tensors));
}

void refuse_damaged_weights(const std::string& path) {
  throw FileError(path +
                  ": the weights are damaged, or were changed: they do not have the weights_sha256 of the "
                  "description; an empty one is not checked");
}

Options options_of_described_model(const Options& given, const ModelDescription& description,
                                   const std::string& file, const std::string& module_file) {
  Options options = given;
  for (const OptionSpec& spec : given.schema().specs()) {
    if (spec.key.starts_with("model.") && spec.key != "model.fast_layers")
      options.set(spec.key, spec.default_value);
  }
  try {
    for (const auto& [key, value] : description.keys) {
      check_key_of_model_file(given.schema(), key);
      options.set(key, value);
    }
  } catch (const ConfigError& error) {
    throw FileError(file + ": " + error.what());
  }
  options.set("model.file", module_file);
  return options;
}

std::unique_ptr<Model> make_described_model(const Options& given, const ModelDescription& description,
                                            const std::string& file, const std::string& module_file) {
  const Options options = options_of_described_model(given, description, file, module_file);
  std::unique_ptr<Model> model;
  try {
    model = make_model(options, description.data.shape);
  } catch (const ConfigError& error) {
    throw FileError(file + ": " + error.what());
  }
  load_weights(*model, file);
  return model;
}

}  // namespace gossamer
