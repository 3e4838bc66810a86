#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <string>

#include "cli/experiment/plan.h"

namespace gossamer::experiment {

// Files in a run's log folder. A script leaves the second: the path and the text of each of its sources, each
// ended by a zero byte.
inline constexpr const char* kOutputFile = "output.txt";
inline constexpr const char* kSourcesFile = "sources";

// Returns whether a setting changes no result. data.path does not, since the data counts by its content.
bool is_without_effect(std::string_view key);

// A run that has come to its end, or has diverged.
struct RunOutcome {
  double wall_s = 0;
  bool diverged = false;
};

// The runs of all experiments, each in a folder named by a hash of its settings and input files. Not
// thread-safe.
class RunStore {
 public:
  RunStore(std::filesystem::path root, Options defaults)
      : root_(std::move(root)), defaults_(std::move(defaults)) {}

  const std::filesystem::path& root() const noexcept { return root_; }
  Options options_of(const Keys& keys) const;
  const std::filesystem::path& folder_of(const Keys& keys);
  std::filesystem::path log_folder_of(const Keys& keys) {
    return root_ / "logs" / folder_of(keys).filename();
  }
  // Returns whether a script and its local imports are still those with which its run began.
  bool has_current_sources(const Keys& keys);
  // Returns how a run has ended, or nothing if it is missing, was interrupted or has failed.
  std::optional<RunOutcome> outcome_of(const Keys& keys);
  // Returns the measure's value for a run that has an outcome. Throws FileError.
  double value_of(const Keys& keys, const Measure& measure);
  // Returns whether an unfinished run must restart, since resuming it would change its result.
  bool must_start_over(const Keys& keys);

 private:
  const std::string& fingerprint(const std::filesystem::path& path);
  std::string resolved_setting(const Keys& keys, const std::string& key);

  std::filesystem::path root_;
  Options defaults_;
  std::map<Keys, std::filesystem::path> folders_;
  std::map<std::filesystem::path, std::string> fingerprints_;
  std::map<std::filesystem::path, RunOutcome> outcomes_;
  std::map<std::pair<std::filesystem::path, std::string>, double> values_;
};

}  // namespace gossamer::experiment
