#pragma once

#include <istream>
#include <map>
#include <string>
#include <vector>

#include "datasets/files/zip_file.h"
#include "models/model.h"

// Readers of weight files in PyTorch's usual formats (docs/model_file.md).
namespace gossamer {

bool is_safetensors_file(const std::string& path);
// Reads the whole file like read_file(), but throws if it does not fit into memory.
std::string read_weights_file(const std::string& path);

// Returns the members of a PyTorch archive, by their names inside its one folder. Throws FileError.
std::map<std::string, ZipMember> archive_records(const std::string& path, std::istream& archive);

// Reads the tensors of a safetensors file, or of a state_dict of torch.save(), which may be part of a
// checkpoint. They keep the file's element types. Throws FileError.
NamedTensors read_weights(const std::string& path);
// Returns copies of the tensors in the bytes of a safetensors file. Throws FileError, which begins with
// `name`.
NamedTensors from_safetensors(const std::string& name, std::string_view bytes);
// Returns such bytes. Throws c10::Error for a type that the format lacks.
std::string to_safetensors(const NamedTensors& tensors);
// Returns the tensors of read_weights() as read-only views into the mapped file, which cost no memory.
NamedTensors map_weights(const std::string& path);

// Returns whether two tensors of one shape are equal, if the first is rounded to the type of the second.
bool has_stored_values(const at::Tensor& tensor, const at::Tensor& stored);

// A name under which a model takes a tensor. Tied weights have several slots with one tensor.
struct WeightSlot {
  enum class Rule {
    needed,
    optional,
    frozen,  // optional; not overwritten if the file has the same values in a shorter type
    fixed,   // optional; a file with other values is refused
    ignored,
  };
  std::string name;
  at::Tensor tensor;
  Rule rule;
};

// Copies `found`, the tensors of the file `path`, into the slots. Floats are converted. The names may differ
// by a wrapper's prefix on either side, such as "module."; extra integer tensors are ignored. Throws
// FileError before anything is copied. Returns like Model::load_tensors().
std::vector<std::string> fill_slots(const std::string& path, const NamedTensors& found,
                                    std::vector<WeightSlot> slots, NewHead head);

}  // namespace gossamer
