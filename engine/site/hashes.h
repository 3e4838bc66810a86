#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/buffers.h"

// The hashes of a site's record: SHA-256, in lower-case hexadecimal.
namespace gossamer {

std::string sha256_of(std::string_view text);
std::string sha256_of(const SharedBytes& bytes);
// Returns 32 unpredictable hexadecimal digits.
std::string random_id();
bool is_random_id(std::string_view text);

struct HashedTensor {
  std::string name;
  std::size_t size;
  // Fills `values` with the tensor's values from index `begin` on, as a model file stores them.
  std::function<void(std::size_t begin, std::span<float> values)> read;
};
// Returns the hash of the tensors' names and float32 values, sorted by name.
std::string sha256_of(std::vector<HashedTensor> tensors);

}  // namespace gossamer
