// Konecny, McMahan, Yu, Richtarik, Suresh, Bacon: "Federated learning: strategies for improving communication
// efficiency", 2016. A client trains only the weights inside a mask that it draws anew in each round, and
// sends their changes with the mask's seed.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "compression/compressor.h"
#include "core/tensors/mask.h"

namespace gossamer {

// Draws random masks that keep a fixed number of each prunable weight's values, and all other floats.
// Immutable.
class RandomMasks {
 public:
  // Throws ConfigError like prunable_weights().
  RandomMasks(const Options& options, const ParameterLayout& layout);

  Mask draw(std::uint64_t seed) const;
  // Returns the mask that the compressor uses if it is given this random stream.
  Mask of(Rng rng) const { return draw(rng.bits64()); }

 private:
  std::vector<TensorSpec> weights_;
  std::size_t floats_;
  double sparsity_;
};

// Returns compression.up; with pruning.method = structured_updates it sends only a random mask's values.
std::unique_ptr<Compressor> make_update_compressor(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
