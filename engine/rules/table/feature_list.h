#pragma once

#include <string>
#include <vector>

#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"

// Helpers for writing the table of features. A list of values or settings is one string with spaces between
// them. If a feature does not work with every method, the accepted methods are listed, so that a new method
// is refused until it has been checked.
namespace gossamer::table {

// A test that turns a feature on. Refusals name `setting`, which for a && b is that of `a`.
struct Condition {
  std::string setting;
  OptionsPredicate test;
  std::string text, negated{};  // the test and its negation in words, for the manual
};
Condition operator!(const Condition& a);
Condition operator&&(const Condition& a, const Condition& b);

// Returns a condition that the manual describes as "`key` is `state`".
Condition described_condition(const std::string& key, OptionsPredicate test, const std::string& state);
Condition setting_is(const char* key, const std::string& values);
Condition is_set(const char* key);
Condition is_topology(TopologyKind kind);
// Returns these sync modes, plus the user-added modes of the same kinds.
std::string modes_and_similar_added(const std::string& modes);
inline Condition condition_checked_by_caller(const std::string& text) { return {"", nullptr, text}; }
inline Condition has_noise_mechanism() { return !setting_is("privacy.mechanism", "none"); }
inline Condition has_synchronous_rounds() { return setting_is("sync.mode", modes_and_similar_added("bsp")); }

std::vector<std::string> split_words(const std::string& text);
std::string algorithms_matching(bool (*fits)(const AlgorithmRules&));
std::string algorithms_with_trait(bool AlgorithmTraits::*trait);
std::string linear_aggregators();

inline constexpr const char* kServerTopologies = "parameter_server tree";
inline constexpr const char* kOneServer = "topology.name = parameter_server";
inline constexpr const char* kPlainServerOptimizers = "sgd momentum adam yogi adagrad";

// Builds the table of features. Each requirement belongs to the feature that was added last.
struct FeatureList {
  using Text = const std::string&;

  void feature(Text name, const Condition& condition, const ExampleSettings& example = {}) {
    features.push_back({name, condition.setting, condition.test, {}, example, when, topic, condition.text});
  }
  void require(Text keys, Text values, Text reason, Text otherwise = {}) {
    features.back().requirements.push_back({split_words(keys), split_words(values), reason, otherwise});
  }
  void require_default(Text keys, Text reason, Text otherwise = {}) { require(keys, "", reason, otherwise); }
  void exclude(Text keys, Text values, Text reason, Text otherwise = {}) {
    require(keys, values, reason, otherwise);
    features.back().requirements.back().is_exclusion = true;
  }
  // Sets the values that a refusal by the last requirement suggests.
  void suggest_values(Text values) { features.back().requirements.back().advised = split_words(values); }
  // Requires the default for all settings that do not declare `mode`.
  void require_defaults_outside_mode(Mode mode, Text reason, Text otherwise = {}) {
    require_default("", reason, otherwise);
    features.back().requirements.back().unless_in = mode;
  }

  std::vector<Feature> features;
  CheckTime when = CheckTime::before_presets;
  std::string topic;
};

void add_user_method_features(FeatureList& t);
void add_split_features(FeatureList& t);
void add_pipeline_features(FeatureList& t);
void add_topology_features(FeatureList& t);
void add_gossip_features(FeatureList& t);
void add_round_features(FeatureList& t);
void add_privacy_features(FeatureList& t);
void add_secure_sum_features(FeatureList& t);
void add_compression_features(FeatureList& t);
void add_pruning_features(FeatureList& t);
void add_training_features(FeatureList& t);
void add_simulation_features(FeatureList& t);
void add_strategy_features(FeatureList& t);
void add_update_features(FeatureList& t);
void add_loop_features(FeatureList& t);
void add_data_parallel_features(FeatureList& t);

}  // namespace gossamer::table
