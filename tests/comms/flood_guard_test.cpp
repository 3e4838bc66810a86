#include "comms/security/flood_guard.h"

#include <gtest/gtest.h>

#include "comms/codec.h"

namespace gossamer {
namespace {

TEST(FloodGuard, AdmitsAskedAnswersAfterAnyNumberOfRefusedOnes) {
  FloodGuard guard;
  std::int64_t admitted = 0;
  for (int i = 0; i < 100; ++i) admitted += guard.admits_answer(3) ? 1 : 0;
  EXPECT_EQ(admitted, FloodGuard::kSpareAnswers);
  EXPECT_TRUE(guard.admits_answer(4));
  guard.ask(3, 1);
  EXPECT_TRUE(guard.admits_answer(3));
  EXPECT_FALSE(guard.admits_answer(3));
}

TEST(FloodGuard, AdmitsQueuedHellosAnOldUpdateAndThenAHelloPerSecond) {
  FloodGuard guard;
  FloodGuard::Clock::time_point now;
  ASSERT_TRUE(guard.admits_other(1, 5'000'000'000, now));
  for (int i = 0; i < 2048; ++i) ASSERT_TRUE(guard.admits_other(1, kHelloBytes, now)) << i;
  for (int i = 0; i < 10'000; ++i)
    ASSERT_TRUE(guard.admits_other(1, kHelloBytes, now += std::chrono::seconds(1))) << i;
}

TEST(FloodGuard, ALongSilenceBuysNoLargerBurst) {
  FloodGuard guard;
  ASSERT_TRUE(guard.admits_other(1, 0, {}));
  const FloodGuard::Clock::time_point later(std::chrono::hours(1000));
  int admitted = 0;
  for (int i = 0; i < 10'000; ++i) admitted += guard.admits_other(1, 0, later) ? 1 : 0;
  EXPECT_EQ(admitted, FloodGuard::kBurstFrames);
}

}  // namespace
}  // namespace gossamer
