#include "cli/stop_signal.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <thread>

namespace gossamer {
namespace {

// The earlier thread stands for those of OpenBLAS. The kernel gives it every signal that others block.
void stop_twice_beside_an_earlier_thread() {
  std::thread([] {
    for (;;) pause();
  }).detach();
  StopSignal stop;
  kill(getpid(), SIGTERM);
  while (!stop.requested()) std::this_thread::yield();
  kill(getpid(), SIGINT);
  for (;;) pause();
}

TEST(StopSignal, SurvivesTheFirstSignalOnlyWhicheverThreadTakesIt) {
  EXPECT_EXIT(stop_twice_beside_an_earlier_thread(), ::testing::KilledBySignal(SIGINT), "");
}

}  // namespace
}  // namespace gossamer
