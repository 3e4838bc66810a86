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

// Named metrics take so many totals, whatever their names.
inline constexpr std::size_t kNamedMetricTotals = 1862;
// Leaves out a metric whose sum or weight is beyond 2^72. Requires names without refusal_of_names().
void append_named_metrics(const NamedMetrics& metrics, std::vector<std::uint64_t>& totals);
// The sums by name. Requires kNamedMetricTotals totals, from peers; names that cannot be read are left out.
NamedMetrics summed_named_metrics(std::span<const std::uint64_t> totals);
// Returns whether summed_named_metrics() leaves out names, and the round's note for that.
bool loses_named_metrics(std::span<const std::uint64_t> totals);
inline constexpr const char* kLostNamedMetrics =
    "some named metrics cannot be read from the secure aggregation; all clients together may report 32 names";

// FedNova's steps and a foreign loop's metrics, behind the totals of an update. A private run has none.
class SummedNotes {
 public:
  explicit SummedNotes(const Options& options);

  std::size_t size(bool with_names) const noexcept;
  // Named metrics are appended if the sum, with `asked` totals in all, has room for them.
  void append(const UpdateInfo& info, std::vector<std::uint64_t>& totals, std::size_t asked) const;

  struct Sums {
    std::optional<double> denominator{};  // of FedNova's mean (server/terms/effective_steps.cpp)
    NamedMetrics named{};
    bool loses_names = false;
  };
  // Requires one of the two size()s.
  Sums read(std::span<const std::uint64_t> totals) const;

 private:
  bool is_private_;
  bool has_steps_;
};

}  // namespace gossamer
