#include "privacy/accountants/distributed_gaussian.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numbers>
#include <string>
#include <vector>

#include "core/error.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr int kLastDenseOrder = 128;
constexpr int kHighestOrder = 256;

// Proposition 14 of Kairouz et al., with the terms that do not depend on the order computed once.
class DivergenceBound {
 public:
  explicit DivergenceBound(const DistributedGaussian& release) {
    const auto dimension = static_cast<double>(release.dimension);
    const double deviation = release.sigma * std::sqrt(static_cast<double>(release.honest_clients));
    const double tau = noise_summation_error(release.sigma, release.honest_clients);
    const double l2 = norm_bound_after_rounding(release.clip_norm, release.dimension);
    const double l1 = l2 * std::min(std::sqrt(dimension), l2);  // for integers, |x| <= x^2
    slope_ = l2 * l2 / (2 * deviation * deviation);
    offset_ = tau * dimension;
    slope_without_offset_ = slope_ + tau * l1 / deviation + tau * tau * dimension / 2;
  }

  double at_order(double order) const {
    return std::min(order * slope_ + offset_, order * slope_without_offset_);
  }

  // Returns Zhu and Wang's bound on the Renyi divergence under sampling. Computes their sum minus 1, whose
  // terms are all positive, so that a small rate loses no digits.
  double sampled_at_order(int order, double rate) const {
    if (rate == 1) return at_order(order);
    std::vector<double> log_terms;
    double log_binomial = std::log(order);
    for (int taken = 2; taken <= order; ++taken) {
      log_binomial += std::log((order - taken + 1.0) / taken);
      const double moment = (taken - 1) * at_order(taken), factor = taken == 2 ? 1 : 3;
      log_terms.push_back(log_binomial + taken * std::log(rate) + (order - taken) * std::log1p(-rate) +
                          moment + std::log(factor - 1 - std::expm1(-moment)));
    }
    const double shift = std::max(0.0, std::ranges::max(log_terms));
    double sum = std::expm1(-shift);
    for (const double term : log_terms) sum += std::exp(term - shift);
    return std::min(at_order(order), (shift + std::log1p(sum)) / (order - 1));
  }

 private:
  double slope_, offset_, slope_without_offset_;
};

void require_parameter(bool holds, const std::string& name, double value, const std::string& expected) {
  if (!holds) throw ConfigError(name + " = " + shortest(value) + ": expected " + expected);
}

void check_release(const DistributedGaussian& release) {
  const std::string most = shortest(kMostAccountedUnits);
  require_parameter(release.clip_norm > 0 && release.clip_norm <= kMostAccountedUnits, "clip_norm",
                    release.clip_norm, "a number above 0 and at most " + most);
  require_parameter(release.dimension > 0, "dimension", 0, "at least 1");
  require_parameter(release.sigma >= kLeastSigma && std::isfinite(release.sigma), "sigma", release.sigma,
                    "a finite number of at least " + shortest(kLeastSigma));
  require_parameter(release.honest_clients > 0 && release.honest_clients <= kMostHonestClients,
                    "honest_clients", static_cast<double>(release.honest_clients),
                    "1 to " + std::to_string(kMostHonestClients));
}

}  // namespace

double norm_bound_after_rounding(double clip_norm, std::uint64_t dimension) {
  const double root = std::sqrt(static_cast<double>(dimension));
  const double likely = clip_norm * clip_norm + static_cast<double>(dimension) / 4 + clip_norm + root / 2;
  return std::min(clip_norm + root, std::sqrt(likely));
}

double noise_summation_error(double sigma, std::uint64_t honest_clients) {
  const double exponent = -2 * std::numbers::pi * std::numbers::pi * sigma * sigma;
  double sum = 0;
  for (std::uint64_t k = 1; k < honest_clients; ++k) {
    const double term = std::exp(exponent * static_cast<double>(k) / static_cast<double>(k + 1));
    if (term == 0) break;  // later terms are smaller still
    sum += term;
  }
  return 10 * sum;
}

double distributed_divergence(const DistributedGaussian& release, double order) {
  check_release(release);
  return DivergenceBound(release).at_order(order);
}

EpsilonAtOrder distributed_epsilon(const DistributedGaussian& release, double sampling_rate,
                                   std::uint64_t steps, double delta, Conversion conversion) {
  check_release(release);
  require_parameter(sampling_rate > 0 && sampling_rate <= 1, "sampling_rate", sampling_rate,
                    "a number above 0 and at most 1");
  require_parameter(delta > 0 && delta < 1, "delta", delta, "a number between 0 and 1");
  if (steps == 0) return {0, kHighestOrder};
  const DivergenceBound bound(release);
  EpsilonAtOrder best{std::numeric_limits<double>::infinity(), 2};
  for (int order = 2; order <= kHighestOrder; order += order < kLastDenseOrder ? 1 : order) {
    const double divergence = static_cast<double>(steps) * bound.sampled_at_order(order, sampling_rate);
    const double epsilon = epsilon_of(order, divergence, delta, conversion);
    if (epsilon < best.epsilon) best = {epsilon, order};
  }
  return best;
}

}  // namespace gossamer
