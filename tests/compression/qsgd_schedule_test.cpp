#include "compression/qsgd_schedule.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "core/error.h"
#include "gpu/cuda/plan.h"
#include "tests/compression/messages.h"

namespace gossamer {
namespace {

Keys scheduled_qsgd(const std::string& schedule, Keys more = {}) {
  more.insert({{"compression.up", "qsgd"}, {"compression.qsgd.schedule", schedule}});
  return more;
}

TEST(QsgdSchedule, SendsTheMessageAndLeavesTheStateOfEachRoundsWidth) {
  const ParameterLayout layout(
      {{"w", {1300}, 0, 0, TensorRole::parameter}, {"b", {9}, 0, 0, TensorRole::parameter}});
  for (Keys keys :
       {Keys{}, Keys{{"compression.error_feedback", "on"}, {"compression.momentum_correction", "on"}}}) {
    const auto scheduled = up_compressors().make(options_with(scheduled_qsgd("2:8, 4:2,5:8", keys)), layout);
    FloatBuffer state(scheduled->state_floats(), 0.0F), fixed_state = state, ours(1309), theirs(1309);
    Round round = 0;
    for (const char* bits : {"4", "8", "8", "2", "8", "8"}) {
      keys["compression.qsgd.bits"] = bits;
      const auto fixed = up_compressors().make(options_with(scheduled_qsgd("", keys)), layout);
      const auto values = SharedFloats::of(normal_floats(1309, static_cast<std::uint64_t>(++round)));
      Rng rng(1, Purpose::compression), same(1, Purpose::compression);
      Compressed sent = scheduled->compress(values, state, {round}, rng);
      EXPECT_TRUE(std::ranges::equal(sent.payload.bytes,
                                     fixed->compress(values, fixed_state, {round}, same).payload.bytes));
      EXPECT_EQ(state, fixed_state);
      ASSERT_TRUE(scheduled->decompress(sent, ours).ok() && fixed->decompress(sent, theirs).ok());
      EXPECT_EQ(ours, theirs);
      sent.payload.bytes = sent.payload.bytes.subspan(1);
      EXPECT_FALSE(scheduled->decompress_add(sent, 1, ours).ok());
    }
  }
}

// With feedback, 16 floats take 12 bytes in 2 bits and in 4.
TEST(QsgdSchedule, ReadsWidthsOfEqualLength) {
  for (std::size_t floats = 1; floats < 20; ++floats) {
    Stream stream(scheduled_qsgd("2:2,3:8", {{"compression.error_feedback", "on"}}), floats);
    const FloatBuffer values(floats, -3.0F);
    for (Round round = 1; round <= 3; ++round)
      EXPECT_LT(distance(stream.send(values, {round}), values), 1e-4);
  }
}

TEST(QsgdSchedule, RefusesInvalidOnes) {
  for (const char* text :
       {"8", "0:8", "-1:8", "2:3", "3:8,3:2", "3:8,2:2", "2:8x", ":8", "2:8,,3:2", "99999999999999999999:2"})
    EXPECT_THROW(fewest_qsgd_bits(options_with(scheduled_qsgd(text))), ConfigError) << text;
  EXPECT_EQ(fewest_qsgd_bits(options_with(scheduled_qsgd("1:8"))), 8);
  EXPECT_EQ(fewest_qsgd_bits(options_with(scheduled_qsgd("2:2,3:8"))), 2);
}

TEST(QsgdSchedule, IsNotLeftToKernelsOfOneWidth) {
  EXPECT_TRUE(cuda::plan_of("qsgd", options_with(scheduled_qsgd(""))));
  EXPECT_FALSE(cuda::plan_of("qsgd", options_with(scheduled_qsgd("2:8"))));
}

}  // namespace
}  // namespace gossamer
