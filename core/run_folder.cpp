#include "core/run_folder.h"

#include <string>
#include <system_error>
#include <vector>

#include "core/checkpoint.h"
#include "core/error.h"
#include "core/files.h"
#include "core/metrics/metrics.h"
#include "core/resumed_folder.h"
#include "core/settings/config_file.h"
#include "core/settings/course.h"
#include "core/settings/run_kind.h"
#include "core/system/folder_lock.h"

namespace gossamer {
namespace {

namespace fs = std::filesystem;

[[noreturn]] void cannot(const std::string& what, const fs::path& path, const std::error_code& error) {
  throw RunError("cannot " + what + " " + path.string() + ": " + error.message());
}

bool holds_anything(const fs::path& folder) {
  std::error_code error;
  for (const fs::directory_entry& entry : fs::directory_iterator(folder, error)) {
    if (entry.path().filename() != kLockFile) return true;
  }
  if (error) cannot("read", folder, error);
  return false;
}

void check_unused(const Options& options, const fs::path& folder) {
  if (options.flag("run.resume") || options.flag("run.overwrite") || !holds_anything(folder)) return;
  throw ConfigError("run.out = " + folder.string() +
                    ": the folder is not empty; expected a new one, or run.overwrite = true, " +
                    "or run.resume = true to go on with the run in it");
}

// client-7.safetensors, and the module beside it.
bool is_model_of_client(const fs::path& file) {
  const std::string stem = file.stem().string(), start = "client-";
  return (file.extension() == ".safetensors" || file.extension() == ".pt") && stem.starts_with(start) &&
         stem.size() > start.size() &&
         stem.find_first_not_of("0123456789", start.size()) == std::string::npos;
}

void delete_earlier_run(const RunFolder& folder) {
  prune_checkpoints(folder.checkpoint_dir(), std::numeric_limits<Round>::max());
  std::vector files{folder.config(),
                    folder.metrics(),
                    folder.summary(),
                    folder.model(),
                    folder.curve(),
                    folder.privacy_ledger(),
                    folder.best_model(),
                    folder.journal(),
                    folder.path() / kChangesFile,
                    folder.path() / "data.passes",
                    folder.path() / "tensors.checksum",
                    folder.path() / "sent_models.jsonl",
                    folder.path() / "signatures.jsonl",
                    folder.path() / "pipeline.json",
                    folder.path() / "pipeline.svg",
                    folder.path() / "model.exit.safetensors",
                    folder.path() / "best_model.exit.safetensors",
                    RunFolder::described(folder.model()),
                    RunFolder::described(folder.best_model())};
  std::error_code ignored;
  fs::remove_all(folder.checkpoint_dir() / "best", ignored);
  for (const fs::directory_entry& entry : fs::directory_iterator(folder.path(), ignored)) {
    if (is_model_of_client(entry.path())) files.push_back(entry.path());
  }
  for (const fs::path& file : files) {
    std::error_code error;
    fs::remove(file, error);
    if (error) cannot("delete", file, error);
  }
}

fs::path given_folder(const Options& options) {
  const std::string& out = options.text("run.out");
  const fs::path path = out;
  std::error_code error;
  const fs::file_status status = fs::status(path, error);
  if (fs::exists(status)) {
    if (!fs::is_directory(status))
      throw ConfigError("run.out = " + out + ": that is a file; expected a folder");
    check_unused(options, path);  // before a lock file is put among other people's files
  }
  make_folder(path);
  return path;
}

fs::path named_folder(const std::string& name, bool resumes) {
  if (name.empty() || name == "." || name == ".." || name.find('/') != std::string::npos) {
    throw ConfigError("run.name = " + name + ": expected a name that can be a folder's, without /");
  }
  const fs::path runs = "runs";
  make_folder(runs);
  const auto numbered = [&](int number) {
    return runs / (number == 1 ? name : name + "-" + std::to_string(number));
  };
  int free = 1;
  if (resumes) {
    while (fs::exists(numbered(free))) ++free;
    if (free > 1) return numbered(free - 1);
  }
  // Making the folder is the test whether it is free, so that two programs never share one.
  for (;; ++free) {
    std::error_code error;
    if (fs::create_directory(numbered(free), error)) {
      static_cast<void>(sync_folder(runs));
      return numbered(free);
    }
    if (error && !fs::exists(numbered(free))) cannot("make the folder", numbered(free), error);
  }
}

// The configuration without what was only said of this one start: run again, it makes a folder of its own.
std::string repeatable_ini(Options options) {
  for (const char* key : {"run.out", "run.overwrite", "run.resume"}) options.unset(key);
  return config_text(options);
}

}  // namespace

RunFolder RunFolder::create(const Options& options) {
  RunFolder folder(options.text("run.out").empty()
                       ? named_folder(options.text("run.name"), options.flag("run.resume"))
                       : given_folder(options));
  // A run that was just killed needs a moment to end.
  folder.lock_ = lock_folder(folder.path(), std::chrono::seconds(3));
  if (!folder.lock_) {
    throw ConfigError("run.out = " + folder.path().string() +
                      ": another run is using this folder; wait for its end, or give another folder");
  }
  check_unused(options, folder.path());
  folder.has_secret_records_ = options.schema().find("privacy.mechanism") != nullptr && is_private_run(options);
  if (options.flag("run.overwrite") && !options.flag("run.resume")) delete_earlier_run(folder);
  // A resumed run may be refused for its configuration, and then needs the old file.
  if (!options.flag("run.resume") || !fs::exists(folder.config())) folder.write_config(options);
  return folder;
}

fs::path resumed_folder(const Options& options) {
  if (const std::string& out = options.text("run.out"); !out.empty()) return out;
  const std::string first = "runs/" + options.text("run.name");
  std::string last = first;
  std::error_code ignored;
  for (int next = 2; fs::exists(first + "-" + std::to_string(next), ignored); ++next)
    last = first + "-" + std::to_string(next);
  return last;
}

std::optional<RunSummary> summary_of_finished_run(const RunFolder& folder) {
  if (!fs::exists(folder.summary())) return std::nullopt;
  try {
    RunSummary summary = summary_from_json(read_text(folder.summary()));
    const bool has_failed = summary.stopped_by.find(' ') != std::string::npos;  // an error is a sentence
    if (has_failed || summary.stopped_by == "signal" || summary.rounds == 0) return std::nullopt;
    return summary;
  } catch (const FileError&) {
    return std::nullopt;
  }
}

bool continues_stored_run(const Options& options) {
  if (options.schema().find("run.resume") == nullptr || !options.flag("run.resume")) return false;
  const RunFolder folder(resumed_folder(options));
  return fs::exists(folder.config()) && (!checkpoint_rounds(folder.checkpoint_dir()).empty() ||
                                         fs::exists(folder.journal()) || summary_of_finished_run(folder));
}

fs::path new_run_folder(const std::string& name) { return named_folder(name, false); }

void RunFolder::write_config(const Options& options) const {
  check_still_held();
  write_atomically(config(), repeatable_ini(options), has_secret_records_ ? Readers::owner : Readers::by_umask);
}

void RunFolder::check_still_held() const {
  if (lock_ && !guards_folder(*lock_, path_))
    throw RunError(path_.string() + ": was deleted or moved during the run, so nothing more is written there");
}

void RunFolder::guard_record(const fs::path& file) const {
  if (has_secret_records_) restrict_to_owner(file);
}

bool RunFolder::is_up_to_date(const fs::path& file) const {
  std::error_code missing, ignored;
  const auto written = fs::last_write_time(file, missing);
  return !missing && written >= fs::last_write_time(summary(), ignored);
}

}  // namespace gossamer
