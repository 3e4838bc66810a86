#pragma once

#include <span>

#include "core/layout.h"
#include "core/result.h"
#include "core/tensors/mask.h"

// The payload of an update with a PartialNote (docs/internals/wire_format.md).
namespace gossamer {

// Encodes the values inside `sent`, which must have at least one, and none of a tensor that is never sent.
SharedBytes encode_partial_update(const ParameterLayout& layout, std::span<const float> values,
                                  const Mask& sent);

struct PartialUpdate {
  FloatBuffer values;  // the whole layout, with zeros outside the mask
  Mask sent;
};
// Decodes a payload. `count` comes from the PartialNote. Both it and the bytes are untrusted.
Result<PartialUpdate> decode_partial_update(const ParameterLayout& layout, std::uint64_t count,
                                            std::span<const std::byte> bytes);

}  // namespace gossamer
