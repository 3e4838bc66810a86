#include "datasets/tables/csv.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <bit>
#include <set>

#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;
using testing_data::data_options;
using testing_data::gather_all;
using testing_data::Gathered;
using testing_data::make_data;
using testing_data::refusal;
using testing_data::TempFolder;

std::string csv_refusal(std::string_view text) {
  return refusal<FileError>([&] { parse_csv("f", text); });
}

TEST(Csv, ReadsNumbersAsLabels) {
  const CsvTable table = parse_csv("f", "a,price\n1,2.5\n2,-3\n", {.label = "", .numbers = true});
  EXPECT_EQ(table.classes, 1);
  ASSERT_EQ(table.labels.size(), 2U);
  EXPECT_EQ(std::bit_cast<float>(table.labels[0]), 2.5F);
  EXPECT_EQ(std::bit_cast<float>(table.labels[1]), -3.0F);
  EXPECT_THROW(parse_csv("f", "a,price\n1,dear\n", {.label = "", .numbers = true}), FileError);
}

TEST(Csv, ParsesRowsWithAndWithoutNames) {
  for (const std::string names : {"", "width, height, kind\n"}) {
    const CsvTable table = parse_csv("f", names + "1.5,-2e3,0\r\n 0.25 , 4 , 2 \n\n");
    EXPECT_EQ(table.columns, 2);
    EXPECT_THAT(table.values, ElementsAre(1.5F, -2000.0F, 0.25F, 4.0F));
    EXPECT_THAT(table.labels, ElementsAre(0, 2));
    EXPECT_EQ(table.classes, 3);
  }
}

TEST(Csv, RefusalsNameFileOffsetLineAndReason) {
  EXPECT_THAT(csv_refusal(""), HasSubstr("f: offset 0: empty"));
  EXPECT_THAT(csv_refusal("a,b,c\n"), HasSubstr("f: offset 6: no rows"));
  EXPECT_THAT(csv_refusal("1,2,0\n1,2\n"), HasSubstr("f: offset 6: line 2: 2 fields; expected 3 as above"));
  EXPECT_THAT(csv_refusal("1,2,0\n1,x,0\n"), HasSubstr("f: offset 6: line 2: 'x'; expected a finite number"));
  EXPECT_THAT(csv_refusal("1,2,0\n1,−0.8\x1b,0\n"), HasSubstr("'−0.8\\x1b'"));
  EXPECT_THAT(csv_refusal("1,2,0\n1,nan,0\n"), HasSubstr("'nan'; expected a finite number"));
  EXPECT_THAT(csv_refusal("1,2,0\n1,1e60,0\n"), HasSubstr("'1e60'; expected a finite number"));
  EXPECT_THAT(csv_refusal("1,2,0.5\n"), HasSubstr("f: offset 0: line 1: label '0.5'; expected an integer"));
  EXPECT_THAT(csv_refusal("1,2,-1\n"), HasSubstr("label '-1'"));
  EXPECT_THAT(csv_refusal("1,2,65536\n"), HasSubstr("label '65536'; expected an integer from 0 to 65535"));
  EXPECT_THAT(csv_refusal("5\n6\n"), HasSubstr("f: offset 0: line 1: one field"));
  EXPECT_THAT(csv_refusal("1,2,0\n1,,0\n"), HasSubstr("line 2: ''; expected a finite number"));
}

// Two features, a and b, of two examples of each of two classes.
void expect_table(const CsvTable& table) {
  EXPECT_EQ(table.columns, 2);
  EXPECT_THAT(table.values, ElementsAre(34, 0.5F, 51, 1.5F, 29, 0.5F, 44, 2));
  EXPECT_THAT(table.labels, ElementsAre(0, 1, 0, 1));
  EXPECT_EQ(table.classes, 2);
}

