// dgc with signs, and one_bit with scales by row and column.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <cstring>

#include "compression/methods.h"
#include "tests/compression/messages.h"

namespace gossamer {
namespace {

using testing::ElementsAre;

Keys dgc_signs(const char* density) {
  return {{"compression.up", "dgc"},
          {"compression.dgc.values", "signs"},
          {"compression.dgc.density", density},
          {"compression.dgc.warmup_rounds", "0"},
          {"compression.momentum_correction", "off"}};
}

TEST(DgcSigns, SendsTheMeanMagnitudeOfTheLargestAndKeepsTheRest) {
  Stream stream(dgc_signs("0.4"), 5);
  EXPECT_THAT(stream.send({1, -6, 0.5F, 2, -1.5F}), ElementsAre(0, -4, 0, 4, 0));
  EXPECT_THAT(stream.state(), ElementsAre(1, -2, 0.5F, -2, -1.5F));
  EXPECT_THAT(stream.send({2, 1, 0, 0, 0}), ElementsAre(2.5F, 0, 0, -2.5F, 0));
}

TEST(DgcSigns, MovesNoValueThatIsZero) {
  Stream stream(dgc_signs("0.8"), 5);
  EXPECT_THAT(stream.send({0, 0, 3, 0, -1}), ElementsAre(0, 0, 2, 0, -2));
}

TEST(DgcSigns, TakesSixBitsPerChosenValue) {
  Stream stream(dgc_signs("0.1"), 100'000);
  EXPECT_EQ(non_zeros(stream.send(normal_floats(100'000))), 10'000U);
  EXPECT_LT(8 * stream.bytes(), 6 * 10'000U);
}

const Keys kMatrixScales{{"compression.up", "one_bit"}, {"compression.one_bit.scales", "matrix"}};

std::unique_ptr<Method> one_bit_of(std::vector<std::int64_t> shape) {
  return make_up_method(options_with(kMatrixScales), shape);
}

TEST(OneBitMatrix, GivesEachRowAndColumnItsOwnSize) {
  constexpr std::size_t kRows = 9, kColumns = 45;
  FloatBuffer values = normal_floats(kRows * kColumns);
  for (std::size_t i = 0; i < values.size(); ++i) {
    const auto size = static_cast<float>(std::pow(10, i / kColumns) * std::pow(0.5, i % kColumns));
    values[i] = i / kColumns == 4 ? 0 : std::copysign(size, values[i]);
  }
  const auto method = one_bit_of({kRows, 5, 9});
  const FloatBuffer got = through(*method, values);
  for (std::size_t i = 0; i < values.size(); ++i)
    ASSERT_NEAR(got[i], values[i], 0.02 * std::abs(values[i])) << i;
  EXPECT_EQ(encoded(*method, values).size(), 2 * (kRows + kColumns) + kRows * 6);
}

TEST(OneBitMatrix, LeavesVectorsAndNarrowMatricesToBlocks) {
  const FloatBuffer values = normal_floats(700);
  const ByteBuffer blocks = encoded(*make_one_bit(options_with({})), values);
  EXPECT_EQ(encoded(*one_bit_of({700}), values), blocks);
  EXPECT_EQ(encoded(*one_bit_of({100, 7}), values), blocks);
}

TEST(OneBitMatrix, AddsNineTenthsOfTheResidual) {
  const ParameterLayout layout({{"weight", {20, 20}, 0, 0, TensorRole::parameter}});
  const auto compressor = up_compressors().make(options_with(kMatrixScales), layout);
  const FloatBuffer values = normal_floats(400, 1), before = normal_floats(400, 2);
  FloatBuffer residual = before, sent(400);
  Rng rng(1, Purpose::test);
  ASSERT_TRUE(
      compressor->decompress(compressor->compress(SharedFloats::of(values), residual, {}, rng), sent).ok());
  for (std::size_t i = 0; i < 400; ++i) ASSERT_NEAR(sent[i] + residual[i], values[i] + 0.9 * before[i], 1e-5);
}

TEST(OneBitMatrix, RefusesScalesWhoseProductOverflows) {
  const auto method = one_bit_of({8, 8});
  ByteBuffer payload = encoded(*method, normal_floats(64));
  constexpr std::uint16_t kHuge = 0x7F00;
  std::memcpy(payload.data(), &kHuge, sizeof kHuge);
  EXPECT_TRUE(method->is_valid(payload, 64));
  std::memcpy(payload.data() + 8 * sizeof kHuge, &kHuge, sizeof kHuge);
  EXPECT_FALSE(method->is_valid(payload, 64));
}

}  // namespace
}  // namespace gossamer
