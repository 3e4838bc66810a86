#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// The safetensors format: 8 bytes with the length of a JSON header, that header, and the tensors' elements,
// little-endian and without gaps.
struct StoredTensor {
  std::string name;
  std::string type;  // "F32", "I64", ...
  std::vector<std::int64_t> shape;
  std::span<const std::byte> bytes;  // not owned, and not aligned
};

struct Safetensors {
  std::vector<StoredTensor> tensors;  // in the order of their bytes
  std::map<std::string, std::string> metadata;
};

// Returns whether the first nine bytes look like the start of a safetensors file.
bool begins_like_safetensors(std::string_view bytes) noexcept;

// Parses a safetensors file. The tensors are views into `bytes`, with the lengths that their types and shapes
// need. Throws FileError, whose message begins with `file`.
Safetensors parse_safetensors(const std::string& file, std::string_view bytes);

// Returns the file's bytes before the first tensor. Requires names and metadata in UTF-8.
std::string safetensors_header(const Safetensors& content);
// Writes a safetensors file, replacing any earlier one as a whole. Throws RunError.
void write_safetensors(const std::filesystem::path& path, const Safetensors& content);

}  // namespace gossamer
