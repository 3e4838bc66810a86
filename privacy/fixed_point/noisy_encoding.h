// Fixed point with each client's share of the noise (Kairouz, Liu, Steinke: "The distributed discrete
// Gaussian mechanism for federated learning with secure aggregation", ICML 2021, algorithms 1 and 2).
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "privacy/accountants/distributed_gaussian.h"
#include "privacy/fixed_point/random_rotation.h"
#include "privacy/noise/discrete_gaussian.h"

namespace gossamer {

struct NoisySettings {
  std::size_t values = 1;
  unsigned bits = 16;
  double clip_norm = 1;         // the L2 bound of an update
  double noise_multiplier = 1;  // deviation of the honest survivors' summed noise, over clip_norm
  std::uint64_t clients = 1;    // the most clients in a sum
  std::uint64_t colluding = 0;  // most clients whose noise the adversary knows
  std::uint64_t lost = 0;       // most clients that may be missing from a sum that is unmasked
};

// Encodes an update as fixed-point residues with one client's share of the noise. Immutable.
class NoisyEncoding {
 public:
  // Chooses the scale so that four deviations of the sum fit, or eight from 24 bits on. A value beyond them
  // wraps, which costs accuracy and no privacy. Throws ConfigError if a setting is out of range, no honest
  // client is left, or the bits are too few for a sigma of 1/2.
  explicit NoisyEncoding(const NoisySettings& settings);

  // Returns the number of integer units that stand for the value 1.
  double scale() const noexcept { return scale_; }
  // Returns the release's parameters for the accountant.
  const DistributedGaussian& release() const noexcept { return release_; }

  // Clips, scales, rotates and rounds. The result's norm is at most norm_bound_after_rounding(), checked in
  // integers. An update that is not finite counts as zero, since a refusal would depend on the data. Throws
  // std::logic_error if a size differs from the settings.
  std::vector<std::int64_t> quantize(std::span<const float> update, const RandomRotation& rotation,
                                     ExactCoins& coins) const;

  // Returns quantize() plus noise, modulo 2^bits. `secret` must never repeat its bytes for another sum. The
  // caller checks that this sum's least survivors, less its colluding clients, are at least
  // release().honest_clients.
  std::vector<std::uint32_t> encode(std::span<const float> update, const RandomRotation& rotation,
                                    NoiseSource& secret) const;

  // Adds the noise of `shares` further clients to a sum.
  void add_noise_shares(std::span<std::uint32_t> sum, std::uint64_t shares, NoiseSource& secret) const;

  // Returns the noisy sum of the clipped updates, not their mean.
  std::vector<float> decode(std::span<const std::uint32_t> sum, const RandomRotation& rotation) const;

 private:
  NoisySettings settings_;
  double scale_;
  DistributedGaussian release_;
  DiscreteGaussian noise_;
};

}  // namespace gossamer
