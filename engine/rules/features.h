#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/options.h"

// The one table of features, and of the values that each feature requires of other settings.
namespace gossamer {

struct Requirement {
  std::vector<std::string> keys;       // names of settings; "cohort." means a whole section
  std::vector<std::string> values;     // the accepted values; empty: only the default
  std::string reason;                  // {} stands for the feature's setting with its value
  std::string otherwise;               // another remedy, which follows "or use"
  bool is_exclusion = false;           // all choices but `values` are accepted
  std::vector<std::string> advised{};  // values to suggest, if other rules refuse some accepted ones
  Mode unless_in = Mode::none;         // if `keys` is empty: applies to all settings without this mode
};

enum class CheckTime : std::uint8_t {
  before_presets,  // while only the user's settings are changed
  after_presets,
  by_name,  // only by check_feature(), since the options do not show the feature
};

using OptionsPredicate = std::function<bool(const Options&)>;
using ExampleSettings = std::vector<std::pair<std::string, std::string>>;

struct Feature {
  std::string name;
  std::string setting;  // the setting that turns the feature on
  OptionsPredicate test;
  std::vector<Requirement> requirements;
  ExampleSettings example;  // settings that enable it; if any, it is in the manual's matrix
  CheckTime when;
  std::string topic;      // its heading in the manual
  std::string condition;  // the test in words, as Markdown
};

// Returns all features, in the order in which they are checked.
const std::vector<Feature>& feature_table();

// Returns the settings to which a requirement applies.
std::vector<const OptionSpec*> constrained_settings(const Requirement& requirement,
                                                    const OptionSchema& schema);
// Returns the values that the requirement accepts for a setting; empty if only the default is accepted.
std::vector<std::string> accepted_values(const Requirement& requirement, const OptionSpec& spec);
// Returns the requirement's reason, with `subject` in place of {}.
std::string requirement_reason(const Requirement& requirement, const std::string& subject);

// Both throw ConfigError for the first requirement that is not met, with the setting, its value, the reason
// and the accepted values.
void check_features(const Options& options, CheckTime when);
void check_feature(const Options& options, std::string_view name);
// Returns a warning for each setting that the user gave at its default value, but a feature makes useless.
std::vector<std::string> unused_setting_warnings(const Options& options);

}  // namespace gossamer
