#include "cli/help/help.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <iterator>
#include <sstream>

#include "core/files.h"

namespace gossamer {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Not;

OptionSchema completed_schema() {
  OptionSchema schema;
  schema.add(text_option("algorithm.name", "fedavg", "").one_of({"fedavg", "fedprox", "easgd"}));
  schema.add(flag_option("run.resume", false, ""));
  schema.add(integer_option("run.rounds", 20, ""));
  return schema;
}

// What bash offers for the last of these words.
std::vector<std::string> offered(const std::string& words) {
  const std::string path = ::testing::TempDir() + "gossamer_completion_" + std::to_string(getpid());
  write_atomically(path, bash_completion(commands(), completed_schema()));
  const std::string command = "bash -c '. " + path + " && COMP_WORDS=(" + words +
                              ") && COMP_CWORD=$((${#COMP_WORDS[@]} - 1)) && _gossamer gossamer "
                              "\"${COMP_WORDS[-1]}\" \"${COMP_WORDS[-2]}\" && echo \"${COMPREPLY[@]}\"'";
  FILE* const bash = popen(command.c_str(), "r");
  std::string text;
  for (int c = std::fgetc(bash); c != EOF; c = std::fgetc(bash)) text += static_cast<char>(c);
  EXPECT_EQ(pclose(bash), 0) << command;
  std::filesystem::remove(path);
  std::istringstream lines(text);
  return {std::istream_iterator<std::string>(lines), {}};
}

TEST(Completion, OffersCommands) {
  EXPECT_THAT(offered("gossamer si"), ElementsAre("simulate"));
  EXPECT_THAT(offered("gossamer \"\""), AllOf(Contains("server"), Contains("--version")));
}

TEST(Completion, OffersKeysOnlyToCommandsThatTakeThem) {
  EXPECT_THAT(offered("gossamer simulate --run.r"), ElementsAre("--run.resume", "--run.rounds"));
  EXPECT_THAT(offered("gossamer plot --"), AllOf(Contains("--out"), Not(Contains("--run.rounds"))));
}

TEST(Completion, OffersWhatAKeyAccepts) {
  EXPECT_THAT(offered("gossamer simulate --algorithm.name fed"), ElementsAre("fedavg", "fedprox"));
  EXPECT_THAT(offered("gossamer simulate --algorithm.name = e"), ElementsAre("easgd"));
  EXPECT_THAT(offered("gossamer simulate --run.resume ="), ElementsAre("true", "false"));
}

TEST(Completion, LeavesOtherWordsToFiles) { EXPECT_THAT(offered("gossamer simulate fi"), IsEmpty()); }

}  // namespace
}  // namespace gossamer
