#include "cli/experiment/checks.h"

#include <set>

#include "cli/experiment/claims.h"
#include "cli/experiment/pictures.h"
#include "cli/experiment/results.h"
#include "cli/federation.h"
#include "core/error.h"
#include "core/logging.h"
#include "datasets/data_options.h"
#include "engine/defaults/data.h"
#include "engine/settings/configuration.h"

namespace gossamer::experiment {
namespace {

// Checks configurations. Loads each data set and model only once, since that takes most of a second.
class ConfigurationChecker {
 public:
  explicit ConfigurationChecker(const RunStore& store) : store_(store) {}

  void check(const Keys& keys) {
    Keys inputs = keys;
    std::erase_if(inputs, [](const auto& entry) {
      const std::string& key = entry.first;
      return !key.starts_with("data.") && !key.starts_with("model.") && !key.starts_with("privacy.") &&
             !Options::is_app_key(key) && key != "devices.trace" && key != "topology.graph";
    });
    if (const auto known = loaded_.find(inputs);
        known != loaded_.end() && resolves_without_loading(keys, known->second))
      return;
    const CommandLine line{
        .command = "simulate", .options = store_.options_of(keys), .extra = {}, .positional = {}};
    const Federation federation(line);
    LoadedDataFacts& loaded = loaded_[inputs];
    for (const char* key : {"data.clients", "data.partition", "model.name"})
      loaded.settled[key] = federation.options.raw(key);
    loaded.examples = static_cast<double>(federation.data->examples(0));
  }

 private:
  struct LoadedDataFacts {
    Keys settled;  // the settings that the data has determined
    double examples = 0;
  };

  // Returns whether the settings are valid with the facts of data that was loaded earlier. After false they
  // may still be valid, since loading the data for these settings may determine other values.
  bool resolves_without_loading(const Keys& keys, const LoadedDataFacts& loaded) const {
    try {
      Options options = store_.options_of(keys);
      for (const auto& [key, value] : loaded.settled) options.set_default(key, value, "as in the data");
      resolve(options, RunsIn::simulation, loaded.examples);
      return true;
    } catch (const ConfigError&) {
      return false;
    }
  }

  const RunStore& store_;
  std::map<Keys, LoadedDataFacts> loaded_;
};

std::string dataset_to_download(const Cell& cell, const Options& options) {
  return cell.download.empty() ? options.text("data.dataset") : cell.download;
}

// Completes an error's download command, and drops its advice of data.path, which suits only one data set.
std::string with_download_command(const std::string& error, const Cell& cell, const Options& options) {
  const std::size_t folder = error.find(" DIR downloads it");
  if (folder == std::string::npos) return error;
  return error.substr(0, error.rfind(' ', folder - 1) + 1) + dataset_to_download(cell, options) + ' ' +
         data_path(options, options.text("data.dataset")).string() + " downloads it";
}

}  // namespace

void check_plan(const Plan& plan) {
  const std::string file = plan.experiment.file.string();
  for (const Sweep& sweep : plan.sweeps) {
    const std::string place = file + ": [sweep." + sweep.name + "] ";
    for (const Measure& measure : sweep.measures) check_field(measure, place + "measures");
    for (const Cell& cell : sweep.cells) {
      if (cell.search) check_field(cell.search->by, place + "search_by");
    }
  }
  for (const Claim& claim : claims_of(plan))
    check_field(claim.measure, file + ": [claim." + claim.section->name + "] measure");
  for (const Section& picture : plan.experiment.pictures) check_picture(plan, picture);
}

void with_cell_in_errors(const Plan& plan, const Sweep& sweep, const Cell& cell, const RunStore& store,
                         const std::function<void()>& work) {
  const std::string place = plan.experiment.file.string() + ": " + cell_name(sweep, cell) + ": ";
  try {
    work();
  } catch (const ConfigError& error) {
    throw ConfigError(place + error.what());
  } catch (const FileError& error) {
    throw FileError(place + with_download_command(error.what(), cell, store.options_of(cell.keys)));
  }
}

void check_configurations(const Plan& plan, RunStore& store, const std::function<bool()>& stop_requested) {
  ConfigurationChecker checker(store);
  for (const Sweep& sweep : plan.sweeps) {
    for (const Cell& cell : sweep.cells) {
      if (stop_requested()) return;
      with_cell_in_errors(plan, sweep, cell, store, [&] {
        if (!finished_runs(cell, store).empty()) return;
        checker.check(cell.keys);
        if (!cell.by_seed.empty()) {
          for (const Keys& run : runs_per_seed(cell, 0)) checker.check(run);
        }
        if (!cell.search) return;
        for (const Keys& trial : cell.search->trials) checker.check(trial);
      });
    }
  }
}

void warn_of_unexpected_test_size(const Plan& plan, const RunStore& store) {
  std::set<std::string> seen;
  for (const Sweep& sweep : plan.sweeps) {
    for (const Cell& cell : sweep.cells) {
      if (cell.test_examples.empty()) continue;
      with_cell_in_errors(plan, sweep, cell, store, [&] {
        Options options = store.options_of(cell.keys);
        const std::string folder = data_path(options, options.text("data.dataset")).string();
        if (!seen.insert(folder).second) return;
        const auto test = make_dataset(options, DataUser::all_clients)->test();
        const std::int64_t found = test ? test->size() : 0;
        if (std::to_string(found) == cell.test_examples) return;
        log_warning(folder + " has " + std::to_string(found) + " test examples, but " +
                    plan.experiment.name() + " was written for the " + cell.test_examples +
                    " of get_data.sh " + dataset_to_download(cell, options) + "; its results will differ");
      });
    }
  }
}

}  // namespace gossamer::experiment