TEST(Csv, ReadsWhatPeoplesProgramsWrite) {
  expect_table(parse_csv("f", "34,0.5,0\n51,1.5,1\n29,0.5,0\n44,2,1"));
  // pandas, with and without names; R; a spreadsheet where a comma is the point; numpy.savetxt().
  expect_table(parse_csv("f", ",a,b,label\n0,34,0.5,0\n1,51,1.5,1\n2,29,0.5,0\n3,44,2.0,1\n"));
  expect_table(parse_csv("f", ",0,1,2\n0,34,0.5,0\n1,51,1.5,1\n2,29,0.5,0\n3,44,2.0,1\n"));
  expect_table(parse_csv("f", "0,1,2,3\n7,34,0.5,0\n7,51,1.5,1\n7,29,0.5,0\n7,44,2.0,1\n", {"", {"0"}}));
  expect_table(parse_csv(
      "f", "\"\",\"a\",\"b\",\"class\"\n\"1\",34,0.5,0\n\"2\",51,1.5,1\n\"3\",29,0.5,0\n\"4\",44,2,1\n"));
  expect_table(parse_csv("f", "a;b;label\r\n34;0,5;0\r\n51;1,5;1\r\n;;\r\n29;0,5;0\r\n44;2,0;1\r\n"));
  expect_table(parse_csv(
      "f", "3.4e+01 5e-01 0.0e+00\n5.1e+01 1.5e+00 1.0e+00\n2.9e+01 5e-01 0.0\n4.4e+01 2e+00 1.0\n"));
  expect_table(parse_csv("f", "a\tb\tlabel\n+34\t.5\t0\n51\t1.5\t1\n29\t0.5\t0\n44\t2\t1\n"));
}

TEST(Csv, RowNumbersAreNotTakenForAFeatureOfTrainingDataWithoutNames) {
  CsvColumns wanted;
  wanted.form = parse_csv("f", "34,0.5,7,0\n51,1.5,8,1\n").form;
  wanted.unlabelled_features = 3;
  EXPECT_THAT(parse_csv("f", "a,b,c\n34,0.5,7\n", wanted).values, ElementsAre(34, 0.5F, 7));
  for (const char* text : {",0,1,2\n0,34,0.5,7\n", ",a,b,c\n0,34,0.5,7\n"}) {
    EXPECT_THAT([&] { static_cast<void>(parse_csv("f", text, wanted)); },
                testing::ThrowsMessage<FileError>(testing::HasSubstr("index=False")));
  }
}

TEST(Csv, FindsTheLabelAndLeavesColumnsOut) {
  const std::string first = "Label,a,b,site\n0,34,0.5,1\n1,51,1.5,1\n0,29,0.5,2\n1,44,2,2\n";
  expect_table(parse_csv("f", first, {"", {"site"}}));
  expect_table(parse_csv("f", first, {"1", {"4"}}));
  EXPECT_EQ(parse_csv("f", first).left_out, 0);
  EXPECT_THAT(parse_csv("f", first, {"site"}).labels, ElementsAre(1, 1, 2, 2));
  EXPECT_THAT(
      refusal<ConfigError>([&] { parse_csv("f", first, {"kind"}); }),
      HasSubstr("data.label = kind: f has no such column; expected one of Label, a, b, site, or a number"));
  // Neither x nor y is the class of a point.
  EXPECT_EQ(parse_csv("f", "x,y,kind\n1,2,1\n3,4,0\n").label_column, "kind");
}

TEST(Csv, TakesFeaturesByName) {
  const std::string text = "outcome,B,a,note\n0,34,0.5,7\n1,51,1.5,7\n";
  // The one column that is neither chosen nor left out has the class.
  const CsvTable chosen = parse_csv("f", text, {.label = "", .drop = {"note"}, .features = {"a", "b"}});
  EXPECT_THAT(chosen.values, ElementsAre(0.5F, 34, 1.5F, 51));
  EXPECT_THAT(chosen.labels, ElementsAre(0, 1));
  EXPECT_THAT(chosen.names, ElementsAre("a", "b"));
  EXPECT_THAT(refusal<ConfigError>([&] {
                parse_csv("f", text, {.label = "outcome", .features = {"a", "c"}});
              }),
              HasSubstr("data.columns = c: f has no such column; expected one of outcome, B, a, note"));
  // A file without names has to have as many columns.
  EXPECT_THAT(parse_csv("f", "34,0.5,0\n51,1.5,1\n", {.label = "", .features = {"a", "b"}}).values,
              ElementsAre(34, 0.5F, 51, 1.5F));
  EXPECT_THAT(
      refusal<ConfigError>([&] { parse_csv("f", "34,0.5,0\n51,1.5,1\n", {.label = "", .features = {"a"}}); }),
      HasSubstr("f has no names of columns, and 2 features"));
  // Numbers in names count as numbers, so that pixels stay beside their neighbours.
  EXPECT_THAT(parse_csv("f", "label,p10,p2,p1\n0,1,2,3\n1,4,5,6\n", {.label = "", .by_name = true}).names,
              ElementsAre("p1", "p2", "p10"));
}

