#pragma once

#include <any>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "core/registry.h"
#include "core/settings/sync_kind.h"

// A model, data set, loop, strategy, topology or sync mode that a user's executable adds before it starts.
// Below, `chooser` is the setting that selects a method, such as "model.name".
namespace gossamer {

struct AddedMethod {
  MethodInfo info;
  std::any make;                                 // the Factory of its registry
  std::map<std::string, std::string> implied{};  // settings that apply unless the user gives them
  // For a sync mode only: its traits, for code that cannot use its SyncPolicy.
  std::function<SyncKind()> kind{};
  std::function<bool(const Options&)> ends_rounds_early{};
  bool keeps_state = false;  // for a loop only
  std::string parts{};       // for a strategy only: as server.strategy has them for one in Python
};

// Registers a method. Throws std::logic_error if the program has started, or the name was added before.
void add_method(const std::string& chooser, AddedMethod method);
const std::vector<AddedMethod>& added_methods(const std::string& chooser);
// Returns the added method of this name; null for a built-in or unknown name.
const AddedMethod* find_added(const std::string& chooser, const std::string& name);
// Returns whether `chooser` selects an added method. model.file overrides any model.name.
bool is_added(const Options& options, const std::string& chooser);
// Returns whether the model is model.file or an added one, rather than a built-in network.
bool has_users_module(const Options& options);
// Returns whether the user's own loop trains, in any language, and so may report metrics.
bool has_own_loop(const Options& options);

// Returns the group with its added methods appended. The first added method becomes the default.
MethodGroup with_added(MethodGroup group);

template <class Interface>
auto with_added(const std::string& chooser, std::vector<typename Registry<Interface>::Entry> entries) {
  for (const AddedMethod& added : added_methods(chooser))
    entries.push_back({added.info, std::any_cast<typename Registry<Interface>::Factory>(added.make)});
  return entries;
}

}  // namespace gossamer
