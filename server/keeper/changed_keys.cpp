#include "server/keeper/changed_keys.h"

#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include "core/error.h"
#include "core/settings/config_file.h"
#include "core/settings/key_scope.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

struct ChangedKey {
  std::string key, now, before;
};

// Returns the settings that differ from a stored config.ini; none if the file cannot be read.
std::vector<ChangedKey> keys_changed_since(const Options& options, const std::filesystem::path& file) {
  std::vector<ChangedKey> changed;
  try {
    std::map<std::string, std::string> stored;
    for (const IniEntry& entry : read_config(file).entries) stored[entry.key] = entry.value;
    // As in the digest, a run that may change its number of clients counts with its first.
    if (const auto first = stored.find("data.first_clients"); first != stored.end() && first->second != "0")
      stored["data.clients"] = first->second;
    Options earlier = options;
    for (IniEntry entry : parse_ini(options.to_ini(), "the configuration")) {
      if (entry.key == "data.clients" && options.schema().find("data.first_clients") != nullptr &&
          options.changed("data.first_clients"))
        entry.value = options.raw("data.first_clients");
      const auto found = stored.find(entry.key);
      if (Options::is_app_key(entry.key)) {
        if (found == stored.end() || found->second != entry.value)
          changed.push_back({entry.key, entry.value, found == stored.end() ? "" : found->second});
        continue;
      }
      const OptionSpec& spec = *options.schema().find(entry.key);
      // Skip a setting that is not stored and has its default: the file omits other methods' and newer
      // settings.
      if (!is_in_digest(spec) || (found == stored.end() && !options.changed(entry.key))) continue;
      earlier.set(entry.key, found == stored.end() ? spec.default_value : found->second);
      if (earlier.raw(entry.key) != entry.value)
        changed.push_back({entry.key, entry.value, earlier.raw(entry.key)});
    }
    for (const auto& [key, value] : stored) {
      if (Options::is_app_key(key) && !options.app().contains(key)) changed.push_back({key, "", value});
    }
  } catch (const Error&) {
    return {};
  }
  return changed;
}

std::string shortened_value(const std::string& value) {
  constexpr std::size_t kMostBytes = 60;
  if (value.empty()) return "\"\"";
  return value.size() <= kMostBytes ? value : value.substr(0, value.find_last_of(", ", kMostBytes)) + "...";
}

}  // namespace

bool has_changed_keys(const Options& options, const RunFolder& folder) {
  return !keys_changed_since(options, folder.config()).empty();
}

std::string refusal_to_resume(const Options& options, const RunFolder& folder) {
  constexpr std::size_t kMostKeys = 6;
  const std::string start =
      "run.resume = true: " + folder.path().string() + " was trained under another configuration";
  const std::vector<ChangedKey> changed = keys_changed_since(options, folder.config());
  if (changed.empty())
    return start +
           ", which its config.ini does not have any more; resume it with the settings that it began with";
  std::vector<std::string> named;
  for (std::size_t i = 0; i < std::min(changed.size(), kMostKeys); ++i) {
    named.push_back(changed[i].key + " = " + shortened_value(changed[i].before) + ", not " +
                    shortened_value(changed[i].now));
  }
  if (changed.size() > kMostKeys) named.push_back(std::to_string(changed.size() - kMostKeys) + " more");
  const bool has_module =
      options.schema().find("model.file") != nullptr && !options.text("model.file").empty();
  const bool only_cosine = changed.size() == 1 && changed[0].key == "client.lr_schedule.cosine.rounds";
  // Suggest the first model file that exists: a user's loop saves no TorchScript, a killed run no final
  // model.
  const std::array models{folder.model(), RunFolder::described(folder.model()), folder.best_model(),
                          RunFolder::described(folder.best_model())};
  const auto* const model = std::ranges::find_if(models, [](const auto& file) { return exists(file); });
  const std::string key = has_module ? " with model.file = " : " with model.initial = ";
  return start + " (" + joined(named, "; ") + "); " +
         (only_cosine ? "a cosine keeps the length of its start, so "
                      : "resume it with its own config.ini, or ") +
         "begin a new run" + (model == models.end() ? "" : key + model->string());
}

}  // namespace gossamer
