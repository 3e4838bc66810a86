#include "cli/help/help.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace gossamer {
namespace {

using ::testing::HasSubstr;

TEST(ManPage, HasEveryCommandWithItsFlagsAndEveryKey) {
  OptionSchema schema;
  schema.add(text_option("model.name", "mlp", "what is trained").one_of({"mlp", "cnn"}));
  const std::string page = man_page(commands(), schema);
  for (const CommandSpec& spec : commands()) {
    std::string name;
    for (const char letter : spec.name) name += letter == '-' ? "\\-" : std::string(1, letter);
    EXPECT_THAT(page, HasSubstr("\\fBgossamer " + name));
    for (const CommandFlag& flag : spec.flags) EXPECT_THAT(page, HasSubstr("\\fB\\-\\-" + flag.name));
  }
  EXPECT_THAT(page, HasSubstr(".TP\n\\fBmodel.name = mlp\\fR\nwhat is trained (mlp, cnn)\n"));
}

TEST(ManPage, HelpIsNoMacro) {
  OptionSchema schema;
  schema.add(text_option("data.path", "", ".csv or a \\ in it"));
  EXPECT_THAT(man_page({}, schema), HasSubstr("\n\\&.csv or a \\e in it\n"));
}

}  // namespace
}  // namespace gossamer
