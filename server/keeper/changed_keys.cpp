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

// A run that may change its number of clients counts with its first.
std::vector<IniEntry> identity_of(const Options& options) {
  const bool has_first =
      options.schema().find("data.first_clients") != nullptr && options.changed("data.first_clients");
  std::vector<IniEntry> entries;
  for (const OptionSpec& spec : options.schema().specs()) {
    if (!is_in_digest(spec) || !options.applies(spec)) continue;
    entries.push_back(
        {spec.key, options.raw(has_first && spec.key == "data.clients" ? "data.first_clients" : spec.key)});
  }
  for (const auto& [key, value] : options.app()) entries.push_back({key, value});
  return entries;
}

std::string shortened_value(const std::string& value) {
  constexpr std::size_t kMostBytes = 60;
  if (value.empty()) return "\"\"";
  return value.size() <= kMostBytes ? value : value.substr(0, value.find_last_of(", ", kMostBytes)) + "...";
}

}  // namespace

std::string identity_text(const Options& options) {
  IniWriter ini;
  for (const IniEntry& entry : identity_of(options)) ini.add(entry.key, entry.value);
  return ini.text("");
}

bool has_identity_of(const Options& options, const CheckpointReader& checkpoint) {
  if (!checkpoint.has(kSettingsSection))
    return checkpoint.pod<std::uint64_t>(kDigestSection) == options.digest();
  return keys_changed_since(options, parse_ini(checkpoint.text(kSettingsSection), "checkpoint")).empty();
}

std::vector<IniEntry> stored_identity(const RunFolder& folder, const CheckpointReader* checkpoint) {
  if (checkpoint != nullptr && checkpoint->has(kSettingsSection))
    return parse_ini(checkpoint->text(kSettingsSection), "checkpoint");
  try {
    ConfigFile file = read_config(folder.config());
    const std::string first = file.find("data.first_clients").value_or("0");
    for (IniEntry& entry : file.entries) {
      if (entry.key == "data.clients" && first != "0") entry.value = first;
    }
    return file.entries;
  } catch (const Error&) {
    return {};
  }
}

std::vector<ChangedKey> keys_changed_since(const Options& options, const std::vector<IniEntry>& stored) {
  std::vector<ChangedKey> changed;
  if (stored.empty()) return changed;
  std::map<std::string, std::string> values;
  for (const IniEntry& entry : stored) values[entry.key] = entry.value;
  for (const IniEntry& entry : identity_of(options)) {
    const auto found = values.find(entry.key);
    const OptionSpec* const spec = options.schema().find(entry.key);
    if (found != values.end()) {
      if (found->second != entry.value) changed.push_back({entry.key, entry.value, found->second});
    } else if (spec == nullptr || options.changed(entry.key)) {  // else of another method, or a newer version
      if (spec == nullptr || spec->default_value != entry.value)
        changed.push_back({entry.key, entry.value, spec == nullptr ? "" : spec->default_value});
    }
  }
  for (const auto& [key, value] : values) {
    if (Options::is_app_key(key) && !options.app().contains(key)) changed.push_back({key, "", value});
  }
  return changed;
}

std::string refusal_to_resume(const Options& options, const RunFolder& folder,
                              const std::vector<ChangedKey>& changed, const std::string& reason) {
  constexpr std::size_t kMostKeys = 6;
  const std::string start =
      "run.resume = true: " + folder.path().string() + " was trained under another configuration";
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
  // Suggest the first model file that exists: a user's loop saves no TorchScript, a killed run no final
  // model.
  const std::array models{folder.model(), RunFolder::described(folder.model()), folder.best_model(),
                          RunFolder::described(folder.best_model())};
  const auto* const model = std::ranges::find_if(models, [](const auto& file) { return exists(file); });
  const std::string key = has_module ? " with model.file = " : " with model.initial = ";
  return start + " (" + joined(named, "; ") + "); " + (reason.empty() ? "" : reason + "; ") +
         "resume it with its own config.ini alone, or begin a new run" +
         (model == models.end() ? "" : key + model->string());
}

}  // namespace gossamer
