#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>
#include <vector>

#include "compression/methods.h"
#include "tests/compression/messages.h"

namespace gossamer {
namespace {

std::unique_ptr<Method> eden_with(const char* bits) {
  return make_eden(options_with({{"compression.up", "eden"}, {"compression.eden.bits", bits}}));
}

// Returns the squared error of the mean of so many draws, relative to the squared norm.
double error_of_mean(const Method& method, const FloatBuffer& values, std::uint64_t draws) {
  FloatBuffer mean(values.size(), 0.0F);
  for (std::uint64_t key = 0; key < draws; ++key)
    method.add(encoded(method, values, key), 1.0F / static_cast<float>(draws), mean);
  return std::pow(distance(mean, values), 2) / squares(values);
}

// For normal values the best even levels leave a share d of 0.3634, 0.1188 and 0.01154 (Max, 1960), and the
// unbiased scale makes that d / (1 - d).
TEST(Eden, HasTheSquaredErrorOfTheBestEvenLevels) {
  const FloatBuffer values = normal_floats(1 << 18);
  for (const auto& [bits, share] : {std::pair{"1", 0.3634}, {"2", 0.1188}, {"4", 0.01154}})
    EXPECT_NEAR(error_of_mean(*eden_with(bits), values, 1) / (share / (1 - share)), 1, 0.03) << bits;
}

TEST(Eden, TheSquaredErrorOfAMeanFallsWithTheDraws) {
  const FloatBuffer values = normal_floats(5000);
  for (const char* bits : {"1", "2", "4"}) {
    const auto method = eden_with(bits);
    EXPECT_NEAR(1000 * error_of_mean(*method, values, 1000) / error_of_mean(*method, values, 1), 1, 0.15)
        << bits;
  }
}

// One rotation alone gives these blocks nearly the same error in every draw.
TEST(Eden, NearlyEmptyBlocksAreUnbiased) {
  for (const char* bits : {"1", "2", "4"}) {
    for (const std::size_t count : {2UZ, 3UZ, 5UZ, 12UZ, 40UZ}) {
      FloatBuffer values(4096, 0.0F);
      const FloatBuffer drawn = normal_floats(values.size(), count);
      for (std::size_t i = 0; i < values.size(); ++i) values[i] = i * 37 % 256 < count ? drawn[i] : 0;
      const auto method = eden_with(bits);
      EXPECT_LT(error_of_mean(*method, values, 1000), error_of_mean(*method, values, 1) / 400)
          << bits << " bits, " << count << " values";
    }
  }
}

TEST(Eden, EachBlockHasAScaleOfItsOwnOverTheWholeRange) {
  const std::vector<float> scales{1e-30F, 1e-13F, 0, 1, 1e13F, 1e30F};
  FloatBuffer values = normal_floats(256 * scales.size());
  for (std::size_t i = 0; i < values.size(); ++i) values[i] *= scales[i / 256];
  const FloatBuffer got = through(*eden_with("2"), values);
  for (std::size_t begin = 0; begin < values.size(); begin += 256) {
    const auto block = std::span(values).subspan(begin, 256);
    EXPECT_LE(distance(std::span(got).subspan(begin, 256), block), 0.45 * std::sqrt(squares(block))) << begin;
  }
}

TEST(Eden, ATensorThatIsShorterThanABlocksBytesIsExact) {
  const auto method = eden_with("2");
  EXPECT_EQ(through(*method, normal_floats(18)), normal_floats(18));
  EXPECT_EQ(method->most_bytes(18), 18 * sizeof(float));
  EXPECT_EQ(method->most_bytes(19), 8U + 2 + 64);
  EXPECT_EQ(method->most_bytes(257), 8U + 2 * (2 + 64));
}

TEST(Eden, TensorsShareNoBlock) {
  const ParameterLayout layout(
      {{"large", {300}, 0, 0, TensorRole::parameter}, {"small", {300}, 0, 0, TensorRole::parameter}});
  const auto compressor = up_compressors().make(options_with({{"compression.up", "eden"}}), layout);
  FloatBuffer values = normal_floats(600), got(600);
  for (float& x : std::span(values).first(300)) x *= 1e6F;
  Rng rng(1, Purpose::compression);
  ASSERT_EQ(compressor->state_floats(), 0U);
  ASSERT_TRUE(compressor->decompress(compressor->compress(SharedFloats::of(values), {}, {}, rng), got).ok());
  const auto small = std::span(values).last(300);
  EXPECT_LT(distance(std::span(got).last(300), small), 0.45 * std::sqrt(squares(small)));
}

// Blocks share most of their signs with their neighbours. Equal errors would not cancel in a product.
TEST(Eden, EqualBlocksHaveIndependentErrors) {
  constexpr std::size_t kBlocks = 200;
  const FloatBuffer block = normal_floats(256);
  FloatBuffer values, mean(256, 0.0F);
  for (std::size_t k = 0; k < kBlocks; ++k) values.insert(values.end(), block.begin(), block.end());
  const FloatBuffer got = through(*eden_with("2"), values);
  for (std::size_t i = 0; i < got.size(); ++i) mean[i % 256] += got[i] / kBlocks;
  EXPECT_NEAR(kBlocks * std::pow(distance(mean, block), 2) / squares(block), 0.135, 0.04);
}

TEST(Eden, ALargeColumnGivesTheOthersNoNoise) {
  for (const auto& [rows, columns] : {std::pair{32UZ, 64UZ}, {500UZ, 13UZ}, {3UZ, 2051UZ}}) {
    const std::int64_t shape[] = {static_cast<std::int64_t>(rows), static_cast<std::int64_t>(columns)};
    const auto method = make_up_method(options_with({{"compression.up", "eden"}}), shape);
    const auto unit = [&](std::size_t i) { return i % columns % 5 == 1 ? 3e4F : 1.0F; };
    const FloatBuffer plain = normal_floats(rows * columns);
    FloatBuffer values = plain, sum(plain.size(), 0.25F);
    for (std::size_t i = 0; i < values.size(); ++i) values[i] *= unit(i);
    method->add(encoded(*method, values), 1, sum);
    for (std::size_t i = 0; i < values.size(); ++i) sum[i] = (sum[i] - 0.25F) / unit(i);
    EXPECT_LT(distance(sum, plain), 0.6 * std::sqrt(squares(plain))) << columns;
  }
}

TEST(Eden, UnusedRowsAndColumnsStayZero) {
  constexpr std::size_t kColumns = 13;
  const std::int64_t shape[] = {1001, kColumns};
  const auto method = make_up_method(options_with({{"compression.up", "eden"}}), shape);
  for (const bool by_rows : {true, false}) {
    FloatBuffer values = normal_floats(1001 * kColumns);
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (by_rows ? i / kColumns % 7 != 3 : i % kColumns % 3 == 0) values[i] = 0;
    }
    if (!by_rows) values[kColumns] = 2;  // in a column of zeros, and a row that is not sampled
    const FloatBuffer got = through(*method, values);
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (by_rows || i % kColumns > 0) {
        ASSERT_TRUE(values[i] != 0 || got[i] == 0) << i;
      }
    }
    EXPECT_NEAR(got[kColumns], values[kColumns], 1.2);
    EXPECT_LT(distance(got, values), 0.45 * std::sqrt(squares(values)));
  }
}

TEST(Eden, AProfileHidesNoInfinity) {
  const std::int64_t shape[] = {64, 64};
  const auto method = make_up_method(options_with({{"compression.up", "eden"}}), shape);
  FloatBuffer values = normal_floats(4096);
  for (std::size_t i = 0; i < values.size(); i += 64) values[i] *= 1e4F;
  values[64] = std::numeric_limits<float>::infinity();  // in a row that is not sampled
  ByteBuffer room(method->room_bytes(values.size()));
  EXPECT_FALSE(method->encode(values, {}, {}, room));
}

TEST(Eden, AScaleThatCouldOverflowIsRefused) {
  const auto method = eden_with("4");
  ByteBuffer payload = encoded(*method, FloatBuffer(256, std::numeric_limits<float>::max()));
  for (const float x : decoded(*method, payload, 256)) ASSERT_TRUE(std::isfinite(x));
  for (const int bad : {0x7F00, 0x7F80, 0xFFC0}) {
    const auto scale = static_cast<std::uint16_t>(bad);
    std::memcpy(payload.data() + 8, &scale, sizeof scale);
    EXPECT_FALSE(method->is_valid(payload, 256)) << bad;
  }
}

}  // namespace
}  // namespace gossamer