TEST(Csv, AColumnNamesTheOwnerOfEachRow) {
  const std::string text = "site,a,label\nB,1,0\nA,2,1\nB,3,0\n";
  const CsvTable table = parse_csv("f", text, {.label = "", .client = "site"});
  EXPECT_THAT(table.clients, ElementsAre("B", "A"));
  EXPECT_THAT(table.owners, ElementsAre(0, 1, 0));
  EXPECT_THAT(table.values, ElementsAre(1, 2, 3));
}

TEST(Csv, BlanksSeparateNumbersWithDecimalCommas) {
  for (const std::string text :
       {"a b label\n1,5 2,5 0\n3,5 4 1\n", "\"a\" \"b\" \"label\"\n1,5 2,5 0\n3,5 4 1\n"}) {
    const CsvTable table = parse_csv("f", text);
    EXPECT_THAT(table.values, ElementsAre(1.5, 2.5, 3.5, 4)) << text;
    EXPECT_THAT(table.labels, ElementsAre(0, 1)) << text;
  }
}

TEST(Csv, AFirstRowWithASlipIsNoLineOfNames) {
  EXPECT_THAT(csv_refusal("about 1,-2,0\n2,3,1\n"),
              HasSubstr("line 1: 'about 1'; expected a finite number in column 1 (data.drop = 1"));
  EXPECT_THAT(csv_refusal("#DIV/0!,2,2\n2,3,1\n"), HasSubstr("line 1: '#DIV/0!'"));
  const CsvTable years = parse_csv("f", "2019,2020,grown\n1,2,0\n2,3,1\n");
  EXPECT_THAT(years.names, ElementsAre("2019", "2020"));
  EXPECT_FALSE(years.has_mixed_names);
  EXPECT_TRUE(parse_csv("f", "1.5 or so,2,0\n1,2,0\n2,3,1\n").has_mixed_names) << "nobody can tell";
}

TEST(Csv, ThousandsAreNotTakenForDecimals) {
  EXPECT_THAT(csv_refusal("a;b;label\n1.234;2,5;0\n"),
              HasSubstr("line 2: '2,5' beside '1.234'; expected one decimal mark"));
  EXPECT_THAT(csv_refusal("a\tb\tlabel\n1,234\t2\t0\n950\t2.5\t1\n"),
              HasSubstr("line 3: '2.5' beside '1,234'"));
  EXPECT_THAT(csv_refusal("a;b;label\n1.234,5;2;0\n"), HasSubstr("'1.234,5'; expected a finite number"));
  EXPECT_EQ(parse_csv("f", "a;b;label\n950;2;0\n1,234;2;1\n").doubtful_number, "1,234");
  EXPECT_EQ(parse_csv("f", "a;b;label\n0,950;2;0\n1,234;2;1\n").doubtful_number, "");
}

TEST(Csv, LinesAboveTheTableAndBlankColumnsBesideItAreNone) {
  const auto expect_table = [](const std::string& text, std::int64_t title_lines) {
    const CsvTable table = parse_csv("f", text);
    EXPECT_THAT(table.values, ElementsAre(1, 2, 3, 4, 5, 6)) << text;
    EXPECT_THAT(table.labels, ElementsAre(0, 1, 1)) << text;
    EXPECT_EQ(table.title_lines, title_lines) << text;
  };
  const std::string rows = "1,2,0\n3,4,1\n5,6,1\n", table = "a,b,label\n" + rows;
  expect_table(table, 0);
  expect_table(rows, 0);
  expect_table("Report of May,,\n" + table, 1);
  expect_table("Report of May\nby us all\n\n" + table, 2);
  expect_table("Sizes,,Result\n" + table, 1);
  expect_table("sep=,\n" + table, 1);
  expect_table("a,b,label,\n1,2,0,\n3,4,1,\n5,6,1,\n", 0);
  expect_table("1,2,0,\n3,4,1,\n5,6,1,\n", 0);
  expect_table(",a,b,label\n0,1,2,0\n1,3,4,1\n2,5,6,1\n", 0);
}

