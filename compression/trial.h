#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>

#include "compression/compressor.h"

namespace gossamer {

// The effect of compressing and decompressing a random matrix of typical values.
struct CompressionTrial {
  double values = 1;  // the share of decoded values that are not zero
  double energy = 1;  // 1 - squared error / squared norm of the input
  double gain = 1;    // the decoded matrix's projection on the input, relative to the input
  double norm = 1;    // decoded norm / input norm
  double bytes = 1;   // payload bytes / uncompressed bytes
};

inline constexpr Round kAfterWarmUp = 1'000'000'000;

inline CompressionTrial try_compressor(Options options, const CompressorRegistry& registry, Round round) {
  constexpr std::int64_t kSide = 128;
  constexpr double kTypical = 0.003;
  options.set("compression.skip", "");
  options.set("compression.min_size", "0");
  const ParameterLayout layout({{"weight", {kSide, kSide}, 0, 0, TensorRole::parameter}});
  const auto compressor = registry.make(options, layout);
  Rng rng(0, Purpose::compression);
  FloatBuffer values(layout.size()), decoded(layout.size()), state(compressor->state_floats(), 0.0F);
  for (float& value : values) value = static_cast<float>(kTypical * rng.normal());
  // Of a compressor's several methods, try the last, which compresses most.
  const MessageContext context{.round = std::max<Round>(1, round), .method = compressor->choices() - 1};
  const Compressed sent = compressor->compress(SharedFloats::of(FloatBuffer(values)), state, context, rng);
  if (!compressor->decompress(sent, decoded)) return {};
  double error = 0, squares = 0, product = 0, decoded_squares = 0;
  for (std::size_t i = 0; i < values.size(); ++i) {
    error += double{values[i] - decoded[i]} * (values[i] - decoded[i]);
    squares += double{values[i]} * values[i];
    product += double{values[i]} * decoded[i];
    decoded_squares += double{decoded[i]} * decoded[i];
  }
  const auto floats = static_cast<double>(values.size());
  return {1 - static_cast<double>(std::ranges::count(decoded, 0.0F)) / floats, 1 - error / squares,
          product / squares, std::sqrt(decoded_squares / squares),
          static_cast<double>(sent.payload.size()) / (floats * sizeof(float))};
}

}  // namespace gossamer
