#pragma once

#include <cstdint>
#include <vector>

#include "core/checkpoint.h"
#include "core/registry.h"
#include "core/types.h"
#include "privacy/noise/noise_source.h"

namespace gossamer {

// What an update that counts says of its sender.
struct Participation {
  ClientId client;
  Round round;
  double loss;      // mean over the examples that it trained on
  double examples;  // how many there were
  Seconds seconds;  // from the round's begin to its update
};

// Who takes part in a round: some are drawn by their number alone, and a method may choose among them by what
// it has heard of each. Not thread-safe.
class CohortSampler {
 public:
  virtual ~CohortSampler() = default;
  // Distinct numbers in [0, population), ascending: `size` of them, or on average as many. Requires
  // 1 <= size <= population. The same seed and round choose the same cohort, anywhere, but where privacy
  // wants it secret.
  virtual std::vector<std::int64_t> sample(std::int64_t population, std::int64_t size, std::uint64_t seed,
                                           Round round) = 0;
  // The key of secret draws (PrivacyPlan::key).
  virtual void use_key(const NoiseKey& key) { static_cast<void>(key); }
  // Whether cohorts are of that size.
  virtual bool fixed_size() const noexcept { return true; }
  // Whether it draws among those who are present. Otherwise an absent client's place stays empty.
  virtual bool replaces_absent() const noexcept { return true; }

  // Whether it goes by what clients say, which private runs do not tell.
  virtual bool listens() const noexcept { return false; }
  // How many are drawn, at most, for a cohort of `size`.
  virtual std::int64_t drawn_for(std::int64_t size) const { return size; }
  // Keeps `size` of them, ascending.
  virtual void choose(std::vector<ClientId>& drawn, std::int64_t size, std::uint64_t seed, Round round) {
    static_cast<void>(drawn), static_cast<void>(size), static_cast<void>(seed), static_cast<void>(round);
  }
  virtual void hear(const Participation& part) { static_cast<void>(part); }
  virtual void save(CheckpointWriter& writer) const { static_cast<void>(writer); }
  virtual void restore(const CheckpointReader& reader) { static_cast<void>(reader); }
};

// `cohort.sampler`.
const Registry<CohortSampler>& cohort_samplers();

}  // namespace gossamer