TEST(Csv, ClassesHaveNamesAndANumberThatSitesAgreeOn) {
  const std::string flowers = "5.1,3.5,setosa\n7.0,3.2,versicolor\n4.9,3.0,setosa\n";
  const CsvTable found = parse_csv("f", flowers + "6.9,3.1,2\n");
  EXPECT_THAT(found.class_names, ElementsAre("2", "setosa", "versicolor")) << "in the order of the alphabet";
  EXPECT_THAT(found.labels, ElementsAre(1, 2, 1, 0));
  EXPECT_EQ(found.classes, 3);
  EXPECT_THAT(csv_refusal("5.1,3.5,setosa\n4.9,3.0,setosa\n"), HasSubstr("data.classes = setosa,..."));
  std::string texts;
  for (int i = 0; i < 30; ++i) texts += "1,2,row" + std::to_string(i) + "\n";
  EXPECT_THAT(csv_refusal(texts), HasSubstr("another text in nearly every row"));
  const CsvTable named = parse_csv("f", flowers, {"", {}, {"versicolor", "virginica", "setosa"}});
  EXPECT_THAT(named.labels, ElementsAre(2, 0, 2));
  EXPECT_EQ(named.classes, 3);
  EXPECT_EQ(named.values.size(), 6U) << "the first row is an example";
  EXPECT_THAT(refusal<FileError>([&] {
                parse_csv("f", flowers, {"", {}, {"setosa", "virginica"}});
              }),
              HasSubstr("line 2: label 'versicolor'; expected one of data.classes = setosa,virginica"));
  EXPECT_EQ(parse_csv("f", "1,0\n2,1\n", {"", {}, {"5"}}).classes, 5);
  EXPECT_THAT(parse_csv("f", "1,2\n2,1.0\n", {"", {}, {"1", "2"}}).labels, ElementsAre(1, 0));
  EXPECT_THAT(refusal<FileError>([&] {
                parse_csv("f", "1,0\n2,5\n", {"", {}, {"5"}});
              }),
              HasSubstr("label '5'; expected an integer from 0 to 4"));
}

TEST(Csv, LoadsAndHoldsOut) {
  const TempFolder folder;
  std::string text = "x,y,label\n";
  for (int i = 0; i < 50; ++i)
    text += std::to_string(i) + "," + std::to_string(2 * i) + "," + std::to_string(i % 3) + "\n";
  const std::string file = folder.write("table.csv", text);
  const auto load = [&](const std::string& seed) {
    return make_data({{"data.dataset", "csv"},
                      {"data.path", file},
                      {"data.clients", "4"},
                      {"data.csv.test_fraction", "0.3"},
                      {"run.seed", seed}});
  };
  const auto data = load("1");
  EXPECT_EQ(data->shape().kind, FeatureKind::reals);
  EXPECT_EQ(data->shape().features, (std::vector<std::int64_t>{2}));
  EXPECT_EQ(data->shape().classes, 3);
  EXPECT_EQ(data->test()->size(), 15);
  std::multiset<float> rows;
  const auto collect = [&](const ExampleSet& set) {
    const Gathered part = gather_all(set);
    for (std::size_t i = 0; i < part.labels.size(); ++i) {
      rows.insert(part.features[2 * i]);
      EXPECT_EQ(part.features[2 * i + 1], 2 * part.features[2 * i]);
      EXPECT_EQ(part.labels[i], static_cast<std::int64_t>(part.features[2 * i]) % 3);
    }
  };
  collect(*data->test());
  for (ClientId k = 0; k < 4; ++k) collect(*data->client(k));
  EXPECT_EQ(rows.size(), 50U);
  EXPECT_EQ(std::set<float>(rows.begin(), rows.end()).size(), 50U);
  EXPECT_EQ(gather_all(*data->test()).features, gather_all(*load("1")->test()).features);
  EXPECT_NE(gather_all(*data->test()).features, gather_all(*load("2")->test()).features);
}

