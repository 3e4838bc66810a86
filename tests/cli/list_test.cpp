#include "cli/list.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <nlohmann/json.hpp>

#include "core/error.h"
#include "core/files.h"
#include "core/settings/listing.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;

std::vector<MethodGroup> make_groups() {
  std::vector<MethodInfo> compressors{
      {"none", "floats as they are", "", {}},
      {"top_k",
       "the largest entries",
       "Aji, Heafield: Sparse communication, 2017",
       {real_option("compression.top_k.keep", 0.01, "share kept").above(0).at_most(1)}}};
  return {{"models", "model.name", "mlp", "what is trained", {{"mlp", "two hidden layers", "", {}}}},
          {"compressors", "compression.up", "none", "how updates travel", compressors},
          {"compressors", "compression.down", "none", "how models travel", {compressors.front()}}};
}

OptionSchema listed_schema() {
  OptionSchema schema;
  schema.add(integer_option("run.rounds", 20, "how many rounds").at_least(1).by_default());
  schema.add(flag_option("run.overwrite", false, "a|b"));
  schema.add(text_option("run.out", "", "folder"));
  add_methods(schema, make_groups()[0]);
  add_methods(schema, make_groups()[1]);
  return schema;
}

TEST(List, ShowsEveryKindOnceAndAligned) {
  EXPECT_EQ(list_methods(make_groups()),
            "models (model.name)\n"
            "  mlp    two hidden layers\n"
            "\n"
            "compressors (compression.up, compression.down)\n"
            "  none   floats as they are\n"
            "  top_k  the largest entries\n"
            "         (Aji, Heafield: Sparse communication, 2017)\n");
}

TEST(List, FitsEightyColumns) {
  std::vector<MethodGroup> groups = make_groups();
  const std::string first(71, 'a');
  groups[0].methods[0].help = first + " and more";
  EXPECT_EQ(list_methods(groups, "models"), "models (model.name)\n  mlp    " + first + "\n         and more\n");
}

TEST(List, ShowsOneKind) {
  EXPECT_EQ(list_methods(make_groups(), "models"), "models (model.name)\n  mlp    two hidden layers\n");
}

TEST(List, AnUnknownKindIsRefusedWithTheNearest) {
  try {
    list_methods(make_groups(), "model");
    FAIL() << "an unknown kind was listed";
  } catch (const ConfigError& e) {
    EXPECT_STREQ(e.what(), "list model: no such kind; the nearest is models (kinds: models, compressors)");
  }
}

TEST(List, AsJsonHasEveryKeyAndRegistry) {
  const auto all = nlohmann::json::parse(list_as_json(listed_schema(), make_groups()));
  ASSERT_EQ(all.at("keys").size(), 6U);
  EXPECT_EQ(all["keys"][0], nlohmann::json::parse(R"({"key": "run.rounds", "kind": "integer", "default": "20",
      "minimum": 1, "minimum_excluded": false, "maximum": null, "may_be_infinite": false, "choices": [],
      "choosers": [], "method": "", "local": true, "scope": "default", "help": "how many rounds"})"));
  EXPECT_EQ(all["keys"][5], nlohmann::json::parse(R"({"key": "compression.top_k.keep", "kind": "real",
      "default": "0.01", "minimum": 0, "minimum_excluded": true, "maximum": 1, "may_be_infinite": false,
      "choices": [], "choosers": ["compression.up"], "method": "top_k", "local": false, "scope": "shared",
      "help": "share kept"})"));
  ASSERT_EQ(all.at("registries").size(), 3U);
  EXPECT_EQ(all["registries"][0], nlohmann::json::parse(R"({"kind": "models", "chooser": "model.name",
      "default": "mlp", "methods": [{"name": "mlp", "help": "two hidden layers", "paper": ""}]})"));
}

TEST(Reference, SaysDefaultRangeAndMeaningOfEveryKey) {
  const std::string page = reference_keys(listed_schema(), make_groups());
  EXPECT_THAT(page, HasSubstr("### [run]\n\n| setting | default | accepted | meaning |\n| --- |"));
  EXPECT_THAT(page, HasSubstr("| `run.rounds` | `20` | integer >= 1 | how many rounds |\n"));
  EXPECT_THAT(page, HasSubstr("| `run.overwrite` | `false` | true, false | a\\|b |\n"));
  EXPECT_THAT(page, HasSubstr("| `run.out` |  | text | folder |\n"));
  EXPECT_THAT(page, HasSubstr("| `compression.up` | `none` | none, top_k | how updates travel |\n"));
  EXPECT_THAT(page, HasSubstr("| *with `compression.up = top_k`* |  |  |  |\n"
                              "| `compression.top_k.keep` | `0.01` | number > 0, <= 1 | share kept |\n"));
  EXPECT_THAT(page, HasSubstr("Chosen by `compression.up` (default `none`) and `compression.down`"));
  EXPECT_THAT(page,
              HasSubstr("| `top_k` | the largest entries | Aji, Heafield: Sparse communication, 2017 |\n"));
}

TEST(Reference, ListsTheLocalKeysAndNoOthers) {
  OptionSchema schema = listed_schema();
  schema.add(text_option("model.cache", "", "folder").local());
  EXPECT_THAT(reference_keys(schema, make_groups()),
              HasSubstr("\n\n- `run.rounds`, `run.overwrite`, `run.out`\n- `model.cache`\n\n## Methods"));
}

TEST(Reference, IsWrittenBetweenTheMarkersAndIsThenUpToDate) {
  const std::string before = "# Title\n<!-- keys -->\nout of date\n<!-- end of keys -->\ntail\n";
  const std::string after = update_reference(before, listed_schema(), make_groups());
  EXPECT_TRUE(after.starts_with("# Title\n<!-- keys -->\n"));
  EXPECT_TRUE(after.ends_with("<!-- end of keys -->\ntail\n"));
  EXPECT_THAT(after, ::testing::Not(HasSubstr("out of date")));
  EXPECT_EQ(update_reference(after, listed_schema(), make_groups()), after);
  EXPECT_THROW(update_reference("# Title\n<!-- keys -->\n", listed_schema(), make_groups()), FileError);
}

TEST(Reference, TheCommandBringsAPageUpToDate) {
  const std::string path = ::testing::TempDir() + "gossamer_reference.md";
  write_atomically(path, "<!-- keys -->\n<!-- end of keys -->\n");
  const auto schema = std::make_shared<OptionSchema>(listed_schema());
  EXPECT_EQ(
      list_command(parse_command_line({"list", "--reference", path}, commands(), schema), make_groups()), 0);
  const std::string page = read_text(path);
  EXPECT_THAT(page, HasSubstr("| `run.rounds` | `20` |"));
  EXPECT_EQ(update_reference(page, *schema, make_groups()), page);
  std::filesystem::remove(path);
}

}  // namespace
}  // namespace gossamer
