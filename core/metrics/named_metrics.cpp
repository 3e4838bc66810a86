#include "core/metrics/named_metrics.h"

#include <cmath>
#include <cstring>
#include <stdexcept>

#include "core/metrics/site_value.h"
#include "core/notes/notes.h"
#include "core/text/printable.h"

namespace gossamer {
namespace {

// The longest entry of the note: a length byte, the name and a MetricSum. Entries are sorted by name.
constexpr std::size_t kMostMetricEntryBytes = 1 + kMostMetricNameBytes + sizeof(MetricSum);
static_assert(kMostNamedMetrics * kMostMetricEntryBytes < Notes::kMostBytes * 3 / 4, "room for other notes");

bool is_metric_name(std::string_view name) {
  return !name.empty() && name.size() <= kMostMetricNameBytes && printable(name) == name;
}

bool has_finite_mean(const MetricSum& metric) {
  return std::isfinite(metric.weight) && metric.weight > 0 && std::isfinite(metric.mean());
}

bool are_site_values(std::span<const std::byte> rest, std::size_t names) {
  if (rest.empty() || rest.size() % SiteValue::kBytes != 0) return false;
  while (!rest.empty()) {
    const SiteValue site = SiteValue::read_from(rest);
    if (site.metric >= names || !std::isfinite(site.value)) return false;
  }
  return true;
}

}  // namespace

std::optional<std::string> error_in_metric_names(const NamedMetrics& metrics) {
  if (metrics.size() > kMostNamedMetrics)
    return std::to_string(metrics.size()) + " metrics; expected at most " + std::to_string(kMostNamedMetrics);
  for (const auto& [name, metric] : metrics) {
    if (is_metric_name(name)) continue;
    return "metric '" + printable(std::string_view(name).substr(0, 2 * kMostMetricNameBytes)) +
           "': expected a name of 1 to " + std::to_string(kMostMetricNameBytes) +
           " bytes of UTF-8, without control characters";
  }
  return std::nullopt;
}

void set_named_metrics(Notes& notes, const NamedMetrics& metrics) {
  if (const auto refusal = error_in_metric_names(metrics)) throw std::invalid_argument(*refusal);
  std::string note;
  for (const auto& [name, metric] : metrics) {
    if (!has_finite_mean(metric)) continue;
    note += static_cast<char>(name.size());
    note += name;
    note.append(reinterpret_cast<const char*>(&metric), sizeof metric);
  }
  if (!note.empty() || !notes.find(NoteKind::named_metrics).empty())
    notes.write(NoteKind::named_metrics, std::as_bytes(std::span(note)));
}

NamedMetrics named_metrics_of(const Notes& notes) {
  return decode_named_metrics(notes.find(NoteKind::named_metrics)).value_or(NamedMetrics{});
}

std::optional<NamedMetrics> decode_named_metrics(std::span<const std::byte> note) {
  NamedMetrics metrics;
  while (!note.empty()) {
    const auto length = std::to_integer<std::size_t>(note.front());
    if (length == 0 && are_site_values(note.subspan(1), metrics.size())) break;
    if (note.size() < 1 + length + sizeof(MetricSum) || metrics.size() == kMostNamedMetrics)
      return std::nullopt;
    std::string name(reinterpret_cast<const char*>(note.data()) + 1, length);
    MetricSum metric;
    std::memcpy(static_cast<void*>(&metric), note.data() + 1 + length, sizeof metric);
    const bool ascends = metrics.empty() || metrics.rbegin()->first < name;
    if (!ascends || !is_metric_name(name) || !has_finite_mean(metric)) return std::nullopt;
    metrics.emplace_hint(metrics.end(), std::move(name), metric);
    note = note.subspan(1 + length + sizeof metric);
  }
  return metrics;
}

void add_named_metrics(NamedMetrics& total, const NamedMetrics& more) {
  for (const auto& [name, term] : more) {
    const auto found = total.find(name);
    if (found == total.end()) {
      if (total.size() < kMostNamedMetrics) total.emplace(name, term);
      continue;
    }
    const MetricSum both{found->second.sum + term.sum, found->second.weight + term.weight};
    if (has_finite_mean(both)) found->second = both;
  }
}

}  // namespace gossamer
