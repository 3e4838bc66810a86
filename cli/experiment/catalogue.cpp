#include "cli/experiment/catalogue.h"

#include <algorithm>

#include "cli/experiment/child.h"
#include "cli/experiment/words.h"
#include "core/error.h"
#include "core/files.h"
#include "core/settings/ini.h"

namespace gossamer::experiment {
namespace {

std::vector<std::filesystem::path> files_with_extension(const std::filesystem::path& folder,
                                                        const char* ending) {
  std::vector<std::filesystem::path> files;
  std::error_code missing;
  for (const auto& entry : std::filesystem::directory_iterator(folder, missing)) {
    if (entry.path().extension() == ending) files.push_back(entry.path());
  }
  std::ranges::sort(files);
  return files;
}

}  // namespace

std::vector<std::filesystem::path> bundled_experiment_files() {
  const std::filesystem::path folder = program_path().parent_path();
  for (const std::filesystem::path& prefix : {folder, folder.parent_path()}) {
    std::error_code missing;
    auto files = files_with_extension(
        std::filesystem::canonical(prefix / "share/gossamer/experiments", missing), ".experiment");
    if (!files.empty()) return files;
  }
  return {};
}

std::filesystem::path find_experiment(const std::string& word) {
  std::error_code ignored;
  if (word.find_first_of("./") != std::string::npos || std::filesystem::is_regular_file(word, ignored))
    return word;
  if (std::filesystem::is_regular_file(word + ".experiment", ignored)) return word + ".experiment";
  std::vector<std::string> names;
  for (const std::filesystem::path& file : bundled_experiment_files()) {
    if (file.stem() == word) return file;
    names.push_back(file.stem().string());
  }
  throw ConfigError("experiment " + word + ": no such file or name; " +
                    (names.empty() ? "share/gossamer/experiments is missing beside the executable"
                                   : expected_one_of(word, names)));
}

void save_invocation(const Plan& plan, const std::filesystem::path& runs) {
  const PlanOverrides& request = plan.request;
  make_folder(runs);
  write_atomically(runs / (plan.experiment.name() + ".last"),
                   "file = " + ini_value(std::filesystem::absolute(plan.experiment.file).string()) +
                       "\nquick = " + (request.quick ? "true" : "false") +
                       "\nseeds = " + ini_value(request.seeds) + "\nonly = " + ini_value(request.only) +
                       "\nset = " + ini_value(request.set) + "\n");
}

std::vector<Invocation> saved_invocations(const std::filesystem::path& runs) {
  std::vector<Invocation> all;
  for (const std::filesystem::path& note : files_with_extension(runs, ".last")) {
    std::map<std::string, std::string> lines;
    for (const IniEntry& entry : parse_ini(read_text(note), note.string())) lines[entry.key] = entry.value;
    all.push_back({lines["file"], {lines["quick"] == "true", lines["seeds"], lines["only"], lines["set"]}});
  }
  return all;
}

}  // namespace gossamer::experiment
