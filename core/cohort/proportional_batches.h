#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <numeric>
#include <span>

#include "core/options.h"

namespace gossamer {

// The steps of sync_sgd among peers of unequal size. Each has client.batch_size examples per peer, drawn in
// proportion to the peers' examples, so that all end an epoch together.
class ProportionalBatches {
 public:
  // Returns client.batch_size if the peers may draw in proportion, and otherwise 0.
  static std::int64_t batch_of(const Options& options) {
    const bool is_proportional = options.text("algorithm.name") == "sync_sgd" &&
                                 options.text("algorithm.sync_sgd.batches") == "proportional";
    return is_proportional ? options.integer("client.batch_size") : 0;
  }

  // `sizes` has each peer's examples, as peers exchange them.
  ProportionalBatches(std::span<const float> sizes, std::int64_t batch)
      : batch_(static_cast<double>(batch)),
        mean_(std::accumulate(sizes.begin(), sizes.end(), 0.0) / static_cast<double>(sizes.size())),
        are_needed_(batch > 0 && std::ranges::max(sizes) - std::ranges::min(sizes) > batch_ - 1) {}

  // Returns false if the sizes differ by less than a batch. Each peer then draws client.batch_size.
  bool are_needed() const noexcept { return are_needed_; }
  std::int64_t steps_per_epoch() const { return static_cast<std::int64_t>(std::ceil(mean_ / batch_)); }
  double relative_size(std::int64_t examples) const { return static_cast<double>(examples) / mean_; }
  // Returns how many of its examples a peer has drawn after `steps` of an epoch: all, or a multiple of
  // `unit` that leaves at least as many. `phase`, from 0 to 1, decides when its fractions add up to a unit.
  std::int64_t drawn_after(std::int64_t steps, std::int64_t examples, std::int64_t unit, double phase) const {
    const double due = static_cast<double>(steps) * batch_ * relative_size(examples);
    const std::int64_t drawn = unit * static_cast<std::int64_t>(due / static_cast<double>(unit) + phase);
    return steps >= steps_per_epoch() || drawn + unit > examples ? examples : drawn;
  }

 private:
  double batch_, mean_;
  bool are_needed_;
};

}  // namespace gossamer
