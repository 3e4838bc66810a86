#include "comms/liveness/silent_ranks.h"

#include <gmock/gmock.h>

namespace gossamer {
namespace {

// Rank 1 keeps beating.
std::pair<int, std::string> next_warning(SilentRanks& ranks) {
  for (int seconds = 1; seconds < 1000; ++seconds) {
    ranks.record_heartbeat(1, "first");
    if (std::string warning = ranks.advance_clock(1); !warning.empty()) return {seconds, warning};
  }
  return {};
}

TEST(SilentRanks, NamesOnlyTheSilentRankAndThenRarely) {
  SilentRanks ranks;
  ranks.record_heartbeat(2, "second");
  EXPECT_THAT(next_warning(ranks),
              ::testing::Pair(20, ::testing::HasSubstr("from rank 2 on second (20 s):")));
  EXPECT_EQ(next_warning(ranks).first, 600);
  ranks.record_heartbeat(2, "second");
  EXPECT_EQ(next_warning(ranks).first, 20);
  ranks.record_heartbeat(2, "second");
  EXPECT_EQ(next_warning(ranks).first, 600);
}

TEST(SilentRanks, ARankIsStuckFromTheLimitOn) {
  SilentRanks ranks;
  ranks.record_heartbeat(2, "second");
  next_warning(ranks);
  EXPECT_FALSE(ranks.stuck_rank(21));
  EXPECT_EQ(ranks.stuck_rank(20), "rank 2 on second (20 s)");
}

TEST(SilentRanks, TheWatchersOwnWorkIsNoWait) {
  SilentRanks ranks;
  ranks.record_heartbeat(2, "second");
  EXPECT_EQ(ranks.advance_clock(300), "");
}

}  // namespace
}  // namespace gossamer
