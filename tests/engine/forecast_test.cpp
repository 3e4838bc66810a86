#include "engine/rules/forecast.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>

#include "engine/settings/foreign_loop.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

using testing::GivenKeys;
using ::testing::HasSubstr;

Options forecast_options(const char* placement, const GivenKeys& keys) {
  Options options = testing::configured({{"data.clients", "100"},
                                         {"run.rounds", "25"},
                                         {"privacy.mechanism", "gaussian"},
                                         {"privacy.placement", placement},
                                         {"privacy.clip_norm", "1"},
                                         {"privacy.target_epsilon", "8"}});
  for (const auto& [key, value] : keys) options.set(key, value);
  return options;
}

void settle_for_forecast(Options& options) {
  if (options.flag("server.tensors_only")) return resolve_for_loop(options, RunsIn::simulation, true);
  resolve(options, RunsIn::simulation, 600);
}

std::string warning_of(const char* placement, const GivenKeys& keys, std::int64_t weights = 7850) {
  const Options given = forecast_options(placement, keys);
  Options options = given;
  settle_for_forecast(options);
  const ParameterLayout layout({{"weight", {weights}, 0, 0, TensorRole::parameter}});
  return forecast_warning({given, options, layout, settle_for_forecast}).value_or("");
}

TEST(NoiseForecast, CountsTheUpdatesThatAverageTheNoise) {
  // The multiplier times sqrt(100 weights / 25 rounds) is 6. Adam hides the length of steps.
  const auto noise = [](const char* placement, GivenKeys keys) {
    keys.insert(
        keys.begin(),
        {{"privacy.target_epsilon", "inf"}, {"privacy.noise_multiplier", "3"}, {"server.optimizer", "adam"}});
    Options options = forecast_options(placement, keys);
    settle_for_forecast(options);
    return noise_forecast_of(options, 100).noise;
  };
  EXPECT_DOUBLE_EQ(noise("central", {}), 6.0 / 10);
  EXPECT_DOUBLE_EQ(noise("client", {}), 12 / std::sqrt(10));
  EXPECT_DOUBLE_EQ(noise("client", {{"sync.mode", "async"}}), 12);
  EXPECT_DOUBLE_EQ(noise("client", {{"sync.mode", "buffered"}, {"sync.buffer", "4"}}), 12.0 / 2);
  EXPECT_DOUBLE_EQ(noise("client", {{"sync.mode", "ssp"}}), 12.0 / 10);
  EXPECT_DOUBLE_EQ(
      noise("client", {{"topology.name", "tree"}, {"cohort.fraction", "1"}, {"topology.tree.rounds", "4"}}),
      12.0 / 20);
  EXPECT_GT(noise("distributed", {{"privacy.secure_aggregation", "bonawitz"}}), 0.65);
  EXPECT_GT(noise("central", {{"privacy.target_epsilon", "2"}}), 1);  // ends early
}

TEST(NoiseForecast, AdvisesAnAcceptedChangeAndKeepsTheGuaranteeIfItCan) {
  EXPECT_THAT(warning_of("central", {}), ::testing::ContainsRegex("; use cohort.* that to [0-9.]+$"));
  EXPECT_THAT(warning_of("central", {{"cohort.fraction", "1"}, {"privacy.clip_norm", "100"}}),
              HasSubstr("; use privacy.clip_norm = 0.3,"));
  EXPECT_THAT(warning_of("example", {{"privacy.clip_norm", "0.001"}}), HasSubstr("first weights"));
  EXPECT_THAT(warning_of("central", {{"cohort.fraction", "1"}, {"privacy.mechanism", "laplace"}}),
              HasSubstr("; use privacy.mechanism = gaussian"));
  EXPECT_THAT(warning_of("client", {{"cohort.fraction", "1"}}), HasSubstr("but trusts the server"));
  EXPECT_THAT(warning_of("client", {{"topology.name", "ring"}}),
              HasSubstr("use privacy.placement = example"));
  EXPECT_THAT(warning_of("client", {{"topology.name", "ring"}, {"client.clip_gradients", "1"}}),
              HasSubstr("no single change"));
  EXPECT_THAT(warning_of("client", {{"data.clients", "4"}, {"server.tensors_only", "true"}}),
              HasSubstr("privacy.lot_size = 200"));
}

