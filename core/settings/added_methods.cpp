#include "core/settings/added_methods.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "core/settings/method_table.h"

namespace gossamer {
namespace {

MethodTable<AddedMethod>& added_method_table(const std::string& chooser) {
  static std::mutex mutex;
  static std::map<std::string, MethodTable<AddedMethod>> tables;
  const std::scoped_lock lock(mutex);
  return tables.try_emplace(chooser, std::vector<AddedMethod>()).first->second;
}

}  // namespace

void add_method(const std::string& chooser, AddedMethod method) {
  const std::string& name = method.info.name;
  const auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == '-'; };
  if (name.empty() || !std::ranges::all_of(name, is_plain))
    throw std::invalid_argument(chooser + " = " + name + ": expected a name of letters, digits, _ and -");
  added_method_table(chooser).add(std::move(method));
}

const std::vector<AddedMethod>& added_methods(const std::string& chooser) {
  return added_method_table(chooser).read();
}

const AddedMethod* find_added(const std::string& chooser, const std::string& name) {
  for (const AddedMethod& added : added_methods(chooser)) {
    if (added.info.name == name) return &added;
  }
  return nullptr;
}

bool is_added(const Options& options, const std::string& chooser) {
  return options.schema().find(chooser) != nullptr && find_added(chooser, options.text(chooser)) != nullptr &&
         (chooser != "model.name" || options.text("model.file").empty());
}

bool has_users_module(const Options& options) {
  return options.schema().find("model.file") != nullptr &&
         (!options.text("model.file").empty() || is_added(options, "model.name"));
}

bool has_own_loop(const Options& options) {
  return (options.schema().find("server.tensors_only") != nullptr && options.flag("server.tensors_only")) ||
         is_added(options, "algorithm.name");
}

MethodGroup with_added(MethodGroup group) {
  const std::vector<AddedMethod>& all = added_methods(group.chooser);
  for (const AddedMethod& added : all) group.methods.push_back(added.info);
  if (!all.empty()) group.default_name = all.front().info.name;
  return group;
}

}  // namespace gossamer
