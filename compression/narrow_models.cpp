// compression.down = none for a model with 16-bit tensors.
#include "compression/methods.h"
#include "core/tensors/narrow_form.h"

namespace gossamer {
namespace {

class NarrowFloatCompressor final : public Compressor {
 public:
  explicit NarrowFloatCompressor(const ParameterLayout& layout) : form_(layout.tensors()) {}

  CompressorTraits traits() const noexcept override { return {}; }
  std::optional<std::size_t> payload_bytes() const override { return form_.bytes(); }

  Compressed compress(SharedFloats values, std::span<float>, MessageContext, Rng&) const override {
    return {form_.floats(), form_.of(std::move(values))};
  }

  Result<std::monostate> decompress(const Compressed& content, std::span<float> values) const override {
    if (content.elements != form_.floats() || values.size() != form_.floats() ||
        !form_.is_model(content.payload))
      return malformed("a 16-bit model of another length, or with NaN or infinity");
    form_.read_model(content.payload, 0, values);
    return std::monostate{};
  }

  Result<std::monostate> decompress_add(const Compressed& content, float weight,
                                        std::span<float> sum) const override {
    FloatBuffer values(sum.size());
    auto read = decompress(content, values);
    for (std::size_t i = 0; read && i < sum.size(); ++i) sum[i] += weight * values[i];
    return read;
  }

 private:
  NarrowForm form_;
};

}  // namespace

std::unique_ptr<Compressor> make_narrow_models(const ParameterLayout& layout) {
  return std::make_unique<NarrowFloatCompressor>(layout);
}

}  // namespace gossamer
