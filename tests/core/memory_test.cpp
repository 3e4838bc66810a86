#include "core/system/memory.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kMachine = 1000;

void write(const std::filesystem::path& file, const std::string& text) {
  std::filesystem::create_directories(file.parent_path());
  std::ofstream(file) << text << '\n';
}

TEST(Memory, IsThatOfTheMachineOrLess) {
  EXPECT_GT(usable_memory(), 1U << 20U);
  const TemporaryFolder folder;
  EXPECT_EQ(usable_memory(kMachine, folder / "", "0::/\n"), kMachine);
  write(folder / "jobs/memory.max", "300");
  write(folder / "jobs/one/memory.max", "max");
  EXPECT_EQ(usable_memory(kMachine, folder / "", "0::/jobs/one\n"), 300U) << "that of the group around it";
  write(folder / "jobs/one/memory.max", "5000");
  EXPECT_EQ(usable_memory(kMachine, folder / "", "0::/jobs/one\n"), 300U);
}

TEST(Memory, OfTheFirstVersionOfGroupsHasAnotherFile) {
  const TemporaryFolder folder;
  write(folder / "memory/docker/1/memory.limit_in_bytes", "400");
  EXPECT_EQ(usable_memory(kMachine, folder / "", "5:memory:/docker/1\n0::/\n"), 400U);
  write(folder / "memory/docker/1/memory.limit_in_bytes", "9223372036854771712");  // without a bound
  EXPECT_EQ(usable_memory(kMachine, folder / "", "5:memory:/docker/1\n0::/\n"), kMachine);
}

}  // namespace
}  // namespace gossamer
