#include "privacy/fixed_point/scaled_part.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "core/error.h"
#include "privacy/fixed_point/bounded_encoding.h"
#include "privacy/fixed_point/residues.h"
#include "privacy/fixed_point/wide_totals.h"

namespace gossamer {
namespace {

constexpr WideTotals kPeakNumber{5};
constexpr double kWideUnits = 0x1p62;
constexpr double kSketchUnits = 0x1p24;  // sketch units per integer unit of a value

// Appends a count sketch (Charikar, Chen and Farach-Colton, 2002): it is linear, and its norm estimates the
// vector's. Values of one block of kSketchSize go to different totals.
template <class ValueAt>
void append_sketch(std::size_t size, const ValueAt& value_at, std::vector<std::uint64_t>& totals) {
  constexpr std::size_t kBlock = ScaledPart::kSketchSize;
  std::array<double, 2 * kBlock> sums{};
  for (std::size_t first = 0; first < size; first += kBlock) {
    std::uint64_t draw = first * 0x9E3779B97F4A7C15U;
    draw = (draw ^ draw >> 32U) * 0xBF58476D1CE4E5B9U >> 32U;
    const std::size_t shift = (draw >> kBlock) % kBlock;
    for (std::size_t i = 0; i < std::min(kBlock, size - first); ++i)
      sums[shift + i] += value_at(first + i) * (1 - 2 * static_cast<int>(draw >> i & 1U));
  }
  for (std::size_t i = 0; i < std::min(kBlock, size); ++i)
    totals.push_back(static_cast<std::uint64_t>(std::llround((sums[i] + sums[i + kBlock]) * kSketchUnits)));
}

double signed_total(std::uint64_t total) { return static_cast<double>(static_cast<std::int64_t>(total)); }

template <class T>
std::span<const T> take_first(std::span<const T>& all, std::size_t count) {
  const std::span<const T> first = all.first(count);
  all = all.subspan(count);
  return first;
}

}  // namespace

ScaledPart::ScaledPart(std::size_t size, SumBound bound, unsigned bits, std::uint32_t clients)
    : size_(size),
      bound_(bound),
      bits_(bits),
      units_(bound.is_wide ? kWideUnits : static_cast<double>(BoundedEncoding::units_per_client(bits, 1))),
      clients_(clients) {}

std::size_t ScaledPart::count_of_totals(std::size_t size, bool is_wide) noexcept {
  return kPeakNumber.digits + (is_wide ? size : 0) + std::min(size, kSketchSize);
}

void ScaledPart::encode(std::span<const float> values, double weight, Rng& draws,
                        EncodedUpdate& update) const {
  const VectorStatistics survey = statistics_of_vector(values);
  const double peak = weight * survey.peak;
  if (!kPeakNumber.append(peak * (1 + draws.uniform()), update.totals))
    throw RunError("the update holds NaN or infinity (a lower client.lr may help)");
  // Scale an oversized tensor down. The server discards this sum, but zeros would expose the other clients.
  if (peak > bound_.most) weight = bound_.most / survey.peak;
  const double factor = units_ / bound_.most * weight;
  if (bound_.is_wide) {
    for (const float value : values)
      update.totals.push_back(static_cast<std::uint64_t>(std::llround(factor * value)));
    const auto error_at = [&](std::size_t i) { return factor * values[i] - std::round(factor * values[i]); };
    return append_sketch(size_, error_at, update.totals);
  }
  update.values.resize(update.values.size() + size_);
  const auto residues = std::span(update.values).last(size_);
  BoundedEncoding(bits_, 1, bound_.most).encode(values, weight, draws.bits64(), residues);
  const auto error_at = [&](std::size_t i) {
    return factor * values[i] - centred_residue(residues[i], bits_);
  };
  append_sketch(size_, error_at, update.totals);
}

std::optional<ScaledPart::Sum> ScaledPart::read_sum(std::span<const std::uint32_t>& values,
                                                    std::span<const std::uint64_t>& totals) const {
  Sum sum{static_cast<double>(kPeakNumber.read_sum(totals))};
  const auto narrow = take_first(values, bound_.is_wide ? 0 : size_);
  const auto wide = take_first(totals, bound_.is_wide ? size_ : 0);
  const auto sketch = take_first(totals, std::min(size_, kSketchSize));
  if (sum.peaks < 0) return std::nullopt;
  if (sum.peaks == 0) return sum;
  // Reject a sum that may overflow (rounding adds a unit per client), or is below one unit and so only noise.
  const double scale = units_ / bound_.most;
  if (const double fill = scale * sum.peaks; fill < 1 || fill + clients_ > units_) {
    sum.error = 1;
    return sum;
  }
  sum.values.resize(size_);
  double squares = 0, errors = 0;
  for (std::size_t i = 0; i < size_; ++i) {
    const double units = bound_.is_wide ? signed_total(wide[i]) : centred_residue(narrow[i], bits_);
    squares += units * units;
    sum.values[i] = units / scale;
  }
  for (const std::uint64_t total : sketch) errors += std::pow(signed_total(total) / kSketchUnits, 2);
  if (errors > 0) sum.error = errors < squares ? std::sqrt(errors / squares) : 1;
  return sum;
}

}  // namespace gossamer
