#include "core/notes/feature_sums.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cmath>
#include <cstring>
#include <limits>

namespace gossamer {
namespace {

// A feature far from 0, a constant one, and one of small numbers.
std::array<float, 3> example(int i) {
  return {1e6F + static_cast<float>(i % 10), 3.3F, static_cast<float>(i) / 1000.0F};
}

FeatureSums sums_of(int begin, int end) {
  FeatureSums sums(3);
  for (int i = begin; i < end; ++i) sums.add(example(i));
  return sums;
}

TEST(FeatureSums, CanWithholdWhatGivesAValueAway) {
  const float none = std::nanf("");
  FeatureSums sums(3);
  sums.add(std::vector{7.0F, 1.0F, 1.0F});
  sums.add(std::vector{none, 3.0F, 2.0F});
  FeatureSums of_two_rows = sums;
  of_two_rows.drop_below(3);
  EXPECT_EQ(of_two_rows.examples(), 0);
  sums.add(std::vector{none, none, 6.0F});
  const auto deviation = static_cast<float>(sums.deviation(2));
  sums.drop_below(3);
  EXPECT_EQ(sums.scale(), (std::vector<float>{0, 2, 3, 0, 0, deviation}));
  EXPECT_EQ(sums.values(0), 0);
}

TEST(FeatureSums, OfPartsAreThoseOfAll) {
  FeatureSums parts(3);
  for (const auto& [begin, end] : {std::pair{0, 100}, {100, 100}, {100, 350}, {350, 1000}})
    parts.add(sums_of(begin, end));
  const FeatureSums all = sums_of(0, 1000);
  EXPECT_EQ(parts.examples(), 1000);
  for (std::size_t f = 0; f < 3; ++f) {
    EXPECT_NEAR(parts.mean(f), all.mean(f), 1e-9 * std::abs(all.mean(f)));
    EXPECT_NEAR(parts.deviation(f), all.deviation(f), 1e-9);
  }
  EXPECT_NEAR(parts.mean(0), 1e6 + 4.5, 1e-6);
  EXPECT_NEAR(parts.deviation(0), std::sqrt(8.25), 1e-6);
  EXPECT_EQ(parts.deviation(1), 0) << "constant but for rounding";
  EXPECT_THAT(parts.scale(), ::testing::ElementsAre(1'000'004.5F, 3.3F, ::testing::FloatNear(0.4995F, 1e-6F),
                                                    ::testing::FloatNear(2.8722813F, 1e-6F), 0,
                                                    ::testing::FloatNear(0.288675F, 1e-6F)));
}

TEST(FeatureSums, CountsOfMissingValuesAreChecked) {
  FeatureSums sums(1);
  for (const float value : {2.0F, NAN, 6.0F}) sums.add(std::span<const float>(&value, 1));
  const Compressed content = sums.encode();
  const auto with_missing = [&](double count) {
    ByteBuffer bytes(content.payload.bytes.begin(), content.payload.bytes.end());
    std::memcpy(bytes.data() + FeatureSums::encoded_bytes(1), &count, sizeof count);
    return FeatureSums::decode({content.elements, SharedBytes::of(std::move(bytes))}, 1);
  };
  EXPECT_EQ(with_missing(1).value().mean(0), 4);
  for (const double invalid : {0.0, -1.0, 0.5, 4.0}) EXPECT_FALSE(with_missing(invalid).ok()) << invalid;
}

TEST(FeatureSums, TravelAndAreRefusedIfTheyMakeNoSense) {
  const Compressed content = sums_of(0, 10).encode();
  const auto read = FeatureSums::decode(content, 3);
  ASSERT_TRUE(read);
  EXPECT_EQ(read.value().scale(), sums_of(0, 10).scale());
  EXPECT_FALSE(FeatureSums::decode(content, 2));
  EXPECT_FALSE(FeatureSums::decode({}, 3));
  const auto with = [&](std::size_t position, double value) {
    ByteBuffer bytes(content.payload.bytes.begin(), content.payload.bytes.end());
    std::memcpy(bytes.data() + position * sizeof(double), &value, sizeof value);
    return FeatureSums::decode({content.elements, SharedBytes::of(std::move(bytes))}, 3).ok();
  };
  EXPECT_TRUE(with(0, 9));
  EXPECT_FALSE(with(0, 9.5));
  EXPECT_FALSE(with(0, -1));
  EXPECT_FALSE(with(1, std::numeric_limits<double>::quiet_NaN()));
  EXPECT_FALSE(with(4, -1)) << "a sum of squares";
  EXPECT_FALSE(with(1, 1e300)) << "more than a float of the scale can be";
}

}  // namespace
}  // namespace gossamer
