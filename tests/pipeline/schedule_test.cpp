#include "pipeline/schedule.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

namespace gossamer {
namespace {

std::string spelt(Schedule schedule, std::int64_t stage, std::int64_t stages, std::int64_t micro_batches) {
  std::string text;
  for (const StageStep& step : steps_between_flushes(schedule, stage, stages, micro_batches)) {
    text += "FBU"[static_cast<int>(step.kind)];
    if (step.kind != StageStep::Kind::update) text += std::to_string(step.micro_batch);
  }
  return text;
}

TEST(Schedule, HasTheOrderOfItsPaper) {
  EXPECT_EQ(spelt(Schedule::gpipe, 1, 3, 3), "F0F1F2B0B1B2U");
  EXPECT_EQ(spelt(Schedule::one_f_one_b, 0, 3, 4), "F0F1F2B0F3B1B2B3U");
  EXPECT_EQ(spelt(Schedule::one_f_one_b, 2, 3, 2), "F0B0F1B1U");
  EXPECT_EQ(spelt(Schedule::one_f_one_b, 0, 4, 2), "F0F1B0B1U");
  EXPECT_EQ(spelt(Schedule::pipedream, 1, 3, 3), "F0F1B0UF2B1UB2U");
}

TEST(Schedule, PipedreamsBatchesAreAsStaleAsTheStagesBehindThem) {
  for (std::int64_t stage = 0; stage < 5; ++stage) {
    std::int64_t updates = 0;
    for (const StageStep& step : steps_between_flushes(Schedule::pipedream, stage, 5, 9)) {
      updates += step.kind == StageStep::Kind::update ? 1 : 0;
      if (step.kind != StageStep::Kind::forward) continue;
      EXPECT_EQ(updates, std::max<std::int64_t>(0, step.micro_batch - (4 - stage)));
    }
  }
}

TEST(Schedule, CutsBatchesEvenlyWithinTheirLimits) {
  using testing::ElementsAre;
  EXPECT_THAT(micro_batch_sizes(10, 4, 1), ElementsAre(3, 3, 2, 2));
  EXPECT_THAT(micro_batch_sizes(2, 4, 1), ElementsAre(1, 1));
  EXPECT_THAT(micro_batch_sizes(5, 4, 2), ElementsAre(3, 2));
  EXPECT_THAT(micro_batch_sizes(2001, 1, 1), ElementsAre(667, 667, 667));
}

}  // namespace
}  // namespace gossamer
