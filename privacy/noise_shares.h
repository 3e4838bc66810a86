// privacy.placement = distributed: how a cohort shares the noise, and the epsilon against outsiders
// (docs/internals/distributed_noise.md).
#pragma once

#include <cstdint>

#include "core/options.h"
#include "privacy/accountants/search.h"

namespace gossamer {

// The probability that one secure sum fails to hide an update; also that a Poisson cohort is too small, and
// that it is too large.
inline constexpr double kSumFailure = 0x1p-40;

// The smallest and largest cohort if all clients are present. They differ only for Poisson cohorts.
struct CohortRange {
  std::uint32_t least, most;
};
CohortRange cohort_range(const Options& options);

// How the noise is shared among a sum's clients. Fixed for the run, so that all releases are one mechanism.
struct NoiseShares {
  std::uint32_t most_clients;     // the largest number of clients in a sum
  std::uint32_t least_survivors;  // the fewest clients in a sum that is unmasked
  std::uint32_t honest;           // the number of survivors whose shares make up the whole noise
  // True if cohorts are secret Poisson samples; the server then fills each sum up to `most_clients` shares.
  bool hides_cohorts;
};
// Returns the shares of a run with secure aggregation. Throws ConfigError if no honest client is left.
NoiseShares noise_shares(const Options& options);

// Wraps a factory so that its accountants take kSumFailure per release out of delta.
MakeAccountant counting_failed_sums(MakeAccountant make);

// The releases of a run so far.
struct DistributedReleases {
  std::uint64_t most_participations = 0;  // the most rounds that any one client took part in
  std::uint64_t rounds = 0;               // rounds that were begun, including repeated ones
  bool any_given_up = false;
};
// Returns the epsilon against observers of the models only, if the server and all clients follow the
// protocol. Infinite without noise.
double epsilon_against_outsiders(const Options& options, const DistributedReleases& releases);
// Returns whether epsilon_against_outsiders() counts the sampling of clients, while no round is given up.
bool accounts_for_client_sampling(const Options& options);

}  // namespace gossamer
