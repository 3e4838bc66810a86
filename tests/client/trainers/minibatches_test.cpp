#include "client/trainers/batches/minibatches.h"

#include <gtest/gtest.h>
#include <pthread.h>
#include <torch/torch.h>

#include <algorithm>
#include <atomic>
#include <set>
#include <thread>

#include "datasets/on_demand/file_examples.h"
#include "support.h"

namespace gossamer {
namespace {

using testing::MemorySet;

// Examples whose only feature, and whose label, is their index.
std::shared_ptr<const ExampleSet> indexed(std::int64_t count) {
  std::vector<float> features;
  std::vector<std::int64_t> labels;
  for (std::int64_t i = 0; i < count; ++i) {
    features.push_back(static_cast<float>(i));
    labels.push_back(i);
  }
  return std::make_shared<MemorySet>(ExampleShape{FeatureKind::reals, {1}, 1, count}, features, labels);
}

std::vector<std::int64_t> labels_of(const Minibatches::Part& part) {
  const auto* labels = part.labels.data_ptr<std::int64_t>();
  return {labels, labels + part.examples};
}

std::vector<std::int64_t> take(Minibatches& batches, int parts) {
  std::vector<std::int64_t> seen;
  for (int i = 0; i < parts; ++i) {
    for (std::int64_t label : labels_of(batches.next())) seen.push_back(label);
  }
  return seen;
}

Rng stream(std::uint64_t client) { return {1, Purpose::shuffle, client, 1}; }

TEST(Minibatches, EveryEpochVisitsEachExampleOnceAndEndsWithWhatIsLeft) {
  Minibatches batches;
  batches.start(indexed(23), 10, stream(0));
  EXPECT_EQ(batches.batches_per_epoch(), 3);
  std::vector<std::vector<std::int64_t>> epochs;
  for (int epoch = 0; epoch < 3; ++epoch) {
    std::vector<std::int64_t> seen;
    for (std::int64_t expected : {10, 10, 3}) {
      const Minibatches::Part& part = batches.next();
      EXPECT_EQ(part.examples, expected);
      EXPECT_EQ(part.batch_examples, expected);
      EXPECT_TRUE(part.first && part.last);
      EXPECT_EQ(part.features.size(0), expected);
      for (std::int64_t i = 0; i < expected; ++i) {
        EXPECT_EQ(part.features[i].item<float>(), static_cast<float>(part.labels[i].item<std::int64_t>()));
      }
      for (std::int64_t label : labels_of(part)) seen.push_back(label);
    }
    epochs.push_back(seen);
    std::ranges::sort(seen);
    for (std::int64_t i = 0; i < 23; ++i) EXPECT_EQ(seen[i], i);
  }
  EXPECT_NE(epochs[0], epochs[1]);
  EXPECT_NE(epochs[1], epochs[2]);
}

// Reads as slowly as a disk, and fails once it has read `readable` examples.
class SlowFiles final : public FileExamples {
 public:
  explicit SlowFiles(int readable) : FileExamples(indexed(23)->shape(), 23, {}, nullptr), left(readable) {}
  using ExampleSet::gather;
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    if ((left -= std::ssize(indices)) < 0) throw FileError("gone");
    indexed(23)->gather(indices, features, labels);
    reader = std::this_thread::get_id();
  }
  mutable std::atomic<std::int64_t> left;
  mutable std::atomic<std::thread::id> reader;
};

TEST(Minibatches, AThreadReadsTheSamePartsAheadAndNoMore) {
  const auto files = std::make_shared<SlowFiles>(33);
  Minibatches plain, ahead;
  plain.start(indexed(23), 10, stream(0), 1, 4);
  ahead.start(files, 10, stream(0), 1, 4);
  ahead.prefetch(4);
  EXPECT_EQ(take(ahead, 10), take(plain, 10));
  ahead.end_prefetch();
  EXPECT_EQ(files->left, 0);
  EXPECT_NE(files->reader.load(), std::this_thread::get_id());
}

TEST(Minibatches, AreTheSameIfNoThreadCanStart) {
  pthread_attr_t usual, too_large;
  ASSERT_EQ(pthread_getattr_default_np(&usual), 0);
  pthread_attr_init(&too_large);
  pthread_attr_setstacksize(&too_large, std::size_t{1} << 60U);
  const auto files = std::make_shared<SlowFiles>(33);
  Minibatches plain, ahead;
  plain.start(indexed(23), 10, stream(0));
  ahead.start(files, 10, stream(0));
  ahead.prefetch(4);
  ASSERT_EQ(pthread_setattr_default_np(&too_large), 0);
  EXPECT_EQ(take(ahead, 4), take(plain, 4));
  pthread_setattr_default_np(&usual);
  EXPECT_EQ(files->reader.load(), std::this_thread::get_id());
}

TEST(Minibatches, TheThreadsFailureComesWithItsBatch) {
  Minibatches batches;
  batches.start(std::make_shared<SlowFiles>(15), 10, stream(0));
  batches.prefetch(3);
  EXPECT_EQ(batches.next().examples, 10);
  EXPECT_THROW(batches.next(), FileError);
}

TEST(Minibatches, NoMicroBatchIsTooSmallForBatchNorm) {
  for (const auto& [micro, sizes] : {std::pair{2, std::vector{2, 2, 3}}, {3, {3, 2, 2}}, {6, {5, 2}}}) {
    EXPECT_TRUE(Minibatches::leaves_one(14, 7, micro));
    Minibatches batches;
    batches.start(indexed(14), 7, stream(0), 2, micro);
    for (const int size : sizes) EXPECT_EQ(batches.next().examples, size);
    EXPECT_TRUE(batches.next().first);
  }
}

TEST(Minibatches, TheOrderDependsOnTheStreamAndNotOnEarlierClients) {
  const auto examples = indexed(100);
  Minibatches fresh;
  fresh.start(examples, 10, stream(7));
  const auto expected = take(fresh, 12);
  for (int earlier_parts : {0, 3, 10, 25}) {
    for (std::int64_t earlier_size : {100, 60}) {
      Minibatches used;
      used.start(indexed(earlier_size), 10, stream(2));
      take(used, earlier_parts);
      used.start(examples, 10, stream(7));
      EXPECT_EQ(take(used, 12), expected) << earlier_parts << " parts of " << earlier_size;
    }
  }
  Minibatches other;
  other.start(examples, 10, stream(8));
  EXPECT_NE(take(other, 12), expected);
}

TEST(Minibatches, AWholeSetOfManyExamplesComesInParts) {
  Minibatches batches;
  batches.start(indexed(2500), 0, stream(0));
  EXPECT_EQ(batches.batches_per_epoch(), 1);
  EXPECT_FALSE(batches.next_is_whole());
  for (int epoch = 0; epoch < 2; ++epoch) {
    std::set<std::int64_t> seen;
    for (std::int64_t expected : {1000, 1000, 500}) {
      const Minibatches::Part& part = batches.next();
      EXPECT_EQ(part.examples, expected);
      EXPECT_EQ(part.batch_examples, 2500);
      EXPECT_EQ(part.first, seen.empty());
      EXPECT_EQ(part.last, expected == 500);
      for (std::int64_t label : labels_of(part)) seen.insert(label);
    }
    EXPECT_EQ(seen.size(), 2500U);
  }
}

TEST(Minibatches, ABatchLargerThanTheSetIsTheSet) {
  Minibatches batches;
  batches.start(indexed(4), 10, stream(0));
  EXPECT_EQ(batches.next().examples, 4);
  EXPECT_EQ(batches.next().examples, 4);
}

// For batch norm, which cannot train on one example.
TEST(Minibatches, ALastBatchOfOneBelongsToTheOneBeforeIt) {
  struct Case {
    std::int64_t examples, batch_size;
    std::vector<std::int64_t> parts, batches;
  };
  const std::vector<Case> cases{
      {21, 10, {10, 11}, {10, 11}},
      {23, 10, {10, 10, 3}, {10, 10, 3}},
      {20, 10, {10, 10}, {10, 10}},
      {3, 2, {3}, {3}},
      {5, 2, {2, 3}, {2, 3}},
      {2, 10, {2}, {2}},
      {1001, 0, {999, 2}, {1001}},
      {2001, 1000, {1000, 999, 2}, {1000, 1001}},
      {2401, 1200, {1000, 200, 1000, 201}, {1200, 1201}},
  };
  for (const Case& each : cases) {
    Minibatches batches;
    batches.start(indexed(each.examples), each.batch_size, stream(0), 2);
    ASSERT_EQ(batches.batches_per_epoch(), std::ssize(each.batches)) << each.examples;
    for (std::size_t i = 0; i < each.batches.size(); ++i)
      EXPECT_EQ(batches.size_of(static_cast<std::int64_t>(i)), each.batches[i]) << each.examples;
    for (int epoch = 0; epoch < 2; ++epoch) {
      std::set<std::int64_t> seen;
      for (const std::int64_t expected : each.parts) {
        const Minibatches::Part& part = batches.next();
        EXPECT_EQ(part.examples, expected) << each.examples;
        for (const std::int64_t label : labels_of(part)) seen.insert(label);
      }
      EXPECT_EQ(std::ssize(seen), each.examples);
    }
  }
}

TEST(Minibatches, SaysWhereOneExampleWouldBeAlone) {
  for (std::int64_t examples = 1; examples < 30; ++examples) {
    for (std::int64_t size = 0; size < 12; ++size) {
      Minibatches batches;
      batches.start(indexed(examples), size, stream(0));
      bool alone = false;
      for (std::int64_t i = 0; i < batches.batches_per_epoch(); ++i) alone |= batches.next().examples == 1;
      EXPECT_EQ(Minibatches::leaves_one(examples, size), alone) << examples << ' ' << size;
    }
  }
  EXPECT_TRUE(Minibatches::leaves_one(1001, 0));
  EXPECT_TRUE(Minibatches::leaves_one(5000, 1001));
  EXPECT_FALSE(Minibatches::leaves_one(5000, 1002));
  EXPECT_TRUE(Minibatches::leaves_one(4201, 1600));
  EXPECT_FALSE(Minibatches::leaves_one(4202, 1600));
}

TEST(Minibatches, ShufflingIsUniform) {
  // Where example 0 goes in an epoch of 5: each place equally often, within 5 sigma.
  Minibatches batches;
  const auto examples = indexed(5);
  std::vector<int> places(5);
  constexpr int kTrials = 20'000;
  for (int trial = 0; trial < kTrials; ++trial) {
    batches.start(examples, 1, stream(static_cast<std::uint64_t>(trial)));
    const auto order = take(batches, 5);
    ++places[std::ranges::find(order, 0) - order.begin()];
  }
  for (int count : places) EXPECT_NEAR(count, kTrials / 5.0, 5 * std::sqrt(kTrials * 0.2 * 0.8));
}

}  // namespace
}  // namespace gossamer