TEST(NoiseForecast, KnowsHowACompressorScalesTheNoise) {
  const auto factor = [](const char* placement, const GivenKeys& keys) {
    const auto noise = [&](const GivenKeys& given) {
      Options options = forecast_options(placement, given);
      options.set("server.optimizer", "adam");
      settle_for_forecast(options);
      return noise_forecast_of(options, 100).noise;
    };
    return noise(keys) / noise({});
  };
  const GivenKeys sparse{{"compression.up", "random_k"}, {"compression.random_k.density", "0.01"}};
  EXPECT_NEAR(factor("client", sparse), 10, 0.1);
  EXPECT_NEAR(factor("central", sparse), 10, 0.1);
  EXPECT_NEAR(
      factor("example", {{"compression.up", "random_mask"}, {"compression.random_mask.density", "0.1"}}),
      std::sqrt(10), 0.2);
  EXPECT_EQ(factor("client", {{"compression.up", "random_k"}, {"compression.error_feedback", "on"}}), 1);
  EXPECT_EQ(factor("client", {{"compression.up", "one_bit"}}), 1);

  GivenKeys keys{{"privacy.secure_aggregation", "bonawitz"}, {"cohort.fraction", "1"}};
  EXPECT_EQ(warning_of("distributed", keys), "");
  keys.insert(keys.end(), sparse.begin(), sparse.end());
  EXPECT_THAT(warning_of("distributed", keys), HasSubstr("; use compression.up = none"));
}

TEST(NoiseForecast, AdvisesTheRateThatFitsTheNoise) {
  const auto warning = [](GivenKeys keys) {
    keys.insert(keys.begin(),
                {{"client.local_steps", "4"}, {"privacy.sampling_rate", "0.1"}, {"privacy.lot_size", "60"}});
    return warning_of("example", keys);
  };
  EXPECT_THAT(warning({}), HasSubstr("learns slowly; use client.lr = 2,"));
  EXPECT_THAT(warning({{"client.momentum", "0.5"}, {"privacy.clip_norm", "0.25"}}),
              HasSubstr("use client.lr = 4,"));
  EXPECT_EQ(warning({{"client.lr", "2"}}), "");
  EXPECT_EQ(warning({{"client.local_steps", "100"}}), "");
  EXPECT_EQ(warning({{"model.initial", "trained.pt"}}), "");
}

TEST(NoiseForecast, IsSilentIfTheRunMayLearn) {
  EXPECT_EQ(warning_of("central", {{"cohort.fraction", "1"}}), "");
  EXPECT_EQ(warning_of("central", {}, 14), "");
  EXPECT_EQ(warning_of("example", {{"privacy.clip_norm", "0.001"}}, 14), "");
  EXPECT_EQ(warning_of("example", {}, 100'000'000), "");
  EXPECT_EQ(warning_of(
                "central",
                {{"cohort.fraction", "1"}, {"privacy.clip_norm", "0.001"}, {"privacy.clipping", "adaptive"}}),
            "");
  for (GivenKeys keys : std::vector<GivenKeys>{{{"client.optimizer", "adam"}},
                                               {{"server.optimizer", "adam"}},
                                               {{"model.initial", "trained.pt"}},
                                               {{"run.resume", "true"}},
                                               {{"privacy.sampling_rate", "0.5"}},
                                               {{"server.tensors_only", "true"},
                                                {"privacy.sampling_rate", "0.04"},
                                                {"privacy.lot_size", "200"}}}) {
    keys.emplace_back("privacy.clip_norm", "0.001");
    EXPECT_EQ(warning_of("example", keys), "") << keys[0].first;
  }
}

}  // namespace
}  // namespace gossamer
