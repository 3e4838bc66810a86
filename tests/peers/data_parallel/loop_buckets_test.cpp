#include "peers/data_parallel/loop_buckets.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <bit>
#include <limits>

#include "core/error.h"
#include "tests/peers/mean_ring.h"

namespace gossamer {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

Options options_of_buckets(const mean_ring::Keys& keys) {
  auto schema = std::make_shared<OptionSchema>();
  schema->add(integer_option("client.id", 0, ""));
  schema->add(integer_option("data.clients", 2, ""));
  schema->add(integer_option("algorithm.diloco.fragments", 1, ""));
  schema->add(real_option("server.lr", 1, ""));
  add_methods(*schema, server_optimizers().describe());
  add_compression_options(*schema);
  Options options(schema);
  for (const auto& [key, value] : keys) options.set(key, value);
  return options;
}

// Tensors of these lengths, all filled with one value.
struct FilledTensors {
  FilledTensors(const std::vector<std::size_t>& lengths, float value) {
    values.reserve(lengths.size());
    for (const std::size_t floats : lengths) {
      const std::string name(1, static_cast<char>('a' + values.size()));
      model.indices[name] = values.size();
      model.tensors.push_back({name, {static_cast<std::int64_t>(floats)}, 0, floats, TensorRole::parameter});
      model.data.push_back(values.emplace_back(floats, value).data());
    }
  }
  LoopBuckets::Data data() const { return model.data.data(); }

  std::vector<FloatBuffer> values;
  LoopReplica::Model model;
};

std::vector<std::int32_t> plan_of_buckets(const std::vector<std::size_t>& lengths,
                                          std::size_t bucket_floats) {
  return LoopBuckets(options_of_buckets({}), false, FilledTensors(lengths, 0).model, 4 * bucket_floats)
      .bucket_of();
}

std::vector<std::int32_t> plan_of_fragments(const std::vector<std::size_t>& lengths, int fragments) {
  const Options options = options_of_buckets({{"algorithm.diloco.fragments", std::to_string(fragments)}});
  return LoopBuckets(options, true, FilledTensors(lengths, 0).model, 1).bucket_of();
}

// A peer with a bucket for each of two tensors.
struct BucketedPeer {
  explicit BucketedPeer(float value, const mean_ring::Keys& keys = {})
      : tensors({5, 3}, value), buckets(options_of_buckets(keys), false, tensors.model, 12) {}

  // The vectors of a step whose gradients are the tensors.
  std::vector<FloatBuffer> step(const LoopBuckets::Share& share, bool is_void = false) {
    std::vector inputs{buckets.add(0, nullptr, tensors.data(), share),
                       buckets.add(1, nullptr, tensors.data(), share)};
    for (LoopBuckets::Input& input : buckets.end({}, is_void)) inputs.push_back(std::move(input));
    std::vector<FloatBuffer> vectors;
    for (const LoopBuckets::Input& input : inputs) input.read(vectors.emplace_back(input.floats));
    return vectors;
  }

  LoopBuckets::Summary apply(const std::vector<FloatBuffer>& vectors) {
    const std::vector<std::span<const float>> sums(vectors.begin(), vectors.end());
    LoopBuckets::Summary summary = buckets.summary(sums);
    buckets.apply(sums, nullptr, tensors.data());
    return summary;
  }

