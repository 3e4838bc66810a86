#include "engine/rules/features.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "core/settings/key_scope.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/feature_pairs.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;
using ::testing::ThrowsMessage;

TEST(FeatureTable, NamesExistingSettingsAndValues) {
  const auto schema = full_schema();
  std::set<std::string> names;
  for (const Feature& feature : feature_table()) {
    SCOPED_TRACE(feature.name);
    EXPECT_TRUE(names.insert(feature.name).second);
    EXPECT_EQ(schema->find(feature.setting) == nullptr, feature.when == CheckTime::by_name);
    for (const Requirement& requirement : feature.requirements) {
      const auto specs = constrained_settings(requirement, *schema);
      EXPECT_FALSE(specs.empty()) << requirement.reason;
      for (const OptionSpec* spec : specs) {
        EXPECT_FALSE(requirement.is_exclusion && accepted_values(requirement, *spec).empty()) << spec->key;
        for (const std::string& value : requirement.values) {
          Options options(schema);
          options.set(spec->key, value);
          EXPECT_EQ(options.raw(spec->key), value);
        }
      }
    }
  }
}

TEST(FeatureTable, EachExampleTurnsItsFeatureOnAndIsAccepted) {
  for (const Feature& feature : feature_table()) {
    if (feature.example.empty() || feature.when == CheckTime::by_name) continue;
    SCOPED_TRACE(feature.name);
    EXPECT_FALSE(feature.test(testing::configured({})));
    EXPECT_TRUE(feature.test(testing::resolved_for(RunsIn::anywhere, feature.example)));
  }
}

TEST(FeatureTable, ARefusalHasSettingValueReasonAndRemedy) {
  const auto resolving = [](const testing::GivenKeys& keys) {
    return [keys] { testing::resolved_for(RunsIn::simulation, keys); };
  };
  EXPECT_THAT(
      resolving({{"pruning.method", "magnitude"}, {"server.shards", "2"}}),
      ThrowsMessage<ConfigError>("server.shards = 2: pruning.method = magnitude needs the whole model "
                                 "at one server; use server.shards = 1"));
  EXPECT_THAT(
      resolving({{"topology.name", "ring"}, {"cohort.deadline_s", "1"}}),
      ThrowsMessage<ConfigError>("cohort.deadline_s = 1: topology.name = ring has no server that could go on "
                                 "without a peer; leave it out, or use topology.name = parameter_server"));
  EXPECT_THAT(resolving({{"compression.up", "auto"}, {"compression.error_feedback", "off"}}),
              ThrowsMessage<ConfigError>(HasSubstr("; use compression.error_feedback = auto or on")));
}

TEST(FeatureTable, AValueThatTheAlgorithmFixesIsBlamedOnTheAlgorithm) {
  const std::pair<std::string, std::string> secure{"privacy.secure_aggregation", "bonawitz"};
  const std::vector<testing::GivenKeys> cases{
      {{"algorithm.name", "sync_sgd"}, {"topology.name", "ring"}, secure},
      {{"algorithm.name", "fedbuff"}, {"pruning.method", "magnitude"}},
      {{"algorithm.name", "fedbuff"}, {"sync.mode", "buffered"}, {"pruning.method", "magnitude"}},
      {{"algorithm.name", "fedasync"}, secure},
      {{"algorithm.name", "fedasync"}, {"server.evaluate", "clients"}}};
  for (const testing::GivenKeys& keys : cases) {
    EXPECT_THAT([&] { testing::resolved_for(RunsIn::simulation, keys); },
                ThrowsMessage<ConfigError>(::testing::AllOf(HasSubstr("algorithm.name = " + keys[0].second),
                                                            HasSubstr("; use algorithm.name = fedavg"))));
  }
}

TEST(FeatureTable, ADefaultOfPipelinesIsNotBlamed) {
  for (const auto& other : testing::GivenKeys{{"split.cut", "fc1"}, {"model.personal", "fc3"}}) {
    Options options = testing::configured({{"pipeline.stages", "2"}, other});
    choose_shape(options);  // as the program does before it reads the data
    EXPECT_THAT(
        [&] { resolve(options, RunsIn::simulation); },
        ThrowsMessage<ConfigError>(::testing::AllOf(HasSubstr("pipeline.stages = 2"), HasSubstr(other.first),
                                                    ::testing::EndsWith("; leave it out"))));
  }
}

