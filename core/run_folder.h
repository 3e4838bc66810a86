#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "core/options.h"
#include "core/types.h"

namespace gossamer {

class Descriptor;

// Where a run's results lie (docs/reference.md, "A run's folder"). Immutable.
class RunFolder {
 public:
  // Makes the folder of a new run and writes its config.ini. Reads run.name, run.out, run.overwrite and
  // run.resume.
  //   run.out given:  that folder. If it holds anything: ConfigError, unless run.resume (everything stays) or
  //                   run.overwrite (the files of an earlier run are deleted, other people's are not).
  //   otherwise:      runs/<run.name>, or with the next free suffix -2, -3, ...; under run.resume the last
  //   one
  //                   that exists. Two programs that start at once get two folders.
  // The folder is locked as long as the result or a copy of it lives: ConfigError if another process has it.
  // Throws RunError, one line with path and reason, where the folder cannot be written.
  static RunFolder create(const Options& options);

  // A folder as it is; nothing is checked or made.
  explicit RunFolder(std::filesystem::path path) : path_(std::move(path)) {}

  // Writes config.ini anew, with what the run has settled since it began. Throws RunError.
  void write_config(const Options& options) const;
  // Call it before writing. Throws RunError if the folder of create() is gone, since another run may have
  // taken its name.
  void check_still_held() const;
  // Whether the run is private, so that its records, whose times and bytes have no noise, are its owner's.
  bool has_secret_records() const noexcept { return has_secret_records_; }
  // Restricts such a record to its owner.
  void guard_record(const std::filesystem::path& file) const;
  // Returns whether the file exists, and is as new as summary.json.
  bool is_up_to_date(const std::filesystem::path& file) const;

  const std::filesystem::path& path() const noexcept { return path_; }
  std::filesystem::path config() const { return path_ / "config.ini"; }
  std::filesystem::path metrics() const { return path_ / "metrics.jsonl"; }
  std::filesystem::path summary() const { return path_ / "summary.json"; }
  std::filesystem::path model() const { return path_ / "model.pt"; }
  std::filesystem::path best_model() const { return path_ / "best_model.pt"; }
  // The file beside one of these two that has the model with its description.
  static std::filesystem::path described(std::filesystem::path model) {
    return model.replace_extension(".safetensors");
  }
  // With the client's personal layers and its own scale.
  std::filesystem::path client_model(ClientId client) const {
    return path_ / ("client-" + std::to_string(client) + ".safetensors");
  }
  // What a private run has spent.
  std::filesystem::path privacy_ledger() const { return path_ / "privacy_ledger.jsonl"; }
  std::filesystem::path checkpoint_dir() const {
    return path_ / "checkpoint";
  }  // made by the first checkpoint
  // Of a server: what has happened since the newest checkpoint.
  std::filesystem::path journal() const { return path_ / "journal.bin"; }
  std::filesystem::path curve() const { return path_ / "curve.svg"; }

 private:
  std::filesystem::path path_;
  std::shared_ptr<const Descriptor> lock_;
  bool has_secret_records_ = false;
};

// Makes runs/<name>, or with the next free suffix -2, -3, ... Throws ConfigError and RunError.
std::filesystem::path new_run_folder(const std::string& name);

}  // namespace gossamer
