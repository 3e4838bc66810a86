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
// 32 digits that nobody can guess.
std::string random_id();
bool is_random_id(std::string_view text);

struct HashedTensor {
  std::string name;
  std::size_t size;
  // Writes its values from `begin` on, as a model's file has them.
  std::function<void(std::size_t begin, std::span<float> values)> read;
};
// Over the names and float32 values, in the order of the names.
std::string sha256_of(std::vector<HashedTensor> tensors);

}  // namespace gossamer
