#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>

#include "compression/compressor.h"

namespace gossamer {

// What arrives of a matrix of typical values.
struct CompressionTrial {
  double values = 1;  // the share that is not zero
  double energy = 1;  // 1 less the squared error's share of the squared norm
  double gain = 1;    // the factor along the matrix itself
  double norm = 1;    // the factor of its norm
  double bytes = 1;   // the payload's share of the floats' bytes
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
  // The last of several choices leaves out most.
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
