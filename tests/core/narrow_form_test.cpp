#include "core/tensors/narrow_form.h"

#include <gtest/gtest.h>

#include <cmath>

#include "core/byte_source.h"
#include "core/checksum.h"

namespace gossamer {
namespace {

// Odd lengths leave the floats unaligned, so that pieces divide them.
class NarrowForms : public ::testing::Test {
 protected:
  static TensorSpec tensor(const char* name, std::size_t size, TensorType type) {
    return {name, {static_cast<std::int64_t>(size)}, 0, size, TensorRole::parameter, false, type};
  }
  FloatBuffer wave(float step) const {
    FloatBuffer values(layout_.size());
    for (std::size_t i = 0; i < values.size(); ++i) values[i] = std::sin(step * static_cast<float>(i));
    return values;
  }
  FloatBuffer rounded(FloatBuffer values) const {
    for (const TensorSpec& one : layout_.tensors())
      round_to(one.type, std::span(values).subspan(one.offset, one.size));
    return values;
  }

  ParameterLayout layout_{{tensor("a", 70'001, TensorType::bf16), tensor("none", 0, TensorType::f16),
                           tensor("b", 1'100'000, TensorType::f32), tensor("c", 33, TensorType::f16)}};
  NarrowForm form_{layout_.tensors()};
};

TEST_F(NarrowForms, AModelArrivesAsItsOwnerWouldRoundIt) {
  const SharedBytes lazy = form_.of(SharedFloats::of(wave(1)));
  ASSERT_NE(lazy.source, nullptr);
  EXPECT_EQ(lazy.size(), 2 * 70'034 + 4 * 1'100'000U);
  const SharedBytes whole = in_memory(lazy);
  EXPECT_EQ(lazy.source->checksum(), checksum_of(whole.bytes));
  ASSERT_TRUE(form_.is_model(whole));
  FloatBuffer values(layout_.size());
  form_.read_model(whole, 0, values);
  EXPECT_TRUE(values == rounded(wave(1)));
}

TEST_F(NarrowForms, AnUpdateIsTheDifferenceToTheRoundedModel) {
  const FloatBuffer model = wave(1), held = rounded(model);
  FloatBuffer expected = rounded(wave(2)), values(layout_.size());
  const SharedBytes payload = form_.of(SharedFloats::of(expected));
  for (std::size_t i = 0; i < held.size(); ++i) expected[i] -= i < 70'001 || i >= 1'170'001 ? held[i] : 0;
  form_.read_update(payload, model, 0, std::span(values).first(7));
  form_.read_update(payload, model, 7, std::span(values).subspan(7));
  EXPECT_TRUE(values == expected);
}

TEST_F(NarrowForms, RefusesOtherLengthsAndValuesThatAreNotFinite) {
  const auto with = [&](std::size_t place, float value) {
    FloatBuffer values(layout_.size(), 0.0F);
    values[place] = value;
    return form_.of(SharedFloats::of(std::move(values)));
  };
  for (const std::size_t place : {70'000UL, 70'001UL, layout_.size() - 1}) {
    for (const float value : {NAN, -INFINITY}) {
      EXPECT_FALSE(form_.is_model(with(place, value)));
      EXPECT_FALSE(form_.is_update(with(place, value)));
    }
  }
  EXPECT_TRUE(form_.is_model(with(0, 3e38F)));
  EXPECT_FALSE(form_.is_update(with(0, 3e38F))) << "its difference could be infinite";
  EXPECT_FALSE(form_.is_update(SharedBytes::of(ByteBuffer(form_.bytes() - 2, std::byte{}))));
}

}  // namespace
}  // namespace gossamer
