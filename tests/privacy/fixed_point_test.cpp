#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <numeric>
#include <stdexcept>
#include <vector>

#include "core/error.h"
#include "core/rng.h"
#include "privacy/fixed_point/bounded_encoding.h"
#include "privacy/fixed_point/noisy_encoding.h"
#include "privacy/fixed_point/residues.h"
#include "privacy/fixed_point/total_encoding.h"

namespace gossamer {
namespace {

using ResidueSum = std::vector<std::uint32_t>;

// As a secure sum does.
void add_modulo(ResidueSum& sum, const ResidueSum& residues, unsigned bits) {
  sum.resize(residues.size());
  for (std::size_t i = 0; i < sum.size(); ++i) {
    ASSERT_EQ(std::uint64_t{residues[i]} >> bits, 0U);
    sum[i] = residue_of(std::int64_t{sum[i]} + residues[i], bits);
  }
}

template <class Number>
double squared_length(const std::vector<Number>& values) {
  return std::accumulate(values.begin(), values.end(), 0.0, [](double sum, Number value) {
    return sum + static_cast<double>(value) * static_cast<double>(value);
  });
}

// Its norm is about `norm`. Half of its square lies in the first value, which only a rotation lets fit.
std::vector<float> peaked_update(std::size_t size, double norm, std::uint64_t client) {
  Rng rng(5, Purpose::test, client);
  std::vector<float> update(size);
  for (float& value : update)
    value = static_cast<float>(rng.normal() * norm / std::sqrt(2.0 * static_cast<double>(size)));
  update[0] = static_cast<float>(norm / std::sqrt(2.0));
  return update;
}

TEST(RandomRotation, IsTheHadamardMatrixAfterSigns) {
  constexpr std::size_t kSize = 4096;
  const RandomRotation rotation(kSize, 1, 2);
  int negative = 0, columns = 0;
  for (std::size_t column = 0; column < kSize; column += 37, ++columns) {
    std::vector<double> values(kSize);
    values[column] = 64;
    rotation.apply(values);
    ASSERT_EQ(std::abs(values[0]), 1);
    negative += values[0] < 0 ? 1 : 0;
    for (std::size_t row = 0; row < kSize; ++row)
      ASSERT_EQ(values[row], std::popcount(row & column) % 2 == 0 ? values[0] : -values[0]);
  }
  EXPECT_NEAR(negative, columns / 2.0, 20);
}

TEST(RandomRotation, KeepsTheNormFlattensAndIsUndoneAtAnySize) {
  for (const std::size_t size : {1U, 2U, 3U, 1000U, 2048U, 2049U, 4095U}) {
    std::vector<std::vector<double>> inputs{std::vector<double>(size, 1 / std::sqrt(size)),
                                            std::vector<double>(size), std::vector<double>(size)};
    inputs[1].front() = inputs[2].back() = 1;
    for (const std::vector<double>& input : inputs) {
      std::vector<double> values = input;
      RandomRotation(size, 1, 2).apply(values);
      EXPECT_NEAR(squared_length(values), 1, 1e-12);
      for (const double value : values)
        ASSERT_LT(std::abs(value), 5 / std::sqrt(RandomRotation::window_size(size)));
      RandomRotation(size, 1, 2).undo(values);
      for (std::size_t i = 0; i < size; ++i) ASSERT_NEAR(values[i], input[i], 1e-14) << size;
    }
  }
}

TEST(RandomRotation, DependsOnSeedAndRoundAndChecksTheSize) {
  std::vector<double> first(100, 1), other_seed = first, other_round = first;
  RandomRotation(100, 1, 2).apply(first);
  RandomRotation(100, 2, 2).apply(other_seed);
  RandomRotation(100, 1, 3).apply(other_round);
  EXPECT_NE(first, other_seed);
  EXPECT_NE(first, other_round);
  EXPECT_THROW(RandomRotation(99, 1, 2).apply(first), std::logic_error);
  EXPECT_THROW(RandomRotation(101, 1, 2).undo(first), std::logic_error);
}

ResidueSum residues_of(const BoundedEncoding& encoding, const std::vector<float>& values, double weight,
                       std::uint64_t key) {
  ResidueSum residues(values.size());
  encoding.encode(values, weight, key, residues);
  return residues;
}

TEST(BoundedEncoding, WorkedExample) {
  const BoundedEncoding encoding(16, 3, 10922 / 256.0);
  EXPECT_EQ(encoding.scale(), 256);
  int rounded_up = 0;
  for (std::uint64_t key = 0; key < 10'000; ++key) {
    const ResidueSum residues = residues_of(encoding, {0.5F, -1.25F, 0.3F}, 1, key);
    ASSERT_TRUE((residues == ResidueSum{128, 65216, 77}) || (residues == ResidueSum{128, 65216, 76}));
    rounded_up += residues[2] == 77 ? 1 : 0;
  }
  EXPECT_NEAR(rounded_up, 8000, 160);  // of 76.8; four standard errors
  EXPECT_EQ(decode_residues(ResidueSum{65421}, 16, nullptr, 256), std::vector{-0.44921875F});
}

TEST(BoundedEncoding, ExtremeCohortsDoNotOverflow) {
  std::vector<float> values(200'000, 0.3F);
  std::fill(values.begin() + 100'000, values.end() - 1, -0.3F);
  values.back() = 0;
  for (const unsigned bits : {4U, 8U, 16U, 31U, 32U}) {
    const BoundedEncoding encoding(bits, 7, 11 * static_cast<double>(0.3F));
    ResidueSum sum;
    for (std::uint64_t client = 0; client < 7; ++client)
      add_modulo(sum, residues_of(encoding, values, 11, client), bits);
    EXPECT_EQ(decode_residues(sum, bits, nullptr, 77 * encoding.scale()), values) << bits;
  }
}

TEST(BoundedEncoding, RefusesAPossibleOverflow) {
  EXPECT_EQ(BoundedEncoding(16, 127, 1).scale(), 258);  // 32766
  EXPECT_EQ(BoundedEncoding(16, 128, 1).scale(), 255);  // 256 would give 32768
  EXPECT_THROW(BoundedEncoding(8, 128, 1), ConfigError);
  EXPECT_THROW(BoundedEncoding(33, 1, 1), ConfigError);
}

TEST(BoundedEncoding, ValuesBelowOneUnitAreKeptOnAverageAndKeysAreIndependent) {
  const BoundedEncoding encoding(16, 1, 32767);
  const std::vector<float> values(40'000, 0.1F);
  const ResidueSum first = residues_of(encoding, values, 1, 0x1234'5678'9ABC'DEF0U);
  const ResidueSum second = residues_of(encoding, values, 1, 0x8765'4321'9ABC'DEF0U);
  EXPECT_NEAR(std::accumulate(first.begin(), first.end(), 0.0), 4000, 240);
  EXPECT_NEAR(std::inner_product(first.begin(), first.end(), second.begin(), 0.0), 400, 80);
}

TEST(VectorStatistics, FindsThePeakAndValuesThatAreNotFinite) {
  EXPECT_EQ(statistics_of_vector(std::vector{1.0F, -3.0F, 2.0F}).peak, 3);
  for (const float value : {std::nanf(""), -std::numeric_limits<float>::infinity()})
    EXPECT_FALSE(std::isfinite(statistics_of_vector(std::vector{3e38F, value, 1.0F}).peak));
}

TEST(Residues, RandomRoundingHasNoBias) {
  const auto source = make_insecure_noise_source(1);
  ExactCoins coins(*source);
  for (const double value : {-2.75, -0.1, 0.0, 3.0, 0.3, 0x1p31 - 0.25}) {
    double excess = 0;
    for (int i = 0; i < 40'000; ++i) {
      const double difference = static_cast<double>(round_at_random(value, coins)) - value;
      ASSERT_LT(std::abs(difference), 1);
      excess += difference;
    }
    EXPECT_NEAR(excess / 40'000, 0, 0.01) << value;
  }
}

TEST(TotalEncoding, SumsAreExact) {
  const TotalEncoding counts(3, 3e15);
  EXPECT_EQ(counts.decode(counts.encode(3e15) + counts.encode(3e15 - 1) + counts.encode(3e15)), 9e15 - 1);
  EXPECT_EQ(counts.decode(3 * counts.encode(-3e15)), -9e15);
  const TotalEncoding losses(1000, 1e6);
  EXPECT_EQ(losses.unit(), 0x1p-32);
  EXPECT_EQ(losses.decode(losses.encode(1e6) + losses.encode(0x1p-30) + losses.encode(-1e6)), 0x1p-30);
  EXPECT_NEAR(losses.decode(losses.encode(-0.3)), -0.3, losses.unit() / 2);
  EXPECT_THROW(losses.encode(1e6 + 1), RunError);
  EXPECT_THROW(losses.encode(std::nan("")), RunError);
  EXPECT_THROW(TotalEncoding(2, 0x1p52), ConfigError);
  EXPECT_THROW(TotalEncoding(0, 1), ConfigError);
}

TEST(NoisyEncoding, ScaleAndSigmaFollowThePaper) {
  const NoisyEncoding encoding(
      {.values = 65536, .clip_norm = 2, .noise_multiplier = 1.5, .clients = 100, .colluding = 9, .lost = 10});
  const double share = 1.5 * 2 / 9;
  const double scale =
      std::sqrt(0x1p32 - 1600) / (8 * std::sqrt(4.0 * 100 * 100 / 65536 + 100 * share * share));
  EXPECT_NEAR(encoding.scale(), scale, 1e-9);
  EXPECT_NEAR(encoding.release().clip_norm, 2 * scale, 1e-9);
  EXPECT_NEAR(encoding.release().sigma, share * scale, 1e-9);
  EXPECT_EQ(encoding.release().honest_clients, 81U);
  EXPECT_EQ(encoding.release().dimension, 65536U);
}

TEST(NoisyEncoding, RefusesSettingsWithoutAGuarantee) {
  EXPECT_NO_THROW(NoisyEncoding({.clients = 10, .colluding = 4, .lost = 5}));
  const std::vector<NoisySettings> refused{{.clients = 10, .colluding = 5, .lost = 5},
                                           {.clients = 10, .lost = 11},
                                           {.clients = 10, .colluding = ~std::uint64_t{0}, .lost = 2},
                                           {.values = 1U << 20U, .bits = 8, .clients = 2500},
                                           {.bits = 4, .clients = 100},
                                           {.values = 0},
                                           {.clip_norm = 0},
                                           {.noise_multiplier = 0}};
  for (const NoisySettings& settings : refused) EXPECT_THROW(NoisyEncoding{settings}, ConfigError);
}

// With few units per value, rounding without the condition often exceeds the bound.
TEST(NoisyEncoding, NoUpdateExceedsTheAccountedNorm) {
  const auto source = make_insecure_noise_source(1);
  ExactCoins coins(*source);
  for (const unsigned bits : {5U, 8U, 16U, 32U}) {
    const NoisyEncoding encoding({.values = 300, .bits = bits, .noise_multiplier = 0.2});
    const double most = norm_bound_after_rounding(encoding.release().clip_norm, 300);
    for (std::uint64_t round = 0; round < 200; ++round) {
      const auto update = peaked_update(300, round % 2 == 0 ? 2 : 1e38, round);
      const double norm =
          std::sqrt(squared_length(encoding.quantize(update, RandomRotation(300, 1, round), coins)));
      ASSERT_LE(norm, most) << bits;
      ASSERT_GT(norm, 0.8 * encoding.release().clip_norm) << bits;
    }
  }
}

TEST(NoisyEncoding, AnUpdateThatIsNotFiniteIsSentAsNoiseAlone) {
  const NoisyEncoding encoding({.values = 3});
  const RandomRotation rotation(3, 1, 1);
  const auto sent = [&](const std::vector<float>& update) {
    return encoding.encode(update, rotation, *make_insecure_noise_source(1));
  };
  EXPECT_EQ(sent({0.5F, std::nanf(""), 0}), sent({0, 0, 0}));
  EXPECT_NE(sent({0, 0, 0}), ResidueSum(3));
  EXPECT_THROW(sent({0, 0}), std::logic_error);
}

TEST(NoisyEncoding, CohortSumHasThePredictedError) {
  constexpr std::size_t kSize = 20'000;
  constexpr std::uint64_t kSurvivors = 18;
  for (const unsigned bits : {7U, 12U, 16U, 32U}) {
    const NoisyEncoding encoding({.values = kSize,
                                  .bits = bits,
                                  .clip_norm = 3,
                                  .noise_multiplier = 0.05,
                                  .clients = 20,
                                  .colluding = 2,
                                  .lost = 2});
    const RandomRotation rotation(kSize, 7, bits);
    ResidueSum sum;
    std::vector<double> error(kSize);
    for (std::uint64_t client = 0; client < kSurvivors; ++client) {
      const std::vector<float> update = peaked_update(kSize, client % 2 == 0 ? 2.9 : 30, client);
      add_modulo(sum, encoding.encode(update, rotation, *make_insecure_noise_source(bits, client)), bits);
      const double clipping = std::min(1.0, 3 / std::sqrt(squared_length(update)));
      for (std::size_t i = 0; i < kSize; ++i) error[i] += clipping * update[i];
    }
    const std::vector<float> decoded = encoding.decode(sum, rotation);
    for (std::size_t i = 0; i < kSize; ++i) error[i] -= decoded[i];
    // 16 honest clients supply the whole noise; rounding adds 1/6 of a squared unit per client.
    const double variance =
        kSurvivors * (std::pow(0.05 * 3, 2) / 16 + 1 / (6 * std::pow(encoding.scale(), 2)));
    EXPECT_NEAR(squared_length(error) / kSize / variance, 1, 0.04) << bits;  // four standard errors
    EXPECT_LT(std::abs(error[0]), 4 * std::sqrt(variance)) << bits;
  }
}

}  // namespace
}  // namespace gossamer
