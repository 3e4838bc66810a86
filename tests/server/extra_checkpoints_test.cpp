#include "server/keeper/extra_checkpoints.h"

#include <gtest/gtest.h>

#include "core/checkpoint.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

int saved_of_100_rounds(Seconds length, Seconds cost, Seconds elsewhere = 0) {
  Seconds now = 0;
  ExtraCheckpoints extra(now);
  int saved = 0;
  for (Round round = 1; round <= 100; ++round) {
    extra.round_ended(now += length);
    if (extra.is_due()) {
      extra.saved(round, now += cost);
      ++saved;
    }
    extra.add_cost(round, elsewhere);
  }
  return saved;
}

TEST(ExtraCheckpoints, TakeAtMostATwentiethOfTheTime) {
  EXPECT_EQ(saved_of_100_rounds(3, 0.125), 100);
  EXPECT_EQ(saved_of_100_rounds(3, 0.25), 50);
  EXPECT_EQ(saved_of_100_rounds(3, 0.125, 0.125), 50);
  EXPECT_EQ(saved_of_100_rounds(3, 100), 1);
  EXPECT_EQ(saved_of_100_rounds(0.0625, 0), 6);
}

TEST(ExtraCheckpoints, EstimateTheFirstCostFromItsSize) {
  ExtraCheckpoints extra(0);
  extra.expect_bytes(300'000'000);
  extra.round_ended(19);
  EXPECT_FALSE(extra.is_due());
  extra.round_ended(21);
  EXPECT_TRUE(extra.is_due());
  extra.saved(2, 21.01);
  extra.expect_bytes(300'000'000);
  extra.round_ended(23);
  EXPECT_TRUE(extra.is_due());
}

TEST(ExtraCheckpoints, CountOnceEachRankHasWrittenItsFile) {
  const TemporaryFolder folder;
  CheckpointWriter announced;
  announced.add_pod(kClientFilesSection, std::uint64_t{2});
  announced.commit(checkpoint_path(folder.path(), 5));
  CheckpointWriter().commit(client_checkpoint_path(folder.path(), 5, "of-0"));
  EXPECT_EQ(latest_checkpoint(folder.path()), std::nullopt);
  CheckpointWriter().commit(checkpoint_path(folder.path(), 4));
  EXPECT_EQ(latest_checkpoint(folder.path()), 4);
  CheckpointWriter().commit(client_checkpoint_path(folder.path(), 5, "of-1"));
  EXPECT_EQ(latest_checkpoint(folder.path()), 5);
}

}  // namespace
}  // namespace gossamer
