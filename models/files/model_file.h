#pragma once

#include <istream>
#include <string>

#include "models/model.h"

namespace gossamer {

// Writes the tensors as a file that Python's torch.load() reads as a state_dict. An existing file is replaced
// as a whole or, on failure, left alone. Throws RunError.
void save_state_dict(const std::string& path, const NamedTensors& state);

// Copies the tensors of such a file, of a state_dict or checkpoint saved by Python, or of a safetensors file
// into `state`. Floats are converted, and names may differ by a wrapper's prefix. Throws FileError for a file
// that is missing or corrupt, or whose tensors differ in name or shape; nothing is then copied.
// Returns like Model::load_tensors().
std::vector<std::string> load_state_dict(const std::string& path, const NamedTensors& state,
                                         NewHead head = NewHead::refused);

// Writes `bytes` to a temporary file beside `path` and renames it. Throws RunError with the system's reason.
void replace_file(const std::string& path, const std::string& bytes);
// The whole file. Throws FileError where it is missing or cannot be read.
std::string read_file(const std::string& path);
// Throws FileError if a record of `archive`, a file of PyTorch's, does not have its checksum: libtorch does not
// compare them. Records without one pass, and so does a file that is no archive. Rewinds the stream.
void check_records(const std::string& path, std::istream& archive);

}  // namespace gossamer
