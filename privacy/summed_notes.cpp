// Clients need not have the same names, so metrics go into an invertible Bloom lookup table (Goodrich and
// Mitzenmacher, 2011): a name is added to one cell of each row, and a cell with one name can be read.
#include "privacy/summed_notes.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "core/checksum.h"
#include "core/notes/step_report.h"
#include "privacy/fixed_point/wide_totals.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

constexpr WideTotals kNoteNumber{};
// The table's size. With 32 names, decoding fails about 5 times in a million, mostly as two names share all
// their cells.
constexpr std::size_t kNameRows = 7, kNameColumns = 14;
// A cell: the number of reports, the name's words and checksum, the metric's sum and weight.
constexpr std::size_t kNameWordBytes = 6;
constexpr std::size_t kNameWords = (kMostMetricNameBytes + kNameWordBytes - 1) / kNameWordBytes;
constexpr std::size_t kCellHead = 1 + kNameWords + 1;
constexpr std::size_t kCellTotals = kCellHead + 2 * kNoteNumber.digits;
static_assert(kNameRows * kNameColumns * kCellTotals == kNamedMetricTotals);

std::vector<std::uint64_t> cell_head_for_name(std::string_view name) {
  std::vector<std::uint64_t> head(kCellHead);
  head.front() = 1;
  for (std::size_t at = 0; at < name.size(); at += kNameWordBytes)
    std::memcpy(&head[1 + at / kNameWordBytes], &name[at], std::min(kNameWordBytes, name.size() - at));
  head.back() = checksum_of(name) >> 16U;
  return head;
}

template <class Operation>
void apply_to_cells_of_name(std::span<std::uint64_t> table, std::string_view name,
                            std::span<const std::uint64_t> cell, Operation operation) {
  std::uint64_t bits = checksum_of(name);
  for (std::size_t row = 0; row < kNameRows; ++row, bits /= kNameColumns) {
    const auto place = table.subspan((row * kNameColumns + bits % kNameColumns) * kCellTotals, kCellTotals);
    std::transform(place.begin(), place.end(), cell.begin(), place.begin(), operation);
  }
}

// Returns the name in a cell if all its reports have the same one; otherwise "".
std::string sole_name_of_cell(std::span<const std::uint64_t> cell) {
  const std::uint64_t reports = cell.front();
  if (reports == 0) return {};
  std::array<char, kNameWords * kNameWordBytes + 1> letters{};
  for (std::size_t i = 0; i < kNameWords; ++i) {
    const std::uint64_t word = cell[1 + i] / reports;
    std::memcpy(&letters[i * kNameWordBytes], &word, kNameWordBytes);
  }
  const std::string name(letters.data());
  const auto is_multiple = [&](std::uint64_t one, std::uint64_t all) { return one * reports == all; };
  return std::ranges::equal(cell_head_for_name(name), cell.first(kCellHead), is_multiple) ? name
                                                                                          : std::string();
}

struct DecodedMetrics {
  NamedMetrics metrics;
  bool is_complete = true;
};

DecodedMetrics decode_metric_table(std::span<const std::uint64_t> totals) {
  std::vector<std::uint64_t> table(totals.begin(), totals.end());
  DecodedMetrics read;
  // Each decoded name empties a cell, so honest clients' names need at most one pass per cell.
  bool has_found = true;
  for (std::size_t pass = 0; std::exchange(has_found, false) && pass < kNameRows * kNameColumns; ++pass) {
    for (std::size_t at = 0; at < table.size(); at += kCellTotals) {
      const std::string name = sole_name_of_cell(std::span(table).subspan(at, kCellTotals));
      if (name.empty()) continue;
      has_found = true;
      const std::vector<std::uint64_t> cell(&table[at], &table[at] + kCellTotals);
      apply_to_cells_of_name(table, name, cell, std::minus());
      auto numbers = std::span(cell).subspan(kCellHead);
      const auto sum = static_cast<double>(kNoteNumber.read_sum(numbers));
      const NamedMetrics found{{name, {sum, static_cast<double>(kNoteNumber.read_sum(numbers))}}};
      if (found.at(name).weight > 0 && !error_in_metric_names(found)) add_named_metrics(read.metrics, found);
      read.is_complete = read.is_complete && read.metrics.contains(name);
    }
  }
  read.is_complete = read.is_complete && std::ranges::count(table, 0U) == std::ssize(table);
  return read;
}

}  // namespace

void append_named_metrics(const NamedMetrics& metrics, std::vector<std::uint64_t>& totals) {
  totals.resize(totals.size() + kNamedMetricTotals);
  for (const auto& [name, metric] : metrics) {
    std::vector<std::uint64_t> cell = cell_head_for_name(name);
    if (kNoteNumber.append(metric.sum, cell) && kNoteNumber.append(metric.weight, cell))
      apply_to_cells_of_name(std::span(totals).last(kNamedMetricTotals), name, cell, std::plus());
  }
}

NamedMetrics summed_named_metrics(std::span<const std::uint64_t> totals) {
  return decode_metric_table(totals).metrics;
}

bool sum_omits_named_metrics(std::span<const std::uint64_t> totals) {
  return !decode_metric_table(totals).is_complete;
}

SummedNotes::SummedNotes(const Options& options)
    : is_private_(privacy_plan(options).is_private()),
      has_steps_(!is_private_ && options.schema().find("algorithm.name") != nullptr &&
                 options.text("algorithm.name") == "fednova") {}

std::size_t SummedNotes::size(bool with_names) const noexcept {
  return (has_steps_ ? 2 * kNoteNumber.digits : 0) + (with_names && !is_private_ ? kNamedMetricTotals : 0);
}

void SummedNotes::append(const UpdateInfo& info, std::vector<std::uint64_t>& totals,
                         std::size_t asked) const {
  if (has_steps_) {
    const double steps = info.notes.get_or_default<StepReport>().steps;
    kNoteNumber.append(info.weight * steps, totals);
    kNoteNumber.append(info.weight * steps * steps, totals);
  }
  if (!is_private_ && asked > totals.size()) append_named_metrics(named_metrics_of(info.notes), totals);
}

SummedNotes::Sums SummedNotes::read(std::span<const std::uint64_t> totals) const {
  Sums sums;
  if (has_steps_) {
    const auto examples = static_cast<double>(kNoteNumber.read_sum(totals));
    const auto weighted_steps = static_cast<double>(kNoteNumber.read_sum(totals));
    if (examples > 0 && weighted_steps > 0) sums.denominator = examples * (examples / weighted_steps);
  }
  DecodedMetrics read = decode_metric_table(totals);
  sums.named = std::move(read.metrics);
  sums.loses_names = !read.is_complete;
  return sums;
}

}  // namespace gossamer
