#include "core/tensors/value_range.h"

#include <gtest/gtest.h>

#include <limits>
#include <vector>

namespace gossamer {
namespace {

TEST(ValueRange, TheGridHasZeroExactlyAndSaturates) {
  const Grid grid = grid_of({-1, 3});
  EXPECT_EQ(grid.zero_point, 64);
  std::vector<int> levels;
  for (const float value : {-2.0F, -1.0F, 0.0F, 0.5F, 3.0F, 4.0F}) levels.push_back(grid.quantize(value));
  EXPECT_EQ(levels, (std::vector{0, 0, 64, 96, 255, 255}));
}

TEST(ValueRange, TiesGoToTheEvenLevel) {
  const Grid grid = grid_of({0, 255});
  EXPECT_EQ((std::vector{grid.quantize(0.5F), grid.quantize(1.5F), grid.quantize(2.5F)}),
            (std::vector{0, 2, 2}));
}

TEST(ValueRange, AnEmptyRangeAndAChannelOfZerosHaveAUsableScale) {
  EXPECT_EQ(grid_of({}).scale, 1);
  EXPECT_EQ(weight_scale(0), 1);
  EXPECT_GT(weight_scale(1e-40F) * weight_scale(1e-40F), 0);
}

TEST(ValueRange, AModelHasRangesOnlyIfAllAreSaneAndSomeAreMeasured) {
  const ParameterLayout layout({{"w", {1}, 0, 1, TensorRole::parameter},
                                range_tensor("input"),
                                range_tensor("fc"),
                                {"scaffold.control", {1}, 0, 1, TensorRole::companion}});
  const auto ranges = [&](std::vector<float> values) { return ranges_by_name(layout, values); };
  EXPECT_EQ(ranges({7, 0, 0, -1, 2, 7}), (std::map<std::string, ValueRange>{{"input", {}}, {"fc", {-1, 2}}}));
  EXPECT_TRUE(ranges({7, 0, 0, 0, 0, 7}).empty());
  EXPECT_TRUE(ranges({7, 1, 2, -1, 2, 7}).empty());
  EXPECT_TRUE(ranges({7, 0, std::numeric_limits<float>::quiet_NaN(), -1, 2, 7}).empty());
}

}  // namespace
}  // namespace gossamer
