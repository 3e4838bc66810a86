// All draws come from seeds, so a test that passes once passes always.
#include "privacy/noise/discrete_gaussian.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <map>
#include <stdexcept>
#include <utility>
#include <vector>

namespace gossamer {
namespace {

// Gives its first bytes, and then one byte for ever.
class ScriptedBytes final : public NoiseSource {
 public:
  ScriptedBytes(std::vector<unsigned> first, unsigned rest) : first_(std::move(first)), rest_(rest) {}
  void fill(std::span<std::byte> bytes) override {
    std::ranges::fill(bytes, static_cast<std::byte>(rest_));
    std::ranges::transform(first_, bytes.begin(),
                           [](unsigned value) { return static_cast<std::byte>(value); });
    first_.clear();
  }

 private:
  std::vector<unsigned> first_;
  unsigned rest_;
};

// Feeds the digits of the fraction, with one of them changed: the coin must turn exactly at the fraction.
TEST(ExactCoins, BernoulliComparesEveryDigitOfTheFraction) {
  using Wide = ExactCoins::Wide;
  const Wide large = (Wide{1} << 119U) + 12345;
  const std::vector<std::pair<Wide, Wide>> fractions{
      {1, 3}, {5, 7}, {1, 1000003}, {large / 3, large}, {large - 1, large}};
  for (const auto& [numerator, denominator] : fractions) {
    std::vector<unsigned> digits;
    for (Wide rest = numerator; digits.size() < 20; rest = (rest << 8U) % denominator) {
      const auto digit = static_cast<unsigned>((rest << 8U) / denominator);
      digits.push_back(0);
      for (unsigned other = 0; other < 256; ++other) {
        if (other == digit) continue;
        digits.back() = other;
        ScriptedBytes source(digits, other < digit ? 255 : 0);
        ASSERT_EQ(ExactCoins(source).bernoulli(numerator, denominator), other < digit) << digits.size();
      }
      digits.back() = digit;
    }
  }
}

TEST(ExactCoins, BernoulliIsExactIfTheFractionEnds) {
  for (const unsigned numerator : {0U, 1U, 128U, 255U, 256U}) {
    for (const unsigned rest : {0U, 255U}) {
      unsigned successes = 0;
      for (unsigned first = 0; first < 256; ++first) {
        ScriptedBytes source({first}, rest);
        successes += ExactCoins(source).bernoulli(numerator, 256) ? 1 : 0;
      }
      EXPECT_EQ(successes, numerator);
    }
  }
}

TEST(ExactCoins, BelowRejectsTheWordThatWouldBiasIt) {
  ScriptedBytes zero({0, 0, 0, 0}, 255), one({0, 0, 0, 1}, 255);  // 2^32 = 1 modulo 3
  EXPECT_EQ(ExactCoins(zero).uniform_below(3), 2U);
  EXPECT_EQ(ExactCoins(one).uniform_below(3), 0U);
}

TEST(ExactCoins, BernoulliExpHasItsProbability) {
  const auto source = make_insecure_noise_source(1);
  ExactCoins coins(*source);
  constexpr int kFlips = 200'000;
  for (const unsigned sevenths : {0U, 1U, 6U, 7U, 8U, 14U, 31U}) {
    int successes = 0;
    for (int i = 0; i < kFlips; ++i) successes += coins.bernoulli_exp(sevenths, 7) ? 1 : 0;
    const double p = std::exp(-(sevenths / 7.0));
    EXPECT_NEAR(successes, p * kFlips, 4 * std::sqrt(p * (1 - p) * kFlips)) << sevenths;
  }
}

std::vector<std::int64_t> discrete_draws(double sigma, std::size_t count, std::uint64_t seed = 2) {
  const auto source = make_insecure_noise_source(seed);
  ExactCoins coins(*source);
  const DiscreteGaussian noise(sigma);
  std::vector<std::int64_t> draws(count);
  for (std::int64_t& draw : draws) draw = noise.draw(coins);
  return draws;
}

double mean_power(const std::vector<std::int64_t>& draws, double unit, int power) {
  double sum = 0;
  for (const std::int64_t draw : draws) sum += std::pow(static_cast<double>(draw) / unit, power);
  return sum / static_cast<double>(draws.size());
}

TEST(DiscreteGaussian, FrequenciesAreThoseOfTheDefinition) {
  constexpr std::size_t kCount = 300'000;
  for (const double sigma : {0.5, 0.9, 1.0, 3.7, 40.0}) {
    const auto edge = static_cast<std::int64_t>(3.5 * sigma) + 1;  // the outer bins hold the tails
    std::map<std::int64_t, double> mass, seen;
    double total = 0;
    for (std::int64_t x = -10 * edge; x <= 10 * edge; ++x) {
      const double weight = std::exp(-static_cast<double>(x * x) / (2 * sigma * sigma));
      mass[std::clamp(x, -edge, edge)] += weight;
      total += weight;
    }
    for (const std::int64_t draw : discrete_draws(sigma, kCount)) ++seen[std::clamp(draw, -edge, edge)];
    double chi_squared = 0;
    for (const auto& [x, weight] : mass) {
      const double expected = kCount * weight / total;
      chi_squared += (seen[x] - expected) * (seen[x] - expected) / expected;
    }
    const double freedom = 2 * static_cast<double>(edge);
    EXPECT_LT(chi_squared, freedom + 4 * std::sqrt(2 * freedom)) << sigma;
  }
}

// A rounded Gaussian has P(0) = 0.6827 and variance 0.325.
TEST(DiscreteGaussian, IsNoRoundedGaussian) {
  const auto draws = discrete_draws(0.5, 400'000, 3);
  EXPECT_NEAR(static_cast<double>(std::ranges::count(draws, 0)) / 400'000, 0.786571, 0.002);
  EXPECT_NEAR(mean_power(draws, 1, 2), 0.215013, 0.002);
}

TEST(DiscreteGaussian, LargeSigmasHaveTheirMomentsAndEvenLowBits) {
  for (const double sigma : {700.3, 1e6, DiscreteGaussian::kMost - 0.5, DiscreteGaussian::kMost}) {
    const auto draws = discrete_draws(sigma, 160'000);
    EXPECT_NEAR(mean_power(draws, sigma, 1), 0, 0.01) << sigma;  // four standard errors each
    EXPECT_NEAR(mean_power(draws, sigma, 2), 1, 0.015) << sigma;
    EXPECT_NEAR(mean_power(draws, sigma, 4), 3, 0.1) << sigma;
    std::array<int, 16> low_bits{};
    for (const std::int64_t draw : draws) ++low_bits[static_cast<std::size_t>(draw & 15)];
    for (const int count : low_bits) EXPECT_NEAR(count, 10'000, 400) << sigma;
  }
}

TEST(DiscreteGaussian, RoundsSigmaUpAndRefusesOneOutOfRange) {
  for (int step = 0; step < 300; ++step) {
    const double sigma = 0.5 * std::pow(1.07, step);
    const double ratio = DiscreteGaussian(sigma).sigma_squared() / (sigma * sigma);
    EXPECT_GE(ratio, 1) << sigma;
    EXPECT_LT(ratio, 1 + 0x1p-26) << sigma;
  }
  for (const double sigma : {0.49, -1.0, 0x1p29 + 1, std::numeric_limits<double>::quiet_NaN()})
    EXPECT_THROW(DiscreteGaussian{sigma}, std::logic_error) << sigma;
}

}  // namespace
}  // namespace gossamer
