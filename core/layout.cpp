#include "core/layout.h"
#include "core/checksum.h"

#include <sodium.h>

#include <array>

#include "core/error.h"

namespace gossamer {
namespace {

const char* name_of(TensorRole role) {
  switch (role) {
    case TensorRole::parameter:
      return "parameter";
    case TensorRole::frozen:
      return "frozen";
    case TensorRole::buffer:
      return "buffer";
    case TensorRole::companion:
      return "companion";
  }
  return "";
}

}  // namespace

ParameterLayout::ParameterLayout(std::vector<TensorSpec> tensors, FloatBuffer frozen)
    : tensors_(std::move(tensors)), frozen_(std::move(frozen)) {
  std::string description;
  TensorRole role = TensorRole::parameter;
  for (TensorSpec& tensor : tensors_) {
    if (tensor.role < role) throw std::logic_error("layout: " + tensor.name + " is out of order");
    role = tensor.role;
    tensor.size = 1;
    description += tensor.name + ' ' + name_of(role) + (tensor.personal ? " personal" : "");
    for (std::int64_t extent : tensor.shape) {
      tensor.size *= static_cast<std::size_t>(extent);
      description += ' ' + std::to_string(extent);
    }
    // Stored runs have fingerprints without types.
    if (tensor.type != TensorType::f32) description += ' ' + std::string(name_of(tensor.type));
    description += '\n';
    tensor.offset = size_;
    size_ += tensor.size;
    if (role == TensorRole::parameter) parameter_count_ = size_;
  }
  if (!frozen_.empty()) description += std::to_string(checksum_of(std::as_bytes(std::span(frozen_))));
  fingerprint_ = checksum_of(description);
}

void check_model_size(std::size_t values, std::size_t most, const char* condition) {
  if (values <= most) return;
  throw ConfigError("the model has " + std::to_string(values) + " values; expected at most " +
                    std::to_string(most) + condition + "; freeze some tensors, or train adapters");
}

std::string sha256(std::span<const float> values) { return sha256_of_parts({&values, 1}); }

std::string sha256_of_parts(std::span<const std::span<const float>> parts) {
  crypto_hash_sha256_state state;
  crypto_hash_sha256_init(&state);
  for (const std::span<const float> part : parts)
    crypto_hash_sha256_update(&state, reinterpret_cast<const unsigned char*>(part.data()), part.size_bytes());
  std::array<unsigned char, crypto_hash_sha256_BYTES> digest{};
  crypto_hash_sha256_final(&state, digest.data());
  std::array<char, crypto_hash_sha256_BYTES * 2 + 1> text{};
  sodium_bin2hex(text.data(), text.size(), digest.data(), digest.size());
  return text.data();
}

}  // namespace gossamer
