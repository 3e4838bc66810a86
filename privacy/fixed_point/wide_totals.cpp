#include "privacy/fixed_point/wide_totals.h"

#include <cmath>

namespace gossamer {
namespace {

constexpr int kDigitBits = 48;
constexpr long double kDigitBase = 0x1p48L;

}  // namespace

bool WideTotals::append(long double value, std::vector<std::uint64_t>& totals) const {
  long double rest = std::ldexp(value, -kDigitBits / 2 * static_cast<int>(digits));
  const bool fits = std::abs(rest) < 1;
  if (!fits) rest = 0;
  for (std::size_t i = 0; i < digits; ++i) {
    rest *= kDigitBase;
    const auto digit = static_cast<std::int64_t>(rest);
    rest -= static_cast<long double>(digit);
    totals.push_back(static_cast<std::uint64_t>(digit));
  }
  return fits;
}

long double WideTotals::read_sum(std::span<const std::uint64_t>& totals) const {
  long double sum = 0;
  for (const std::uint64_t digit : totals.first(digits))
    sum = sum * kDigitBase + static_cast<long double>(static_cast<std::int64_t>(digit));
  totals = totals.subspan(digits);
  return std::ldexp(sum, -kDigitBits / 2 * static_cast<int>(digits));
}

}  // namespace gossamer
