#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "core/options.h"

namespace gossamer {

// Tells updates that are far too large from the others of their round: by `factor` times the median of the
// round's norms (the lower one of two). Below three updates nobody is far from the others.
class OutlierGuard {
 public:
  explicit OutlierGuard(double factor) : factor_(factor) {}

  // A round with updates of so many clients, at most.
  void begin(std::size_t expected);
  // Whether norms matter in this round.
  bool compares() const noexcept { return expected_ >= kFewest; }
  // An update came in.
  void note(double norm) { note(norm, 1); }
  // The same, with the local steps that its client claims.
  void note(double norm, double steps);
  // Whether an update of this norm counts, whatever is still to come: so that it need not be kept until then.
  // In rounds of kMany clients and more: unless most of the others turn out to be far smaller than the first.
  bool is_safe(double norm);
  // Whether one of this norm is refused, once nothing more is to come.
  bool is_outlier(double norm) const;
  // How many times longer than others an update of so many steps may be: its steps over the round's median.
  // At least 1, and at most the factor, since nobody can check the claim.
  double allowance(double steps) const;
  double median() const;

 private:
  static constexpr std::size_t kFewest = 3, kMany = 32, kSample = 8;

  double factor_;
  std::size_t expected_ = 0;
  std::vector<double> norms_;
  std::vector<double> steps_;
  mutable std::optional<double> median_steps_;
  double least_ = 0;      // that the median can come to
  std::size_t seen_ = 0;  // norms when that was found out
  mutable std::optional<double> median_;
};

// server.outlier_factor; 0 where it is off, and in private runs: whom it refuses would tell of single
// updates.
double outlier_factor(const Options& options);
// The size of a batch if clients with more examples make more steps in a round; otherwise 0.
std::int64_t examples_per_step(const Options& options);

}  // namespace gossamer
