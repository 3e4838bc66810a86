#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "compression/compressor.h"

namespace gossamer {

// Returns the compressors for activations and gradients at a cut, "none" first. They keep no residual, since
// the next vector belongs to other examples.
std::vector<std::string> cut_compressor_names();

// Compresses and decompresses activations or their gradients, of any length. Not thread-safe.
class CutCodec {
 public:
  // `method` is one of cut_compressor_names(). `density` applies only to top_k.
  CutCodec(Options options, const std::string& method, double density);

  // Compresses a copy of the values. Throws RunError if one of them is not finite.
  Compressed encode(std::span<const float> values, Rng& rng);
  // Decompresses exactly `floats` values. That count must be the receiver's own, not the sender's claim.
  Result<SharedFloats> decode(const Compressed& content, std::size_t floats);

 private:
  const Compressor& compressor_for(std::size_t floats);

  Options options_;
  std::map<std::size_t, std::unique_ptr<Compressor>> compressors_;  // by length
};

}  // namespace gossamer
