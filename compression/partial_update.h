#pragma once

#include <span>

#include "core/layout.h"
#include "core/result.h"
#include "core/tensors/mask.h"

// The payload of an update with a PartialNote (docs/internals/wire_format.md).
namespace gossamer {

// `sent` has at least one value, and none of a tensor that does not travel.
SharedBytes encode_partial_update(const ParameterLayout& layout, std::span<const float> values,
                                  const Mask& sent);

struct PartialUpdate {
  FloatBuffer values;  // the whole layout, with zeros outside the mask
  Mask sent;
};
// `count` is the note's. Both it and the bytes are untrusted.
Result<PartialUpdate> decode_partial_update(const ParameterLayout& layout, std::uint64_t count,
                                            std::span<const std::byte> bytes);

}  // namespace gossamer
