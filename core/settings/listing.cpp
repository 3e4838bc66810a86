#include "core/settings/listing.h"

#include <nlohmann/json.hpp>

#include "core/settings/key_scope.h"

namespace gossamer {
namespace {

const char* kind_name(OptionKind kind) {
  switch (kind) {
    case OptionKind::integer:
      return "integer";
    case OptionKind::real:
      return "real";
    case OptionKind::flag:
      return "flag";
    case OptionKind::text:
      break;
  }
  return "text";
}

// JSON has no infinity: an open end of a range is written as null.
nlohmann::ordered_json key_as_json(const OptionSpec& spec) {
  return {{"key", spec.key},
          {"kind", kind_name(spec.kind)},
          {"default", spec.default_value},
          {"minimum", spec.minimum},
          {"minimum_excluded", spec.minimum_excluded},
          {"maximum", spec.maximum},
          {"may_be_infinite", spec.may_be_infinite},
          {"choices", spec.choices},
          {"choosers", spec.choosers},
          {"method", spec.method},
          {"local", !is_in_digest(spec)},
          {"scope", std::string(name_of(scope_of(spec)))},
          {"help", spec.help}};
}

nlohmann::ordered_json registry_as_json(const MethodGroup& group) {
  auto methods = nlohmann::ordered_json::array();
  for (const MethodInfo& method : group.methods)
    methods.push_back({{"name", method.name}, {"help", method.help}, {"paper", method.paper}});
  return {{"kind", group.kind},
          {"chooser", group.chooser},
          {"default", group.default_name},
          {"methods", methods}};
}

}  // namespace

std::string list_as_json(const OptionSchema& schema, const std::vector<MethodGroup>& groups) {
  nlohmann::ordered_json all;
  for (const OptionSpec& spec : schema.specs()) all["keys"].push_back(key_as_json(spec));
  for (const MethodGroup& group : groups) all["registries"].push_back(registry_as_json(group));
  return all.dump(2) + '\n';
}

}  // namespace gossamer
