#include "engine/settings/foreign_loop.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>

#include "core/text/text.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::StartsWith;

constexpr ForeignLoop kAtClient{ForeignLoop::Side::client, true};
constexpr ForeignLoop kAtServer{ForeignLoop::Side::server, true};

// Empty if nothing is refused.
std::string foreign_refusal(const Options& options, ForeignLoop loop) {
  try {
    check_foreign_loop(options, loop);
  } catch (const ConfigError& error) {
    return error.what();
  }
  return {};
}

std::vector<std::string> other_values(const OptionSpec& spec) {
  std::vector<std::string> values = spec.choices;
  if (spec.kind == OptionKind::flag) {
    values.insert(values.end(), {"true", "false"});
  } else if (spec.kind == OptionKind::text) {
    if (values.empty()) values.emplace_back("other");
  } else {
    for (const double number : {0.25, 0.5, 2.0, 3.0}) {
      const bool fits = spec.kind == OptionKind::real || number > 1;
      if (fits && number > spec.minimum && number <= spec.maximum) values.push_back(shortest(number));
    }
    if (spec.kind == OptionKind::integer && spec.maximum <= 2) values.emplace_back("1");
    if (spec.minimum > 1) values.push_back(shortest(spec.minimum + 2));
  }
  std::erase(values, spec.default_value);
  return values;
}

// If this fails for a new key, declare with OptionSpec::in() whether it holds for any training loop.
TEST(ForeignLoop, EveryKeyIsClassifiedAndTreatedAsItsClass) {
  const auto schema = full_schema();
  for (const OptionSpec& spec : schema->specs()) {
    const auto use = effect_in_foreign_loop(*schema, spec);
    EXPECT_TRUE(use) << spec.key << " is not classified";
    const std::vector<std::string> values = other_values(spec);
    EXPECT_FALSE(values.empty()) << spec.key;
    for (const std::string& value : values) {
      Options options(schema);
      options.set(spec.key, value);
      const std::string client = foreign_refusal(options, {ForeignLoop::Side::client, false});
      const std::string server = foreign_refusal(options, kAtServer);
      const std::string chosen = joined({spec.key, value}, " = ") + ": ";
      const bool has_limit = use == EffectInForeignLoop::limited || spec.key == "data.standardize";
      EXPECT_TRUE(client.empty() || (has_limit && client.starts_with(chosen))) << client;
      // Filters follow from a built-in model at the server, whoever trains it.
      if (use == EffectInForeignLoop::built_in || chosen == "pruning.method = filters: ") {
        EXPECT_THAT(server, StartsWith(chosen));
      } else if (use != EffectInForeignLoop::limited) {
        EXPECT_EQ(server, "");
      }
    }
  }
}

TEST(ForeignLoop, AKeyThatNobodyClassifiedIsRefusedIfChanged) {
  auto schema = std::make_shared<OptionSchema>(*full_schema());
  schema->add(flag_option("client.sharpness_aware", false, ""));
  Options options(schema);
  EXPECT_EQ(foreign_refusal(options, kAtClient), "");
  options.set("client.sharpness_aware", "true");
  EXPECT_THAT(foreign_refusal(options, kAtClient), StartsWith("client.sharpness_aware = true: "));
}

TEST(ForeignLoop, SixAlgorithmsRemain) {
  for (const ForeignLoop loop : {kAtClient, kAtServer}) {
    std::set<std::string> accepted;
    const auto schema = full_schema();
    for (const std::string& name : schema->find("algorithm.name")->choices) {
      if (!foreign_refusal(testing::configured({{"algorithm.name", name}}), loop).empty()) continue;
      accepted.insert(name);
      EXPECT_EQ(foreign_refusal(testing::resolved_for(RunsIn::zmq, {{"algorithm.name", name}}), loop), "");
    }
    EXPECT_THAT(accepted, ElementsAre("diloco", "fedasync", "fedavg", "fedbuff", "fedsgd", "local_sgd"));
  }
}

TEST(ForeignLoop, FalseClaimsAreRefusedOnBothSides) {
  const testing::GivenKeys claims{{"sync.correction", "delay_compensation"},
                                  {"sync.local_steps", "adaptive"},
                                  {"sync.pull", "on_request"},
                                  {"devices.partial_work", "keep"},
                                  {"attack.name", "label_flip"},
                                  {"data.standardize", "shared"},
                                  {"model.personal", "fc3"},
                                  {"run.device", "cuda"},
                                  {"privacy.setup_noise", "2"},
                                  {"topology.name", "ring"}};
  for (const auto& claim : claims) {
    for (const ForeignLoop loop : {kAtClient, kAtServer})
      EXPECT_THAT(foreign_refusal(testing::configured({claim}), loop),
                  StartsWith(claim.first + " = " + claim.second));
  }
}

TEST(ForeignLoop, KeysOfTheProgramsClientConcernNoServer) {
  for (const auto& key : testing::GivenKeys{{"client.processes", "2"}, {"client.standby", "true"}}) {
    EXPECT_THAT(foreign_refusal(testing::configured({key}), kAtClient), StartsWith(key.first));
    EXPECT_EQ(foreign_refusal(testing::configured({key}), kAtServer), "");
  }
}

TEST(ForeignLoop, NoiseOnUpdatesAndOnExamplesHolds) {
  const auto refusal = [](const char* placement) {
    return foreign_refusal(testing::resolved_for(RunsIn::zmq, {{"privacy.mechanism", "gaussian"},
                                                               {"privacy.placement", placement},
                                                               {"privacy.clip_norm", "1"},
                                                               {"privacy.noise_multiplier", "1"},
                                                               {"compression.up", "one_bit"}}),
                           kAtServer);
  };
  EXPECT_EQ(refusal("client"), "");
  EXPECT_EQ(refusal("central"), "");
  EXPECT_EQ(refusal("example"), "");
}

TEST(ForeignLoop, EvaluationNeedsSomebodyWhoCan) {
  const auto refuses = [](const char* who, ForeignLoop::Side side) {
    return !foreign_refusal(testing::configured({{"server.evaluate", who}}), {side, false}).empty();
  };
  EXPECT_TRUE(refuses("server", ForeignLoop::Side::server));
  EXPECT_FALSE(refuses("clients", ForeignLoop::Side::server));
  EXPECT_TRUE(refuses("clients", ForeignLoop::Side::client));
  EXPECT_FALSE(refuses("server", ForeignLoop::Side::client));
}

TEST(ForeignLoop, AdviceIsTheKeysOfLocalTrainingThatApply) {
  const auto keys = advisory_keys(testing::configured({{"client.optimizer", "adam"}}));
  EXPECT_THAT(keys, ::testing::IsSupersetOf({"client.lr", "client.local_epochs", "client.adam.beta1"}));
  for (const char* key : {"client.momentum", "client.id", "server.lr"})
    EXPECT_THAT(keys, ::testing::Not(::testing::Contains(key)));
}

}  // namespace
}  // namespace gossamer
