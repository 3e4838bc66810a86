#include "engine/settings/given_settings.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>

#include "core/error.h"
#include "core/resumed_folder.h"
#include "core/run_folder.h"
#include "core/settings/course.h"
#include "core/settings/derived_values.h"
#include "core/settings/key_scope.h"
#include "core/settings/not_covered.h"
#include "core/settings/run_kind.h"
#include "core/settings/stored_values.h"
#include "core/text/plain_text.h"
#include "engine/settings/configuration.h"
#include "engine/settings/given_course.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

// Returns whether a setting only says where or how a process runs, so that no rule reads it.
bool is_local_setting(const Options& options, const std::string& key, ConfigUse use) {
  constexpr std::array kReadByRules{"run.rounds", "run.seeds",     "run.patience",  "run.target_",
                                    "privacy.",   "server.shards", "cohort.wait_s", "security.roster",
                                    "network.",   "devices."};
  const OptionSpec* const spec = options.schema().find(key);
  if (spec == nullptr || is_in_digest(*spec)) return false;
  if (key.starts_with("data.") || key.starts_with("model.")) return use == ConfigUse::site;
  return std::ranges::none_of(kReadByRules, [&](const char* start) { return key.starts_with(start); });
}

bool is_default(const Options& options, const IniEntry& entry) {
  const OptionSpec* const spec = options.schema().find(entry.key);
  return spec != nullptr && spec->default_value == entry.value;
}

// Returns whether a run wrote this file without naming origins. Nobody types this many defaults.
bool is_of_older_run(const ConfigFile& file, const Options& options) {
  constexpr int kMostTypedDefaults = 50;
  return std::ranges::count_if(file.entries, [&](const IniEntry& entry) {
           return is_default(options, entry);
         }) > kMostTypedDefaults;
}

void set_entry_of_run(Options& options, const ConfigFile& file, bool is_unedited, const IniEntry& entry) {
  const auto source = file.sources.find(entry.key);
  const bool is_named = source != file.sources.end() || options.find_input(entry.key) != nullptr;
  const bool has_checksum = file.has_checksum_of(entry), is_plain = is_default(options, entry) && !is_named;
  if (options.schema().find(entry.key) == nullptr || !(is_unedited || has_checksum || is_plain))
    return options.set_input(entry.key, entry.value);
  // Another command may have a better default, as a server has for its waits.
  if (is_plain && is_local_setting(options, entry.key, ConfigUse::run)) return;
  options.set_stored(entry.key, entry.value,
                     source != file.sources.end() ? source->second
                     : is_plain                   ? Source{}
                     : has_checksum               ? Source{Origin::fitted}
                                                  : Source{Origin::stored, "the default when the run began"});
}

void set_entry_of_older_run(Options& options, const ConfigFile& file, const IniEntry& entry) {
  constexpr std::array kFoundByRun{"data.checksum", "data.first_clients", "data.measured_fill",
                                   "distillation.teacher_checksum", "model.file_checksum"};
  const bool is_found = std::ranges::contains(kFoundByRun, entry.key) ||
                        (entry.key == "data.fill" && entry.value == measured_fill_in(file));
  bool is_input = !is_found && !is_default(options, entry);
  // The defaults of these two depend on the data.
  const bool has_digits = file.find("data.dataset") == "digits";
  if (entry.key == "data.partition") is_input = !has_digits || entry.value != "natural";
  if (entry.key == "data.clients" && !has_digits && file.find("data.partition") == "natural") is_input = true;
  is_input ? options.set_input(entry.key, entry.value, Origin::stored)
           : options.set_stored(entry.key, entry.value, {is_found ? Origin::fitted : Origin::by_default});
}

bool is_accepted(Options& options) {
  try {
    resolve(options);
    return true;
  } catch (const Error&) {
    return false;  // the run itself says why
  }
}

// A run writes all settings of its methods, so a method without them was chosen by an edit.
bool has_edited_method(const ConfigFile& file, const OptionSchema& schema) {
  return std::ranges::any_of(schema.specs(), [&](const OptionSpec& spec) {
    const auto is_chosen = [&](const std::string& chooser) { return file.find(chooser) == spec.method; };
    return is_in_digest(spec) && !spec.is_new && std::ranges::any_of(spec.choosers, is_chosen) &&
           !file.find(spec.key);
  });
}

// An older file does not tell a given default from an open setting, except where a rule would have replaced
// it. Returns whether its defaults contradict its other values, which shows that it has been edited.
bool find_given_defaults(Options& options) {
  Options whole = options, trial = options;
  trial.forget_stored();
  if (!is_accepted(trial)) return false;
  if (!is_accepted(whole)) return true;
  for (const OptionSpec& spec : options.schema().specs()) {
    const std::string value = options.raw(spec.key);
    if (options.is_stored(spec.key) && value == spec.default_value && trial.raw(spec.key) != value &&
        !trial.source(spec.key).reason.empty())
      options.set_input(spec.key, value, Origin::stored);
  }
  return false;
}

