#pragma once

#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/layout.h"

// A model as a safetensors file of named tensors with types and roles (docs/model_file.md).
namespace gossamer {

// The parts of a safetensors file that a ParameterLayout does not hold.
struct TensorFileMetadata {
  std::vector<std::string> order{};  // names of tensors; empty: the layout's order
  std::map<std::string, std::string> metadata{};
};

struct TensorFile {
  std::shared_ptr<const Parameters> model;
  TensorFileMetadata form;
};

// Reads a model. Roles come from the metadata; without it, integers and batch norm statistics are buffers,
// and the other tensors parameters. Warns if f64 is rounded. Throws FileError, also for values that are not
// finite, for integer parameters, and for integers that a float cannot hold.
TensorFile read_tensor_file(const std::string& path);

// Writes each tensor in its own type, and the roles into the metadata. Throws RunError.
void write_tensor_file(const std::filesystem::path& path, const Parameters& model,
                       const TensorFileMetadata& form = {});
void write_tensor_file(const std::filesystem::path& path, const ParameterLayout& layout,
                       std::span<const float> floats, const TensorFileMetadata& form = {});

}  // namespace gossamer
