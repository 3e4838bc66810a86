#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "comms/codec.h"
#include "core/layout.h"

namespace gossamer {

// Everything that a server tells a client before it joins. It has no code, no paths and no model values.
struct RunDescription {
  std::map<std::string, std::string> keys;  // the resolved settings, except those with Scope::site
  std::vector<TensorSpec> tensors;          // in the layout's order, with offsets and sizes
  std::uint64_t digest = 0;                 // for Hello::config_digest
  std::uint64_t layout_fingerprint = 0;     // for Hello::layout_fingerprint
  std::uint64_t max_payload = 0;            // for ZmqLimits::max_payload_bytes
  bool tensors_only = false;                // this server ignores the data and model settings
};

inline constexpr std::size_t kMostDescriptionBytes = std::size_t{16} << 20U;

// The hello that asks for the description. It is a hello so that an older server refuses it by its version.
inline constexpr Hello kDescriptionQuestion{.config_digest = ~std::uint64_t{0},
                                            .layout_fingerprint = ~std::uint64_t{0}};
// The text with which a server without a description refuses kDescriptionQuestion.
inline constexpr const char* kNoDescription = "this server does not describe its run";

Frame encode_description(const RunDescription& description);
// Rebuilds the frame of encode_description() from its payload.
Frame description_frame(std::string_view payload);
// Decodes a description, without checking its settings. Returns `malformed` beyond kMostDescriptionBytes, for
// a length that the payload cannot hold, and for tensors that make no ParameterLayout.
Result<RunDescription> decode_description(const Frame& frame);
// The `sequence` of a description whose run has ended.
inline constexpr std::uint64_t kRunIsOver = 1;

}  // namespace gossamer
