#pragma once

#include <array>
#include <memory>

#include "compression/compressor.h"
#include "core/tensors/mask.h"

namespace gossamer {

// The SHA-256 of a mask's bytes. Secure sums are bound to it.
using MaskId = std::array<std::byte, 32>;

// The kept values of a masked model as a smaller model, which is all that compressors, streams of deltas and
// secure sums see. Immutable.
class Packing {
 public:
  Packing(const ParameterLayout& whole, std::shared_ptr<const Mask> mask);

  const std::shared_ptr<const Mask>& mask() const noexcept { return mask_; }
  // A tensor stays a matrix if it has lost whole rows and columns; otherwise it is a vector.
  const std::shared_ptr<const ParameterLayout>& layout() const noexcept { return layout_; }
  // As encode_mask() returns them.
  std::span<const std::byte> bytes() const noexcept { return bytes_; }
  const MaskId& id() const noexcept { return id_; }

  SharedFloats unpacked(std::span<const float> packed) const;
  // A packed model as it travels: followed by the mask, for those who lack it, and by the mask's id.
  Compressed with_mask(const Compressed& model) const { return followed_by(model, bytes_); }
  Compressed with_id(const Compressed& model) const { return followed_by(model, {}); }

 private:
  Compressed followed_by(const Compressed& model, std::span<const std::byte> mask) const;

  std::shared_ptr<const Mask> mask_;
  std::shared_ptr<const ParameterLayout> layout_;
  ByteBuffer bytes_;
  MaskId id_{};
};

// The parts of a payload of Packing::with_mask() or with_id().
struct MaskedModel {
  SharedBytes model;
  std::span<const std::byte> mask;  // empty: the receiver has it
  MaskId id;

  static Result<MaskedModel> split(const SharedBytes& payload);
};

// compression.up for whole vectors, of which only the kept values travel.
std::unique_ptr<Compressor> make_packed_compressor(const Options& options, const Packing& packing);

}  // namespace gossamer