TEST(Csv, ClientsAreWhomAColumnNames) {
  const TempFolder folder;
  std::string text = "site,a,label\n";
  for (int i = 0; i < 10; ++i) text += "north," + std::to_string(i) + ",0\n";
  for (int i = 10; i < 15; ++i) text += "south," + std::to_string(i) + ",1\n";
  text += "west,15,1\n";  // too few to hold one out
  const std::string file = folder.write("table.csv", text);
  const auto load = [&](const std::vector<std::pair<std::string, std::string>>& keys) {
    Options options = data_options({{"data.dataset", "csv"}, {"data.path", file}});
    for (const auto& [key, value] : keys) options.set(key, value);
    auto data = make_dataset(options);
    EXPECT_EQ(options.text("data.partition"), "natural");
    EXPECT_EQ(options.integer("data.clients"), data->clients());
    return data;
  };
  const auto all = load({{"data.client_column", "site"}});
  ASSERT_EQ(all->clients(), 3);
  EXPECT_EQ(all->test()->size(), 3);
  EXPECT_THAT(gather_all(*all->client(0)).labels, ::testing::AllOf(SizeIs(8), Each(0)));
  EXPECT_THAT(gather_all(*all->client(1)).features, ::testing::AllOf(SizeIs(4), Each(::testing::Ge(10))));
  EXPECT_THAT(gather_all(*all->client(2)).features, ElementsAre(15));
  // Fewer clients: those with the most rows.
  const auto two = load({{"data.client_column", "1"}, {"data.clients", "2"}});
  EXPECT_THAT(gather_all(*two->client(1)).labels, ::testing::AllOf(SizeIs(4), Each(1)));
  EXPECT_THAT(refusal<ConfigError>([&] {
                load({{"data.client_column", "site"}, {"data.clients", "4"}});
              }),
              HasSubstr("csv has examples of 3 clients, so at most that many"));
  EXPECT_THAT(refusal<ConfigError>([&] {
                load({{"data.partition", "natural"}, {"data.drop", "site"}});
              }),
              HasSubstr("data.client_column is not set; expected the column of"));
}

TEST(Csv, AFolderHasAFileForEachClient) {
  const TempFolder folder;
  folder.write("b.csv", "y,x,label\n1,10,0\n1,20,0\n1,30,1\n");
  folder.write("a.csv", "x,y,label\n40,1,2\n50,1,0\n");
  folder.write("notes.txt", "none of them");
  Options options = data_options({{"data.dataset", "csv"}, {"data.path", folder.path()}});
  const auto data = make_dataset(options);
  ASSERT_EQ(data->clients(), 2);
  EXPECT_EQ(data->shape().classes, 3);
  EXPECT_EQ(data->test()->size(), 1);
  EXPECT_EQ(data->examples(0) + data->examples(1), 4);
  for (const float x : {gather_all(*data->client(1)).features[0], gather_all(*data->test()).features[0]})
    EXPECT_GE(x, 10) << "columns are known by their names";
  // Not a client: the test examples of all.
  folder.write("test.csv", "y,x,label\n1,60,3\n");
  Options with_test = data_options({{"data.dataset", "csv"}, {"data.path", folder.path()}});
  const auto whole = make_dataset(with_test);
  ASSERT_EQ(whole->clients(), 2);
  EXPECT_EQ(whole->examples(1), 3);
  EXPECT_THAT(gather_all(*whole->test()).features, ElementsAre(60, 1));
  EXPECT_EQ(whole->shape().classes, 4);
  Options without_x =
      data_options({{"data.dataset", "csv"}, {"data.path", folder.path()}, {"data.drop", "x"}});
  EXPECT_THAT(gather_all(*make_dataset(without_x)->test()).features, ElementsAre(1));
  folder.write("c.csv", "1,2,3,0\n");
  EXPECT_THAT(refusal<Error>([&] { make_dataset(with_test); }), HasSubstr("c.csv"));
}

TEST(Csv, AFolderHoldsDataCsv) {
  const TempFolder folder;
  folder.write("data.csv", "1,0\n2,1\n3,0\n");
  EXPECT_EQ(
      make_data({{"data.dataset", "csv"}, {"data.path", folder.path()}, {"data.clients", "2"}})->clients(),
      2);
  folder.write("data.csv", "1,0\n");
  EXPECT_THAT(refusal<FileError>([&] {
                make_data({{"data.dataset", "csv"}, {"data.path", folder.path()}});
              }),
              HasSubstr("one row"));
}

}  // namespace
}  // namespace gossamer