TEST(FeatureTable, EachRestrictedModeRefusesASettingThatDoesNotDeclareIt) {
  int modes = 0;
  for (const Feature& feature : feature_table()) {
    const auto rule =
        std::ranges::find_if(feature.requirements, [](const Requirement& one) { return one.keys.empty(); });
    if (rule == feature.requirements.end()) continue;
    SCOPED_TRACE(feature.name);
    ++modes;
    auto schema = std::make_shared<OptionSchema>(*full_schema());
    schema->add(flag_option("client.declared", false, "").in(rule->unless_in));
    schema->add(flag_option("client.undeclared", false, ""));
    Options options(schema);
    if (feature.name == "data_parallel") {
      options.set("topology.name", "ring");
      options.set("algorithm.name", "sync_sgd");
    }
    options.set("client.declared", "true");
    EXPECT_NO_THROW(check_feature(options, feature.name));
    options.set("client.undeclared", "true");
    EXPECT_THAT([&] { check_feature(options, feature.name); },
                ThrowsMessage<ConfigError>(StartsWith("client.undeclared = true: ")));
  }
  EXPECT_EQ(modes, 7);
}

TEST(FeatureTable, DistributedNoiseRefusesWhatVoidsItsGuarantee) {
  const auto feature = std::ranges::find(feature_table(), "distributed_privacy", &Feature::name);
  ASSERT_NE(feature, feature_table().end());
  for (const auto& other : testing::GivenKeys{{"privacy.secure_aggregation", "none"},
                                              {"privacy.placement", "central"},
                                              {"privacy.clipping", "adaptive"},
                                              {"privacy.mechanism", "laplace"},
                                              {"privacy.accountant", "pld"},
                                              {"topology.name", "tree"}}) {
    testing::GivenKeys keys = feature->example;
    keys.push_back(other);
    EXPECT_THAT([&] { testing::resolved_for(RunsIn::simulation, keys); },
                ThrowsMessage<ConfigError>(StartsWith(other.first + " = " + other.second)));
  }
}

// It needs many thousands of clients to learn.
TEST(FeatureTable, NoRuleAdvisesNoiseOnEachUpdate) {
  const auto schema = full_schema();
  for (const Feature& feature : feature_table()) {
    SCOPED_TRACE(feature.name);
    for (const Requirement& rule : feature.requirements) {
      EXPECT_THAT(rule.reason + rule.otherwise, ::testing::Not(HasSubstr("placement = client")));
      if (std::ranges::count(rule.keys, "privacy.placement") == 0) continue;
      EXPECT_THAT(
          rule.advised.empty() ? accepted_values(rule, *schema->find("privacy.placement")) : rule.advised,
          ::testing::Not(::testing::Contains("client")));
    }
  }
}

TEST(FeatureTable, NorDoTheRulesOutsideIt) {
  const auto refuses = [](testing::GivenKeys keys, const char* advice) {
    keys.insert(keys.begin(), {{"privacy.mechanism", "gaussian"},
                               {"privacy.placement", "central"},
                               {"privacy.clip_norm", "1"},
                               {"privacy.noise_multiplier", "1"}});
    EXPECT_THAT([&] { testing::resolved_for(RunsIn::simulation, keys); },
                ThrowsMessage<ConfigError>(::testing::EndsWith(advice)));
  };
  refuses({{"model.personal", "fc3"}}, "; use privacy.placement = example");
  refuses({{"privacy.mechanism", "selective"}}, "; use privacy.mechanism = gaussian");
  refuses({{"algorithm.name", "codistillation"}, {"privacy.placement", "example"}},
          "; use algorithm.name = fedavg");
}

TEST(FeaturePairs, HaveTheVerdictOfTheRules) {
  const std::vector<FeaturePair> pairs = feature_pairs();
  const auto pair_of = [&](const std::set<std::string>& names) {
    const auto found = std::ranges::find_if(pairs, [&](const FeaturePair& pair) {
      return names == std::set{pair.first->name, pair.second->name};
    });
    return pairs.at(static_cast<std::size_t>(found - pairs.begin()));
  };
  EXPECT_EQ(pair_of({"tree", "secure_aggregation"}).refusal, "");
  EXPECT_EQ(pair_of({"elastic_peers", "data_parallel"}).refusal, "");
  EXPECT_THAT(pair_of({"tree", "pruning"}).refusal, StartsWith("topology.name = tree: "));
  EXPECT_EQ(pair_of({"foreign_loop", "attack"}).refusal, "");
  EXPECT_THAT(pair_of({"foreign_loop", "quantization"}).refusal, StartsWith("quantization."));
  EXPECT_FALSE(pair_of({"tree", "gossip"}).settings);
  EXPECT_EQ(pair_of({"tree", "gossip"}).refusal, "topology.name is either tree or gossip");
}

TEST(SettingScopes, OtherProgramsNeedNotDeclareTheOldestLocalSettings) {
  for (const char* key : {"run.rounds", "run.threads", "network.loss", "server.shards"})
    EXPECT_FALSE(is_in_digest(integer_option(key, 1, ""))) << key;
  EXPECT_TRUE(is_in_digest(integer_option("run.seed", 1, "")));
}

}  // namespace
}  // namespace gossamer
