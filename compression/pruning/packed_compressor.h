#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>
#include <utility>

#include "compression/compressor.h"
#include "core/tensors/mask.h"

namespace gossamer {

// Base of the compressors that send only the values inside a mask, by compression.up, after the mask's tag.
class PackedCompressor : public Compressor {
 public:
  CompressorTraits traits() const noexcept final { return {}; }
  std::size_t state_floats() const final { return packed_->state_floats(); }
  std::size_t choices() const noexcept final { return packed_->choices(); }

  Compressed compress(SharedFloats values, std::span<float> state, MessageContext context,
                      Rng& rng) const final {
    const std::uint64_t tag = next_mask_tag(rng);
    const Compressed kept =
        packed_->compress(SharedFloats::of(mask_of(tag)->pack(values.values)), state, context, rng);
    ByteBuffer payload(sizeof tag + kept.payload.size());
    std::memcpy(payload.data(), &tag, sizeof tag);
    std::ranges::copy(kept.payload.bytes, payload.data() + sizeof tag);
    return {kept.elements, SharedBytes::of(std::move(payload))};
  }

  Result<std::monostate> decompress(const Compressed& content, std::span<float> values) const final {
    std::uint64_t tag = 0;
    if (content.payload.size() < sizeof tag) return malformed("an update that names no mask");
    std::memcpy(&tag, content.payload.bytes.data(), sizeof tag);
    const auto mask = mask_of(tag);
    if (!mask || values.size() != mask->flags().size()) return malformed("an update under another mask");
    const SharedBytes rest{content.payload.owner, content.payload.bytes.subspan(sizeof tag)};
    FloatBuffer kept(mask->kept());
    if (auto read = packed_->decompress({content.elements, rest}, kept); !read) return read;
    mask->unpack(kept, values);
    return std::monostate{};
  }

  Result<std::monostate> decompress_add(const Compressed& content, float weight,
                                        std::span<float> sum) const final {
    FloatBuffer values(sum.size());
    if (auto read = decompress(content, values); !read) return read;
    for (std::size_t i = 0; i < sum.size(); ++i) sum[i] += weight * values[i];
    return std::monostate{};
  }

 protected:
  PackedCompressor(const Options& options, const ParameterLayout& packed)
      : packed_(up_compressors().make(options, packed)) {}

 private:
  virtual std::uint64_t next_mask_tag(Rng& rng) const = 0;
  // Returns the mask with this tag, or null if there is none.
  virtual std::shared_ptr<const Mask> mask_of(std::uint64_t tag) const = 0;

  std::unique_ptr<Compressor> packed_;
};

}  // namespace gossamer
