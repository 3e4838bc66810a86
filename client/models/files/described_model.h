#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "client/models/files/model_description.h"
#include "core/model.h"
#include "core/options.h"

// Files that have a model's weights together with its description (docs/model_file.md).
namespace gossamer {

// Whether a model file carries this key of the configuration, and so may set it. None of these names a file.
bool is_key_of_model_file(const OptionSpec& spec);
// Throws ConfigError for a setting that a description must not have.
void check_key_of_model_file(const OptionSchema& schema, const std::string& key);

inline constexpr const char* kDescriptionFile = "gossamer.json";

// Lower-case hexadecimal SHA-256 of the module's floats, which leaves the companions out.
std::string weights_sha256(const ParameterLayout& layout, std::span<const float> values);

// Adds the roles of the tensors, the ranges of 8 bits, and the checksum of these values.
void describe_weights(const ParameterLayout& layout, std::span<const float> values,
                      ModelDescription& description);

// Both throw RunError.
void write_described_weights(const std::filesystem::path& path, const ParameterLayout& layout,
                             std::span<const float> values, const ModelDescription& description);
// Puts the description into a saved TorchScript module, as the extra file gossamer.json.
void describe_module_file(const std::filesystem::path& path, const ModelDescription& description);

struct ModelFileFacts {
  bool is_safetensors = false;
  std::optional<ModelDescription> description;  // a state_dict has none
};
// Throws FileError if the file cannot be read, or has a damaged description or too few weights for it.
ModelFileFacts inspect_model_file(const std::string& path);

// Model::load(), which also compares the checksum in the description of a safetensors file. Throws FileError.
void load_weights(Model& model, const std::string& path);
[[noreturn]] void refuse_damaged_weights(const std::string& path);

// The described model with the weights of `file`. `module_file` has the code of a TorchScript module, and is
// otherwise empty. Throws FileError.
std::unique_ptr<Model> make_described_model(const Options& given, const ModelDescription& description,
                                            const std::string& file, const std::string& module_file);
// The configuration from which that model is made.
Options options_of_described_model(const Options& given, const ModelDescription& description,
                                   const std::string& file, const std::string& module_file);

}  // namespace gossamer
