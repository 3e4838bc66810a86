// Folders of tables, merged classes, and new rows that are read by a description.
#include <gmock/gmock.h>

#include "datasets/files/data_kind.h"
#include "datasets/preparation/data_description.h"
#include "datasets/preparation/merged_classes.h"
#include "datasets/tables/csv_files.h"
#include "datasets/tables/table_reading.h"
#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsNan;
using testing_data::gather_all;
using testing_data::refusal;

class TableFiles : public ::testing::Test {
 protected:
  DataDescription describe(const std::string& table, std::vector<std::pair<std::string, std::string>> keys) {
    keys.insert(
        keys.end(),
        {{"data.dataset", "csv"}, {"data.path", folder_.write("rows", table)}, {"data.clients", "1"}});
    Options options = testing_data::data_options(keys);
    const auto data = make_dataset(options);
    return describe_data(options, *data);
  }
  std::vector<float> new_rows(const DataDescription& description, const std::string& table) const {
    return gather_all(*read_new_rows(description, folder_.write("new", table))).features;
  }
  static std::vector<std::string> file_names(const std::vector<std::filesystem::path>& files) {
    std::vector<std::string> names;
    names.reserve(files.size());
    for (const auto& file : files) names.push_back(file.filename().string());
    return names;
  }

  testing_data::TempFolder folder_;
};

TEST_F(TableFiles, AreFoundByTheirContent) {
  folder_.write("a.data", "1,2,0\n3,?,1\n");
  folder_.write("b.data", "damaged\n");
  folder_.write_gz("c.txt.gz", "1 2 0\n3 4 1\n");
  folder_.write("test.tab", "1\t2\t0\n3\t4\t1\n");
  folder_.write("README.txt", "1,2\n3,4\n");
  folder_.write("letter.doc", "Dear colleague,\nhere are our files, at last, all of them.\n");
  const CsvFiles files = find_csv_files(folder_.path());
  EXPECT_THAT(file_names(files.train), ElementsAre("a.data", "b.data", "c.txt.gz"));
  EXPECT_EQ(files.test.filename(), "test.tab");
  EXPECT_THAT(file_names(files.no_tables), ElementsAre("letter.doc"));
  EXPECT_EQ(dataset_at(folder_.path()), "csv");
  folder_.write("d.csv", "1,2,0\n");
  EXPECT_THAT(file_names(find_csv_files(folder_.path()).train), ElementsAre("d.csv"));
  EXPECT_EQ(find_tables(folder_.path()).train.size(), 4U);
}

TEST_F(TableFiles, APathAloneNeverMeansDrawnDigits) {
  Options options = testing_data::data_options({{"data.path", folder_.write("rows.dat", "1,0\n2,1\n")}});
  choose_dataset(options);
  EXPECT_EQ(options.text("data.dataset"), "csv");
  options = testing_data::data_options({{"data.path", folder_.write("play", "KING:\nGo away.\n")}});
  EXPECT_THAT(refusal<ConfigError>([&] { choose_dataset(options); }), HasSubstr("give data.dataset"));
}

TEST_F(TableFiles, ASiteMayHaveOneClassOrAnEmptyColumn) {
  CsvColumns columns;
  columns.may_miss = true;
  const CsvTable table = read_tables(
      {folder_.write("s.1", "1,?,5,well\n2,?,6,well\n"), folder_.write("s.2", "3,m,,ill\n4,f,,ill\n")},
      columns);
  EXPECT_THAT(table.clients, ElementsAre("s.1", "s.2"));
  EXPECT_THAT(table.names, ElementsAre("1", "2=f|m", "3"));
  EXPECT_THAT(table.labels, ElementsAre(1, 1, 0, 0));
  EXPECT_THAT(table.values, ElementsAre(1, IsNan(), 5, 2, IsNan(), 6, 3, 1, IsNan(), 4, 0, IsNan()));
}

TEST_F(TableFiles, AColumnThatIsEmptyAtTheFirstSiteStaysAFeature) {
  CsvColumns columns;
  columns.may_miss = true;
  const CsvTable table =
      read_tables({folder_.write("a", "1,,0\n2,,1\n"), folder_.write("b", "3,7,0\n4,8,1\n")}, columns);
  EXPECT_THAT(table.values, ElementsAre(1, IsNan(), 2, IsNan(), 3, 7, 4, 8));
}

TEST_F(TableFiles, ADroppedColumnIsNeverTheLabel) {
  CsvColumns columns;
  columns.drop = {"class"};
  columns.client = "ward";
  EXPECT_EQ(parse_csv("f", "class,x,ill,ward\n1,2,0,a\n", columns).label_column, "ill");
}

