#include "core/optimizers/learning_rate.h"

#include <gtest/gtest.h>

#include <cmath>

#include "client/trainers/federated_model.h"
#include "core/error.h"
#include "engine/defaults/defaults.h"
#include "support.h"

namespace gossamer {
namespace {

using testing::make_options;
using testing::patterns;
using Keys = std::vector<std::pair<std::string, std::string>>;

std::vector<double> rates(Keys keys, int rounds) {
  keys.emplace_back("client.lr", "2");
  const LearningRate rate(make_options(keys));
  std::vector<double> all;
  for (Round round = 1; round <= rounds; ++round) all.push_back(rate.at(round));
  return all;
}

void expect_rates(const std::vector<double>& rates, const std::vector<double>& wanted) {
  ASSERT_EQ(rates.size(), wanted.size());
  for (std::size_t i = 0; i < rates.size(); ++i) EXPECT_NEAR(rates[i], wanted[i], 1e-12) << "round " << i + 1;
}

TEST(LearningRate, FollowsItsSchedule) {
  expect_rates(rates({}, 3), {2, 2, 2});
  expect_rates(rates({{"client.lr_schedule", "step"},
                      {"client.lr_schedule.step.rounds", "2"},
                      {"client.lr_schedule.step.factor", "0.5"}},
                     5),
               {2, 2, 1, 1, 0.5});
  expect_rates(
      rates({{"client.lr_schedule", "exponential"}, {"client.lr_schedule.exponential.factor", "0.5"}}, 3),
      {2, 1, 0.5});
  expect_rates(rates({{"client.lr_schedule", "inverse_sqrt"}}, 4),
               {2, 2 / std::sqrt(2.0), 2 / std::sqrt(3.0), 1});
  // Half a period in four rounds, from 2 to 0.4, where it stays after them.
  const double last = 0.4 + 1.6 * (1 - std::sqrt(0.5)) / 2;
  expect_rates(rates({{"client.lr_schedule", "cosine"},
                      {"client.lr_schedule.cosine.rounds", "4"},
                      {"client.lr_schedule.cosine.final", "0.2"}},
                     6),
               {2, 0.4 + 1.6 * (1 + std::sqrt(0.5)) / 2, 1.2, last, 0.4, 0.4});
}

TEST(LearningRate, RisesFirst) {
  const Keys warm{{"client.warmup_rounds", "3"}};
  expect_rates(rates(warm, 5), {0.5, 1, 1.5, 2, 2});
  // 1 / sqrt(round) from there on.
  expect_rates(rates({{"client.warmup_rounds", "3"}, {"client.lr_schedule", "inverse_sqrt"}}, 5),
               {0.5, 1, 1.5, 2, 4 / std::sqrt(5.0)});
}

TEST(LearningRate, OfACosineEndsWithTheRun) {
  auto schema = std::make_shared<OptionSchema>();
  schema->add(real_option("client.lr", 1, ""));
  schema->add(integer_option("run.rounds", 10, "").local());
  add_learning_rate_options(*schema);
  Options options(schema);
  options.set("client.lr_schedule", "cosine");
  options.set("client.warmup_rounds", "2");
  fit_cosine(options, RunsIn::simulation);
  EXPECT_EQ(options.integer("client.lr_schedule.cosine.rounds"), 8);
  // Resumed for longer, it stays as it was, and a process with other rounds is told apart.
  const auto digest = options.digest();
  options.set("run.rounds", "20");
  fit_cosine(options, RunsIn::simulation);
  EXPECT_EQ(options.digest(), digest);
  options.set("client.lr_schedule.cosine.rounds", "0");
  fit_cosine(options, RunsIn::simulation);
  EXPECT_NE(options.digest(), digest);
}

// One round, as it is with a schedule, and with the rate that the schedule has by then.
class EveryAlgorithmsRate : public ::testing::TestWithParam<std::string> {};

TEST_P(EveryAlgorithmsRate, FollowsTheSchedule) {
  const auto examples = patterns(40, 5);
  const auto train = [&](Keys keys) {
    keys.insert(keys.end(), {{"algorithm.name", GetParam()}, {"model.name", "logistic"}});
    if (GetParam() != "fedsgd") keys.emplace_back("client.local_steps", "3");
    const Options options = make_options(keys);
    auto model = make_federated_model(options, examples->shape());
    const std::vector<float> global(model->values().begin(), model->values().end());
    TrainingState state;
    const Update update = algorithms()
                              .make(options)
                              ->make_trainer(options, std::move(model))
                              ->train(global, {1, 3, examples, &state});
    state[Kept::reference] = update.values;
    return state;
  };
  const TrainingState scheduled = train({{"client.lr", "0.4"},
                                         {"client.lr_schedule", "exponential"},
                                         {"client.lr_schedule.exponential.factor", "0.5"}});
  EXPECT_EQ(scheduled, train({{"client.lr", "0.1"}}));
  EXPECT_NE(scheduled, train({{"client.lr", "0.4"}}));
}

INSTANTIATE_TEST_SUITE_P(LearningRate, EveryAlgorithmsRate,
                         ::testing::Values("fedavg", "fedsgd", "fedprox", "scaffold", "fednova", "feddyn",
                                           "local_sgd", "easgd", "eamsgd", "downpour", "fedasync", "fedbuff"),
                         [](const auto& name) { return name.param; });

TEST(LearningRate, IsConstantWhereARuleNeedsIt) {
  for (const char* name : {"adaptive_tau", "dc_asgd"}) {
    for (const auto& key : Keys{{"client.lr_schedule", "step"}, {"client.warmup_rounds", "2"}}) {
      EXPECT_THROW(make_options({{"algorithm.name", name}, key}), ConfigError);
    }
  }
}

}  // namespace
}  // namespace gossamer
