// The notes of an update that add up, as totals of a secure sum.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "core/metrics/named_metrics.h"
#include "core/options.h"
#include "core/update.h"

namespace gossamer {

// The number of totals that named metrics take, whatever their names.
inline constexpr std::size_t kNamedMetricTotals = 1862;
// Appends the metrics' totals, but none with a sum or weight beyond 2^72. Requires no
// error_in_metric_names().
void append_named_metrics(const NamedMetrics& metrics, std::vector<std::uint64_t>& totals);
// Decodes the sums by name from kNamedMetricTotals untrusted totals. Omits names that cannot be read.
NamedMetrics summed_named_metrics(std::span<const std::uint64_t> totals);
// Returns whether summed_named_metrics() omits names. kLostNamedMetrics is the round's note for that.
bool sum_omits_named_metrics(std::span<const std::uint64_t> totals);
inline constexpr const char* kLostNamedMetrics =
    "some named metrics cannot be read from the secure aggregation; all clients together may report 32 names";

// Sums FedNova's steps and a user loop's metrics, as totals after those of an update. A private run has none.
class SummedNotes {
 public:
  explicit SummedNotes(const Options& options);

  std::size_t size(bool with_names) const noexcept;
  // Appends an update's notes; its named metrics only if the sum, with `asked` totals in all, has room.
  void append(const UpdateInfo& info, std::vector<std::uint64_t>& totals, std::size_t asked) const;

  struct Sums {
    std::optional<double> denominator{};  // for FedNova's mean (server/terms/effective_steps.cpp)
    NamedMetrics named{};
    bool loses_names = false;
  };
  // Decodes the summed notes. `totals` must have one of the two size()s.
  Sums read(std::span<const std::uint64_t> totals) const;

 private:
  bool is_private_;
  bool has_steps_;
};

}  // namespace gossamer
