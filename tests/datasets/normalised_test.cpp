#include "datasets/preparation/normalised.h"

#include <gtest/gtest.h>

#include <vector>

#include "support.h"

namespace gossamer {
namespace {

using testing_data::data_options;
using Keys = std::vector<std::pair<std::string, std::string>>;

std::vector<float> pixels_of(const ExampleSet& examples) {
  std::vector<float> pixels(static_cast<std::size_t>(2 * examples.shape().feature_count()));
  std::vector<std::int64_t> labels(2);
  const std::vector<std::int64_t> indices{0, 3};
  examples.gather(indices, pixels.data(), labels.data());
  return pixels;
}

TEST(Normalisation, IsTheSameForTrainingAndTest) {
  const Keys keys{{"data.dataset", "digits"}, {"data.clients", "3"}};
  Options plain = data_options(keys), options = data_options(keys);
  options.set("data.mean", "0.5");
  options.set("data.deviation", "0.25");
  const auto before = make_dataset(plain), after = make_dataset(options);
  for (const bool test : {false, true}) {
    const auto was = pixels_of(test ? *before->test() : *before->client(1));
    const auto is = pixels_of(test ? *after->test() : *after->client(1));
    for (std::size_t i = 0; i < was.size(); ++i) ASSERT_FLOAT_EQ(is[i], (was[i] - 0.5F) * 4);
  }
  EXPECT_EQ(Normalisation(options).zero(0), -2);
}

TEST(Normalisation, LeavesEachClientItsTestExamples) {
  Options options = data_options({{"data.dataset", "digits"}, {"data.clients", "3"}, {"data.mean", "0.5"}});
  const auto data = make_dataset(options);
  EXPECT_EQ(data->test_of(0)->size() + data->test_of(1)->size() + data->test_of(2)->size(),
            data->test()->size());
}

TEST(Normalisation, RefusesOtherNumbersOfChannelsAndText) {
  for (const auto& key : Keys{{"data.mean", "0.1,0.2,0.3"}, {"data.deviation", "0"}, {"data.mean", "x"}}) {
    Options options = data_options({{"data.dataset", "digits"}, {"data.clients", "3"}, key});
    EXPECT_THROW(make_dataset(options), ConfigError) << key.second;
  }
}

}  // namespace
}  // namespace gossamer
