#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/options.h"

// What goes together: the one table of features, and what each requires of other settings.
namespace gossamer {

struct Requirement {
  std::vector<std::string> keys;       // a section ends in its dot
  std::vector<std::string> values;     // the accepted ones; empty: only the default
  std::string reason;                  // {} stands for the feature's setting with its value
  std::string otherwise;               // another remedy, which follows "or use"
  bool is_exclusion = false;           // all choices but `values` are accepted
  std::vector<std::string> advised{};  // if other rules refuse some of the accepted values
  Mode unless_in = Mode::none;         // without `keys`, it is for all settings that do not declare this mode
};

enum class Checked : std::uint8_t {
  before_presets,  // while only the user's settings are changed
  after_presets,
  by_name,  // the options do not show the feature, but a caller knows it
};

using FeatureTest = std::function<bool(const Options&)>;
using ExampleSettings = std::vector<std::pair<std::string, std::string>>;

struct Feature {
  std::string name;
  std::string setting;  // that turns it on
  FeatureTest test;
  std::vector<Requirement> requirements;
  ExampleSettings example;  // if it has one, it is in the manual's matrix
  Checked when;
  std::string topic;      // its heading in the manual
  std::string condition;  // the test in words, as Markdown
};

// In the order of the checks.
const std::vector<Feature>& feature_table();

// The settings that a requirement is for.
std::vector<const OptionSpec*> settings_of(const Requirement& requirement, const OptionSchema& schema);
// Empty if only the default is accepted.
std::vector<std::string> accepted_values(const Requirement& requirement, const OptionSpec& spec);
// `subject` in place of {}.
std::string reason_of(const Requirement& requirement, const std::string& subject);

// Both throw ConfigError for the first requirement that is not met, with the setting, its value, the reason
// and the accepted values.
void check_features(const Options& options, Checked when);
void check_feature(const Options& options, std::string_view name);
// A warning for each setting that the user gave at its default, although a feature has no use for it.
std::vector<std::string> unused_defaults(const Options& options);

}  // namespace gossamer
