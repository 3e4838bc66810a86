#include "core/system/processors.h"

#include <gtest/gtest.h>
#include <sched.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

// Under taskset, in a container or in a job there are fewer than the machine has.
TEST(Processors, AreThoseThatThisProcessMayUse) {
  cpu_set_t before;
  ASSERT_EQ(sched_getaffinity(0, sizeof before, &before), 0);
  EXPECT_EQ(count_processors(usable_processors()), CPU_COUNT(&before));
  int last = 0;
  for (int i = 0; i < CPU_SETSIZE; ++i) {
    if (CPU_ISSET(i, &before)) last = i;
  }
  cpu_set_t one;
  CPU_ZERO(&one);
  CPU_SET(last, &one);
  ASSERT_EQ(sched_setaffinity(0, sizeof one, &one), 0);
  const auto alone = usable_processors();
  ASSERT_EQ(sched_setaffinity(0, sizeof before, &before), 0);
  EXPECT_EQ(count_processors(alone), 1);
  const auto at = static_cast<std::size_t>(last);
  EXPECT_EQ(alone[at / 64], std::uint64_t{1} << at % 64);
}

class ControlGroups : public ::testing::Test {
 protected:
  void write(const std::string& file, const std::string& text) {
    std::filesystem::create_directories((folder_ / file).parent_path());
    std::ofstream(folder_ / file) << text << '\n';
  }
  std::optional<int> quota(const std::string& membership) const {
    return processor_quota(folder_ / "", membership);
  }
  TemporaryFolder folder_;
};

TEST_F(ControlGroups, BoundTheNumberOfThreads) {
  write("cpu.max", "max 100000");
  EXPECT_EQ(quota("0::/\n"), std::nullopt);
  write("jobs/cpu.max", "250000 100000");
  write("jobs/one/cpu.max", "max 100000");
  EXPECT_EQ(quota("0::/jobs/one\n"), 3) << "that of the group around it";
  write("jobs/one/cpu.max", "50000 100000");
  EXPECT_EQ(quota("0::/jobs/one\n"), 1);
  EXPECT_EQ(quota("0::/elsewhere\n"), std::nullopt);
}

TEST_F(ControlGroups, OfTheFirstVersionHaveTwoFiles) {
  const std::string membership = "5:devices:/\n4:cpu,cpuacct:/docker/1\n0::/\n";
  write("cpu/docker/1/cpu.cfs_quota_us", "-1");
  write("cpu/docker/1/cpu.cfs_period_us", "100000");
  EXPECT_EQ(quota(membership), std::nullopt);
  write("cpu/cpu.cfs_quota_us", "400000");  // in a container the group's own path may not be there
  write("cpu/cpu.cfs_period_us", "100000");
  EXPECT_EQ(quota(membership), 4);
}

}  // namespace
}  // namespace gossamer
