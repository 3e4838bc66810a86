#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "core/options.h"

namespace gossamer {

// Detects updates whose norm exceeds `factor` times the median norm of their round (the lower median for an
// even count). With fewer than three updates there are no outliers.
class OutlierGuard {
 public:
  explicit OutlierGuard(double factor) : factor_(factor) {}

  // Begins a round with at most `expected` updates.
  void begin(std::size_t expected);
  // Returns whether this round has enough updates for their norms to be compared.
  bool compares() const noexcept { return expected_ >= kFewest; }
  // Records the norm of an update.
  void note(double norm) { note(norm, 1); }
  // Records the norm of an update, with the local steps that its client claims.
  void note(double norm, double steps);
  // Returns whether an update of this norm counts whatever else arrives, so it need not be held back. With
  // kMany clients or more this is an estimate, wrong only if most later norms are far below the first ones.
  bool is_safe(double norm);
  // Returns whether an update of this norm is an outlier. Call once all updates have arrived.
  bool is_outlier(double norm) const;
  // Returns how many times longer than others an update of `steps` steps may be: `steps` over the round's
  // median. At least 1, and at most the factor, since nobody can check the claim.
  double allowance(double steps) const;
  double median() const;

 private:
  static constexpr std::size_t kFewest = 3, kMany = 32, kSample = 8;

  double factor_;
  std::size_t expected_ = 0;
  std::vector<double> norms_;
  std::vector<double> steps_;
  mutable std::optional<double> median_steps_;
  double median_floor_ = 0;         // the lowest value that the median can still reach
  std::size_t norms_at_floor_ = 0;  // the number of norms when median_floor_ was computed
  mutable std::optional<double> median_;
};

// Returns server.outlier_factor (0: off), or 0 in private runs: a refusal would leak about single updates.
double outlier_factor(const Options& options);
// Returns the batch size if clients with more examples take more steps per round; otherwise 0.
std::int64_t examples_per_step(const Options& options);

}  // namespace gossamer
