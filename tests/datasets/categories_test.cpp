// Columns of words, which become one feature per category.
#include <gmock/gmock.h>

#include "datasets/tables/csv.h"
#include "datasets/tables/feature_columns.h"
#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing_data::data_options;
using testing_data::gather_all;
using testing_data::read_unlabelled;
using testing_data::refusal;
using testing_data::TempFolder;

using Keys = std::vector<std::pair<std::string, std::string>>;

std::string refusal_of_table(std::string_view text, const CsvColumns& columns = {}) {
  return refusal<Error>([&] { parse_csv("f", text, columns); });
}

TEST(Categories, AColumnIsWrittenAsItIsRead) {
  const FeatureColumn sex = parse_column(" Sex = Female|Male ");
  EXPECT_EQ(sex.name, "sex");
  EXPECT_THAT(sex.categories, ElementsAre("Female", "Male"));
  EXPECT_EQ(column_text(sex), "sex=Female|Male");
  EXPECT_EQ(column_text(parse_column("age")), "age");
  EXPECT_EQ(column_text(parse_column("ward=1.0|02|3e1")), "ward=1|2|30");
  EXPECT_THAT(feature_names({"age", "sex=Female|Male"}), ElementsAre("age", "sex=Female", "sex=Male"));
}

TEST(Categories, AreFoundInColumnsOfWords) {
  const CsvTable table = parse_csv("f", "age,job,sex,label\n30,clerk,M,0\n40,baker,F,1\n50,clerk,F,0\n");
  EXPECT_THAT(table.names, ElementsAre("age", "job=baker|clerk", "sex=F|M"));
  EXPECT_THAT(table.values, ElementsAre(30, 1, 1, 40, 0, 0, 50, 1, 0));
  // Without a header columns have their numbers. The first row is an example: its words stand below it too.
  const CsvTable mushrooms = parse_csv("f", "x,s,n,e\nx,y,w,p\nb,s,n,e\n", {"4"});
  EXPECT_THAT(mushrooms.names, ElementsAre("1=b|x", "2=s|y", "3=n|w"));
  EXPECT_EQ(mushrooms.labels.size(), 3U);
  EXPECT_EQ(parse_csv("f", "cap,smell,kind\nx,y,p\nb,s,e\nb,y,p\n").labels.size(), 3U);
}

// Two rows with this text in column b.
std::string table_with(const std::string& field) {
  std::string text = "a,b,label\n1,";
  return text.append(field).append(",0\n2,").append(field).append(",1\n");
}

TEST(Categories, ANumberWithASignIsNone) {
  for (const std::string field : {"$12", "45%", "2024-01-31", "\"1,200\"", "12:30", "2024-01-31T12:30"})
    EXPECT_THAT(refusal_of_table(table_with(field)),
                HasSubstr("; expected a finite number (data.drop = b leaves it out, data.categorical = b"))
        << field;
  EXPECT_THAT(
      refusal_of_table("day,a,price,label\n1/2/2024,1,$5,0\n1/3/2024,2,$6,1\n", {.label = "", .drop = {"a"}}),
      HasSubstr("column day: '1/2/2024', column price: '$5'; expected a finite number (data.drop = "
                "a,day,price leaves them out"));
  for (const std::string field : {"20-29", "3+", "<18", "1st"})
    EXPECT_THAT(parse_csv("f", table_with(field)).names, ElementsAre("a", "b=" + field));
}

// Each needs a name by which it is found again.
TEST(Categories, MayHaveNothingButMarks) {
  const CsvTable table = parse_csv("f", "a,b,label\n1,|,0\n2,x,1\n3,\",\",0\n4,\"x|\",1\n");
  EXPECT_THAT(table.names, ElementsAre("a", "b=_|x"));
  EXPECT_THAT(table.values, ElementsAre(1, 0, 2, 1, 3, 0, 4, 1));
}

TEST(Categories, NumbersAreSomeIfTheKeySaysSo) {
  const std::string text = "ward,children,label\n7,0,0\n12,1,1\n7.0,3+,0\n";
  EXPECT_THAT(refusal_of_table(text), HasSubstr("'3+'; expected a finite number in column children"));
  const CsvTable table = parse_csv("f", text, {.label = "", .categorical = {"ward", "2"}});
  EXPECT_THAT(table.names, ElementsAre("ward=12|7", "children=0|1|3+"));
  EXPECT_THAT(table.values, ElementsAre(1, 0, 0, 1, 1, 2));
}

TEST(Categories, NamesAndNotesAreRefusedTogether) {
  std::string text = "id,name,note,sex,label\n";
  for (int i = 0; i < 40; ++i)
    text += std::to_string(i) + ",n" + std::to_string(i) + ",t" + std::to_string(i / 2 * 3) +
            (i % 2 == 0 ? "x,F,0\n" : ",M,1\n");
  EXPECT_THAT(refusal_of_table(text, {.label = "", .drop = {"id"}}),
              HasSubstr("in column name, note; data.drop = id,name,note leaves them out"));
  const CsvTable table = parse_csv("f", text, {.label = "", .drop = {"name", "note"}});
  EXPECT_THAT(table.names, ElementsAre("id", "sex=F|M"));
  EXPECT_THAT(table.counting, ElementsAre("id"));
  EXPECT_EQ(parse_csv("f", text, {.label = "", .drop = {"note"}, .categorical = {"name"}}).names[1].size(),
            std::string("name=").size() + 10 * std::size_t{2} + 30 * std::size_t{3} + 39);
}

