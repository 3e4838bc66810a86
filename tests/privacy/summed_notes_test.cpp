#include "privacy/summed_notes.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace gossamer {
namespace {

std::vector<std::uint64_t> table_of(const NamedMetrics& metrics) {
  std::vector<std::uint64_t> totals;
  append_named_metrics(metrics, totals);
  return totals;
}

NamedMetrics numbered_names(const std::string& stem, std::size_t count) {
  NamedMetrics metrics;
  for (std::size_t i = 0; i < count; ++i) metrics[stem + std::to_string(i)] = {static_cast<double>(i), 2};
  return metrics;
}

TEST(SummedNames, AreAllRead) {
  for (int set = 0; set < 500; ++set) {
    const NamedMetrics metrics = numbered_names("dice_" + std::to_string(set) + "_", kMostNamedMetrics);
    const std::vector<std::uint64_t> totals = table_of(metrics);
    ASSERT_EQ(summed_named_metrics(totals), metrics);
    ASSERT_FALSE(sum_omits_named_metrics(totals));
  }
}

TEST(SummedNames, ThatAreLeftOutAreNoticed) {
  EXPECT_FALSE(sum_omits_named_metrics(table_of({})));
  EXPECT_TRUE(sum_omits_named_metrics(table_of(numbered_names("m", kMostNamedMetrics + 1))));
  EXPECT_TRUE(sum_omits_named_metrics(table_of(numbered_names("m", 200))));
}

}  // namespace
}  // namespace gossamer
