#include "datasets/splits/content_split.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <set>

#include "datasets/partitions/partition.h"
#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using SplitKeys = std::vector<std::pair<std::string, std::string>>;
using PlacedRows = std::multiset<std::pair<ClientId, float>>;  // client -1: held out

// Row i has the feature i % different, the label of that feature and one of five owners.
std::string numbered_table(int first, int end, int different = 1 << 20) {
  std::string text = "x,who,label\n";
  for (int i = first; i < end; ++i) {
    text += std::to_string(i % different * 2) + ",w" + std::to_string(i % 5) + "," +
            std::to_string(i % different % 4) + "\n";
  }
  return text;
}

PlacedRows placed_rows(const std::string& table, SplitKeys keys) {
  const testing_data::TempFolder folder;
  keys.insert(keys.begin(), {{"data.dataset", "csv"},
                             {"data.path", folder.write("rows.csv", table)},
                             {"data.client_column", "who"},
                             {"data.clients", "4"},
                             {"data.split", "content"}});
  const auto data = testing_data::make_data(keys);
  PlacedRows rows;
  for (ClientId client = -1; client < data->clients(); ++client) {
    const auto examples = client < 0 ? data->test() : data->client(client);
    for (const float x : testing_data::gather_all(*examples).features) rows.emplace(client, x);
  }
  return rows;
}

std::size_t moved_rows(const PlacedRows& first, const PlacedRows& second) {
  PlacedRows moved;
  std::ranges::set_symmetric_difference(first, second, std::inserter(moved, moved.end()));
  return moved.size();
}

double rows_at_client(const PlacedRows& rows, ClientId client) {
  return static_cast<double>(
      std::ranges::count_if(rows, [&](const auto& row) { return row.first == client; }));
}

std::vector<std::string> private_partitions() {
  std::vector<std::string> names = partitions().names();
  std::erase(names, "file");  // private runs refuse it
  return names;
}

class ContentSplit : public ::testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(Partitions, ContentSplit, ::testing::ValuesIn(private_partitions()),
                         [](const auto& test) { return test.param; });

TEST_P(ContentSplit, ARowLessMovesNoOther) {
  for (const int different : {1 << 20, 12}) {
    SplitKeys keys{{"data.partition", GetParam()}};
    const std::string all = numbered_table(0, 600, different), less = numbered_table(1, 600, different);
    EXPECT_EQ(moved_rows(placed_rows(all, keys), placed_rows(less, keys)), 1U);
    keys.emplace_back("data.split", "position");
    EXPECT_GT(moved_rows(placed_rows(all, keys), placed_rows(less, keys)), 10U);
  }
}

TEST(ContentSplitSizes, EqualRowsAreSpreadLikeOthers) {
  const PlacedRows rows = placed_rows(numbered_table(0, 5000, 2), {{"data.partition", "iid"}});
  // Four standard deviations of a binomial number.
  for (ClientId client = -1; client < 4; ++client) EXPECT_NEAR(rows_at_client(rows, client), 1000, 114);
}

TEST(ContentSplitSizes, ShardsHaveFewClasses) {
  const PlacedRows rows =
      placed_rows(numbered_table(0, 400, 4), {{"data.partition", "shards"}, {"data.shards_per_client", "1"}});
  std::set<std::pair<ClientId, float>> kinds(rows.lower_bound({0, 0.0F}), rows.end());
  EXPECT_EQ(kinds.size(), 4U);
}

TEST(ContentSplitSizes, AnOwnerWithoutCompleteRowsStaysAClient) {
  const SplitKeys keys{{"data.partition", "natural"}, {"data.missing", "drop"}};
  const PlacedRows rows = placed_rows(numbered_table(0, 100) + ",a,1\n", keys);
  EXPECT_EQ(rows_at_client(rows, 0), 0);
  EXPECT_GT(rows_at_client(rows, 1), 10);
}

}  // namespace
}  // namespace gossamer