void set_derived(Options& options, const std::vector<std::string>& keys) {
  keys.empty() ? options.unset(kDerivedKey)
               : options.set_input(kDerivedKey, joined(keys, ","), Origin::stored);
}

// All that the run may have read counts as derived while its values hold. After that, what the first command
// had derived does, and what is not known to be the user's own, such as an edited list of the categories that
// it found.
void list_derived_values_of_run(Options& options, const ConfigFile& file) {
  // An edit may have made the file private. A private run writes no checksum, and no other weighting.
  const bool was_plain = !is_private_run(options) || options.changed("data.checksum") ||
                         options.raw("server.weighting") != "uniform";
  const std::vector<std::string> all = derived_settings(options, was_plain);
  const Options::Input* const recorded = options.find_input(kDerivedKey);
  std::vector<std::string> lasting =
      recorded != nullptr ? split(recorded->value) : std::vector<std::string>();
  for (const std::string& key : all) {
    const Options::Input* const input = options.find_input(key);
    const bool is_unedited =
        input != nullptr && file.has_checksums() && std::ranges::contains(file.inputs, *input);
    if (input != nullptr && !is_unedited && !std::ranges::contains(lasting, key)) lasting.push_back(key);
  }
  set_derived(options, lasting);
  options.set_stored(kDerivedKey, joined(all, ","), {Origin::fitted});
}

// Returns whether the file is a run's, and has been edited.
bool read_config_file(Options& options, const std::string& path, std::vector<std::string>& warnings) {
  ConfigFile file;
  try {
    file = read_config(path);
  } catch (const FileError& e) {
    throw ConfigError(std::string("configuration file: ") + e.what());
  }
  const bool is_of_init = file.text.contains(kInitHeading), is_unedited = file.is_unedited();
  const bool is_of_run = file.has_checksums() && !is_of_init,
             is_older = !is_of_run && is_of_older_run(file, options);
  std::string place = path + ": ";
  try {
    for (const auto& [key, value, origin] : file.inputs) {
      if (is_of_run && (file.find(key) || Options::is_guess_key(key))) options.set_input(key, value, origin);
    }
    for (const IniEntry& entry : file.entries) {
      place = path + ":" + std::to_string(entry.line) + ": ";
      // Only warn, and keep the value: file names may be in any encoding.
      if (!is_utf8(entry.value))
        warnings.push_back(
            place + entry.key +
            " is in an older code page, whose letters differ from the same ones in UTF-8; save "
            "the file as UTF-8");
      if (is_of_run) {
        set_entry_of_run(options, file, is_unedited, entry);
      } else if (is_older) {
        set_entry_of_older_run(options, file, entry);
      } else {
        const bool is_guess = Options::is_guess_key(entry.key) || file.has_checksum_of(entry);
        options.set_input(entry.key, entry.value, is_guess ? Origin::guessed : Origin::given);
      }
    }
  } catch (const ConfigError& e) {
    throw ConfigError(place + e.what());
  }
  bool is_edited = is_of_run && !is_unedited;
  if (is_older) {
    if (const std::string fill = measured_fill_in(file); !fill.empty())
      options.set_stored("data.measured_fill", fill, {Origin::fitted});
    is_edited = has_edited_method(file, options.schema()) || find_given_defaults(options);
    fill_in_newer_settings(options, file);
  }
  if (is_of_run || is_older) {
    list_derived_values_of_run(options, file);
  } else if (options.schema().find(kDerivedKey) != nullptr) {
    // Older files of gossamer init do not list them.
    const bool is_plain = is_of_init && !file.text.contains(kPrivateInitComment);
    set_derived(options, options.changed(kDerivedKey)
                             ? split(options.text(kDerivedKey))
                             : derived_settings(options, is_plain && !options.given(kDerivedKey)));
  }
  return is_edited;
}

// A run's config.ini does not name its folder, so that it can also repeat the run.
void resume_in_folder_of(const std::filesystem::path& config, Options& options) {
  if (!options.flag("run.resume") || !options.text("run.out").empty() || options.integer("run.seeds") > 1)
    return;
  const RunFolder folder(config.has_parent_path() ? config.parent_path() : ".");
  std::error_code ignored;
  if (config.filename() == folder.config().filename() && std::filesystem::exists(folder.metrics(), ignored))
    options.set("run.out", folder.path().string());
}

bool is_in_resumed_folder(const Options& options, const std::string& config) {
  std::error_code ignored;
  return std::filesystem::equivalent(config, RunFolder(resumed_folder(options)).config(), ignored);
}

// Returns whether the run that is resumed has the values of this file: it is its own, or it began when a
// file's values all held.
bool is_resumed_with(const Options& options, const std::string& path) {
  const std::optional<ConfigFile> stored = stored_config(options);
  return stored && (!stored->has_checksums() || is_in_resumed_folder(options, path));
}

