// Batch-norm statistics in updates of older models.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator_support.h"
#include "server/flow_coordinator.h"

namespace gossamer {
namespace {

// Four clients get a weight of 0 and a variance of 1. Each adds 1 to the weight and measures a variance of 0.
FloatBuffer after_four_measurements(std::map<std::string, std::string> keys) {
  keys.insert({{"cohort.fraction", "1"}, {"run.rounds", "9"}});
  const auto layout = std::make_shared<const ParameterLayout>(std::vector<TensorSpec>{
      {"w", {1}, 0, 0, TensorRole::parameter}, {"variance", {1}, 0, 0, TensorRole::buffer}});
  FlowCoordinator coordinator(server_options(keys), std::make_shared<Parameters>(Parameters{layout, {0, 1}}));
  join_all(coordinator);
  for (ClientId client = 0; client < 4; ++client) {
    if (commit_in(coordinator.arrived(update_of(client, 1, {1, -1}), 1)) != nullptr)
      coordinator.committed(std::nullopt, 1);
  }
  return coordinator.model()->values;
}

TEST(StaleStatistics, MoveTowardsTheClientsValuesWhileParametersAddUp) {
  using ::testing::ElementsAre;
  constexpr float kQuarters = 0.75F * 0.75F * 0.75F * 0.75F;
  EXPECT_THAT(after_four_measurements({{"sync.mode", "async"}}), ElementsAre(4, 0));
  EXPECT_THAT(after_four_measurements({{"sync.mode", "async"}, {"server.lr", "0.25"}}),
              ElementsAre(1, kQuarters));
  EXPECT_THAT(after_four_measurements({{"sync.mode", "buffered"}, {"sync.buffer", "2"}}), ElementsAre(2, 0));
  EXPECT_THAT(after_four_measurements({{"sync.mode", "ssp"}, {"sync.staleness", "2"}}),
              ElementsAre(1, kQuarters));
  EXPECT_THAT(after_four_measurements({{"sync.mode", "ssp"}, {"sync.staleness", "0"}}), ElementsAre(1, 0));
  EXPECT_EQ(after_four_measurements({{"sync.mode", "async"}, {"sync.correction", "delay_compensation"}})[1],
            0);
}

}  // namespace
}  // namespace gossamer
