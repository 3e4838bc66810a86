#include "datasets/tables/table_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace gossamer {
namespace {

using ::testing::ElementsAre;

std::vector<std::vector<std::string>> rows_of(std::string_view text) {
  TableText table(text);
  TableText::Row row;
  std::vector<std::vector<std::string>> rows;
  while (table.next(row)) rows.emplace_back(row.fields.begin(), row.fields.end());
  return rows;
}

TEST(TableText, TakesFieldsApart) {
  using Row = std::vector<std::string>;
  EXPECT_THAT(rows_of("a, b ,c\r\n1,,\n"), ElementsAre(Row{"a", "b", "c"}, Row{"1", "", ""}));
  EXPECT_THAT(rows_of("\n \n;;\na;1,5\n"), ElementsAre(Row{"a", "1,5"}));
  EXPECT_THAT(rows_of("  1.0   2.0 3 \n"), ElementsAre(Row{"1.0", "2.0", "3"}));
  EXPECT_THAT(rows_of("\"a;b\",\"say \"\"no\"\"\",\"two\nlines\"\n1,2,3"),
              ElementsAre(Row{"a;b", "say \"no\"", "two\nlines"}, Row{"1", "2", "3"}));
  EXPECT_THAT(rows_of("\"open"), ElementsAre(Row{"open"}));
  EXPECT_TRUE(rows_of("").empty());
}

TEST(TableText, KnowsTheLineOfEachRow) {
  TableText table("\"a\nb\",1\n\nc,2\n");
  TableText::Row row;
  ASSERT_TRUE(table.next(row));
  EXPECT_EQ(row.line, 1);
  ASSERT_TRUE(table.next(row));
  EXPECT_EQ(row.line, 4);
  EXPECT_EQ(row.offset, 9U);
}

TEST(TableText, ReadsNumbersAsTheyAreWritten) {
  const TableText points("1,2"), commas("1;2");
  EXPECT_EQ(points.number("+2"), 2);
  EXPECT_EQ(points.number("1e-400"), 0);
  EXPECT_EQ(points.number("1e400"), std::nullopt);
  EXPECT_EQ(points.number("2,5"), std::nullopt);
  EXPECT_EQ(commas.number("2,5"), 2.5);
  EXPECT_EQ(commas.number("2.5"), 2.5);
  EXPECT_EQ(commas.number("1.234,5"), std::nullopt);
  EXPECT_EQ(points.number(""), std::nullopt);
  EXPECT_EQ(points.number("1 2"), std::nullopt);
}

}  // namespace
}  // namespace gossamer
