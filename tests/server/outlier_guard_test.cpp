// Updates that are far from the others of their round.
#include "server/guards/outlier_guard.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "coordinator_support.h"
#include "server/lockstep_coordinator.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::vector<const Refuse*> refused(const Actions& actions) {
  std::vector<const Refuse*> all;
  for (const Action& action : actions) {
    if (const auto* refusal = std::get_if<Refuse>(&action)) all.push_back(refusal);
  }
  return all;
}

TEST(OutlierGuard, IsSureOnlyOfWhatTheRestOfTheRoundCannotChange) {
  std::mt19937 random(5);
  std::lognormal_distribution<double> norms(0, 4);
  for (int round = 0; round < 300; ++round) {
    const std::size_t clients = 3 + random() % 20;
    const std::size_t come = clients - random() % 2;  // one may be lost
    OutlierGuard guard(10);
    guard.begin(clients);
    std::vector<double> all, safe;
    for (std::size_t i = 0; i < come; ++i) {
      all.push_back(norms(random));
      guard.note(all.back());
      for (const double norm : all) {
        if (guard.is_safe(norm)) safe.push_back(norm);
      }
    }
    std::vector<double> sorted = all;
    std::ranges::sort(sorted);
    const double median = sorted[(sorted.size() - 1) / 2];
    for (const double norm : all) EXPECT_EQ(guard.is_outlier(norm), all.size() >= 3 && norm > 10 * median);
    for (const double norm : safe) EXPECT_FALSE(guard.is_outlier(norm));
    EXPECT_FALSE(safe.empty());
  }
}

// Or their updates would fill the memory.
TEST(OutlierGuard, IsSureOfMostUpdatesOfALargeRoundAfterAFew) {
  OutlierGuard guard(100);
  guard.begin(10'000);
  for (const double norm : {1.0, 1e6, 2.0, 1e6, 0.5, 1e6, 1.0}) guard.note(norm);
  EXPECT_FALSE(guard.is_safe(1));
  guard.note(1e6);
  EXPECT_TRUE(guard.is_safe(1));
  EXPECT_TRUE(guard.is_safe(50));
  EXPECT_FALSE(guard.is_safe(1e6));
}

TEST(OutlierGuard, NobodyIsFarFromTwoOrFromNothing) {
  OutlierGuard two(10);
  two.begin(2);
  two.note(1);
  two.note(1e6);
  EXPECT_TRUE(two.is_safe(1e6));
  EXPECT_FALSE(two.is_outlier(1e6));
  OutlierGuard still(10);
  still.begin(3);
  for (const double norm : {0.0, 0.0, 1.0}) still.note(norm);
  EXPECT_FALSE(still.is_outlier(1));
}

TEST(OutlierGuard, AllowsForClaimedStepsUpToItsFactor) {
  OutlierGuard guard(10);
  guard.begin(3);
  for (const double steps : {4.0, 1e12, 2.0}) guard.note(1, steps);
  EXPECT_EQ(guard.allowance(2), 1);
  EXPECT_EQ(guard.allowance(20), 5);
  EXPECT_EQ(guard.allowance(1e12), 10);
}

TEST(Coordinator, ShortensAnOutlierToTheMedianAndNamesItsClientOnce) {
  LockstepCoordinator coordinator(server_options({{"cohort.fraction", "1"}}), model_of({0, 0}));
  join_all(coordinator);
  for (const Round round : {1, 2}) {
    for (const ClientId client : {0, 2, 3}) coordinator.arrived(update_of(client, round, {2, 0}), 1);
    const Actions actions = coordinator.arrived(update_of(1, round, {0, -2048}), 1);
    ASSERT_NE(commit_in(actions), nullptr);
    EXPECT_THAT(coordinator.model()->values, ElementsAre(1.5 * round, -0.5 * round));
    EXPECT_EQ(commit_in(actions)->metrics.shortened, 1);
    EXPECT_EQ(commit_in(actions)->metrics.clients, 4);
    EXPECT_EQ(commit_in(actions)->note.contains("shortened the update of client 1"), round == 1);
    coordinator.committed(std::nullopt, 1);
  }
}

// One site whose features have another scale.
TEST(Coordinator, RefusesAnUpdateThatIsFarTooLargeAndGoesOn) {
  const Options options = server_options(
      {{"data.clients", "4"}, {"cohort.fraction", "1"}, {"run.rounds", "2"}, {"server.outliers", "refuse"}});
  LockstepCoordinator coordinator(options, model_of({0, 0}));
  join_all(coordinator);
  Actions actions;
  for (const ClientId client : {1, 0, 3, 2}) {
    const float scale = client == 1 ? 1000 : 1;
    actions = coordinator.arrived(update_of(client, 1, {scale, 0}), 1);
    EXPECT_EQ(refused(actions).size(), client == 2 ? 1U : 0U);
  }
  const auto refusals = refused(actions);
  ASSERT_EQ(refusals.size(), 1U);
  EXPECT_EQ(refusals[0]->client, 1);
  EXPECT_EQ(refusals[0]->round, 1);
  EXPECT_THAT(refusals[0]->reason, HasSubstr("norm is 1000, the median of its round 1"));
  ASSERT_NE(commit_in(actions), nullptr);
  EXPECT_EQ(commit_in(actions)->metrics.rejected, 1);
  EXPECT_EQ(commit_in(actions)->metrics.clients, 3);
  EXPECT_THAT(coordinator.model()->values, ElementsAre(1, 0));
  EXPECT_TRUE(coordinator.is_present(1));
}

TEST(Coordinator, TakesInAnyUpdateWhereTheGuardIsOffOrTheRunPrivate) {
  for (const std::map<std::string, std::string>& keys :
       {std::map<std::string, std::string>{{"server.outlier_factor", "0"}},
        {{"privacy.mechanism", "gaussian"},
         {"privacy.clip_norm", "1"},
         {"privacy.noise_multiplier", "1"},
         {"server.weighting", "uniform"}}}) {
    std::map<std::string, std::string> all = keys;
    all.insert({{"data.clients", "3"}, {"cohort.fraction", "1"}});
    LockstepCoordinator coordinator(server_options(all), model_of({0}));
    join_all(coordinator);
    Actions actions;
    for (const ClientId client : {0, 1, 2})
      actions = coordinator.arrived(update_of(client, 1, {client == 1 ? 3000.0F : 0.0F}), 1);
    EXPECT_TRUE(refused(actions).empty());
    EXPECT_FLOAT_EQ(coordinator.model()->values[0], 1000);
  }
}

// Every update refused is no success, however many rounds went by.
TEST(Coordinator, ARunInWhichNoUpdateCountedHasFailed) {
  const Options options = server_options({{"data.clients", "1"}, {"run.rounds", "1"}});
  LockstepCoordinator coordinator(options, model_of({0, 0}));
  join_all(coordinator);
  const Actions actions = coordinator.arrived(update_of(0, 1, {1}), 1);
  ASSERT_EQ(refused(actions).size(), 1U);
  const Actions end = coordinator.committed(std::nullopt, 1);
  EXPECT_FALSE(std::get<Finish>(end.at(0)).success);
  EXPECT_THAT(std::get<Finish>(end.at(0)).reason, HasSubstr("that of client 0 in round 1 was refused"));
}

}  // namespace
}  // namespace gossamer
