#pragma once

#include <array>
#include <memory>

#include "compression/compressor.h"
#include "core/tensors/mask.h"

namespace gossamer {

// The SHA-256 of a mask's bytes. Secure aggregation binds each sum to it.
using MaskId = std::array<std::byte, 32>;

// Presents the kept values of a pruned model as a smaller model, which is all that compressors, streams of
// deltas and secure aggregation see. Immutable.
class Packing {
 public:
  Packing(const ParameterLayout& whole, std::shared_ptr<const Mask> mask);

  const std::shared_ptr<const Mask>& mask() const noexcept { return mask_; }
  // Returns the packed layout. A tensor stays a matrix if it has lost whole rows and columns; else a vector.
  const std::shared_ptr<const ParameterLayout>& layout() const noexcept { return layout_; }
  // Returns the mask as encode_mask() encodes it.
  std::span<const std::byte> bytes() const noexcept { return bytes_; }
  const MaskId& id() const noexcept { return id_; }

  SharedFloats unpacked(std::span<const float> packed) const;
  // These append the mask's id to a packed model; with_mask() also the mask, for receivers that lack it.
  Compressed with_mask(const Compressed& model) const { return append_trailer(model, bytes_); }
  Compressed with_id(const Compressed& model) const { return append_trailer(model, {}); }

 private:
  Compressed append_trailer(const Compressed& model, std::span<const std::byte> mask) const;

  std::shared_ptr<const Mask> mask_;
  std::shared_ptr<const ParameterLayout> layout_;
  ByteBuffer bytes_;
  MaskId id_{};
};

// The parts of a payload of Packing::with_mask() or with_id().
struct MaskedModel {
  SharedBytes model;
  std::span<const std::byte> mask;  // empty if the receiver has the mask
  MaskId id;

  static Result<MaskedModel> split(const SharedBytes& payload);
};

// Returns compression.up for vectors of the whole model, of which only the kept values are sent.
std::unique_ptr<Compressor> make_packed_compressor(const Options& options, const Packing& packing);

}  // namespace gossamer
