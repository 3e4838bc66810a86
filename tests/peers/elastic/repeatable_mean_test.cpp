#include "peers/elastic/repeatable_mean.h"

#include <gmock/gmock.h>

#include <numeric>

#include "tests/peers/mean_ring.h"

namespace gossamer {
namespace {

using ::testing::Each;
using ::testing::ElementsAreArray;

// Peer 1 of 3, after a mean that has counted.
class RepeatableMeans : public ::testing::TestWithParam<const char*> {
 protected:
  RepeatableMeans() {
    compress(mean_.begin_attempt(1, 3));
    mean_.commit();
    counted_.assign(mean_.residual().begin(), mean_.residual().end());
  }

  static void compress(CompressedMean& attempt) {
    FloatBuffer values(mean_ring::kUpdateFloats);
    std::iota(values.begin(), values.end(), 1.0F);
    attempt.begin(values, 1, {1});
    attempt.outgoing(0, attempt.routes().stages[0].sends[0]);
  }

  const Options options_ =
      mean_ring::options_of({{"compression.up", "top_k"}, {"compression.all_reduce", GetParam()}});
  const ParameterLayout layout_ = mean_ring::layout();
  const std::unique_ptr<Topology> ring_ = topologies().make(options_);
  RepeatableMean mean_{options_, layout_, *ring_, 1, 3};
  FloatBuffer counted_;
};

TEST_P(RepeatableMeans, ARepetitionBeginsWithTheResidualThatCounted) {
  ASSERT_GT(std::ranges::max(counted_), 0);
  compress(mean_.begin_attempt(1, 3));
  EXPECT_THAT(mean_.residual(), ElementsAreArray(counted_));
  EXPECT_THAT(mean_.begin_attempt(1, 3).left_out(), ElementsAreArray(counted_));
}

TEST_P(RepeatableMeans, OnlyTheResidualOfAGatherMovesToAnotherPlace) {
  const bool gathers = GetParam() == std::string("gather");
  const auto moved = mean_.begin_attempt(0, 2).left_out();
  if (gathers) {
    EXPECT_THAT(moved, ElementsAreArray(counted_));
  } else {
    EXPECT_THAT(moved, Each(0));
  }
  mean_.commit();
  EXPECT_EQ(mean_.residual().empty(), !gathers);
  EXPECT_EQ(mean_.begin_attempt(0, 1).routes().stages.size(), 0U);
}

TEST_P(RepeatableMeans, ARestoredResidualHasTheRightLengthOrNone) {
  EXPECT_FALSE(mean_.restore(FloatBuffer(3, 1.0F)).ok());
  EXPECT_TRUE(mean_.restore({}).ok());
  EXPECT_THAT(mean_.begin_attempt(1, 3).left_out(), Each(0));
}

TEST(RepeatableMean, AnOpenDensityFallsWithTheRoundsAndKeepsTheResidual) {
  const auto bytes_by_round = [](const Options& options) {
    const ParameterLayout layout = mean_ring::layout();
    const auto ring = topologies().make(options);
    RepeatableMean mean(options, layout, *ring, 0, 2);
    std::vector<std::size_t> bytes;
    for (const Round round : {1, 64, 127, 128, 100'000}) {
      mean.let_density_fall(round);
      CompressedMean& attempt = mean.begin_attempt(0, 2);
      EXPECT_EQ(std::ranges::max(attempt.left_out()) > 0, round > 1);
      FloatBuffer values(mean_ring::kUpdateFloats);
      std::iota(values.begin(), values.end(), 1.0F);
      attempt.begin(values, 1, {round});
      bytes.push_back(attempt.outgoing(0, attempt.routes().stages[0].sends[0]).size());
      mean.commit();
    }
    return bytes;
  };
  Options options =
      mean_ring::options_of({{"compression.up", "top_k"}, {"compression.all_reduce", "gather"}});
  const auto falling = bytes_by_round(options);
  EXPECT_GT(falling[0], falling[1]);
  EXPECT_NEAR(static_cast<double>(falling[1]), static_cast<double>(falling[2]), 8);
  EXPECT_GT(falling[2], falling[3] + 100);
  options.set("compression.top_k.density", "0.01");
  for (const std::size_t given : bytes_by_round(options))
    EXPECT_NEAR(static_cast<double>(given), static_cast<double>(falling.back()), 8);
}

INSTANTIATE_TEST_SUITE_P(Forms, RepeatableMeans, ::testing::Values("gather", "reduce_scatter"));

}  // namespace
}  // namespace gossamer
