#include "core/registry.h"

#include <algorithm>

namespace gossamer {

void add_methods(OptionSchema& schema, const MethodGroup& group, const std::string& owner_chooser,
                 const std::string& owner_method) {
  add_methods(schema, group, Mode::none, owner_chooser, owner_method);
}

void add_methods(OptionSchema& schema, const MethodGroup& group, Mode modes, const std::string& owner_chooser,
                 const std::string& owner_method) {
  std::vector<std::string> names;
  for (const MethodInfo& method : group.methods) {
    if (std::ranges::count(names, method.name) > 0)
      throw ConfigError(group.chooser + " = " + method.name + ": that name is built in; add yours under another");
    names.push_back(method.name);
  }
  OptionSpec choice = text_option(group.chooser, group.default_name, group.help).one_of(names).in(modes);
  if (!owner_chooser.empty()) choice.choosers = {owner_chooser};
  choice.method = owner_method;
  choice.is_new = group.is_new;
  schema.add(std::move(choice));
  for (const MethodInfo& method : group.methods) {
    for (OptionSpec spec : method.options) {
      spec.choosers = {group.chooser};
      spec.method = method.name;
      schema.add(std::move(spec));
    }
  }
}

}  // namespace gossamer
