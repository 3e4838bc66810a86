#pragma once

#include <istream>
#include <map>
#include <string>
#include <vector>

#include "client/datasets/files/zip_file.h"
#include "core/model.h"

// Weights in the forms that PyTorch's users have them (docs/model_file.md).
namespace gossamer {

bool is_safetensors_file(const std::string& path);
// read_file(), if the memory suffices.
std::string read_weights_file(const std::string& path);

// The records of a file of PyTorch's, by their names inside its one folder. Throws FileError.
std::map<std::string, ZipMember> records_of(const std::string& path, std::istream& archive);

// The tensors of a safetensors file, or of a state_dict of torch.save(), which may be part of a checkpoint.
// They have the file's types. Throws FileError.
NamedTensors read_weights(const std::string& path);
// The same as views into the mapped file, which cost no memory and must not be written to.
NamedTensors map_weights(const std::string& path);

// Returns whether two tensors of one shape are equal, if the first is rounded to the type of the second.
bool has_stored_values(const at::Tensor& tensor, const at::Tensor& stored);

// A name under which a model takes a tensor. Tied weights have several slots with one tensor.
struct WeightSlot {
  enum class Rule {
    needed,
    optional,
    frozen,  // optional, and kept if the file has the same values in a shorter type
    fixed,   // optional, and refused unless it has the same values
    ignored,
  };
  std::string name;
  at::Tensor tensor;
  Rule rule;
};

// Copies `found`, the tensors of the file `path`, into the slots. Floats are converted. The names may differ
// by a wrapper on either side, such as "module."; further integer tensors are ignored. Throws FileError, and
// nothing is then copied.
void fill_slots(const std::string& path, const NamedTensors& found, const std::vector<WeightSlot>& slots);

}  // namespace gossamer
