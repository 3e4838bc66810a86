// The payload has three parts: the sent values; a byte per tensor, 0 if none of its values is sent; and the
// encoded mask. The mask marks an unsent tensor as all kept, since encode_mask() needs a value of each
// tensor.
#include "compression/partial_update.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "compression/pruning/mask_code.h"
#include "core/checksum.h"

namespace gossamer {

SharedBytes encode_partial_update(const ParameterLayout& layout, std::span<const float> values,
                                  const Mask& sent) {
  const FloatBuffer packed = sent.pack(values);
  const auto floats = std::as_bytes(std::span(packed));
  ByteBuffer bytes(floats.begin(), floats.end());
  Mask::Flags flags = sent.flags();
  for (const TensorSpec& tensor : layout.tensors()) {
    const auto own = std::span(flags).subspan(tensor.offset, tensor.size);
    const bool has_any = std::ranges::contains(own, 1);
    bytes.push_back(static_cast<std::byte>(has_any));
    if (!has_any) std::ranges::fill(own, 1);
  }
  const ByteBuffer code = encode_mask(layout, Mask(std::move(flags)));
  bytes.insert(bytes.end(), code.begin(), code.end());
  return SharedBytes::of(std::move(bytes));
}

Result<PartialUpdate> decode_partial_update(const ParameterLayout& layout, std::uint64_t count,
                                            std::span<const std::byte> bytes) {
  const std::size_t tensors = layout.tensors().size();
  if (count == 0 || count > layout.size() || bytes.size() < count * sizeof(float) + tensors)
    return malformed("a partial update of an invalid length");
  const auto floats = bytes.first(count * sizeof(float)), has_any = bytes.subspan(floats.size(), tensors);
  const auto mask = decode_mask(layout, bytes.subspan(floats.size() + tensors));
  if (!mask) return mask.fault();
  Mask::Flags flags = mask.value().flags();
  for (std::size_t i = 0; i < tensors; ++i) {
    const TensorSpec& tensor = layout.tensors()[i];
    if (has_any[i] == std::byte{0} || !tensor.travels())
      std::ranges::fill(std::span(flags).subspan(tensor.offset, tensor.size), 0);
  }
  PartialUpdate update{FloatBuffer(layout.size()), Mask(std::move(flags))};
  if (update.sent.kept() != count) return malformed("a partial update whose mask does not fit its values");
  FloatBuffer packed(count);
  std::memcpy(packed.data(), floats.data(), floats.size());
  if (!all_finite(std::as_bytes(std::span(packed)))) return malformed("a partial update that is not finite");
  update.sent.unpack(packed, update.values);
  return update;
}

}  // namespace gossamer
