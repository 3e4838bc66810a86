#include "client/trainers/batches/augmentation.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "client/trainers/client_training.h"
#include "core/error.h"
#include "support.h"

namespace gossamer {
namespace {

using testing::make_options;
using testing::MemorySet;
using testing::patterns;

// Two examples of 2 channels of 3 x 4, of values that differ.
std::shared_ptr<const ExampleSet> images() {
  std::vector<float> values(48);
  std::iota(values.begin(), values.end(), 1.0F);
  return std::make_shared<MemorySet>(ExampleShape{FeatureKind::reals, {2, 3, 4}, 1, 10}, std::move(values),
                                     std::vector<std::int64_t>{0, 1});
}

std::vector<float> look(const ExampleSet& examples, std::vector<std::int64_t> indices) {
  std::vector<float> values(indices.size() * 24);
  std::vector<std::int64_t> labels(indices.size());
  examples.gather(indices, values.data(), labels.data());
  return values;
}

TEST(Augmentation, MovesAndMirrorsWholeImages) {
  const Augmentation augmentation(make_options({{"client.random_crop", "1"},
                                                {"client.random_flip", "true"},
                                                {"data.mean", "0.5"},
                                                {"data.deviation", "0.25"}}));
  const auto examples = augmentation.of({1, 1, images()});
  const std::vector<float> plain = look(*images(), {0});
  std::set<std::vector<float>> seen;
  for (int time = 0; time < 400; ++time) {
    const std::vector<float> got = look(*examples, {0});
    seen.insert(got);
    bool found = false;  // among the nine places and their mirror images
    for (std::int64_t way = 0; way < 18; ++way) {
      const std::int64_t down = way % 3 - 1, right = way / 3 % 3 - 1;
      std::vector<float> wanted(24, -2);
      for (std::int64_t channel = 0; channel < 2; ++channel) {
        for (std::int64_t y = std::max<std::int64_t>(0, down); y < std::min<std::int64_t>(3, 3 + down); ++y) {
          for (std::int64_t x = std::max<std::int64_t>(0, right); x < std::min<std::int64_t>(4, 4 + right);
               ++x)
            wanted[static_cast<std::size_t>(12 * channel + 4 * y + (way < 9 ? x : 3 - x))] =
                plain[static_cast<std::size_t>(12 * channel + 4 * (y - down) + x - right)];
        }
      }
      found = found || got == wanted;
    }
    ASSERT_TRUE(found);
  }
  EXPECT_EQ(seen.size(), 18U);
}

TEST(Augmentation, OfAnExampleDependsOnNoOther) {
  const Augmentation augmentation(make_options({{"client.random_crop", "2"}}));
  const auto one = augmentation.of({1, 1, images()}), other = augmentation.of({1, 1, images()});
  std::vector<std::vector<float>> alone(5);
  for (std::vector<float>& image : alone) image = look(*one, {1});
  for (const std::vector<float>& image : alone) {
    const std::vector<float> both = look(*other, {0, 1});
    EXPECT_TRUE(std::ranges::equal(std::span(both).subspan(24), image));
  }
  EXPECT_NE(look(*augmentation.of({2, 1, images()}), {0, 1, 0, 1}),
            look(*augmentation.of({1, 2, images()}), {0, 1, 0, 1}));
}

TEST(Augmentation, ChangesTrainingAndIsRepeatable) {
  const auto examples = patterns(20, 4);
  const auto train = [&](const std::string& crop) {
    const Options options = make_options({{"model.name", "logistic"}, {"client.random_crop", crop}});
    auto model = make_model(options, examples->shape());
    const std::vector<float> global(model->values().begin(), model->values().end());
    ClientTraining training(options, algorithms().make(options)->make_trainer(options, std::move(model)));
    return training.attempt(global, {1, 1, examples}).value().values;
  };
  EXPECT_EQ(train("2"), train("2"));
  EXPECT_NE(train("2"), train("0"));
}

TEST(Augmentation, IsForImages) {
  const Augmentation flip(make_options({{"client.random_flip", "true"}}));
  EXPECT_THROW(flip.check({FeatureKind::reals, {12}, 1, 2}), ConfigError);
  EXPECT_THROW(flip.check({FeatureKind::tokens, {80}, 1, 2}), ConfigError);
  EXPECT_NO_THROW(flip.check({FeatureKind::pixels, {8, 8}, 1, 2}));
  EXPECT_THROW(
      Augmentation(make_options({{"client.random_crop", "8"}})).check({FeatureKind::pixels, {8, 9}, 1, 2}),
      ConfigError);
}

}  // namespace
}  // namespace gossamer
