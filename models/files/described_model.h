#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "core/options.h"
#include "models/files/model_description.h"
#include "models/model.h"

// Files that have a model's weights together with its description (docs/model_file.md).
namespace gossamer {

// Returns whether a model file stores this setting, and so may set it. No such setting names a file.
bool is_key_of_model_file(const OptionSpec& spec);
// Throws ConfigError for a setting that a description must not have.
void check_key_of_model_file(const OptionSchema& schema, const std::string& key);

inline constexpr const char* kDescriptionFile = "gossamer.json";

// Returns the lower-case hexadecimal SHA-256 of the module's floats, without the companion tensors.
std::string weights_sha256(const ParameterLayout& layout, std::span<const float> values);

// Adds the tensors' roles, the 8-bit quantization ranges, and the checksum of `values` to `description`.
void describe_weights(const ParameterLayout& layout, std::span<const float> values,
                      ModelDescription& description);

// Writes the weights and their description into one file. Throws RunError.
void write_described_weights(const std::filesystem::path& path, const ParameterLayout& layout,
                             std::span<const float> values, const ModelDescription& description);
// Adds the description to a saved TorchScript module, as the extra file gossamer.json. Throws RunError.
void describe_module_file(const std::filesystem::path& path, const ModelDescription& description);

struct ModelFileFacts {
  bool is_safetensors = false;
  std::optional<ModelDescription> description;  // not set for a plain state_dict
};
// Reads a model file's format and description. Throws FileError if the file cannot be read, or has a damaged
// description or too few weights for it.
ModelFileFacts inspect_model_file(const std::string& path);

// Calls Model::load_tensors(), and verifies the checksum in a safetensors file's description. Throws
// FileError.
std::vector<std::string> load_weights(Model& model, const std::string& path, NewHead head = NewHead::refused);
// Verifies that checksum on the file's own tensors. Those of another type or name than `tensors` count as
// changed.
void check_whole_model_checksum(const std::string& path, const NamedTensors& found,
                                const std::vector<TensorSpec>& tensors);
// Logs the tensors that model.initial has with another size, if there are any.
void announce_new_head(const std::string& path, const std::vector<std::string>& tensors);
[[noreturn]] void refuse_damaged_weights(const std::string& path);

// Returns the described model with the weights of `file`. `module_file` has the code of a TorchScript module,
// and is otherwise empty. Throws FileError.
std::unique_ptr<Model> make_described_model(const Options& given, const ModelDescription& description,
                                            const std::string& file, const std::string& module_file);
// Returns the configuration from which make_described_model() builds its model.
Options options_of_described_model(const Options& given, const ModelDescription& description,
                                   const std::string& file, const std::string& module_file);

}  // namespace gossamer
