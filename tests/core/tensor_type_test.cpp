#include "core/tensors/tensor_type.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <limits>
#include <vector>

#include "core/checksum.h"
#include "core/layout.h"

namespace gossamer {
namespace {

template <class Element>
Element element_of(TensorType type, float value) {
  Element element{};
  from_floats(type, {&value, 1}, std::as_writable_bytes(std::span(&element, 1)));
  return element;
}

template <class Element>
std::string refusal_of_element(TensorType type, Element element) {
  float value = 0;
  return to_floats(type, std::as_bytes(std::span(&element, 1)), {&value, 1}).value_or("");
}

float half_value(TensorType type, std::uint32_t bits) {
  const auto element = static_cast<std::uint16_t>(bits);
  float value = 0;
  EXPECT_EQ(to_floats(type, std::as_bytes(std::span(&element, 1)), {&value, 1}), std::nullopt);
  return value;
}

TEST(TensorTypes, HaveTheNamesAndSizesOfSafetensors) {
  for (std::uint8_t number = 0; number < kTensorTypes; ++number) {
    const auto type = static_cast<TensorType>(number);
    EXPECT_EQ(tensor_type_named(name_of(type)), type);
    EXPECT_EQ(is_integer(type), name_of(type).find('F') == std::string_view::npos);
    const std::string bits = std::to_string(8 * element_bytes(type));
    EXPECT_TRUE(type == TensorType::boolean ? bits == "8" : name_of(type).ends_with(bits)) << name_of(type);
  }
  EXPECT_EQ(tensor_type_named("F8_E4M3"), std::nullopt);
}

TEST(TensorTypes, HalvesHaveTheValuesOfTheirStandards) {
  EXPECT_EQ(half_value(TensorType::f16, 0x0001), 0x1p-24F);
  EXPECT_EQ(half_value(TensorType::f16, 0x0400), 0x1p-14F);
  EXPECT_EQ(half_value(TensorType::f16, 0x3555), 0x1.554p-2F);
  EXPECT_EQ(half_value(TensorType::f16, 0xFBFF), -65504.0F);
  EXPECT_EQ(half_value(TensorType::bf16, 0x4049), 3.140625F);
  for (const TensorType type : {TensorType::f16, TensorType::bf16}) {
    for (const float special :
         {std::numeric_limits<float>::infinity(), std::numeric_limits<float>::quiet_NaN()})
      EXPECT_EQ(std::fpclassify(half_value(type, element_of<std::uint16_t>(type, special))),
                std::fpclassify(special));
  }
}

TEST(TensorTypes, EveryHalfReturnsAndTiesGoToEven) {
  for (const auto& [type, largest] :
       {std::pair(TensorType::f16, 0x7BFFU), std::pair(TensorType::bf16, 0x7F7FU)}) {
    int wrong = 0;
    for (std::uint32_t bits = 0; bits < largest; ++bits) {
      const float value = half_value(type, bits), next = half_value(type, bits + 1);
      const float tie = value + (next - value) / 2;
      wrong += element_of<std::uint16_t>(type, -value) != (bits | 0x8000U);
      wrong += element_of<std::uint16_t>(type, std::nextafter(tie, value)) != bits;
      wrong += element_of<std::uint16_t>(type, tie) != bits + bits % 2;
      wrong += element_of<std::uint16_t>(type, std::nextafter(tie, next)) != bits + 1;
    }
    EXPECT_EQ(wrong, 0) << name_of(type);
    EXPECT_EQ(element_of<std::uint16_t>(type, std::numeric_limits<float>::max()), largest);
  }
}

TEST(TensorTypes, IntegersAreRoundedIntoTheirRange) {
  EXPECT_EQ(element_of<std::int64_t>(TensorType::i64, 2.5F), 2);
  EXPECT_EQ(element_of<std::int32_t>(TensorType::i32, -3.5F), -4);
  EXPECT_EQ(element_of<std::int8_t>(TensorType::i8, -300), -128);
  EXPECT_EQ(element_of<std::uint16_t>(TensorType::u16, -1), 0);
  EXPECT_EQ(element_of<std::uint64_t>(TensorType::u64, 1e30F), 16'777'215U);
  EXPECT_EQ(element_of<std::uint8_t>(TensorType::boolean, 7), 1);
  EXPECT_EQ(element_of<std::int16_t>(TensorType::i16, std::numeric_limits<float>::quiet_NaN()), 0);
  std::vector<float> values{0.75F, 1.001F};
  round_to(TensorType::bf16, values);
  EXPECT_THAT(values, ::testing::ElementsAre(0.75F, 1));
  round_to(TensorType::i64, values);
  EXPECT_THAT(values, ::testing::ElementsAre(1, 1));
}

TEST(TensorTypes, RefuseValuesThatAFloatCannotHold) {
  EXPECT_EQ(refusal_of_element<std::int64_t>(TensorType::i64, -16'777'215), "");
  EXPECT_THAT(refusal_of_element<std::int64_t>(TensorType::i64, -16'777'216),
              ::testing::HasSubstr("-16777216"));
  EXPECT_THAT(refusal_of_element<std::uint32_t>(TensorType::u32, 16'777'216),
              ::testing::HasSubstr("16777216"));
  EXPECT_EQ(refusal_of_element(TensorType::f64, 0.1), "");
  EXPECT_THAT(refusal_of_element(TensorType::f64, 1e39), ::testing::HasSubstr("beyond float32"));
  EXPECT_THROW(refusal_of_element(TensorType::f16, 0.1), std::invalid_argument);
}

TEST(TensorTypes, AreInTheFingerprintExceptForFloats) {
  const auto fingerprint = [](TensorType type) {
    return ParameterLayout({{"w", {2, 3}, 0, 0, TensorRole::parameter, false, type}}).fingerprint();
  };
  EXPECT_EQ(fingerprint(TensorType::f32), checksum_of("w parameter 2 3\n")) << "as in stored runs";
  EXPECT_NE(fingerprint(TensorType::bf16), fingerprint(TensorType::f32));
  EXPECT_NE(fingerprint(TensorType::bf16), fingerprint(TensorType::f16));
}

}  // namespace
}  // namespace gossamer