  FilledTensors tensors;
  LoopBuckets buckets;
};

std::vector<FloatBuffer> sum_of_steps(std::vector<FloatBuffer> one, const std::vector<FloatBuffer>& other) {
  for (std::size_t i = 0; i < one.size(); ++i)
    std::ranges::transform(one[i], other[i], one[i].begin(), std::plus{});
  return one;
}

TEST(LoopBuckets, TheLastTensorsFillTheFirstBucket) {
  EXPECT_THAT(plan_of_buckets({64, 64, 64, 64, 64}, 128), ElementsAre(2, 1, 1, 0, 0));
  EXPECT_THAT(plan_of_buckets({64, 64, 64}, 1000), Each(0));
}

TEST(LoopBuckets, ALargeTensorDelaysNoFilledBucketAndATinyOneGetsNone) {
  EXPECT_THAT(plan_of_buckets({1000, 100}, 128), ElementsAre(1, 0));
  EXPECT_THAT(plan_of_buckets({2, 1000, 2}, 128), Each(0));
  EXPECT_THAT(plan_of_buckets({1000, 1000, 2}, 128), ElementsAre(1, 0, 1));
}

TEST(LoopBuckets, FragmentsAreOfEqualSizeAndNeverEmpty) {
  EXPECT_THAT(plan_of_fragments({10, 40, 20, 10}, 2), ElementsAre(1, 0, 1, 1));
  EXPECT_THAT(
      [] {
        plan_of_fragments({10, 0, 20}, 3);
      },
      ThrowsMessage<ConfigError>(HasSubstr("expected at most 2")));
}

TEST(LoopBuckets, OtherBucketsAreOtherTerms) {
  const FilledTensors tensors({64, 64}, 0);
  const auto terms = [&](std::size_t bytes) {
    return LoopBuckets(options_of_buckets({}), false, tensors.model, bytes).terms();
  };
  EXPECT_EQ(terms(512), terms(1024));
  EXPECT_NE(terms(512), terms(256));
}

TEST(LoopBuckets, ACallOutOfOrderIsRefusedAndChangesNothing) {
  BucketedPeer peer(1);
  const auto add = [&](std::size_t bucket) { peer.buckets.add(bucket, nullptr, peer.tensors.data(), {}); };
  EXPECT_THROW(add(1), LoopError);
  EXPECT_THROW(peer.buckets.add(0, nullptr, nullptr, {}), LoopError);
  add(0);
  EXPECT_THROW(add(0), LoopError);
  EXPECT_THAT([&] { peer.buckets.end({}, false); }, ThrowsMessage<LoopError>(HasSubstr("lacks bucket 1")));
  add(1);
  EXPECT_THROW(add(2), LoopError);
  EXPECT_TRUE(peer.buckets.end({}, false).back().has_veto);
}

TEST(LoopBuckets, GradientsBecomeTheWeightedMean) {
  BucketedPeer first(2), second(6, {{"client.id", "1"}});
  EXPECT_THAT(first.apply(sum_of_steps(first.step({.weight = 3}), second.step({}))).ranks, ElementsAre(2, 2));
  EXPECT_THAT(first.tensors.values, Each(Each(3.0F)));
  BucketedPeer idle(9, {{"client.id", "1"}});
  EXPECT_THAT(idle.apply(sum_of_steps(first.step({}), idle.step({.weight = 0}))).ranks, ElementsAre(2, 1));
  EXPECT_THAT(idle.tensors.values, Each(Each(3.0F)));
}

TEST(LoopBuckets, AStepThatIsVoidAtOnePeerIsVetoedAndChangesNothing) {
  BucketedPeer first(2), second(6, {{"client.id", "1"}});
  const auto sums = sum_of_steps(first.step({}), second.step({}, true));
  EXPECT_NE(sums.back().back(), 0);
  EXPECT_TRUE(first.apply(sums).is_void);
  EXPECT_THAT(first.tensors.values, Each(Each(2.0F)));
}

TEST(LoopBuckets, AnOverflowBypassesTheCompressorAndReachesAllPeers) {
  BucketedPeer first(2, {{"compression.up", "int8"}}),
      second(8, {{"compression.up", "int8"}, {"client.id", "1"}});
  second.tensors.values[1][0] = std::numeric_limits<float>::infinity();
  const auto sums = sum_of_steps(first.step({.scale = 2}), second.step({.scale = 2}));
  EXPECT_THAT(sums[0], ElementsAre(1, 1, 1, 2));
  first.apply(sums);
  EXPECT_THAT(first.tensors.values, ElementsAre(Each(10.0F), Each(::testing::IsNan())));
  second.apply(sums);
  std::ranges::fill(second.tensors.values[0], 1.0F);
  std::ranges::fill(second.tensors.values[1], 1.0F);
  EXPECT_EQ(second.step({}).back().back(), 0) << "the veto outlasts its step";
}

TEST(LoopBuckets, ResidualsPauseForANewOrCompleteOverflowButNotForALastingOne) {
  BucketedPeer peer(0, {{"compression.up", "int8"}});
  const auto is_vetoed = [&](float first, float second) {
    std::ranges::fill(peer.tensors.values[0], first);
    std::ranges::fill(peer.tensors.values[1], second);
    const auto sums = peer.step({});
    peer.apply(sums);
    return sums.back().back() != 0;
  };
  constexpr float kOver = std::numeric_limits<float>::infinity();
  EXPECT_TRUE(is_vetoed(kOver, 1));
  EXPECT_FALSE(is_vetoed(kOver, 1));
  EXPECT_TRUE(is_vetoed(1, kOver));
  EXPECT_FALSE(is_vetoed(kOver, 1));
  EXPECT_TRUE(is_vetoed(kOver, kOver));
  EXPECT_FALSE(is_vetoed(1, 1));
  EXPECT_TRUE(is_vetoed(kOver, 1));
}

TEST(LoopBuckets, ANewcomerGetsAllTensorsAndTheLoopsBytes) {
  BucketedPeer giver(2), newcomer(0);
  const FloatBuffer state = giver.buckets.pack(giver.tensors.data(), std::as_bytes(std::span("four")));
  const auto bytes = newcomer.buckets.loop_bytes_in_state(state);
  EXPECT_TRUE(std::ranges::equal(bytes, std::as_bytes(std::span("four"))));
  newcomer.buckets.add(0, nullptr, newcomer.tensors.data(), {});
  newcomer.buckets.adopt(state, newcomer.tensors.data());
  EXPECT_EQ(newcomer.tensors.values, giver.tensors.values);
  EXPECT_NO_THROW(newcomer.step({}));
}

TEST(LoopBuckets, AStateOfAnyOtherLengthIsRefused) {
  const BucketedPeer peer(2);
  const FloatBuffer state = peer.buckets.pack(peer.tensors.data(), std::as_bytes(std::span("four")));
  for (std::size_t floats = 0; floats < 2 * state.size(); ++floats) {
    if (floats == state.size()) continue;
    FloatBuffer other = state;
    other.resize(floats, 0.0F);
    EXPECT_THROW(peer.buckets.loop_bytes_in_state(other), RunError) << floats;
  }
  // Each part begins with three lengths of 64 bits. The first has 4 more floats.
  for (const std::size_t part : {0U, 10U}) {
    for (std::size_t i = part; i < part + 6; ++i) {
      FloatBuffer other = state;
      other[i] = std::bit_cast<float>(~0U);
      EXPECT_THROW(peer.buckets.loop_bytes_in_state(other), RunError) << i;
    }
  }
}

}  // namespace
}  // namespace gossamer
