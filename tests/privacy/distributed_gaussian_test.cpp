#include "privacy/accountants/distributed_gaussian.h"

#include <gtest/gtest.h>

#include <cmath>
#include <map>
#include <string>
#include <vector>

#include "core/error.h"
#include "privacy/accountants/account.h"

namespace gossamer {
namespace {

// Computed separately from the formulas of the papers.
TEST(DistributedGaussian, ReferenceValuesHold) {
  struct Row {
    DistributedGaussian release;
    std::uint64_t steps;
    double delta, rate, norm, tau, divergence, epsilon;
    int order;
  };
  const std::vector<Row> rows{
      {{1000, 65536, 700, 40}, 20, 1e-5, 1, 1008.717998, 0, 0.051913878, 4.848422, 5},
      {{200, 16384, 150, 100}, 100, 1e-6, 0.1, 210.618138, 0, 0.019715556, 2.402990, 91},
      {{5, 16, 0.9, 50}, 2, 1e-5, 1, 6, 0.003836018, 0.918057393, 6.760091, 4},
      {{1.5, 2, 0.75, 3}, 1, 1e-5, 1, 2.226456, 0.044909461, 3.027363681, 9.052770, 4}};
  for (const Row& row : rows) {
    EXPECT_NEAR(norm_bound_after_rounding(row.release.clip_norm, row.release.dimension), row.norm, 1e-6);
    EXPECT_NEAR(noise_summation_error(row.release.sigma, row.release.honest_clients), row.tau, 1e-9);
    EXPECT_NEAR(distributed_divergence(row.release, 2), row.divergence, 1e-9);
    const EpsilonAtOrder best = distributed_epsilon(row.release, row.rate, row.steps, row.delta);
    EXPECT_NEAR(best.epsilon, row.epsilon, 1e-6);
    EXPECT_EQ(best.order, row.order);
  }
}

// The distribution of the clients' summed noise, by convolution.
std::map<int, long double> summed_noise(double sigma, std::uint64_t clients) {
  constexpr int kReach = 30;
  std::map<int, long double> one, sum{{0, 1}};
  long double total = 0;
  for (int x = -kReach; x <= kReach; ++x) total += one[x] = std::exp(-x * x / (2.0L * sigma * sigma));
  for (std::uint64_t client = 0; client < clients; ++client) {
    std::map<int, long double> next;
    for (const auto& [x, p] : sum) {
      for (const auto& [y, weight] : one) next[x + y] += p * weight / total;
    }
    sum = next;
  }
  return sum;
}

constexpr double kClipForOneUnit = 0.2072;  // one value, rounded, is then at most 1.0001

TEST(DistributedGaussian, BoundsTheExactDivergenceOfSummedNoise) {
  bool needs_tau = false;
  for (const double sigma : {0.5, 0.6, 0.75, 1.5}) {
    for (const std::uint64_t clients : {1U, 2U, 3U, 6U}) {
      const auto noise = summed_noise(sigma, clients);
      for (const int order : {2, 3, 8}) {
        long double moment = 0;
        for (int x = -25; x <= 25; ++x)
          moment += noise.at(x) * std::pow(noise.at(x - 1) / noise.at(x), order);
        const auto exact = static_cast<double>(std::log(moment)) / (order - 1);
        const double bound = distributed_divergence({kClipForOneUnit, 1, sigma, clients}, order);
        EXPECT_LE(exact, bound) << sigma << " " << clients << " " << order;
        EXPECT_TRUE(sigma < 1 || bound < 1.001 * exact) << clients << " " << order;
        needs_tau = needs_tau || exact > 1.001 * order / (2 * sigma * sigma * static_cast<double>(clients));
      }
    }
  }
  EXPECT_TRUE(needs_tau);
}

TEST(DistributedGaussian, ExactDeltaOfOneSampledReleaseIsWithinTheStatedOne) {
  const auto noise = summed_noise(0.75, 4);
  for (const double rate : {1.0, 0.3, 0.01}) {
    const double factor = std::exp(distributed_epsilon({kClipForOneUnit, 1, 0.75, 4}, rate, 1, 1e-3).epsilon);
    long double added = 0, removed = 0;
    for (int x = -25; x <= 25; ++x) {
      const long double without = noise.at(x), with = (1 - rate) * without + rate * noise.at(x - 1);
      added += std::max(0.0L, with - factor * without);
      removed += std::max(0.0L, without - factor * with);
    }
    EXPECT_LE(std::max(added, removed), 1e-3) << rate;
  }
}

TEST(DistributedGaussian, SamplingLowersEpsilon) {
  const DistributedGaussian release{200, 16384, 150, 100};
  const double sampled = distributed_epsilon(release, 0.1, 100, 1e-6).epsilon;
  EXPECT_NEAR(sampled, 2.402990, 1e-6);
  EXPECT_GT(distributed_epsilon(release, 1, 100, 1e-6).epsilon, 3 * sampled);
  EXPECT_EQ(distributed_epsilon(release, 1, 0, 1e-6).epsilon, 0);
}

TEST(DistributedGaussian, RefusesNumbersWithoutAGuarantee) {
  const std::vector<DistributedGaussian> releases{
      {0, 1, 1, 1}, {1, 0, 1, 1}, {1, 1, 0.49, 1}, {1, 1, 1, 0}, {1, 1, std::nan(""), 1}};
  for (const DistributedGaussian& release : releases)
    EXPECT_THROW(distributed_epsilon(release, 1, 1, 1e-5), ConfigError);
  EXPECT_THROW(distributed_epsilon({}, 0, 1, 1e-5), ConfigError);
  EXPECT_THROW(distributed_epsilon({}, 1, 1, 0), ConfigError);
}

using AccountWords = std::map<std::string, std::string>;

// An empty value removes the setting.
AccountWords discrete_settings(AccountWords changes = {}) {
  changes.insert({{"mechanism", "discrete_gaussian"},
                  {"clip_norm", "1000"},
                  {"dimension", "65536"},
                  {"sigma", "700"},
                  {"honest_clients", "40"},
                  {"sampling_rate", "1"},
                  {"steps", "20"},
                  {"delta", "1e-5"}});
  std::erase_if(changes, [](const auto& setting) { return setting.second.empty(); });
  return changes;
}

TEST(Account, AnswersWithEpsilonOrSigmaOrSteps) {
  EXPECT_NEAR(std::stod(account(discrete_settings()).answer), 4.848422, 1e-6);
  EXPECT_GT(account(discrete_settings({{"conversion", "classic"}})).epsilon, 5.3);
  EXPECT_EQ(account(discrete_settings({{"steps", ""}, {"target_epsilon", "4.8485"}})).answer, "20");
  EXPECT_EQ(account(discrete_settings({{"steps", ""}, {"target_epsilon", "4.8484"}})).answer, "19");
  const AccountAnswer found = account(discrete_settings({{"sigma", ""}, {"target_epsilon", "4.848422"}}));
  EXPECT_NEAR(found.noise, 700, 1e-3);
  EXPECT_LE(account(discrete_settings({{"sigma", found.answer}})).epsilon, 4.848422);
  EXPECT_EQ(account(discrete_settings({{"sigma", ""}, {"target_epsilon", "1e12"}})).answer, "0.5");
}

TEST(Account, NamesTheSettingThatItRefuses) {
  const std::vector<std::pair<AccountWords, std::string>> cases{
      {{{"sigma", "0.4"}}, "sigma = 0.4: expected a number from 0.5"},
      {{{"sigma", ""}}, "account: sigma is missing, or target_epsilon in its place"},
      {{{"dimension", ""}}, "account: dimension is missing"},
      {{{"delta", ""}}, "account: delta is missing"},
      {{{"dimension", "1.5"}}, "dimension = 1.5: expected a whole number"},
      {{{"honest_clients", "0"}}, "honest_clients = 0: expected a whole number from 1"},
      {{{"clip_norm", "nan"}}, "clip_norm = nan: expected"},
      {{{"noise_multiplier", "1"}}, "noise_multiplier = 1: not used with discrete_gaussian"},
      {{{"accountant", "pld"}}, "accountant = pld: expected rdp"},
      {{{"mechanism", "gaussian"}}, "clip_norm = 1000: only used with mechanism discrete_gaussian"},
      {{{"sigmas", "1"}}, "account: unknown setting sigmas"},
      {{{"steps", ""}, {"target_epsilon", "0.1"}}, "target_epsilon = 0.1: not even one step"},
      {{{"sigma", ""}, {"target_epsilon", "0.001"}}, "target_epsilon = 0.001: no sigma"}};
  for (const auto& [changes, start] : cases) {
    try {
      account(discrete_settings(changes));
      ADD_FAILURE() << start;
    } catch (const ConfigError& error) {
      EXPECT_EQ(std::string(error.what()).substr(0, start.size()), start);
    }
  }
}

}  // namespace
}  // namespace gossamer
