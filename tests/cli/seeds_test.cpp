#include "cli/run/seeds.h"

#include <gtest/gtest.h>

namespace gossamer {
namespace {

Options options_with(const std::string& out) {
  auto schema = std::make_shared<OptionSchema>();
  for (const char* key : {"run.seed", "run.seeds"}) schema->add(integer_option(key, 1, ""));
  schema->add(text_option("run.out", "", ""));
  schema->add(text_option("run.name", "run", ""));
  Options options(schema);
  options.set("run.out", out);
  return options;
}

TEST(Seeds, GiveEachRunAFolderOfItsOwn) {
  Options options = options_with("results/a/");
  EXPECT_EQ(runs_by_seed(options).size(), 1U);
  EXPECT_EQ(runs_by_seed(options)[0].text("run.out"), "results/a/");
  options.set("run.seeds", "3");
  options.set("run.seed", "7");
  const auto runs = runs_by_seed(options);
  ASSERT_EQ(runs.size(), 3U);
  for (std::size_t i = 0; i < 3; ++i) {
    const std::string seed = std::to_string(7 + i);
    EXPECT_EQ(runs[i].raw("run.seed"), seed);
    EXPECT_EQ(runs[i].text("run.out"), "results/a-seed" + seed);
    EXPECT_EQ(runs[i].text("run.name"), "run-seed" + seed);
    EXPECT_EQ(runs[i].integer("run.seeds"), 1);
  }
  options.set("run.out", "");
  EXPECT_EQ(runs_by_seed(options)[1].text("run.out"), "");
}

}  // namespace
}  // namespace gossamer
