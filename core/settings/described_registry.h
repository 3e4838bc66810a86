#pragma once

#include <map>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "core/registry.h"
#include "core/settings/added_methods.h"

namespace gossamer {

// Builds a registry from descriptions in a library that cannot link their factories. Throws std::logic_error
// unless each method has a factory and each factory a method.
template <class Interface, class... Context>
Registry<Interface, Context...> with_factories(
    const MethodGroup& group,
    const std::map<std::string, typename Registry<Interface, Context...>::Factory>& factories) {
  std::vector<typename Registry<Interface, Context...>::Entry> entries;
  entries.reserve(group.methods.size());
  for (const MethodInfo& method : group.methods) {
    if (const AddedMethod* const added = find_added(group.chooser, method.name)) {
      entries.push_back(
          {method, std::any_cast<typename Registry<Interface, Context...>::Factory>(added->make)});
      continue;
    }
    const auto found = factories.find(method.name);
    if (found == factories.end())
      throw std::logic_error(group.chooser + " = " + method.name + " has no factory");
    entries.push_back({method, found->second});
  }
  if (entries.size() != factories.size() + added_methods(group.chooser).size())
    throw std::logic_error("a factory of " + group.chooser + " has no description");
  return {group.kind, group.chooser, group.default_name, group.help, std::move(entries), group.is_new};
}

}  // namespace gossamer
