// Rounds in lockstep with too few updates, and the end of a run that has them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

#include "coordinator_support.h"
#include "server/lockstep_coordinator.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;

Finish end_of(Coordinator& coordinator) {
  return std::get<Finish>(coordinator.committed(std::nullopt, 1).at(0));
}

TEST(SmallRounds, MakeNoModelEvenIfAllWhoStartedAnswer) {
  for (const auto& [key, value] :
       {std::pair{"cohort.sampler", "poisson"}, {"devices.straggler_fraction", "0.2"}}) {
    LockstepCoordinator coordinator(server_options({{"data.clients", "12"},
                                                    {"cohort.size", "5"},
                                                    {"cohort.min_size", "5"},
                                                    {"run.rounds", "99"},
                                                    {key, value}}),
                                    model_of({0}));
    Actions actions = join_all(coordinator);
    std::array<int, 2> rounds{};  // with too few updates, and with enough
    for (Round round = 1; round <= 60; ++round) {
      const float before = coordinator.model()->values[0];
      const auto* send = std::get_if<SendModel>(&actions.at(0));
      const std::vector<ClientId> cohort = send != nullptr ? send->clients : std::vector<ClientId>{};
      for (const ClientId client : cohort) coordinator.arrived(update_of(client, round, {1}), 1);
      const bool enough = cohort.size() >= 5;
      ++rounds.at(enough ? 1 : 0);
      ASSERT_EQ(coordinator.model()->values[0], enough ? before + 1 : before) << key << ", round " << round;
      actions = coordinator.committed(std::nullopt, 1);
    }
    EXPECT_GT(rounds[0], 0) << key;
    EXPECT_GT(rounds[1], 0) << key;
  }
}

TEST(SmallRounds, OfAWholeCohortMakeAModelWhateverTheLeastNumberOfClients) {
  LockstepCoordinator coordinator(server_options({{"cohort.size", "1"}, {"cohort.min_size", "3"}}),
                                  model_of({0}));
  const ClientId asked = std::get<SendModel>(join_all(coordinator).at(0)).clients.at(0);
  coordinator.arrived(update_of(asked, 1, {2}), 1);
  EXPECT_EQ(coordinator.model()->values[0], 2);
}

TEST(LastRound, FailsIfItLosesItsClients) {
  LockstepCoordinator coordinator(server_options({{"data.clients", "1"}, {"run.rounds", "2"}}),
                                  model_of({0}));
  join_all(coordinator);
  coordinator.arrived(update_of(0, 1, {1}), 1);
  coordinator.committed(std::nullopt, 1);
  coordinator.left(0, "diverged", 1);
  const Finish end = end_of(coordinator);
  EXPECT_FALSE(end.success);
  EXPECT_THAT(end.reason, HasSubstr("client 0 (diverged)"));
}

TEST(LastRound, SucceedsIfClientsLeaveAfterTheirUpdates) {
  LockstepCoordinator coordinator(
      server_options(
          {{"data.clients", "2"}, {"cohort.fraction", "1"}, {"cohort.min_size", "2"}, {"run.rounds", "1"}}),
      model_of({0}));
  join_all(coordinator);
  coordinator.arrived(update_of(0, 1, {1}), 1);
  coordinator.left(0, "done", 1);
  coordinator.arrived(update_of(1, 1, {1}), 1);
  EXPECT_TRUE(end_of(coordinator).success);
}

TEST(LastRound, FailsIfNoUpdateEverArrived) {
  LockstepCoordinator coordinator(server_options({{"cohort.deadline_s", "1"}, {"run.rounds", "1"}}),
                                  model_of({0}));
  const ClientId asked = std::get<SendModel>(join_all(coordinator).at(0)).clients.at(0);
  coordinator.dropped(asked, 1, 1);
  const Finish end = end_of(coordinator);
  EXPECT_FALSE(end.success);
  EXPECT_THAT(end.reason, HasSubstr("no update counted"));
}

}  // namespace
}  // namespace gossamer
