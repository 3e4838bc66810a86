#include "compression/pruning/packing.h"

#include <sodium.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "compression/pruning/mask_code.h"
#include "compression/pruning/packed_compressor.h"

namespace gossamer {
namespace {

struct MaskTrailer {
  std::uint64_t mask_bytes;
  MaskId id;
};

std::shared_ptr<const ParameterLayout> layout_of_kept(const ParameterLayout& whole, const Mask& mask) {
  std::vector<TensorSpec> tensors = whole.tensors();
  for (TensorSpec& tensor : tensors) {
    const KeptRowsAndColumns lines(tensor, mask.flags());
    if (lines.kept_values == tensor.size) continue;
    if (tensor.shape.size() > 1 && lines.is_matrix()) {
      tensor.shape = {static_cast<std::int64_t>(lines.kept_rows),
                      static_cast<std::int64_t>(lines.kept_columns)};
    } else {
      tensor.shape = {static_cast<std::int64_t>(lines.kept_values)};
    }
  }
  return std::make_shared<const ParameterLayout>(std::move(tensors),
                                                 FloatBuffer(whole.frozen().begin(), whole.frozen().end()));
}

// Tags each update with its mask's id, so that an update under another mask is refused. A client may resend
// such an update after the server has rolled back.
class FixedMaskCompressor final : public PackedCompressor {
 public:
  FixedMaskCompressor(const Options& options, const Packing& packing)
      : PackedCompressor(options, *packing.layout()), mask_(packing.mask()) {
    std::memcpy(&tag_, packing.id().data(), sizeof tag_);
  }

 private:
  std::uint64_t next_mask_tag(Rng& /*rng*/) const override { return tag_; }
  std::shared_ptr<const Mask> mask_of(std::uint64_t tag) const override {
    return tag == tag_ ? mask_ : nullptr;
  }

  std::shared_ptr<const Mask> mask_;
  std::uint64_t tag_ = 0;
};

}  // namespace

Packing::Packing(const ParameterLayout& whole, std::shared_ptr<const Mask> mask)
    : mask_(std::move(mask)), layout_(layout_of_kept(whole, *mask_)), bytes_(encode_mask(whole, *mask_)) {
  crypto_hash_sha256(reinterpret_cast<unsigned char*>(id_.data()),
                     reinterpret_cast<const unsigned char*>(bytes_.data()), bytes_.size());
}

SharedFloats Packing::unpacked(std::span<const float> packed) const {
  FloatBuffer values(mask_->flags().size());
  mask_->unpack(packed, values);
  return SharedFloats::of(std::move(values));
}

Compressed Packing::append_trailer(const Compressed& model, std::span<const std::byte> mask) const {
  const MaskTrailer trailer{mask.size(), id_};
  ByteBuffer payload(model.payload.size() + mask.size() + sizeof trailer);
  std::byte* const behind_model = std::ranges::copy(model.payload.bytes, payload.data()).out;
  std::memcpy(std::ranges::copy(mask, behind_model).out, &trailer, sizeof trailer);
  return {model.elements, SharedBytes::of(std::move(payload))};
}

Result<MaskedModel> MaskedModel::split(const SharedBytes& payload) {
  MaskTrailer trailer{};
  if (payload.size() < sizeof trailer) return malformed("a pruned model that names no mask");
  const auto body = payload.bytes.first(payload.size() - sizeof trailer);
  std::memcpy(&trailer, body.data() + body.size(), sizeof trailer);
  if (trailer.mask_bytes > body.size()) return malformed("a mask that is longer than its message");
  return MaskedModel{{payload.owner, body.first(body.size() - trailer.mask_bytes)},
                     body.last(trailer.mask_bytes),
                     trailer.id};
}

std::unique_ptr<Compressor> make_packed_compressor(const Options& options, const Packing& packing) {
  return std::make_unique<FixedMaskCompressor>(options, packing);
}

}  // namespace gossamer
