#include "datasets/preparation/standardized.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using testing_data::data_options;
using testing_data::gather_all;
using testing_data::Gathered;
using testing_data::refusal;
using testing_data::TempFolder;

// 1000 rows: a feature far from 0, one that is constant, and one with a few large values.
std::string table() {
  std::string text = "a,b,c,label\n";
  for (int i = 0; i < 1000; ++i)
    text += std::to_string(10'000 + i % 7) + ",3.3," + (i % 100 == 0 ? "1e6" : "0") + "," +
            std::to_string(i % 2) + "\n";
  return text;
}

void expect_standard(const std::vector<float>& features, std::size_t feature) {
  double sum = 0, squares = 0;
  const auto count = static_cast<double>(features.size()) / 3;
  for (std::size_t i = feature; i < features.size(); i += 3) {
    sum += features[i];
    squares += features[i] * features[i];
  }
  EXPECT_NEAR(sum / count, 0, 1e-3);
  EXPECT_NEAR(squares / count, 1, 1e-3);
}

TEST(Standardized, TrainingFeaturesHaveMean0AndDeviation1) {
  const TempFolder folder;
  const std::string file = folder.write("t.csv", table());
  Options options = data_options(
      {{"data.dataset", "csv"}, {"data.path", file}, {"data.clients", "1"}, {"data.standardize", "true"}});
  const auto data = make_dataset(options);
  const Gathered train = gather_all(*data->client(0));
  expect_standard(train.features, 0);
  expect_standard(train.features, 2);
  for (std::size_t i = 1; i < train.features.size(); i += 3) ASSERT_EQ(train.features[i], 0) << "constant";
  // The test examples are scaled alike, by what the training examples have.
  Options plain = data_options({{"data.dataset", "csv"}, {"data.path", file}, {"data.clients", "1"}});
  const auto raw = make_dataset(plain);
  const Gathered raw_train = gather_all(*raw->client(0));
  std::map<float, float> scaled;
  for (std::size_t i = 0; i < train.features.size(); i += 3)
    scaled[raw_train.features[i]] = train.features[i];
  EXPECT_EQ(scaled.size(), 7U);
  const Gathered raw_test = gather_all(*raw->test()), test = gather_all(*data->test());
  for (std::size_t i = 0; i < test.features.size(); i += 3)
    ASSERT_EQ(test.features[i], scaled.at(raw_test.features[i]));
}

TEST(Standardized, OnlyNumbersAreScaled) {
  Options options = data_options({{"data.standardize", "true"}});
  EXPECT_THAT(refusal<ConfigError>([&] { make_dataset(options); }),
              ::testing::HasSubstr("data.standardize = true: data.dataset = digits"));
}

}  // namespace
}  // namespace gossamer