TEST(Categories, ThatAreListedHaveTheirOrderAndNoOthersCome) {
  const CsvColumns listed{.label = "", .features = {"sex=M|F", "a"}, .may_miss = true};
  const CsvTable table = parse_csv("f", "a,sex,label\n1,F,0\n2,X,1\n3,?,0\n", listed);
  EXPECT_THAT(table.names, ElementsAre("sex=M|F", "a"));
  EXPECT_THAT(std::vector<float>(table.values.begin(), table.values.begin() + 4), ElementsAre(1, 1, -1, 2));
  EXPECT_TRUE(std::isnan(table.values[4]));
  EXPECT_EQ(table.unknown, 1);
  EXPECT_EQ(table.unknown_example, "sex=X");
  EXPECT_EQ(
      parse_csv("f", "a,sex,label\n1,F,0\n3,?,0\n", {.label = "", .features = {"a", "sex=?|F"}}).values[3], 0)
      << "a missing value may be a category of its own";
}

class People : public ::testing::Test {
 protected:
  Options options(const std::string& path, Keys keys = {}) const {
    keys.insert(keys.begin(), {{"data.dataset", "csv"}, {"data.path", path}, {"data.clients", "1"}});
    return data_options(keys);
  }
  TempFolder folder_;
};

TEST_F(People, NewRowsHaveTheFeaturesOfTheTrainingData) {
  const std::string file = folder_.write("a.txt", "age,sex,kind\n1,F,0\n2,M,1\n1,F,0\n2,M,1\n1,F,0\n2,M,1\n");
  Options run = options(file);
  const auto data = make_dataset(run);
  EXPECT_EQ(run.text("data.columns"), "age,sex=F|M");
  EXPECT_EQ(data->shape().feature_count(), 3);
  const auto all = gather_all(*data->client(0));
  for (std::size_t i = 0; i < all.labels.size(); ++i) {
    EXPECT_EQ(all.features[3 * i + 1], all.labels[i] == 0 ? 1 : 0);
    EXPECT_EQ(all.features[3 * i + 2], all.labels[i] == 0 ? 0 : 1);
  }
  const std::string unseen = folder_.write("new.txt", "sex,age\nM,5\nX,6\n");
  EXPECT_THAT(gather_all(*read_unlabelled(run, *data, unseen)).features, ElementsAre(5, 0, 1, 6, 0, 0));
  // The configuration of the run keeps them, whatever the file becomes.
  folder_.write("a.txt", "age,sex,kind\n1,X,0\n2,M,1\n1,M,0\n");
  EXPECT_EQ(make_dataset(run)->shape().feature_count(), 3);
}

TEST_F(People, GapsGetTheSharesOfTheCategoriesAndAreScaled) {
  folder_.write("site.csv", "sex,kind\nF,0\nF,1\n?,0\nM,1\nF,0\n");
  folder_.write("test.csv", "sex,kind\n,0\nM,1\n");
  const Keys mean{{"data.missing", "mean"}, {"data.partition", "iid"}};
  Options run = options(folder_.path(), mean);
  EXPECT_THAT(gather_all(*make_dataset(run)->test()).features, ElementsAre(0.75, 0.25, 0, 1));
  Options scaled = options(folder_.path(), mean);
  scaled.set("data.standardize", "true");
  const auto features = gather_all(*make_dataset(scaled)->test()).features;
  EXPECT_NEAR(features[0], 0, 1e-6);
  EXPECT_NEAR(features[1], 0, 1e-6);
  EXPECT_GT(features[3], 1);
  Options strict = options(folder_.path());
  EXPECT_THAT(refusal<FileError>([&] { make_dataset(strict); }),
              HasSubstr("line 4: '?'; expected a category (data.missing = mean"));
}

TEST_F(People, FilesOfSeveralClientsHaveTheCategoriesOfAll) {
  folder_.write("a.csv", "job,a,kind\nclerk,1,0\nclerk,1,1\nclerk,1,1\n");
  folder_.write("b.csv", "a,job,kind\n2,baker,0\n2,smith,1\n2,baker,1\n");
  Options run = options(folder_.path(), {{"data.clients", "2"}});
  const auto data = make_dataset(run);
  EXPECT_EQ(run.text("data.columns"), "job=baker|clerk|smith,a");
  const auto first = gather_all(*data->client(0)).features;
  ASSERT_GE(first.size(), 4U);
  EXPECT_THAT(std::vector<float>(first.begin(), first.begin() + 4), ElementsAre(0, 1, 0, 1));
}

// Sites whose files lack a category, or have another one, have the features that the configuration lists.
TEST_F(People, SitesAgreeOnWhatIsListed) {
  const Keys common{{"data.own", "true"},
                    {"data.columns", "Age,sex=F|M"},
                    {"data.classes", "2"},
                    {"server.evaluate", "clients"}};
  Options server = options("", common);
  EXPECT_EQ(make_dataset(server, DataUser::server)->shape().feature_count(), 3);
  for (const std::string content : {"age,sex,label\n1,F,0\n2,F,1\n3,F,1\n",
                                    "SEX;Age;label\nM;1;0\nX;2;1\nF;3;1\n", "1,F,0\n2,M,1\n3,F,1\n"}) {
    Options site = options(folder_.write("site.txt", content), common);
    EXPECT_EQ(make_dataset(site, DataUser::client)->shape().feature_count(), 3);
    EXPECT_EQ(site.digest(), server.digest()) << content;
  }
}

}  // namespace
}  // namespace gossamer
