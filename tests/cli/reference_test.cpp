// docs/reference.md says what the program says.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <sstream>

#include "cli/list.h"
#include "core/files.h"
#include "engine/settings/configuration.h"
#include "tests/support/folders.h"

namespace gossamer {
namespace {

TEST(Reference, TablesOfKeysAndMethodsAreUpToDate) {
  const std::string page = read_text(source_folder() / "docs/reference.md");
  EXPECT_EQ(page, update_reference(page, *full_schema(), all_methods()))
      << "write them anew with: gossamer list --reference docs/reference.md";
}

TEST(Reference, CombinationsAreUpToDate) {
  EXPECT_EQ(read_text(source_folder() / "docs/combinations.md"), combinations_page())
      << "write them anew with: gossamer list --combinations docs/combinations.md";
}

// What the released commit 1699ff9 wrote is told apart by Options::digest(), which hashes the keys of that
// time.
TEST(Schema, KeepsTheReleasedKeysAndMarksNewerOnes) {
  std::istringstream lines(read_text(source_folder() / "tests/cli/released_keys.txt"));
  std::set<std::string> released;
  for (std::string key; std::getline(lines, key);) released.insert(key);
  const auto schema = full_schema();
  for (const OptionSpec& spec : schema->specs()) {
    EXPECT_NE(released.contains(spec.key), spec.is_new || spec.is_local)
        << spec.key << ": a key that 1699ff9 does not have is declared with .newer() or .local()";
    released.erase(spec.key);
  }
  EXPECT_THAT(released, ::testing::IsEmpty()) << "keys of 1699ff9 that no longer exist";
}

}  // namespace
}  // namespace gossamer
