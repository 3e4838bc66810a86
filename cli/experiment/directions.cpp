#include "cli/experiment/directions.h"

#include "cli/commands.h"
#include "cli/experiment/checks.h"
#include "core/error.h"
#include "core/files.h"
#include "core/settings/ini.h"
#include "core/system/folder_lock.h"

namespace gossamer::experiment {
namespace {

constexpr std::chrono::hours kOtherRankProjects{1};

// Projects the data unless that is done, and returns the file with the settings that read the result.
std::filesystem::path ensure_pca_projection(Keys source, const PcaFlags& directions, RunStore& store) {
  std::erase_if(source, [](const auto& entry) {
    return !entry.first.starts_with("data.") && entry.first != "run.seed" &&
           entry.first != "privacy.insecure_seed";
  });
  const std::filesystem::path folder =
      store.root() / "directions" /
      (store.folder_of(source).filename().string() + "-" + directions.count + "-" + directions.noise);
  std::filesystem::path file = folder / "data.ini";  // written last, so it marks a complete projection
  if (std::filesystem::exists(file)) return file;
  make_folder(folder);
  const auto lock = lock_folder(folder, kOtherRankProjects);
  if (!lock) throw RunError(folder.string() + " is in use by another process");
  if (std::filesystem::exists(file)) return file;
  CommandLine line{.command = "pca", .options = store.options_of(source), .extra = {}, .positional = {}};
  line.extra = {{"dimensions", directions.count}, {"noise", directions.noise}, {"out", folder.string()}};
  line.verbosity = -1;
  pca_command(line);
  return file;
}

void use_projected_data(Cell& cell, const PcaFlags& directions, RunStore& store) {
  const std::filesystem::path file = ensure_pca_projection(cell.keys, directions, store);
  const auto change = [&](Keys& keys) {
    std::erase_if(keys, [](const auto& entry) {
      return entry.first.starts_with("data.") && entry.first != "data.validation_fraction";
    });
    for (const IniEntry& entry : parse_ini(read_text(file), file.string())) keys[entry.key] = entry.value;
    keys["data.path"] = file.parent_path().string();  // the folder of runs may have been moved
  };
  change(cell.keys);
  if (!cell.search) return;
  for (Keys& trial : cell.search->trials) change(trial);
}

}  // namespace

void project_data_by_pca(Plan& plan, RunStore& store) {
  for (Sweep& sweep : plan.sweeps) {
    for (Cell& cell : sweep.cells) {
      if (!cell.directions) continue;
      with_cell_in_errors(plan, sweep, cell, store,
                          [&] { use_projected_data(cell, *cell.directions, store); });
    }
  }
}

}  // namespace gossamer::experiment
