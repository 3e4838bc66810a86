// Both sides compute the plan, so this file uses only arithmetic that IEEE 754 defines exactly.
#include "privacy/secure_sum/plan.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <vector>

#include "core/error.h"
#include "core/text/text.h"

namespace gossamer::secure_sum {
namespace {

// The probability allowed for each of two privacy failures: a disconnected ring, or too many colluding
// neighbours.
constexpr double kPrivacyFailure = 0x1p-41;
constexpr double kSumFailure = 0x1p-20;
constexpr std::uint32_t kMostRingNeighbours = 2048;

// Returns P(X = x) for x from 0 to `drawn`, where X counts the marked items in a draw without replacement.
std::vector<double> hypergeometric(std::uint32_t all, std::uint32_t marked, std::uint32_t drawn) {
  const std::uint32_t least = drawn - std::min(drawn, all - marked), most = std::min(drawn, marked);
  const auto next_over_this = [&](double x) {
    return (marked - x) * (drawn - x) / ((x + 1) * (x + 1 + all - marked - drawn));
  };
  // Compute from the mode outwards, so that nothing overflows.
  const std::uint32_t mode = std::clamp((drawn + 1) * (marked + 1) / (all + 2), least, most);
  std::vector<double> mass(drawn + 1);
  mass[mode] = 1;
  for (std::uint32_t x = mode; x < most; ++x) mass[x + 1] = mass[x] * next_over_this(x);
  for (std::uint32_t x = mode; x > least; --x) mass[x - 1] = mass[x] / next_over_this(x - 1);
  const double total = std::accumulate(mass.begin(), mass.end(), 0.0);
  for (double& one : mass) one /= total;
  return mass;
}

std::optional<std::uint32_t> ring_threshold(std::uint32_t clients, std::uint32_t colluding,
                                            std::uint32_t lost, std::uint32_t neighbours) {
  const double n = clients;
  const double all_bad = hypergeometric(clients, colluding + lost, neighbours).back();
  if (n * (n - neighbours - 1) / 2 * all_bad >= kPrivacyFailure) return std::nullopt;

  const std::vector<double> colluders = hypergeometric(clients, colluding, neighbours);
  std::uint32_t threshold = neighbours + 1;
  for (double tail = 0; threshold > 2 && (tail += colluders[threshold - 1]) <= kPrivacyFailure / n;)
    --threshold;

  const std::vector<double> survivors = hypergeometric(clients, clients - lost, neighbours);
  if (std::accumulate(survivors.begin(), survivors.begin() + threshold, 0.0) >= kSumFailure / n)
    return std::nullopt;
  return threshold;
}

std::string cohort_in_words(std::uint32_t clients, std::uint32_t colluding, std::uint32_t lost) {
  return std::to_string(clients) + " clients with " + std::to_string(colluding) + " colluding and " +
         std::to_string(lost) + " lost";
}

}  // namespace

std::uint32_t clients_in_fraction(double share, std::size_t clients) {
  if (!(share >= 0 && share <= 1))
    throw ConfigError("secure aggregation: a share of " + shortest(share) +
                      " of the clients: expected 0 to 1");
  return static_cast<std::uint32_t>(share * static_cast<double>(clients) + 1e-9);  // 0.29 * 100 < 29
}

Result<Plan> full_graph_plan(std::uint32_t clients, std::uint32_t colluding, std::uint32_t lost) {
  if (clients > kMostClients)
    return malformed(std::to_string(clients) + " clients: expected at most " + std::to_string(kMostClients));
  if (std::uint64_t{colluding} + lost + 2 > clients)
    return malformed(cohort_in_words(clients, colluding, lost) + ": expected at least 2 others");
  return Plan{clients - 1, clients - lost, clients - lost};
}

Result<Plan> choose_plan(std::uint32_t clients, std::uint32_t colluding, std::uint32_t lost, Threat threat) {
  Result<Plan> full = full_graph_plan(clients, colluding, lost);
  if (!full) return full;
  if (threat == Threat::lying) {
    // Beyond this limit, a lying server could get enough signatures for two different lists of survivors.
    if (colluding + 2 * lost < clients) return full;
    return malformed(cohort_in_words(clients, colluding, lost) +
                     ": with a roster, expected colluding + 2 * lost < clients");
  }
  if (clients < kLeastRingClients) return full;
  for (std::uint32_t neighbours = 2; neighbours < clients - 1 && neighbours <= kMostRingNeighbours;
       neighbours += 2)
    if (const auto threshold = ring_threshold(clients, colluding, lost, neighbours))
      return Plan{neighbours, *threshold, clients - lost};
  return full;
}

}  // namespace gossamer::secure_sum
