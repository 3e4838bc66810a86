// privacy.placement = distributed: the division of the noise among a cohort, and its worth against outsiders
// (docs/internals/distributed_noise.md).
#pragma once

#include <cstdint>

#include "core/options.h"
#include "privacy/accountants/search.h"

namespace gossamer {

// The probability that one secure sum fails to hide an update; also that a Poisson cohort is too small, and
// that it is too large.
inline constexpr double kSumFailure = 0x1p-40;

// The sizes of a round's cohort if all clients are present. They differ for Poisson cohorts.
struct CohortRange {
  std::uint32_t least, most;
};
CohortRange cohort_range(const Options& options);

// Fixed for the run, so that all releases are one mechanism.
struct NoiseShares {
  std::uint32_t most_clients;     // in a sum
  std::uint32_t least_survivors;  // in a sum that is unmasked
  std::uint32_t honest;           // survivors whose shares are the whole noise
  // The cohorts are secret Poisson samples, and the server fills each sum up to `most_clients` shares.
  bool hides_cohorts;
};
// Requires secure aggregation. Throws ConfigError if no honest client is left.
NoiseShares noise_shares(const Options& options);

// The same accountants, with kSumFailure per release taken out of delta.
MakeAccountant counting_failed_sums(MakeAccountant make);

// The releases of a run so far.
struct DistributedReleases {
  std::uint64_t most_participations = 0;  // of one client
  std::uint64_t rounds = 0;               // that were begun, with repetitions
  bool any_given_up = false;
};
// Against those who see only the models, if the server and all clients follow the protocol. Infinite without
// noise.
double epsilon_against_outsiders(const Options& options, const DistributedReleases& releases);
// Whether that epsilon counts the sampling of clients, as long as no round is given up.
bool counts_sampling(const Options& options);

}  // namespace gossamer
