// Accounting for the sum of several clients' discrete Gaussian noise (Kairouz, Liu, Steinke: "The distributed
// discrete Gaussian mechanism for federated learning with secure aggregation", ICML 2021). Neighbours differ
// by one client's update that is replaced by zero; that client still adds its noise.
#pragma once

#include <cstdint>

#include "privacy/accountants/renyi.h"

namespace gossamer {

inline constexpr double kLeastSigma = 0.5;  // the least sigma for which the paper's bound holds
inline constexpr double kMostAccountedUnits = 1e15;
inline constexpr std::uint64_t kMostHonestClients = 1'000'000;

// The parameters of one release, in the integer units after scaling.
struct DistributedGaussian {
  double clip_norm = 1;              // the L2 bound before rounding
  std::uint64_t dimension = 1;       // number of rounded values
  double sigma = 1;                  // the deviation of one client's noise
  std::uint64_t honest_clients = 1;  // clients whose noise is in the sum and unknown to the adversary
};

// Returns the L2 sensitivity: the norm that conditional rounding allows (beta = exp(-1/2)).
double norm_bound_after_rounding(double clip_norm, std::uint64_t dimension);

// Returns the paper's tau: a bound on how far the clients' summed noise is from one discrete Gaussian.
double noise_summation_error(double sigma, std::uint64_t honest_clients);

// Returns a bound on the Renyi divergence of one release without sampling. Requires order > 1.
double distributed_divergence(const DistributedGaussian& release, double order);

struct EpsilonAtOrder {
  double epsilon = 0;
  int order = 0;
};

// Epsilon of `steps` releases: the best of the orders 2 to 128 and 256.
//
// A sampling rate below 1 uses the bound for any mechanism of Zhu and Wang ("Poisson subsampled Renyi
// differential privacy", 2019, theorem 5). It holds only if clients take part independently and the adversary
// sees neither the cohort nor its size. The variance of a long sum reveals the number of noise shares, so
// that number must not depend on the cohort (docs/internals/distributed_noise.md).
//
// Throws ConfigError if a number is out of range.
EpsilonAtOrder distributed_epsilon(const DistributedGaussian& release, double sampling_rate,
                                   std::uint64_t steps, double delta,
                                   Conversion conversion = Conversion::improved);

}  // namespace gossamer
