#include "engine/rules/feature_pairs.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "core/settings/listing.h"
#include "engine/rules/configuration_checks.h"
#include "engine/settings/configuration.h"
#include "engine/settings/foreign_loop.h"

namespace gossamer {
namespace {

std::string launcher_for_pair(const Feature& first, const Feature& second) {
  const auto has = [&](const char* name) { return first.name == name || second.name == name; };
  if (has("data_parallel")) return "data_parallel";
  if (has("foreign_loop")) return "loop";
  return has("elastic_peers") || has("copies") ? "zmq" : "simulation";
}

FeaturePair check_feature_pair(const Feature& first, const Feature& second, Options options) {
  FeaturePair pair{.first = &first, .second = &second, .runs_in = launcher_for_pair(first, second)};
  if (first.when == CheckTime::by_name && second.when == CheckTime::by_name) {
    pair.refusal = "each has an interface of its own";
    return pair;
  }
  ExampleSettings settings{{"data.clients", "8"}};
  settings.insert(settings.end(), first.example.begin(), first.example.end());
  for (const auto& setting : second.example) {
    const auto same = std::ranges::find(settings, setting.first, &ExampleSettings::value_type::first);
    if (same == settings.end()) {
      settings.push_back(setting);
    } else if (*same != setting) {
      pair.refusal = setting.first + " is either " + same->second + " or " + setting.second;
      return pair;
    }
  }
  for (const auto& [key, value] : settings) options.set(key, value);
  pair.settings = std::move(settings);
  try {
    if (pair.runs_in == "data_parallel") {
      resolve_data_parallel(options);
    } else if (pair.runs_in == "loop") {
      resolve_for_loop(options, RunsIn::simulation, true);
    } else {
      const auto examples = static_cast<double>(options.integer("data.digits.samples_per_client"));
      resolve(options, pair.runs_in == "zmq" ? RunsIn::zmq : RunsIn::simulation, examples);
    }
  } catch (const ConfigError& error) {
    pair.refusal = error.what();
  }
  return pair;
}

nlohmann::ordered_json example_as_json(const ExampleSettings& settings) {
  auto object = nlohmann::ordered_json::object();
  for (const auto& [key, value] : settings) object[key] = value;
  return object;
}

nlohmann::ordered_json feature_as_json(const Feature& feature, const OptionSchema& schema) {
  auto requirements = nlohmann::ordered_json::array();
  for (const Requirement& requirement : feature.requirements) {
    for (const OptionSpec* spec : constrained_settings(requirement, schema))
      requirements.push_back({{"key", spec->key},
                              {"accepted", accepted_values(requirement, *spec)},
                              {"reason", requirement_reason(requirement, feature.setting)}});
  }
  return {
      {"name", feature.name}, {"example", example_as_json(feature.example)}, {"requirements", requirements}};
}

}  // namespace

std::vector<FeaturePair> feature_pairs() {
  const Options defaults(full_schema());
  std::vector<FeaturePair> pairs;
  const std::vector<Feature>& table = feature_table();
  for (auto first = table.begin(); first != table.end(); ++first) {
    for (auto second = first + 1; second != table.end() && !first->example.empty(); ++second) {
      if (!second->example.empty()) pairs.push_back(check_feature_pair(*first, *second, defaults));
    }
  }
  return pairs;
}

std::string list_with_features(const OptionSchema& schema, const std::vector<MethodGroup>& groups) {
  auto all = nlohmann::ordered_json::parse(list_as_json(schema, groups));
  for (const Feature& feature : feature_table()) all["features"].push_back(feature_as_json(feature, schema));
  for (const FeaturePair& pair : feature_pairs()) {
    all["pairs"].push_back(
        {{"features", nlohmann::ordered_json::array({pair.first->name, pair.second->name})},
         {"settings", pair.settings ? example_as_json(*pair.settings) : nlohmann::ordered_json()},
         {"runs_in", pair.runs_in},
         {"allowed", pair.refusal.empty()},
         {"refusal", pair.refusal}});
  }
  return all.dump(2) + '\n';
}

}  // namespace gossamer
