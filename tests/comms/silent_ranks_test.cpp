#include "comms/liveness/silent_ranks.h"

#include <gmock/gmock.h>

namespace gossamer {
namespace {

// Rank 1 keeps beating.
std::pair<int, std::string> next_warning(SilentRanks& ranks) {
  for (int seconds = 1; seconds < 1000; ++seconds) {
    ranks.hear(1, "first");
    if (std::string warning = ranks.pass(1); !warning.empty()) return {seconds, warning};
  }
  return {};
}

TEST(SilentRanks, NamesOnlyTheSilentRankAndThenRarely) {
  SilentRanks ranks;
  ranks.hear(2, "second");
  EXPECT_THAT(next_warning(ranks),
              ::testing::Pair(20, ::testing::HasSubstr("from rank 2 on second (20 s):")));
  EXPECT_EQ(next_warning(ranks).first, 600);
  ranks.hear(2, "second");
  EXPECT_EQ(next_warning(ranks).first, 20);
  ranks.hear(2, "second");
  EXPECT_EQ(next_warning(ranks).first, 600);
}

TEST(SilentRanks, TheWatchersOwnWorkIsNoWait) {
  SilentRanks ranks;
  ranks.hear(2, "second");
  EXPECT_EQ(ranks.pass(300), "");
}

}  // namespace
}  // namespace gossamer
