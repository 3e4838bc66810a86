#include "privacy/fixed_point/round_encoding.h"

#include <gtest/gtest.h>

#include <array>
#include <limits>

#include "core/error.h"
#include "privacy/fixed_point/residues.h"
#include "privacy/noise_shares.h"
#include "privacy/privacy_ledger.h"
#include "tests/privacy/private_options.h"

namespace gossamer {
namespace {

using testing::Given;
using testing::l2;
using testing::layout_of;
using testing::normal_values;

Options summed_options(Given given) {
  given.insert({"privacy.secure_aggregation", "bonawitz"});
  return testing::options_of(given);
}

// Ten clients, of which one colludes and two may be lost.
Options distributed_options(Given given) {
  given.insert({{"privacy.secure_aggregation", "bonawitz"},
                {"privacy.placement", "distributed"},
                {"privacy.colluding", "0.1"},
                {"privacy.lost", "0.2"},
                {"server.weighting", "uniform"}});
  return testing::private_options(given);
}

// A hundred of 1,000 clients per round.
Options poisson_options(Given given = {}) {
  given.insert({{"data.clients", "1000"}, {"cohort.fraction", "0.1"}, {"cohort.sampler", "poisson"}});
  return distributed_options(given);
}

template <class Call>
std::string refusal_of(const Call& call) {
  try {
    call();
  } catch (const ConfigError& error) {
    return error.what();
  }
  return "accepted";
}

// Ten updates of these weights, with values of this deviation.
std::vector<Update> cohort_updates(std::size_t floats, double deviation, double weight,
                                   std::uint64_t seed = 0) {
  std::vector<Update> updates;
  updates.reserve(10);
  for (ClientId client = 0; client < 10; ++client) {
    const auto number = static_cast<double>(client + 1);
    updates.push_back(
        {{{.client = client, .weight = weight * number, .train_loss = number, .samples = client},
          normal_values(floats, 100 * seed + static_cast<std::uint64_t>(client), deviation)}});
  }
  return updates;
}

// As a secure sum does.
Result<MeanUpdate> mean_through(const RoundEncoding& encoding, std::span<const Update> updates,
                                const SumRound& sum) {
  const secure_sum::Shape shape = encoding.shape(sum.bounds);
  std::vector<std::uint32_t> values(shape.values);
  std::vector<std::uint64_t> totals(shape.totals);
  for (const Update& update : updates) {
    const EncodedUpdate encoded = encoding.encode(update.values, update.info, sum);
    EXPECT_EQ((secure_sum::Shape{static_cast<std::uint32_t>(encoded.values.size()), encoded.bits,
                                 static_cast<std::uint32_t>(encoded.totals.size())}),
              shape);
    for (std::size_t i = 0; i < values.size(); ++i)
      values[i] = residue_of(std::int64_t{values[i]} + encoded.values[i], shape.bits);
    for (std::size_t i = 0; i < totals.size(); ++i) totals[i] += encoded.totals[i];
  }
  return encoding.decode(values, totals, static_cast<std::uint32_t>(updates.size()), sum);
}

// The distance from the weighted mean over that mean's norm, within a range.
double relative_error(const MeanUpdate& mean, std::span<const Update> updates, std::size_t begin,
                      std::size_t end) {
  double weight = 0, error = 0, squares = 0;
  for (const Update& update : updates) weight += update.info.weight;
  for (std::size_t i = begin; i < end; ++i) {
    double exact = 0;
    for (const Update& update : updates) exact += update.info.weight * update.values[i] / weight;
    error += std::pow(mean.values[i] - exact, 2);
    squares += exact * exact;
  }
  return std::sqrt(error / squares);
}

TEST(BoundedRound, GivesTheWeightedMeanAtAnyScaleOnceItHasMeasured) {
  for (const auto& [bits, tolerance] : {std::pair{"32", 1e-5}, {"16", 0.015}, {"10", 0.12}}) {
    const auto encoding =
        make_round_encoding(summed_options({{"privacy.sum_bits", bits}}), layout_of({3000}, 0));
    for (const auto& [deviation, weight] : {std::pair{1e-7, 1.0}, {0.01, 60.0}, {30.0, 1e6}}) {
      const auto updates = cohort_updates(3000, deviation, weight);
      const SumBounds bounds = mean_through(*encoding, updates, {1, 10}).value().next;
      EXPECT_EQ(std::to_string(encoding->shape(bounds).bits), bits);
      EXPECT_EQ(encoding->shape(bounds).values, 3000U);
      const MeanUpdate mean = mean_through(*encoding, updates, {2, 10, 0, 0, bounds}).value();
      EXPECT_LT(relative_error(mean, updates, 0, 3000), tolerance) << bits << " " << deviation;
      EXPECT_LT(mean.worst.error, tolerance);
    }
  }
}

TEST(BoundedRound, TheFirstSumOfAnOrdinaryRunIsRightAndHasTheMetrics) {
  const auto encoding =
      make_round_encoding(summed_options({{"privacy.sum_bits", "12"}}), layout_of({3000}, 0));
  auto updates = cohort_updates(3000, 0.01, 600);
  updates.resize(8);
  const MeanUpdate mean = mean_through(*encoding, updates, {1, 10}).value();
  EXPECT_LT(relative_error(mean, updates, 0, 3000), 1e-5);
  EXPECT_LT(mean.worst.error, 1e-5);
  EXPECT_EQ(mean.info.weight, 600 * 36);
  EXPECT_EQ(mean.info.samples, 28);
  EXPECT_EQ(mean.info.train_loss, 6);
  updates[3].info.train_loss = std::numeric_limits<double>::infinity();
  EXPECT_TRUE(std::isnan(mean_through(*encoding, updates, {1, 10}).value().info.train_loss));
}

TEST(BoundedRound, TheFirstSumGivesAVeryLargeSiteItsWeight) {
  const auto encoding = make_round_encoding(summed_options({}), layout_of({100}, 0));
  const std::vector<Update> updates{{{{.weight = 1e9}, FloatBuffer(100, 1.0F)}},
                                    {{{.client = 1, .weight = 1e8}, FloatBuffer(100, -2.0F)}},
                                    {{{.client = 2, .weight = 1e8}, FloatBuffer(100, -2.0F)}}};
  EXPECT_EQ(mean_through(*encoding, updates, {1, 10}).value().values, FloatBuffer(100, 0.5F));
}

TEST(BoundedRound, ATensorBeyondItsBoundIsLeftOutOnceAndTheOthersAreRight) {
  const auto encoding = make_round_encoding(summed_options({}), layout_of({100, 100}, 0));
  auto updates = cohort_updates(200, 1, 1);
  const SumBounds bounds = mean_through(*encoding, updates, {1, 10}).value().next;
  updates[4].values[150] = 1e12F;
  const MeanUpdate mean = mean_through(*encoding, updates, {2, 10, 0, 0, bounds}).value();
  EXPECT_LT(relative_error(mean, updates, 0, 100), 1e-5);
  EXPECT_EQ(l2(std::span(mean.values).last(100)), 0);
  EXPECT_TRUE(mean.worst.is_left_out);
  EXPECT_EQ(mean.worst.tensor, "layer1.weight");
  EXPECT_EQ(encoding->shape(mean.next).values, 100U) << "the other tensor is wide from now on";
  const MeanUpdate next = mean_through(*encoding, updates, {3, 10, 0, 0, mean.next}).value();
  EXPECT_LT(relative_error(next, updates, 100, 200), 1e-5);
}

TEST(BoundedRound, TheBoundFollowsAnyJumpInOneRoundAndSmallChangesSlowly) {
  const auto encoding =
      make_round_encoding(summed_options({{"privacy.sum_bits", "16"}}), layout_of({300}, 0));
  SumRound sum{1, 10, 0, 0, {{1e-3, false}}};
  for (const double deviation : {1e12, 1e-9}) {
    const auto updates = cohort_updates(300, deviation, 1);
    const MeanUpdate missed = mean_through(*encoding, updates, sum).value();
    EXPECT_EQ(missed.worst.error, 1);
    sum.bounds = missed.next;
    EXPECT_LT(relative_error(mean_through(*encoding, updates, sum).value(), updates, 0, 300), 0.06);
  }
  sum.bounds = mean_through(*encoding, cohort_updates(300, 1, 1), sum).value().next;
  EXPECT_EQ(mean_through(*encoding, cohort_updates(300, 0, 1), sum).value().next, sum.bounds);
  EXPECT_DOUBLE_EQ(mean_through(*encoding, cohort_updates(300, 0.5, 1), sum).value().next[0].most,
                   0.95 * sum.bounds[0].most);
}

// Cohorts of very different weight, sudden jumps, and updates that are constant, sparse or cancel each other.
TEST(BoundedRound, StatesItsErrorWhateverTheUpdates) {
  int noted = 0, unnoted = 0;
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    Rng rng(seed, Purpose::test);
    const auto power = [&](double least, double most) {
      return std::pow(10, least + (most - least) * rng.uniform());
    };
    const auto size = static_cast<std::size_t>(power(0, 3));
    const char* bits = std::array{"32", "32", "24", "16", "12"}[rng.below(5)];
    const auto encoding = make_round_encoding(summed_options({{"privacy.sum_bits", bits}}),
                                              layout_of({static_cast<std::int64_t>(size)}, 0));
    const std::uint64_t kind = rng.below(4);
    double deviation = 1, weight = 1;
    for (SumRound sum{1, 10}; sum.round <= 5; ++sum.round) {
      if (rng.below(3) == 0) deviation = power(-8, 4);
      if (rng.below(3) == 0) weight = std::round(power(0, 8));
      auto updates =
          cohort_updates(size, deviation, weight, 10 * seed + static_cast<std::uint64_t>(sum.round));
      for (Update& update : updates) {
        for (std::size_t i = 1; i < size; ++i) {
          if (kind == 1) update.values[i] = update.values[0];
          if (kind == 2 && i % 16 != 0) update.values[i] = 0;
        }
      }
      if (kind == 3) {
        updates.resize(2);
        for (std::size_t i = 0; i < size; ++i) updates[1].values[i] = -0.49999F * updates[0].values[i];
      }
      const MeanUpdate mean = mean_through(*encoding, updates, sum).value();
      const double error = relative_error(mean, updates, 0, size);
      SCOPED_TRACE("seed " + std::to_string(seed) + ", round " + std::to_string(sum.round));
      if (mean.worst.error >= kNotedError) {
        ++noted;
        EXPECT_GT(error, 0.001);
        EXPECT_LT(std::abs(std::log(mean.worst.error / std::min(error, 1.0))), std::log(3));
      } else {
        ++unnoted;
        EXPECT_LT(error, 0.01);
      }
      sum.bounds = mean.next;
    }
  }
  EXPECT_GT(std::min(noted, unnoted), 300);
}

// With sites at 3, 5 and -2, exact peaks of 10 and the sum of 6 would give the third: (10 - 6) / 2.
TEST(BoundedRound, ThePeaksOfASingleValueAreRaisedByFactorsThatDependOnTheWholeUpdate) {
  const auto encoding = make_round_encoding(summed_options({}), layout_of({1, 50}, 0));
  auto updates = cohort_updates(51, 1, 1);
  updates.resize(3);
  double least = 20, most = 0;
  for (int other = 0; other < 100; ++other) {
    for (std::size_t site = 0; site < 3; ++site) {
      updates[site].info.weight = 1;
      updates[site].values[0] = std::array{3.0F, 5.0F, -2.0F}[site];
      updates[site].values[1] = static_cast<float>(other);
    }
    const MeanUpdate mean = mean_through(*encoding, updates, {1, 10}).value();
    EXPECT_EQ(mean.values[0], 2);
    const double peaks = mean.next[0].most * 1.5 / 0x1p16;
    least = std::min(least, peaks);
    most = std::max(most, peaks);
  }
  EXPECT_TRUE(least >= 10 && least < 12.5) << least;
  EXPECT_TRUE(most > 17.5 && most <= 20) << most;
}

TEST(BoundedRound, APrivateRunHasNoBoundsOfSingleTensors) {
  const ParameterLayout layout = layout_of({100, 100, 100}, 0);
  EXPECT_EQ(make_round_encoding(summed_options({}), layout)->usual_bounds().size(), 3U);
  const auto encoding = make_round_encoding(distributed_options({{"privacy.placement", "client"}}), layout);
  const auto updates = cohort_updates(300, 1, 1);
  EXPECT_EQ(mean_through(*encoding, updates, {1, 10}).value().next.size(), 1U);
  EXPECT_TRUE(encoding->refuse({1, 10, 0, 0, SumBounds(3, {1, false})}));
}

TEST(BoundedRound, StatisticsAndCompanionsHaveScalesOfTheirOwnAndPersonalTensorsStay) {
  const ParameterLayout layout({{"a", {100}, 0, 0, TensorRole::parameter},
                                {"own", {50}, 0, 0, TensorRole::parameter, true},
                                {"b", {100}, 0, 0, TensorRole::parameter},
                                {"running_var", {2}, 0, 0, TensorRole::buffer},
                                {"control", {100}, 0, 0, TensorRole::companion}});
  const auto encoding = make_round_encoding(summed_options({{"privacy.sum_bits", "16"}}), layout);
  EXPECT_EQ(encoding->shape(encoding->usual_bounds()).values, 300U);
  auto updates = cohort_updates(layout.size(), 1e-3, 100);
  for (Update& update : updates) {
    update.values[250] = 1e5;
    for (float& value : std::span(update.values).last(100)) value *= 1e4F;
  }
  const SumBounds bounds = mean_through(*encoding, updates, {1, 10}).value().next;
  const MeanUpdate mean = mean_through(*encoding, updates, {2, 10, 0, 0, bounds}).value();
  EXPECT_EQ(l2(std::span(mean.values).subspan(100, 50)), 0);
  for (const auto& [begin, end] : {std::pair{0U, 100U}, {150U, 250U}, {252U, 352U}})
    EXPECT_LT(relative_error(mean, updates, begin, end), 0.015) << begin;
  EXPECT_EQ(mean.values[250], 1e5F);
  EXPECT_LT(relative_error(mean, updates, 251, 252), 1e-4);
}

TEST(BoundedRound, RepeatsItselfAndRefusesOverflowsAndInvalidNumbers) {
  const ParameterLayout layout = layout_of({300}, 0);
  const auto encoding = make_round_encoding(summed_options({{"privacy.sum_bits", "8"}}), layout);
  Update update = cohort_updates(300, 1, 1).back();
  EXPECT_EQ(encoding->encode(update.values, update.info, {1, 10}).values,
            encoding->encode(update.values, update.info, {1, 10}).values);
  EXPECT_NE(encoding->settings({}), encoding->settings({{1, false}}));
  EXPECT_NE(encoding->settings({{1, true}}), encoding->settings({{1, false}}));
  EXPECT_FALSE(encoding->refuse({1, 15}));
  EXPECT_TRUE(encoding->refuse({1, 16}));
  EXPECT_TRUE(encoding->refuse({1, 10, 0, 0, {{std::nan(""), false}}}));
  EXPECT_EQ(refusal_of([&] {
              make_round_encoding(summed_options({{"privacy.sum_bits", "7"}}), layout);
            }),
            "privacy.sum_bits = 7: the sum of 10 clients could overflow; expected at least 8");
  EncodedUpdate encoded = encoding->encode(update.values, update.info, {1, 10});
  for (std::uint64_t& total : encoded.totals) total = -total;
  EXPECT_FALSE(encoding->decode(encoded.values, encoded.totals, 1, {1, 10}));
  update.values[7] = std::nanf("");
  EXPECT_THROW(encoding->encode(update.values, update.info, {1, 10}), RunError);
}

// The deviation of the released sum of so many updates of zeros.
double released_deviation(const Options& options, std::size_t floats, const SumRound& sum,
                          std::size_t survivors) {
  std::vector<Update> updates(survivors, {{{}, FloatBuffer(floats, 0.0F)}});
  for (std::size_t i = 0; i < survivors; ++i) updates[i].info.client = static_cast<ClientId>(i);
  const auto encoding = make_round_encoding(options, layout_of({static_cast<std::int64_t>(floats)}, 0));
  return l2(mean_through(*encoding, updates, sum).value().values) / std::sqrt(floats) *
         privacy_plan(options).denominator;
}

TEST(NoisyRound, TheHonestSurvivorsAloneAddTheWholeNoiseAndMoreForRounding) {
  const Given given{{"privacy.noise_multiplier", "0.5"}, {"privacy.clip_norm", "4"}};
  const SumRound sum{1, 10, 1, 2};
  EXPECT_NEAR(released_deviation(distributed_options(given), 40'000, sum, 7), 2, 0.03);
  Given coarse = given;
  coarse["privacy.sum_bits"] = "10";
  // The clip norm is 189 units, and rounding 40,000 values adds 10,000 to its square.
  EXPECT_NEAR(released_deviation(distributed_options(coarse), 40'000, sum, 7), 2 * 1.134, 0.035);
  coarse["privacy.sum_bits"] = "9";
  EXPECT_EQ(
      refusal_of([&] { make_round_encoding(distributed_options(coarse), layout_of({40'000}, 0)); }),
      "privacy.sum_bits = 9: too coarse for the noise of 10 clients on 40000 values; expected at least 10");
}

TEST(NoisyRound, TheNoiseIsWholeWithoutTheShareOfAnyOneClient) {
  for (const std::uint32_t clients : {2U, 3U, 4U}) {
    const Options options = distributed_options({{"data.clients", std::to_string(clients)}});
    EXPECT_NEAR(released_deviation(options, 20'000, {1, clients}, clients - 1), 1, 0.02) << clients;
  }
}

TEST(NoisyRound, ReleasesTheClippedSumOverAConstantAndNothingElse) {
  const auto encoding =
      make_round_encoding(distributed_options({{"privacy.noise_multiplier", "0.001"}}), layout_of({2}, 1));
  EXPECT_EQ(encoding->largest_shape(), (secure_sum::Shape{2, 32, 0}));
  std::vector<Update> updates(8, {{{.weight = 50, .train_loss = 3, .samples = 9}, {30, -40, 7}}});
  const MeanUpdate mean = mean_through(*encoding, updates, {1, 10, 1, 2}).value();
  EXPECT_NEAR(mean.values[0], 8 * 0.6 / 10, 2e-3);
  EXPECT_NEAR(mean.values[1], 8 * -0.8 / 10, 2e-3);
  EXPECT_EQ(mean.values[2], 0);
  EXPECT_EQ(mean.info.samples, 0);
}

TEST(NoisyRound, EachReleaseHasFreshNoiseAndEachSettingIsInTheDigest) {
  const ParameterLayout layout = layout_of({20}, 0);
  const auto encoding = make_round_encoding(distributed_options({{"privacy.insecure_seed", "-1"}}), layout);
  const FloatBuffer zeros(20, 0.0F);
  const EncodedUpdate first = encoding->encode(zeros, {}, {1, 10, 1, 2});
  EXPECT_TRUE(first.fresh_noise);
  EXPECT_NE(first.values, encoding->encode(zeros, {}, {1, 10, 1, 2}).values);
  for (const auto& [key, value] : Given{{"privacy.noise_multiplier", "0.9"},
                                        {"privacy.clip_norm", "2"},
                                        {"privacy.sum_bits", "16"},
                                        {"privacy.colluding", "0.2"},
                                        {"privacy.lost", "0.1"},
                                        {"privacy.insecure_seed", "1"},
                                        {"cohort.size", "9"},
                                        {"run.seed", "2"}}) {
    const Options other = distributed_options({{key, value}, {"privacy.insecure_seed", "-1"}});
    EXPECT_NE(make_round_encoding(other, layout)->settings({}), encoding->settings({})) << key;
  }
}

TEST(NoisyRound, RefusesSumsWithTooFewHonestSurvivors) {
  const auto encoding = make_round_encoding(distributed_options({}), layout_of({20}, 0));
  EXPECT_FALSE(encoding->refuse({1, 10, 1, 2}));
  EXPECT_FALSE(encoding->refuse({1, 8, 0, 0}));
  for (const SumRound& sum :
       {SumRound{1, 10, 1, 3}, {1, 10, 2, 2}, {1, 9, 0, 2}, {1, 7, 0, 0}, {1, 11, 1, 2}})
    EXPECT_TRUE(encoding->refuse(sum)) << sum.clients << " " << sum.colluding << " " << sum.lost;
  EXPECT_EQ(encoding->tolerated_losses({1, 10, 1, 2}), 2U);
  EXPECT_EQ(encoding->tolerated_losses({1, 9, 1, 2}), 1U);
  EXPECT_EQ(encoding->tolerated_losses({1, 5, 0, 1}), 0U);
}

TEST(NoisyRound, TheNoiseOfAPoissonCohortDoesNotTellItsSize) {
  const Options options = poisson_options();
  const NoiseShares shares = noise_shares(options);
  const double expected = std::sqrt(static_cast<double>(shares.most_clients) / shares.honest);
  for (const std::uint32_t clients : {60U, 140U})
    EXPECT_NEAR(released_deviation(options, 4096, {1, clients}, clients) / expected, 1, 0.045) << clients;
}

TEST(NoiseShares, APoissonCohortLeavesItsRangeMoreRarelyThanAccounted) {
  const CohortRange range = cohort_range(poisson_options());
  double below = 0, above = 0, mass = std::pow(0.9, 1000);
  for (std::uint32_t size = 0; size < 1000; ++size) {
    below += size < range.least ? mass : 0;
    above += size > range.most ? mass : 0;
    mass *= (1000.0 - size) / (size + 1) / 9;
  }
  for (const double tail : {below, above}) {
    EXPECT_LT(tail, kSumFailure);
    EXPECT_GT(tail, kSumFailure / 100);
  }
}

double gaussian_epsilon(double multiplier, std::uint64_t steps, double delta) {
  const auto accountant = accountants().make_default("rdp");
  accountant->add({NoiseKind::gaussian, multiplier, 1, steps});
  return accountant->epsilon(delta);
}

TEST(NoiseShares, TheLedgerCountsEachParticipationAndFailedSumsButNoSampling) {
  const Options options = poisson_options({{"privacy.delta", "1e-11"}});
  PrivacyLedger ledger(options, {});
  std::string text = ledger.head();
  for (const Round round : {1, 2, 2}) text += ledger.spend(round, std::array<ClientId, 1>{4});
  EXPECT_EQ(ledger.epsilon(), gaussian_epsilon(1, 3, 1e-11 - 3 * kSumFailure));
  PrivacyLedger resumed(options, {});
  EXPECT_EQ(resumed.restore(text, "ledger"), text.size());
  EXPECT_EQ(resumed.epsilon(), ledger.epsilon());
  EXPECT_EQ(resumed.rounds(), 2U);
  // A round that is begun anew is another release; one that a journal continues is not.
  EXPECT_FALSE(resumed.has_paid(2, 4));
  resumed.spend(2, std::array<ClientId, 1>{5});
  EXPECT_EQ(resumed.rounds(), 3U);
  PrivacyLedger continued(options, {});
  continued.restore(text, "ledger", ledger.head().size());
  EXPECT_TRUE(continued.has_paid(2, 4));
  EXPECT_THROW(
      PrivacyLedger(testing::private_options({{"privacy.delta", "1e-11"}}), {}).restore(text, "ledger"),
      FileError);
}

TEST(NoiseShares, OutsidersFaceAllSharesAndSamplingOnlyIfItIsHidden) {
  EXPECT_EQ(epsilon_against_outsiders(distributed_options({}), {5, 5}),
            gaussian_epsilon(std::sqrt(8.0 / 7), 5, 1e-5));
  const NoiseShares shares = noise_shares(poisson_options());
  const double unsampled =
      gaussian_epsilon(std::sqrt(static_cast<double>(shares.most_clients) / shares.honest), 21, 1e-5);
  EXPECT_LT(epsilon_against_outsiders(poisson_options(), {21, 100}), unsampled / 2);
  EXPECT_EQ(epsilon_against_outsiders(poisson_options(), {21, 100, true}), unsampled);
  for (const char* key : {"privacy.target_epsilon", "cohort.deadline_s"})
    EXPECT_EQ(epsilon_against_outsiders(poisson_options({{key, "50"}}), {21, 100}), unsampled) << key;
}

TEST(NoiseShares, SettingsWithoutAGuaranteeAreRefusedByName) {
  for (const auto& [key, value] : {std::pair{"privacy.colluding", "0.7"}, {"cohort.sampler", "poisson"}}) {
    Options options = distributed_options({{key, value}, {"data.clients", "20"}, {"cohort.size", "10"}});
    const std::string refusal = refusal_of([&] { testing::settle_privacy(options, 1); });
    EXPECT_NE(refusal.find(key), std::string::npos) << refusal;
  }
  for (const char* placement : {"client", "distributed"}) {
    Options options = distributed_options({{"privacy.placement", placement}});
    EXPECT_EQ(refusal_of([&] { testing::settle_privacy(options, 1); }), "accepted");
  }
}

}  // namespace
}  // namespace gossamer
