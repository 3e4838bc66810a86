#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "compression/compressor.h"

namespace gossamer {

// The methods for values at a cut, "none" first. They keep no residual, since the next vector is of other
// examples.
std::vector<std::string> cut_methods();

// Activations or their gradients, of any length, to bytes and back. Not thread-safe.
class CutCodec {
 public:
  // `method`: one of cut_methods(). `density`: of top_k.
  CutCodec(Options options, const std::string& method, double density);

  // Copies the values. Throws RunError if one of them is not finite.
  Compressed encode(std::span<const float> values, Rng& rng);
  // `floats` is the receiver's own count, not the sender's.
  Result<SharedFloats> decode(const Compressed& content, std::size_t floats);

 private:
  const Compressor& compressor_for(std::size_t floats);

  Options options_;
  std::map<std::size_t, std::unique_ptr<Compressor>> compressors_;  // by length
};

}  // namespace gossamer
