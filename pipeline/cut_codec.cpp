#include "pipeline/cut_codec.h"

#include <cstdint>
#include <utility>

#include "core/checksum.h"
#include "core/error.h"
#include "core/text/text.h"

namespace gossamer {

std::vector<std::string> cut_compressor_names() { return {"none", "fp16", "bf16", "int8", "qsgd", "top_k"}; }

CutCodec::CutCodec(Options options, const std::string& method, double density)
    : options_(std::move(options)) {
  // Reset compression.*, since the user's values are meant for updates.
  for (const OptionSpec& spec : options_.schema().specs()) {
    if (spec.key.starts_with("compression.")) options_.set(spec.key, spec.default_value);
  }
  options_.set("compression.up", method);
  options_.set("compression.top_k.density", shortest(density));
  options_.set("compression.error_feedback", "off");
  options_.set("compression.min_size", "0");
}

const Compressor& CutCodec::compressor_for(std::size_t floats) {
  std::unique_ptr<Compressor>& compressor = compressors_[floats];
  if (!compressor) {
    const TensorSpec tensor{"cut", {static_cast<std::int64_t>(floats)}, 0, floats, TensorRole::parameter};
    compressor = up_compressors().make(options_, ParameterLayout({tensor}));
  }
  return *compressor;
}

Compressed CutCodec::encode(std::span<const float> values, Rng& rng) {
  if (!all_finite(std::as_bytes(values)))
    throw RunError(divergence(": a value at a cut is not finite; a lower client.lr may help"));
  return compressor_for(values.size())
      .compress(SharedFloats::of(FloatBuffer(values.begin(), values.end())), {}, {}, rng);
}

Result<SharedFloats> CutCodec::decode(const Compressed& content, std::size_t floats) {
  const Compressor& compressor = compressor_for(floats);
  if (auto values = compressor.in_place(content, floats)) return *std::move(values);
  FloatBuffer values(floats);
  if (auto read = compressor.decompress(content, values); !read) return read.fault();
  return SharedFloats::of(std::move(values));
}

}  // namespace gossamer
