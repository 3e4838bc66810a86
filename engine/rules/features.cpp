#include "engine/rules/features.h"

#include <algorithm>
#include <array>
#include <stdexcept>

#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "engine/settings/configuration.h"

namespace gossamer {
namespace {

// Returns whether the algorithm rules out all accepted values of `key`, so that advice to use one would only
// lead to another refusal.
bool is_fixed_by_algorithm(const Options& options, const std::string& key,
                           const std::vector<std::string>& accepted) {
  const AlgorithmRules& algorithm = rules_of_algorithm(options);
  if (key == "topology.name") {
    const std::string mode =
        algorithm.traits.sync_modes.empty() ? "bsp" : algorithm.traits.sync_modes.front();
    return std::ranges::all_of(accepted, [&](const std::string& topology) {
      return refusal_of_combination(topology, mode, algorithm.info.name).has_value();
    });
  }
  Options preset(full_schema());
  preset.set("algorithm.name", algorithm.info.name);
  preset_algorithm(preset);
  return key != "algorithm.name" && preset.schema().find(key) != nullptr && preset.given(key) &&
         preset.raw(key) == options.raw(key);
}

std::string remedy_text(const Options& options, const Requirement& requirement, const std::string& key,
                        std::vector<std::string> accepted) {
  if (accepted.empty()) return "; leave it out";
  if (!requirement.advised.empty()) accepted = requirement.advised;
  if (key == "algorithm.name" && requirement.is_exclusion) {
    // Suggest only the nearest algorithm, since most others would not fit the remaining settings.
    const std::string& nearest = rules_of_algorithm(options).traits.alternative;
    if (std::ranges::contains(accepted, nearest)) accepted = {nearest};
  }
  return "; use " + key + " = " + join_as_prose(accepted);
}

void check_requirements(const Options& options, const Feature& feature) {
  for (const Requirement& requirement : feature.requirements) {
    for (const OptionSpec* spec : constrained_settings(requirement, options.schema())) {
      const std::string& key = spec->key;
      const std::vector<std::string> accepted = accepted_values(requirement, *spec);
      if (accepted.empty() ? !options.changed(key) : std::ranges::contains(accepted, options.raw(key)))
        continue;
      const std::string subject = feature.setting.empty() ? "" : setting_with_value(options, feature.setting);
      if (feature.when == CheckTime::after_presets && is_fixed_by_algorithm(options, key, accepted))
        refuse(setting_with_value(options, "algorithm.name") + ": goes with " +
               setting_with_value(options, key) + ", which is refused: " +
               requirement_reason(requirement, subject) + "; use algorithm.name = fedavg");
      refuse_if(true, options, key,
                requirement_reason(requirement, subject) + remedy_text(options, requirement, key, accepted) +
                    (requirement.otherwise.empty() ? "" : ", or use " + requirement.otherwise));
    }
  }
}

// Returns whether a setting's value is a neutral one that turns no feature on.
bool is_off_value(const std::string& value) {
  constexpr auto kNeutral = std::to_array<std::string_view>({"", "0", "1", "-1", "false", "none", "auto"});
  return std::ranges::contains(kNeutral, value);
}

}  // namespace

std::vector<const OptionSpec*> constrained_settings(const Requirement& requirement,
                                                    const OptionSchema& schema) {
  std::vector<const OptionSpec*> specs;
  const auto add_all = [&](const auto& is_meant) {
    for (const OptionSpec& spec : schema.specs()) {
      if (is_meant(spec)) specs.push_back(&spec);
    }
  };
  if (requirement.keys.empty())
    add_all([&](const OptionSpec& spec) { return !spec.is_in_any(requirement.unless_in); });
  for (const std::string& key : requirement.keys) {
    if (key.ends_with('.')) {
      add_all([&](const OptionSpec& spec) { return spec.key.starts_with(key); });
    } else if (specs.emplace_back(schema.find(key)) == nullptr) {
      throw std::logic_error("no option " + key);
    }
  }
  return specs;
}

std::vector<std::string> accepted_values(const Requirement& requirement, const OptionSpec& spec) {
  const std::vector<std::string>& listed = requirement.values;
  if (!requirement.is_exclusion) return listed;
  std::vector<std::string> others = spec.choices;
  std::erase_if(others, [&](const std::string& value) { return std::ranges::contains(listed, value); });
  return others;
}

std::string requirement_reason(const Requirement& requirement, const std::string& subject) {
  std::string reason = requirement.reason;
  if (const std::size_t at = reason.find("{}"); at != std::string::npos) reason.replace(at, 2, subject);
  return reason;
}

void check_features(const Options& options, CheckTime when) {
  for (const Feature& feature : feature_table()) {
    if (feature.when == when && feature.test(options)) check_requirements(options, feature);
  }
}

void check_feature(const Options& options, std::string_view name) {
  const auto feature = std::ranges::find(feature_table(), name, &Feature::name);
  if (feature == feature_table().end()) throw std::logic_error("no feature " + std::string(name));
  check_requirements(options, *feature);
}

std::vector<std::string> unused_setting_warnings(const Options& options) {
  std::vector<std::string> lines, named;
  for (const Feature& feature : feature_table()) {
    if (feature.when == CheckTime::by_name || !feature.test(options)) continue;
    const std::string subject = feature.setting.empty() ? "" : setting_with_value(options, feature.setting);
    for (const Requirement& requirement : feature.requirements) {
      if (requirement.keys.empty() || !requirement.values.empty()) continue;
      for (const OptionSpec* spec : constrained_settings(requirement, options.schema())) {
        const std::string& key = spec->key;
        if (!options.chosen(key) || options.changed(key) || is_off_value(options.raw(key)) ||
            std::ranges::contains(named, key))
          continue;
        named.push_back(key);
        lines.push_back(setting_with_value(options, key) +
                        " has no effect: " + requirement_reason(requirement, subject));
      }
    }
  }
  return lines;
}

}  // namespace gossamer
