#include "datasets/tables/missing.h"

#include <gmock/gmock.h>

#include <cmath>

#include "datasets/arrays/npy.h"
#include "datasets/tables/csv.h"
#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing_data::data_options;
using testing_data::gather_all;
using testing_data::read_unlabelled;
using testing_data::refusal;
using testing_data::TempFolder;

using Keys = std::vector<std::pair<std::string, std::string>>;

// a is 1 and 3 if known, b always 5 or 7.
constexpr const char* kTraining = "a,b,label\n1,5,0\n?,7,1\n3,5,0\nNA,7,1\n";
constexpr const char* kTest = "a,b,label\n,6,0\n9,,1\n";

class Missing : public ::testing::Test {
 protected:
  Missing() {
    folder_.write("site.csv", kTraining);
    folder_.write("test.csv", kTest);
  }
  Options options(Keys keys) const {
    keys.insert(keys.begin(), {{"data.dataset", "csv"},
                               {"data.path", folder_.path()},
                               {"data.clients", "1"},
                               {"data.partition", "iid"}});
    return data_options(keys);
  }
  TempFolder folder_;
};

TEST_F(Missing, IsRefusedUnlessARuleIsGiven) {
  Options strict = options({});
  EXPECT_THAT(refusal<FileError>([&] { make_dataset(strict); }),
              HasSubstr("line 3: '?'; expected a finite number (data.missing = mean"));
  Options digits = data_options({{"data.missing", "mean"}});
  EXPECT_THAT(refusal<ConfigError>([&] { make_dataset(digits); }),
              HasSubstr("data.dataset = digits has no missing"));
}

TEST_F(Missing, IsReplacedByTheMeanOfTheTrainingExamples) {
  Options mean = options({{"data.missing", "mean"}});
  const auto data = make_dataset(mean);
  std::vector<float> training = gather_all(*data->client(0)).features;
  std::ranges::sort(training);
  EXPECT_THAT(training, ElementsAre(1, 2, 2, 3, 5, 5, 7, 7));
  EXPECT_THAT(gather_all(*data->test()).features, ElementsAre(2, 6, 9, 6))
      << "the test examples count for nothing";
  const std::string unknown = folder_.write("new.csv.txt", "a,b\nnull,1\n4,N/A\n");
  EXPECT_THAT(gather_all(*read_unlabelled(mean, *data, unknown)).features, ElementsAre(2, 1, 4, 6));
  // The run keeps the means, whatever becomes of the training examples.
  keep_measured(mean, data->shape());
  EXPECT_EQ(mean.text("data.fill"), "2,6");
  folder_.write("site.csv", "a,b,label\n100,5,0\n100,7,1\n");
  EXPECT_THAT(gather_all(*make_dataset(mean)->test()).features, ElementsAre(2, 6, 9, 6));
}

TEST_F(Missing, IsReplacedBeforeFeaturesAreScaled) {
  Options scaled = options({{"data.missing", "mean"}, {"data.standardize", "true"}});
  EXPECT_THAT(gather_all(*make_dataset(scaled)->test()).features,
              ElementsAre(0, 0, ::testing::FloatNear(7 / std::sqrt(0.5F), 1e-4F), 0));
}

TEST_F(Missing, IsReplacedByGivenNumbers) {
  Options same = options({{"data.missing", "mean"}, {"data.fill", "-1"}});
  EXPECT_THAT(gather_all(*make_dataset(same)->test()).features, ElementsAre(-1, 6, 9, -1));
  Options three = options({{"data.missing", "mean"}, {"data.fill", "1,2,3"}});
  EXPECT_THAT(refusal<ConfigError>([&] { make_dataset(three); }),
              HasSubstr("3 numbers; expected one, or one for each of 2"));
  Options unused = options({{"data.missing", "drop"}, {"data.fill", "1"}});
  EXPECT_THAT(refusal<ConfigError>([&] { make_dataset(unused); }), HasSubstr("data.fill = 1"));
  folder_.write("site.csv", "a,b,label\n,5,0\n,7,1\n");
  Options nothing = options({{"data.missing", "mean"}});
  EXPECT_THAT(refusal<FileError>([&] { make_dataset(nothing); }),
              HasSubstr("feature a has no value in any training"));
}

TEST_F(Missing, LeavesItsExampleOut) {
  folder_.write("test.csv", "a,b,label\n,6,0\n9,1,1\n");
  Options drop = options({{"data.missing", "drop"}});
  const auto data = make_dataset(drop);
  std::vector<float> training = gather_all(*data->client(0)).features;
  std::ranges::sort(training);
  EXPECT_THAT(training, ElementsAre(1, 3, 5, 5));
  EXPECT_THAT(gather_all(*data->test()).features, ElementsAre(9, 1));
  const auto unknown = read_unlabelled(drop, *data, folder_.write("new.csv.txt", "a,b\n-,1\n4,2\n"));
  EXPECT_THAT(count_missing(*unknown).examples, ElementsAre(0)) << "an example to predict keeps its place";
  folder_.write("test.csv", "a,b,label\n,6,0\n");
  EXPECT_THAT(refusal<FileError>([&] { make_dataset(drop); }),
              HasSubstr("no test example has all its values"));
}

