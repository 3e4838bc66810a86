#include "cli/experiment/scripts.h"

#include <algorithm>
#include <format>
#include <nlohmann/json.hpp>
#include <set>

#include "cli/experiment/child.h"
#include "cli/experiment/common_settings.h"
#include "core/error.h"
#include "core/files.h"
#include "core/text/text.h"

namespace gossamer::experiment {
namespace {

namespace fs = std::filesystem;

// Returns whether the runs of a script differ in this setting.
bool is_swept(const std::string& key, const Keys& run, const Sweep& sweep) {
  return key == "run.seed" || std::ranges::any_of(sweep.cells, [&](const Cell& cell) {
           if (!std::ranges::contains(cell.keys, *run.find(kScriptKey))) return false;
           return cell.coordinate_on(key) != nullptr || !std::ranges::contains(cell.keys, *run.find(key)) ||
                  (cell.search && std::ranges::contains(cell.search->keys, key));
         });
}

}  // namespace

std::vector<std::string> scripts_of(const Plan& plan) {
  std::set<std::string> scripts;
  const auto add = [&](const Keys& keys) {
    if (keys.contains(kScriptKey)) scripts.insert(keys.at(kScriptKey));
  };
  for (const Sweep& sweep : plan.sweeps) {
    for (const Cell& cell : sweep.cells) {
      add(cell.keys);
      std::ranges::for_each(cell.by_seed, add);
      if (cell.search) std::ranges::for_each(cell.search->trials, add);
    }
  }
  return {scripts.begin(), scripts.end()};
}

void check_scripts_are_allowed(const Plan& plan, const std::vector<std::string>& allowed) {
  for (const std::string& script : scripts_of(plan)) {
    const std::string place = plan.experiment.file.string() + ": script = " + script + ": ";
    std::error_code ignored;
    if (!fs::is_regular_file(script, ignored))
      throw ConfigError(place + "no such file; {here} is the folder of the experiment's file");
    if (std::ranges::none_of(allowed,
                             [&](const fs::path& one) { return fs::equivalent(one, script, ignored); }))
      throw ConfigError(std::format("{}a file alone starts no code; if you trust the script, add --script {}",
                                    place, script));
  }
}

bool is_withheld_from_script(const std::string& key, const OptionSchema& schema) {
  if (key.starts_with("data.")) return key != "data.clients";
  const OptionSpec* const spec = schema.find(key);
  if (spec == nullptr) return !Options::is_app_key(key);
  return spec->is_in_any(Mode::built_in) && !spec->is_in_any(Mode::loop | Mode::advice);
}

std::vector<std::string> prepare_script(const Keys& keys, const Keys& placement, const Sweep& sweep,
                                        RunStore& store) {
  const fs::path log = store.log_folder_of(keys);
  if (!store.has_current_sources(keys)) {
    fs::remove_all(store.folder_of(keys));
    for (const char* file : {kOutputFile, kSourcesFile}) fs::remove(log / file);
  }
  Keys config = keys;
  std::erase_if(config, [](const auto& entry) { return entry.first == kScriptKey; });
  std::vector<std::string> partition = command_of("partition", config);
  if (const auto resolved = resolved_without_data(keys, store)) {
    for (const OptionSpec& spec : resolved->schema().specs()) {
      if (resolved->source(spec.key).origin == Origin::guessed)
        config.emplace(spec.key, resolved->raw(spec.key));
    }
  }
  std::erase_if(config, [](const auto& entry) { return Options::is_guess_key(entry.first); });
  const Options options = store.options_of(keys);
  Keys taken, swept;
  std::vector<std::string> data;
  for (const auto& [key, value] : config) {
    if (key.starts_with("data.") && !is_without_effect(key)) data.push_back(std::format("{}={}", key, value));
    if (is_withheld_from_script(key, options.schema())) continue;
    taken[key] = value;
    if (keys.contains(key) && is_swept(key, keys, sweep)) swept[key] = value;
  }
  if (!data.empty()) taken[kExamplesKey] = joined(data, " ");
  const std::string script = fs::absolute(keys.at(kScriptKey)).string();
  const nlohmann::json run{{"config", config},       {"taken", taken},
                           {"swept", swept},         {"placement", placement},
                           {"partition", partition}, {"directory", fs::current_path()},
                           {"script", script}};
  write_atomically(log / "run.json", run.dump(1, ' ', false, nlohmann::json::error_handler_t::replace));
  return {"python3", script};
}

}  // namespace gossamer::experiment
