#pragma once

#include <string>
#include <string_view>

#include "cli/added/strategy_rules.h"
#include "models/files/weight_files.h"

// States and settings are stored and sent as safetensors, which hold no code. An empty map has no bytes.
namespace gossamer {

inline std::string to_bytes(const TensorMap& tensors) {
  return tensors.empty() ? std::string() : to_safetensors({tensors.begin(), tensors.end()});
}

// Throws FileError, which begins with `name`.
inline TensorMap from_bytes(const std::string& name, std::string_view bytes) {
  const NamedTensors tensors = bytes.empty() ? NamedTensors() : from_safetensors(name, bytes);
  return {tensors.begin(), tensors.end()};
}

}  // namespace gossamer
