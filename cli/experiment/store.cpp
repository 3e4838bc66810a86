#include "cli/experiment/store.h"

#include <algorithm>
#include <array>
#include <iomanip>
#include <set>
#include <sstream>

#include "cli/added/chosen_additions.h"
#include "comms/topologies/topology.h"
#include "core/checksum.h"
#include "core/error.h"
#include "core/errors/failure.h"
#include "core/files.h"
#include "core/metrics/metrics.h"
#include "core/run_folder.h"
#include "core/settings/config_file.h"
#include "core/settings/key_scope.h"
#include "core/settings/sync_kind.h"
#include "datasets/data_options.h"

namespace gossamer::experiment {
namespace {

namespace fs = std::filesystem;

std::string hexadecimal(std::uint64_t number) {
  std::ostringstream text;
  text << std::hex << std::setw(16) << std::setfill('0') << number;
  return text.str();
}

std::string hash_file_content(const fs::path& path) {
  constexpr std::uint64_t kPiece = 1U << 20U;
  const InputFile file(path);
  std::vector<std::byte> piece;
  RunningScan scanned;
  for (std::uint64_t offset = 0; offset < file.size(); offset += kPiece) {
    piece.resize(std::min(kPiece, file.size() - offset));
    file.read(offset, piece);
    scanned.add(piece);
  }
  return hexadecimal(scanned.result().checksum);
}

// Returns a model's other file: the .safetensors has the description, and the .pt a module's code.
fs::path sibling_model_file(fs::path model) {
  return model.replace_extension(model.extension() == ".pt" ? ".safetensors" : ".pt");
}

// Returns whether a path in a data folder is not data, but an experiment, its scripts, its runs or its
// report.
bool is_experiment_file(const fs::path& path, const fs::path& root) {
  std::error_code ignored;
  return path.filename().string().starts_with('.') || path.extension() == ".experiment" ||
         path.extension() == ".md" || path.extension() == ".py" || path.filename() == "__pycache__" ||
         fs::equivalent(path, root, ignored) || fs::exists(path / "verdicts.csv", ignored) ||
         fs::exists(path / "index.html", ignored);
}

std::set<fs::path> list_input_files(const fs::path& folder, const fs::path& root) {
  std::set<fs::path> files;
  std::error_code error;
  std::error_code ignored;
  const auto how =
      fs::directory_options::follow_directory_symlink | fs::directory_options::skip_permission_denied;
  for (fs::recursive_directory_iterator entry(folder, how, error), end; !error && entry != end;
       entry.increment(error)) {
    if (is_experiment_file(entry->path(), root)) {
      entry.disable_recursion_pending();
    } else if (entry->is_regular_file(ignored)) {
      files.insert(entry->path());
    }
  }
  if (error) throw FileError("cannot read " + folder.string() + ": " + error.message());
  return files;
}

}  // namespace

bool is_without_effect(std::string_view key) {
  constexpr std::array<std::string_view, 6> kWithoutEffect{
      "run.name", "run.threads", "run.timestamps", "run.client_state_mb", "server.checkpoint_every",
      "data.path"};
  return std::ranges::contains(kWithoutEffect, key);
}

Options RunStore::options_of(const Keys& keys) const {
  Options options = defaults_;
  for (const auto& [key, value] : keys) {
    if (key != kScriptKey) options.set(key, value);
  }
  return options;
}

const std::string& RunStore::fingerprint(const fs::path& path) {
  if (const auto known = fingerprints_.find(path); known != fingerprints_.end()) return known->second;
  std::error_code ignored;
  if (fs::is_regular_file(path, ignored)) return fingerprints_[path] = hash_file_content(path);
  if (!fs::is_directory(path, ignored)) return fingerprints_[path] = path.string();
  std::string listing;
  for (const fs::path& file : list_input_files(path, root_))
    listing += file.lexically_relative(path).string() + ' ' + hash_file_content(file) + '\n';
  return fingerprints_[path] = hexadecimal(checksum_of(listing));
}

// Hashes the settings itself, since Options::digest() leaves out the rounds, the network and the data.
const fs::path& RunStore::folder_of(const Keys& keys) {
  if (const auto known = folders_.find(keys); known != folders_.end()) return known->second;
  const Options options = options_of(keys);
  std::string identity;
  for (const auto& [key, value] : keys) {
    if (is_without_effect(key)) continue;
    const OptionSpec* const spec = options.schema().find(key);
    const FileUse use = key == kScriptKey ? FileUse::input
                        : spec == nullptr ? FileUse::none
                                          : file_use_of(*spec, value);
    identity += key + '=' + (use == FileUse::input || use == FileUse::model ? fingerprint(value) : value);
    if (std::error_code ignored;
        use == FileUse::model && fs::is_regular_file(sibling_model_file(value), ignored))
      identity += fingerprint(sibling_model_file(value));
    identity += '\n';
  }
  if (const std::string& dataset = options.text("data.dataset"); dataset != "digits")
    identity += fingerprint(data_path(options, dataset));
  // With user-added methods, the executable decides the result too.
  if (!chosen_additions(options).empty()) identity += fingerprint("/proc/self/exe");
  return folders_[keys] = root_ / hexadecimal(checksum_of(identity));
}

bool RunStore::has_current_sources(const Keys& keys) {
  const fs::path folder = fs::path(keys.at(kScriptKey)).parent_path();
  try {
    std::istringstream sources(read_text(log_folder_of(keys) / kSourcesFile));
    for (std::string path, text; std::getline(std::getline(sources, path, '\0'), text, '\0');) {
      if (read_text(folder / path) != text) return false;
    }
    return true;
  } catch (const FileError&) {
    return false;
  }
}

std::optional<RunOutcome> RunStore::outcome_of(const Keys& keys) {
  const RunFolder folder(folder_of(keys));
  if (const auto known = outcomes_.find(folder.path()); known != outcomes_.end()) return known->second;
  if (keys.contains(kScriptKey)) {
    if (!has_current_sources(keys)) return std::nullopt;
    if (std::error_code ignored; fs::exists(folder.path() / "diverged", ignored))
      return outcomes_[folder.path()] = RunOutcome{.diverged = true};
  }
  RunSummary summary;
  try {
    if (std::error_code ignored; !fs::exists(folder.summary(), ignored)) return std::nullopt;
    summary = summary_from_json(read_text(folder.summary()));
  } catch (const FileError&) {
    return std::nullopt;  // the run counts as unfinished; resuming it rewrites the summary
  }
  constexpr auto kEnds = std::to_array<std::string_view>(
      {"rounds", "target_accuracy", "target_metric", "patience", "target_epsilon", "budget", "energy_budget",
       "converged", "converged_on_fewer_clients", "stalled"});
  const bool diverged = summary.stopped_by.contains(divergence());
  if (!diverged && !std::ranges::contains(kEnds, summary.stopped_by)) return std::nullopt;
  return outcomes_[folder.path()] = RunOutcome{summary.wall_s, diverged};
}

std::string RunStore::resolved_setting(const Keys& keys, const std::string& key) {
  const fs::path config = RunFolder(folder_of(keys)).config();
  if (std::error_code ignored; fs::exists(config, ignored)) {
    if (const auto value = read_config(config).find(key)) return *value;
  }
  return defaults_.schema().find(key) == nullptr ? "" : defaults_.raw(key);
}

double RunStore::value_of(const Keys& keys, const Measure& measure) {
  const std::pair asked{folder_of(keys), measure.text};
  if (const auto known = values_.find(asked); known != values_.end()) return known->second;
  History history = read_history(RunFolder(asked.first).metrics());
  history.diverged = outcomes_.at(asked.first).diverged;
  history.between_peers = kind_of_topology(resolved_setting(keys, "topology.name")) != TopologyKind::server;
  return values_[asked] = measure_value(measure, history);
}

// Resuming would change the result: checkpoints lack the work under way with sync.pull = on_request, and that
// of peers that do not wait for each other.
bool RunStore::must_start_over(const Keys& keys) {
  return resolved_setting(keys, "sync.pull") == "on_request" ||
         (kind_of_topology(resolved_setting(keys, "topology.name")) != TopologyKind::server &&
          kind_of_sync(resolved_setting(keys, "sync.mode")) != SyncKind::lockstep);
}

}  // namespace gossamer::experiment
