#include "engine/rules/table/feature_list.h"

#include <algorithm>
#include <iterator>
#include <sstream>

#include "core/text/text.h"

namespace gossamer::table {

std::vector<std::string> split_words(const std::string& text) {
  std::istringstream stream(text);
  return {std::istream_iterator<std::string>(stream), {}};
}

Condition operator!(const Condition& a) { return {a.setting, std::not_fn(a.test), a.negated, a.text}; }
Condition operator&&(const Condition& a, const Condition& b) {
  const auto both = [first = a.test, second = b.test](const Options& options) {
    return first(options) && second(options);
  };
  return {a.setting, both, a.text + " and " + b.text};
}

Condition described_condition(const std::string& key, OptionsPredicate test, const std::string& state) {
  return {key, std::move(test), '`' + key + "` is " + state, '`' + key + "` is not " + state};
}
Condition setting_is(const char* key, const std::string& values) {
  const std::vector<std::string> listed = split_words(values);
  const auto test = [key, listed](const Options& options) {
    return std::ranges::contains(listed, options.raw(key));
  };
  return described_condition(key, test, '`' + joined(listed, "` or `") + '`');
}
Condition is_set(const char* key) {
  return described_condition(
      key, [key](const Options& options) { return options.changed(key); }, "set");
}
Condition is_topology(TopologyKind kind) {
  std::vector<std::string> names = topologies().names();
  std::erase_if(names, [&](const std::string& name) { return kind_of_topology(name) != kind; });
  return setting_is("topology.name", joined(names, " "));
}

std::string modes_and_similar_added(const std::string& modes) {
  return joined(with_similar_added_modes(split_words(modes)), " ");
}

std::string algorithms_matching(bool (*fits)(const AlgorithmRules&)) {
  std::string names;
  for (const AlgorithmRules& rules : algorithm_rules()) names += fits(rules) ? rules.info.name + ' ' : "";
  return names;
}
std::string algorithms_with_trait(bool AlgorithmTraits::*trait) {
  std::string names;
  for (const AlgorithmRules& rules : algorithm_rules())
    names += rules.traits.*trait ? rules.info.name + ' ' : "";
  return names;
}
std::string linear_aggregators() { return joined(aggregators_with_trait(&AggregatorTraits::linear), " "); }

}  // namespace gossamer::table
