// Tensors that shards, chunks or buckets cut into pieces.
#include <gtest/gtest.h>

#include <cmath>
#include <numeric>

#include "compression/state_migration.h"
#include "tests/compression/messages.h"

namespace gossamer {
namespace {

// The first shard ends with 100 floats of `second`.
ShardPlan two_shards() {
  return {ParameterLayout({{"first", {300}, 0, 0, TensorRole::parameter},
                           {"second", {490}, 0, 0, TensorRole::parameter},
                           {"bias", {10}, 0, 0, TensorRole::parameter}}),
          2};
}

TEST(CutTensors, AShortPieceIsCompressedButAShortTensorIsNot) {
  const auto options = options_with({{"compression.up", "fp16"}, {"compression.down", "fp16"}});
  for (const auto* registry : {&up_compressors(), &down_compressors()}) {
    const auto shards = one_a_shard(*registry, options, two_shards());
    EXPECT_EQ(shards[0]->payload_bytes(), 400 * 2);
    EXPECT_EQ(shards[1]->payload_bytes(), 390 * 2 + 10 * 4);
  }
}

TEST(CutTensors, PiecesKeepTheLocalClipTogether) {
  const auto options = options_with(
      {{"compression.up", "dgc"}, {"compression.dgc.density", "1"}, {"compression.local_clip", "2"}});
  const ShardPlan plan(ParameterLayout({{"weight", {2000}, 0, 0, TensorRole::parameter}}), 4);
  double sum = 0;
  for (const auto& shard : one_a_shard(up_compressors(), options, plan)) {
    FloatBuffer state(shard->state_floats(), 0.0F), sent(500);
    Rng rng(1, Purpose::test);
    ASSERT_TRUE(
        shard->decompress(shard->compress(SharedFloats::of(normal_floats(500)), state, {1}, rng), sent));
    sum += squares(sent);
  }
  EXPECT_NEAR(std::sqrt(sum), 2, 1e-5);
}

// Each run is (first stored float, length); -1 stands for zeros.
void expect_migration(const Keys& keys, const std::vector<std::pair<int, int>>& runs) {
  const Options options = options_with(keys);
  const ShardPlan plan = two_shards();
  StateMigration migration;
  for (std::size_t s = 0; s < 2; ++s)
    migration.add(options, plan.layout(s), *up_compressors().make(options, plan.layout(s)));
  FloatBuffer stored(migration.old_floats()), expected;
  std::iota(stored.begin(), stored.end(), 1.0F);
  for (const auto& [first, length] : runs) {
    for (int i = 0; i < length; ++i) expected.push_back(first < 0 ? 0 : static_cast<float>(first + i + 1));
  }
  EXPECT_EQ(migration.convert(stored), expected) << options.text("compression.up");
}

TEST(CutTensors, StoredResidualsAndVelocitiesKeepTheirValues) {
  expect_migration({{"compression.up", "one_bit"}}, {{0, 300}, {-1, 100}, {300, 390}});
  expect_migration({{"compression.up", "dgc"}}, {{0, 700}, {-1, 100}, {700, 790}});
  expect_migration({{"compression.up", "adacomp"}}, {{0, 601}, {-1, 201}, {601, 781}});
  expect_migration({{"compression.up", "auto"}}, {{0, 800}});
  // This method joins neighbouring tensors: both velocities come before both residuals.
  expect_migration({{"compression.up", "fp16"},
                    {"compression.error_feedback", "on"},
                    {"compression.momentum_correction", "on"}},
                   {{0, 300}, {600, 100}, {300, 300}, {-1, 100}, {700, 790}});
}

}  // namespace
}  // namespace gossamer
