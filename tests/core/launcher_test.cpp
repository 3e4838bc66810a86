#include "core/system/launcher.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <string>

namespace gossamer {
namespace {

int copies_with(const std::map<std::string, std::string>& variables) {
  for (const auto& [name, value] : variables) setenv(name.c_str(), value.c_str(), 1);
  const int copies = processes_on_this_host();
  for (const auto& variable : variables) unsetenv(variable.first.c_str());
  return copies;
}

int copies_under_srun(const char* tasks, const char* node) {
  return copies_with({{"SLURM_STEP_TASKS_PER_NODE", tasks}, {"SLURM_NODEID", node}});
}

TEST(Launcher, SrunNamesTheTasksOfEachNode) {
  EXPECT_EQ(copies_under_srun("4", "0"), 4);
  EXPECT_EQ(copies_under_srun("12(x2),3,8(x10)", "1"), 12);
  EXPECT_EQ(copies_under_srun("12(x2),3,8(x10)", "2"), 3);
  EXPECT_EQ(copies_under_srun("12(x2),3,8(x10)", "12"), 8);
  for (const char* invalid : {"", "many", "-2(x9)", "4(x", "4(x2)"})
    EXPECT_EQ(copies_under_srun(invalid, "5"), 1);
}

TEST(Launcher, MpirunCountsBeforeTheSrunThatStartedIt) {
  EXPECT_EQ(copies_with({{"SLURM_STEP_TASKS_PER_NODE", "1(x3)"}, {"OMPI_COMM_WORLD_LOCAL_SIZE", "6"}}), 6);
}

}  // namespace
}  // namespace gossamer
