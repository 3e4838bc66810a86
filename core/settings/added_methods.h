#pragma once

#include <any>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "core/registry.h"
#include "core/settings/sync_kind.h"

// The models, data sets, loops, topologies and sync modes that a user's executable adds before it starts.
// `chooser` is the setting that chooses among them, such as "model.name".
namespace gossamer {

struct AddedMethod {
  MethodInfo info;
  std::any make;                                 // the Factory of its registry
  std::map<std::string, std::string> implied{};  // settings, unless the user gives them
  // The traits of a sync mode, for the layers below its policy.
  std::function<SyncKind()> kind{};
  std::function<bool(const Options&)> ends_rounds_early{};
};

// Throws std::logic_error once the program has started, and for a name that was added before.
void add_method(const std::string& chooser, AddedMethod method);
const std::vector<AddedMethod>& added_methods(const std::string& chooser);
// Null for a built-in or unknown name.
const AddedMethod* find_added(const std::string& chooser, const std::string& name);
// Whether the chosen method is an added one. model.file takes the place of any model.name.
bool is_added(const Options& options, const std::string& chooser);
// Whether the model is model.file or an added one, and so no built-in network.
bool has_users_module(const Options& options);
// Whether a loop of the user's trains, in any language, and so may report metrics.
bool has_own_loop(const Options& options);
// Sets what the added model and data set imply.
void set_implied_settings(Options& options);

// The first added method becomes the default.
MethodGroup with_added(MethodGroup group);

template <class Interface>
auto with_added(const std::string& chooser, std::vector<typename Registry<Interface>::Entry> entries) {
  for (const AddedMethod& added : added_methods(chooser))
    entries.push_back({added.info, std::any_cast<typename Registry<Interface>::Factory>(added.make)});
  return entries;
}

}  // namespace gossamer