bool is_of_changed_run(const std::filesystem::path& config) {
  const RunFolder folder(config.parent_path());
  return config == folder.config() &&
         std::ranges::any_of(read_changes(folder.path()), &SettingChange::alters_training);
}

// Drops the settings of the methods that flags replace, and returns a line that names the inputs among them.
// A flag itself is dropped only if a later one repeats its chooser.
std::string drop_replaced_methods(Options& options, const Flags& flags) {
  std::set<std::string> replaced, kept;
  const auto has_chooser_in = [](const OptionSpec& spec, const std::set<std::string>& keys) {
    return std::ranges::any_of(spec.choosers,
                               [&](const std::string& chooser) { return keys.contains(chooser); });
  };
  for (const auto& flag : flags) {
    if (options.schema().find(flag.first) == nullptr) continue;
    if (!replaced.insert(flag.first).second)
      std::erase_if(kept, [&](const std::string& key) {
        return has_chooser_in(*options.schema().find(key), {flag.first}) ||
               (flag.first == "privacy.mechanism" && is_setting_of_noise(key));
      });
    kept.insert(flag.first);
  }
  std::vector<std::string> dropped;
  for (const OptionSpec& spec : options.schema().specs()) {
    const bool is_of_noise =
        replaced.contains("privacy.mechanism") && !is_private_run(options) && is_setting_of_noise(spec.key);
    if (kept.contains(spec.key) ||
        (!is_of_noise && (options.applies(spec) || !has_chooser_in(spec, replaced))))
      continue;
    if (const auto* input = options.find_input(spec.key);
        input != nullptr && input->origin != Origin::guessed)
      dropped.push_back(spec.key + " = " + options.raw(spec.key));
    options.unset(spec.key);
    replaced.insert(spec.key);
  }
  return dropped.empty() ? "" : joined(dropped) + ": dropped, since a flag chooses another method";
}

}  // namespace

std::vector<std::string> derived_settings(const Options& options, bool is_plain) {
  constexpr std::array kLimitOfKey{std::pair{"data.classes", "classes"},
                                   std::pair{"data.columns", "categories"},
                                   std::pair{"data.pictures.channels", ""},
                                   std::pair{"data.pictures.size", ""},
                                   std::pair{"data.features", ""},
                                   std::pair{"data.split", ""},
                                   std::pair{"data.offsets", ""}};
  std::vector<std::string> keys;
  for (const auto& [key, limit] : kLimitOfKey) {
    if (options.changed(key) && (is_plain || is_not_covered(options, limit))) keys.emplace_back(key);
  }
  if (options.changed("data.measured_fill") &&
      options.text("data.fill") == options.text("data.measured_fill"))
    keys.emplace_back("data.fill");
  if (is_plain && options.changed("data.dataset")) keys.emplace_back("server.evaluate");
  return keys;
}

std::vector<std::string> read_settings(Options& options, const std::optional<std::string>& path,
                                       const Flags& flags, ConfigUse use) {
  std::vector<std::string> warnings;
  bool is_another_run = path && read_config_file(options, *path, warnings);
  const std::vector<Options::Input> lines = options.inputs();
  const auto is_flag = [&](const std::string& key) {
    return std::ranges::contains(flags, key, &Flags::value_type::first);
  };
  for (const auto& [key, value] : flags) {
    const Options::Input* const input = options.find_input(key);
    const std::optional<Options::Input> before = input != nullptr ? std::optional(*input) : std::nullopt;
    options.set_input(key, value);
    is_another_run =
        is_another_run || (before != *options.find_input(key) && !is_local_setting(options, key, use));
  }
  if (path && use == ConfigUse::run_in_place && !is_flag("run.name") &&
      options.schema().find("run.resume") != nullptr)
    resume_in_folder_of(*path, options);
  if (path && is_another_run && use != ConfigUse::model && !is_resumed_with(options, *path))
    options.forget_stored();
  Flags choices = flags;
  if (use == ConfigUse::run || use == ConfigUse::run_in_place) {
    const bool is_own = path && continues_stored_run(options) && is_in_resumed_folder(options, *path);
    choices.append_range(keep_given_course(options, flags, is_own ? nullptr : &lines));
    if (path && !continues_stored_run(options) && is_of_changed_run(*path))
      warnings.push_back(*path + ": its run has changed its course (" + kChangesFile +
                         "), and this one has the last values from its start");
  }
  if (std::string line = drop_replaced_methods(options, choices); !line.empty())
    warnings.push_back(std::move(line));
  // A flag's value is the user's own, whatever a file has said.
  if (std::ranges::any_of(flags, [&](const auto& flag) { return is_derived(options, flag.first); })) {
    std::vector<std::string> derived = split(options.text(kDerivedKey));
    std::erase_if(derived, is_flag);
    set_derived(options, derived);
  }
  return warnings;
}

}  // namespace gossamer
