#include "privacy/fixed_point/total_encoding.h"

#include <cmath>
#include <string>

#include "core/error.h"
#include "core/text/text.h"

namespace gossamer {

TotalEncoding::TotalEncoding(std::uint64_t clients, double bound) : bound_(bound) {
  const double most_sum = static_cast<double>(clients) * bound;
  if (clients == 0 || !(bound >= 1 && most_sum < 0x1p53))
    throw ConfigError("bound = " + shortest(bound) + " for " + std::to_string(clients) +
                      " clients: expected at least 1 of each, and a product below 2^53");
  // Sums stay below 2^62 units, which leaves room for each client's rounding.
  unit_ = std::ldexp(1.0, std::ilogb(most_sum) + 1 - 62);
}

std::uint64_t TotalEncoding::encode(double value) const {
  // The message leaves the value out, since a client's errors reach the server.
  if (!(std::abs(value) <= bound_))
    throw RunError("secure aggregation: a weight or metric is not a number within +-" + shortest(bound_));
  return static_cast<std::uint64_t>(std::llround(value / unit_));
}

double TotalEncoding::decode(std::uint64_t sum) const noexcept {
  return static_cast<double>(static_cast<std::int64_t>(sum)) * unit_;
}

}  // namespace gossamer