TEST_F(Missing, ACategoryCountsAsOneValue) {
  folder_.write("site.csv", "ward,age,label\nx,5,0\ny,7,1\nz,5,0\nx,7,1\n");
  folder_.write("test.csv", "ward,age,label\nx,6,0\n");
  Options drop = options({{"data.missing", "drop"}, {"data.columns", "ward=x|y|z,age"}});
  const auto data = make_dataset(drop);
  const auto rows = read_unlabelled(drop, *data, folder_.write("new.csv.txt", "ward,age\nNA,1\ny,2\nz,NA\n"));
  const MissingCount count = count_missing(*rows);
  EXPECT_EQ(count.values, 2);
  EXPECT_EQ(count.all_values, 6);
  EXPECT_THAT(count.examples, ElementsAre(0, 2));
}

TEST_F(Missing, AClientWithoutACompleteExampleIsNone) {
  folder_.write("site.csv", "site,a,label\nA,1,0\nB,,1\nC,2,1\nC,3,0\n,4,0\n");
  folder_.write("test.csv", "a,label\n1,0\n");
  Options drop = data_options({{"data.dataset", "csv"},
                               {"data.path", folder_.path()},
                               {"data.client_column", "site"},
                               {"data.missing", "drop"}});
  const auto data = make_dataset(drop);
  ASSERT_EQ(data->clients(), 2);
  EXPECT_EQ(data->examples(0), 1);
  EXPECT_EQ(data->examples(1), 2);
}

TEST_F(Missing, IsNaNInArrays) {
  const std::vector<float> values{1, NAN, 3, 4, 5, 6};
  const std::string x = npy_text(values, {3, 2});
  const std::vector<std::int32_t> labels{0, 1, 0};
  for (const std::string part : {"train", "test"}) {
    folder_.write("x_" + part + ".npy", x);
    folder_.write("y_" + part + ".npy", npy_text(labels));
  }
  const auto test_features = [&](const std::string& rule) {
    Options arrays = data_options({{"data.dataset", "npy"},
                                   {"data.path", folder_.path()},
                                   {"data.clients", "1"},
                                   {"data.missing", rule}});
    return gather_all(*make_dataset(arrays)->test()).features;
  };
  EXPECT_THAT(test_features("mean"), ElementsAre(1, 5, 3, 4, 5, 6));
  EXPECT_THAT(test_features("drop"), ElementsAre(3, 4, 5, 6));
  EXPECT_THAT(refusal<FileError>([&] { test_features("refuse"); }),
              HasSubstr("value 1 is not a finite 32-bit float but NaN"));
}

TEST(MissingFields, AreWrittenInManyWays) {
  const CsvColumns may_miss{.label = "", .may_miss = true};
  for (const std::string word :
       {"", "NA", "NaN", "nan", "?", "null", "NULL", "-", "#N/A", "N/A", "<NA>", ".", "None", "\"\""}) {
    const CsvTable table = parse_csv("f", word + ",1,0\n2,3,1\n", may_miss);
    ASSERT_EQ(table.labels.size(), 2U) << word << ": the first line has no names";
    EXPECT_TRUE(std::isnan(table.values[0])) << word;
    const CsvTable labels = parse_csv("f", "a,b,label\n1,1,0\n2,2," + word + "\n3,3,1\n", may_miss);
    EXPECT_THAT(labels.labels, ElementsAre(0, 1)) << word;
    EXPECT_THAT(labels.values, ElementsAre(1, 1, 3, 3)) << word;
    EXPECT_THAT(labels.class_names, IsEmpty()) << word;
    EXPECT_EQ(labels.unlabelled, 1) << word;
    EXPECT_NE(refusal<FileError>([&] { parse_csv("f", "a,b,label\n1,1,0\n2,2," + word + "\n3,3,1\n"); }),
              "accepted")
        << word << ": no class unless it is named";
  }
  EXPECT_THAT(refusal<FileError>([&] { parse_csv("f", "1,x,0\n2,3,1\n1,1,1\n1,y,0\n", may_miss); }),
              HasSubstr("'y'"));
}

TEST(MissingFields, MayBeNamesOfClasses) {
  EXPECT_THAT(parse_csv("f", "1,+\n2,-\n3,+\n").class_names, ElementsAre("+", "-"));
  EXPECT_THAT(parse_csv("f", "1,None\n2,Apnea\n3,None\n").class_names, ElementsAre("Apnea", "None"));
  EXPECT_THAT(parse_csv("f", "1,EU\n2,NA\n3,EU\n", {"", {}, {"EU", "NA"}}).labels, ElementsAre(0, 1, 0));
  EXPECT_THAT(
      refusal<FileError>([] { parse_csv("f", "1,EU\n2,NA\n3,US\n"); }),
      HasSubstr("line 2: label 'NA'; a missing one, whose row data.missing = drop leaves out (data.classes"));
}

// The first two rows say nothing of a column that others fill.
TEST(MissingFields, MakeNoBlankColumn) {
  const CsvTable table = parse_csv("f", "1,,0,\n2,,1,\n3,4,1,\n", {.label = "", .may_miss = true});
  EXPECT_EQ(table.columns, 2);
  EXPECT_THAT(table.labels, ElementsAre(0, 1, 1));
}

}  // namespace
}  // namespace gossamer
