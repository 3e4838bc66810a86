#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace gossamer {

class Notes;

// Numbers that a training loop reports with its update under names of its own. A round's value of a name is
// the weighted mean over the updates that count and have that name. Private runs drop them.
struct MetricSum {
  double sum = 0;  // value times weight
  double weight = 0;

  double mean() const noexcept { return sum / weight; }
  bool operator==(const MetricSum&) const = default;
};
using NamedMetrics = std::map<std::string, MetricSum>;

inline constexpr std::size_t kMostNamedMetrics = 32;  // per update, and per round
inline constexpr std::size_t kMostMetricNameBytes = 64;

// Returns a one-line error if there are too many names, or if a name is empty, too long, not UTF-8 or has
// control characters.
std::optional<std::string> error_in_metric_names(const NamedMetrics& metrics);
// Stores the metrics as a note. Omits any without a finite mean and a positive weight, such as the NaN of a
// site with one class. Throws std::invalid_argument with error_in_metric_names().
void set_named_metrics(Notes& notes, const NamedMetrics& metrics);
// Returns the named metrics in the notes; empty if there are none.
NamedMetrics named_metrics_of(const Notes& notes);
// Decodes an untrusted note. Returns nothing unless set_named_metrics() could have written it.
std::optional<NamedMetrics> decode_named_metrics(std::span<const std::byte> note);

// Adds by name. New names beyond kMostNamedMetrics are left out, and so is a term that would overflow.
void add_named_metrics(NamedMetrics& total, const NamedMetrics& more);

}  // namespace gossamer
