#include <gmock/gmock.h>

#include <algorithm>
#include <string>

#include "datasets/arrays/npy.h"
#include "support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::FloatEq;
using testing_data::data_options;
using testing_data::read_unlabelled;
using testing_data::TempFolder;

std::vector<float> features_of(const ExampleSet& examples) {
  std::vector<std::int64_t> indices, labels(static_cast<std::size_t>(examples.size()));
  for (std::int64_t i = 0; i < examples.size(); ++i) indices.push_back(i);
  std::vector<float> features(labels.size() * static_cast<std::size_t>(examples.shape().feature_count()));
  examples.gather(indices, features.data(), labels.data());
  EXPECT_TRUE(std::ranges::all_of(labels, [](std::int64_t label) { return label == 0; }));
  return features;
}

class Unlabelled : public ::testing::Test {
 protected:
  std::vector<float> read(const std::string& name, const std::string& content, const char* training,
                          const char* standardize = "false") {
    Options options = data_options({{"data.dataset", "csv"},
                                    {"data.path", folder_.write("train.csv", training)},
                                    {"data.clients", "1"},
                                    {"data.standardize", standardize}});
    const auto data = make_dataset(options);
    return features_of(*read_unlabelled(options, *data, folder_.write(name, content)));
  }
  TempFolder folder_;
};

constexpr const char* kNamed = "a,b,kind\n1,10,0\n3,10,1\n1,10,0\n3,10,1\n1,10,0\n3,10,1\n";
constexpr const char* kPlain = "1,10,0\n3,10,1\n1,10,0\n3,10,1\n";

TEST_F(Unlabelled, ColumnsAreFoundByTheirNames) {
  EXPECT_THAT(read("new.csv", "b,a\n7,8\n", kNamed), ElementsAre(8, 7));
  EXPECT_THAT(read("new.csv", "note;b;kind;a\nx;7;2;8\n", kNamed), ElementsAre(8, 7))
      << "a label is passed over";
  EXPECT_THROW(read("new.csv", "a,c\n7,8\n", kNamed), ConfigError);
}

TEST_F(Unlabelled, WithoutNamesColumnsAreCounted) {
  EXPECT_THAT(read("new.csv", "8,7\n6,5\n", kPlain), ElementsAre(8, 7, 6, 5));
  EXPECT_THAT(read("new.csv", "8,7,1\n", kPlain), ElementsAre(8, 7)) << "the last one is a label";
  EXPECT_THROW(read("new.csv", "8\n9\n", kPlain), FileError);
}

TEST_F(Unlabelled, FeaturesAreScaledAsInTraining) {
  const auto scaled = read("new.csv", "a,b\n2,10\n", kNamed, "true");
  ASSERT_EQ(scaled.size(), 2U);
  EXPECT_LT(std::abs(scaled[0]), 1.01F);
  EXPECT_THAT(scaled[1], FloatEq(0)) << "a constant column";
}

TEST_F(Unlabelled, ArraysHaveTheFeaturesOfTheData) {
  const std::vector<float> values{1, 2, 3, 4};
  EXPECT_THAT(read("new.npy", npy_text(values, {2, 2}), kPlain), ElementsAre(1, 2, 3, 4));
  EXPECT_THROW(read("new.npy", npy_text(values, {1, 4}), kPlain), FileError);
}

}  // namespace
}  // namespace gossamer
