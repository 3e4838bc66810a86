#include "datasets/splits/shared_examples.h"

#include <algorithm>
#include <map>
#include <numeric>

#include "support.h"

namespace gossamer {
namespace {

using testing_data::data_options;
using testing_data::TempFolder;

// 40 rows, whose feature is the row's number and whose class is that of ten rows each.
std::string rows_by_class() {
  std::string text = "row,label\n";
  for (int row = 0; row < 40; ++row) text += std::to_string(row) + "," + std::to_string(row / 10) + "\n";
  return text;
}

std::vector<float> rows_of(const ExampleSet& examples) {
  std::vector<std::int64_t> indices(static_cast<std::size_t>(examples.size())), labels(indices.size());
  std::iota(indices.begin(), indices.end(), 0);
  std::vector<float> rows(indices.size());
  examples.gather(indices, rows.data(), labels.data());
  for (std::size_t i = 0; i < rows.size(); ++i) EXPECT_EQ(labels[i], static_cast<int>(rows[i]) / 10);
  std::ranges::sort(rows);
  return rows;
}

class SharedExamples : public ::testing::Test {
 protected:
  std::unique_ptr<FederatedData> data(const char* fraction, DataUser user = DataUser::all_clients) {
    Options options = data_options({{"data.dataset", "csv"},
                                    {"data.path", path_},
                                    {"data.clients", "4"},
                                    {"data.partition", "shards"},
                                    {"data.shards_per_client", "1"},
                                    {"data.shared_fraction", fraction}});
    return make_dataset(options, user);
  }

 private:
  TempFolder folder_;
  std::string path_ = folder_.write("train.csv", rows_by_class());
};

TEST_F(SharedExamples, AreThoseOfAllClientsOnce) {
  const auto alone = data("0"), shared = data("0.25");
  std::map<float, int> held;
  for (ClientId client = 0; client < 4; ++client) {
    const auto own = rows_of(*alone->client(client)), all = rows_of(*shared->client(client));
    EXPECT_TRUE(std::ranges::includes(all, own));
    EXPECT_EQ(std::ranges::adjacent_find(all), all.end()) << "an example twice";
    EXPECT_EQ(shared->examples(client), std::ssize(all));
    EXPECT_EQ(std::ssize(all), std::ssize(own) + 6) << "two of eight from each of three others";
    for (const float row : all) ++held[row];
  }
  EXPECT_EQ(std::ranges::count(held, 4, [](const auto& entry) { return entry.second; }), 8);
  EXPECT_EQ(shared->test()->size(), alone->test()->size());
}

TEST_F(SharedExamples, AreTheSameForAClientByItself) {
  const auto all = data("0.25"), one = data("0.25", DataUser::client);
  for (const ClientId client : {2, 0})
    EXPECT_EQ(rows_of(*one->client(client)), rows_of(*all->client(client)));
}

TEST_F(SharedExamples, OfSitesWithTheirOwnDataAreRefused) {
  Options options =
      data_options({{"data.dataset", "csv"}, {"data.own", "true"}, {"data.shared_fraction", "0.1"}});
  EXPECT_THROW(with_shared_examples(options, data("0")), ConfigError);
}

}  // namespace
}  // namespace gossamer
