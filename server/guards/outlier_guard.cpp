#include "server/guards/outlier_guard.h"

#include <algorithm>

#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

double nth_smallest(std::vector<double> values, std::size_t rank) {
  const auto at = values.begin() + static_cast<std::ptrdiff_t>(rank);
  std::nth_element(values.begin(), at, values.end());
  return *at;
}

}  // namespace

void OutlierGuard::begin(std::size_t expected) {
  expected_ = expected;
  norms_.clear();
  steps_.clear();
  median_steps_.reset();
  median_floor_ = 0;
  norms_at_floor_ = 0;
  median_.reset();
}

void OutlierGuard::note(double norm, double steps) {
  norms_.push_back(norm);
  steps_.push_back(steps);
  median_steps_.reset();
  median_.reset();
}

bool OutlierGuard::is_safe(double norm) {
  if (expected_ < kFewest || norm <= factor_ * median_floor_) return true;
  // Bound the median from below by taking missing norms as 0. In a large round, recompute only now and then.
  const std::size_t missing = expected_ - std::min(expected_, norms_.size());
  const std::size_t middle = (expected_ - 1) / 2;
  // Holding half of a large round takes too much memory. There the lower quartile of the norms so far stands
  // in for the median.
  const bool samples = expected_ >= kMany && norms_.size() >= kSample;
  if ((middle < missing && !samples) || norms_.size() < norms_at_floor_ + 1 + norms_at_floor_ / 8)
    return false;
  norms_at_floor_ = norms_.size();
  median_floor_ =
      nth_smallest(norms_, std::max(middle - std::min(middle, missing), samples ? norms_at_floor_ / 4 : 0));
  return norm <= factor_ * median_floor_;
}

bool OutlierGuard::is_outlier(double norm) const {
  return norms_.size() >= kFewest && norm > factor_ * median_floor_ && median() > 0 &&
         norm > factor_ * median();
}

double OutlierGuard::allowance(double steps) const {
  if (steps_.empty()) return 1;
  if (!median_steps_) median_steps_ = nth_smallest(steps_, (steps_.size() - 1) / 2);
  return std::max(1.0, std::min(steps / std::max(1.0, *median_steps_), factor_));
}

double OutlierGuard::median() const {
  if (!median_) median_ = nth_smallest(norms_, (norms_.size() - 1) / 2);
  return *median_;
}

double outlier_factor(const Options& options) {
  return privacy_plan(options).is_private() ? 0 : options.real("server.outlier_factor");
}

std::int64_t examples_per_step(const Options& options) {
  if (options.schema().find("client.batch_size") == nullptr) return 0;
  const bool fixed_steps =
      options.schema().find("client.local_steps") != nullptr && options.integer("client.local_steps") > 0;
  return fixed_steps ? 0 : options.integer("client.batch_size");
}

}  // namespace gossamer