TEST_F(TableFiles, BlanksAroundANameDoNotCount) {
  EXPECT_THAT(parse_csv("f", "\"age \",\" sex\",y\n1,f,0\n").names, ElementsAre("age", "sex=f"));
}

TEST_F(TableFiles, ATestFileWithoutLabelsIsNamed) {
  const std::string test = folder_.write("held", "x,y\n1,2\n");
  EXPECT_THAT(refusal<FileError>([&] {
                describe("x,y,ill\n1,2,0\n3,4,1\n", {{"data.test_path", test}});
              }),
              HasSubstr("no column ill; the rows of data.test_path need their labels"));
}

TEST_F(TableFiles, ClassesAreMerged) {
  const DataDescription description =
      describe("1,0\n2,3.0\n3,1\n", {{"data.merge_classes", "ill = 1 + 3,well=0"}, {"data.classes", "4"}});
  EXPECT_THAT(description.shape.class_names, ElementsAre("ill", "well"));
  EXPECT_THAT(read_test_rows(description, folder_.path() + "/rows").labels, ElementsAre(1, 0, 0));
  EXPECT_THAT(refusal<FileError>([&] { read_test_rows(description, folder_.write("more", "1,0\n1,2\n")); }),
              HasSubstr("line 2: label '2'; expected one that data.merge_classes"));
  const MergedClasses blood("positive=A++B+,O-");
  EXPECT_EQ(blood.class_of("B+", std::nullopt), 0);
  EXPECT_EQ(blood.class_of("O-", std::nullopt), 1);
  for (const char* invalid : {"a=0", "a=0,b=0.0", "a=0,a=1", "a=,b=1", "=0,b=1"})
    EXPECT_THROW(MergedClasses{invalid}, ConfigError) << invalid;
}

TEST_F(TableFiles, NewRowsWithoutAHeaderHaveTheColumnsOfTheTrainingFile) {
  const DataDescription description =
      describe("0,91,1,2\n1,92,3,4\n", {{"data.label", "1"}, {"data.drop", "2"}});
  for (const char* rows : {"0,93,5,6\n", "93,5,6\n", "5,6\n", "id,a,b\n93,5,6\n"})
    EXPECT_THAT(new_rows(description, rows), ElementsAre(5, 6)) << rows;
  EXPECT_THROW(new_rows(description, "1,2,3,4,5\n"), FileError);
  EXPECT_THROW(read_test_rows(description, folder_.write("short", "1,5,6\n")), FileError);
}

TEST_F(TableFiles, NewRowsNeedAHeaderIfTheirOrderIsInDoubt) {
  const DataDescription description = describe("b,a,y\n1,2,0\n3,4,1\n", {{"data.columns", "a,b"}});
  EXPECT_THAT(new_rows(description, "b,a\n5,6\n"), ElementsAre(6, 5));
  EXPECT_THAT(refusal<FileError>([&] { new_rows(description, "5,6\n"); }), HasSubstr("without names"));
}

TEST_F(TableFiles, EmptyNewRowsAndColumnsCount) {
  const DataDescription two = describe("1,2,0\n3,4,1\n", {{"data.missing", "mean"}});
  EXPECT_THAT(new_rows(two, "5,\n,\n\n7,\n"), ElementsAre(5, IsNan(), IsNan(), IsNan(), 7, IsNan()));
  const DataDescription one = describe("x,y\n1,0\n3,1\n", {{"data.missing", "mean"}});
  EXPECT_THAT(new_rows(one, "x\n5\n\n7\n\"\"\n\n"), ElementsAre(5, IsNan(), 7, IsNan()));
}

TEST_F(TableFiles, ADescriptionWhosePartsDoNotFitIsRefused) {
  const DataDescription valid =
      describe("1,2,0\n3,4,1\n5,6,0\n", {{"data.missing", "mean"}, {"data.standardize", "true"}});
  EXPECT_NO_THROW(check_description(valid, "f"));
  const auto is_refused = [&](const auto& damage) {
    DataDescription description = valid;
    damage(description);
    return refusal<FileError>([&] { check_description(description, "f"); }) != "accepted";
  };
  EXPECT_TRUE(is_refused([](DataDescription& d) { d.preparation.fill.pop_back(); }));
  EXPECT_TRUE(is_refused([](DataDescription& d) { d.preparation.scales[0].inverse_deviation.clear(); }));
  EXPECT_TRUE(is_refused([](DataDescription& d) { d.form.features[1] = 3; }));
  EXPECT_TRUE(is_refused([](DataDescription& d) { d.shape.names = {"a=b|c", "d"}; }));
}

}  // namespace
}  // namespace gossamer
