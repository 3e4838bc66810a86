#include "cli/experiment/notes.h"

#include <algorithm>
#include <cctype>
#include <format>
#include <set>

#include "cli/drawing/label_text.h"
#include "cli/experiment/common_settings.h"
#include "cli/experiment/results.h"
#include "cli/experiment/scripts.h"
#include "cli/experiment/selection.h"
#include "cli/experiment/words.h"
#include "core/files.h"
#include "core/run_folder.h"
#include "core/settings/config_file.h"
#include "core/text/text.h"
#include "engine/rules/notices.h"

namespace gossamer::experiment {
namespace {

using RowValues = std::vector<std::pair<const Cell*, std::string>>;

// Lists by a name each, in the order of the names' first use.
template <class List>
class NamedLists : public std::vector<std::pair<std::string, List>> {
 public:
  List& of(const std::string& name) {
    const auto [place, is_new] = places_.try_emplace(name, this->size());
    return is_new ? this->emplace_back(name, List()).second : (*this)[place->second].second;
  }

 private:
  std::map<std::string, std::size_t> places_;
};

std::string abridged(std::vector<std::string> items, const char* separator) {
  constexpr std::size_t kMostItems = 8;
  const std::size_t all = items.size();
  items.resize(std::min(all, kMostItems));
  return joined(items, separator) + (all > kMostItems ? std::format(" and {} more", all - kMostItems) : "");
}

// Returns the first axis whose value tells a row's value, if there is one.
std::optional<std::size_t> deciding_axis(const RowValues& values) {
  for (std::size_t axis = 0; axis < values.front().first->coordinates.size(); ++axis) {
    std::map<std::string, std::string> seen;
    if (std::ranges::all_of(values, [&](const auto& row) {
          return seen.try_emplace(row.first->coordinates[axis].value, row.second).first->second == row.second;
        }))
      return axis;
  }
  return std::nullopt;
}

// Returns the names of the rows that have each value, by one axis if that tells them apart.
NamedLists<std::vector<std::string>> rows_by_value(const RowValues& values, const Experiment& experiment) {
  const auto axis = deciding_axis(values);
  NamedLists<std::vector<std::string>> rows;
  for (const auto& [cell, value] : values) {
    const std::string name =
        coordinates_label(axis ? std::vector{cell->coordinates[*axis]} : cell->coordinates, experiment);
    if (!std::ranges::contains(rows.of(value), name)) rows.of(value).push_back(name);
  }
  return rows;
}

// Returns a text such as "0.1 (FedAvg; SCAFFOLD), 0.3 (EASGD)".
std::string values_text(const RowValues& values, const Experiment& experiment) {
  std::vector<std::string> parts;
  for (const auto& [value, rows] : rows_by_value(values, experiment))
    parts.push_back(
        std::format("{} ({})", value.empty() ? "none" : shortened_label(value, 40), abridged(rows, "; ")));
  return abridged(parts, ", ");
}

// Returns whether a setting says where a run lies, or is measured from its data.
bool is_incidental(const std::string& key) {
  return is_without_effect(key) || key.ends_with("checksum") || key == kExamplesKey ||
         std::ranges::contains(
             split("run.out,run.resume,run.overwrite,server.tensors_only,sync.total_examples,"
                   "data.shared_scale,data.fill,data.measured_fill,data.offsets"),
             key);
}

class SweepNotes {
 public:
  SweepNotes(const Plan& plan, const Sweep& sweep, RunStore& store)
      : experiment_(plan.experiment), sweep_(sweep), store_(store) {
    for (const Cell& cell : sweep.cells) {
      if (auto runs = finished_runs(cell, store); !runs.empty()) rows_.emplace_back(&cell, std::move(runs));
    }
  }

  std::vector<std::string> lines() && {
    for (const auto& [key, value] : sweep_.common)
      lines_.push_back(std::format("Chosen for all rows that take it: {} = {}", key, value));
    add_differing_settings();
    add_settings_left_to_scripts();
    add_samples();
    add_first_weights();
    add_warnings();
    return std::move(lines_);
  }

 private:
  void add_differing_settings() {
    const Options defaults = store_.options_of({});
    NamedLists<RowValues> settings;
    for (const auto& [cell, runs] : rows_) {
      const std::filesystem::path file = RunFolder(store_.folder_of(runs.front())).config();
      if (!std::filesystem::exists(file)) continue;
      for (const IniEntry& entry : read_config(file).entries) {
        const bool is_shown = cell->coordinate_on(entry.key) != nullptr ||
                              (cell->search && std::ranges::contains(cell->search->keys, entry.key));
        const bool is_unused =
            cell->keys.contains(kScriptKey) && is_withheld_from_script(entry.key, defaults.schema());
        if (!is_shown && !is_unused && !is_incidental(entry.key))
          settings.of(entry.key).emplace_back(cell, entry.value);
      }
    }
    for (const auto& [key, values] : settings) {
      if (std::ranges::any_of(values, [&](const auto& row) { return row.second != values.front().second; }))
        lines_.push_back(std::format("{} differs: {}", key, values_text(values, experiment_)));
    }
  }

  // A script's config.ini has them whether it follows them or not.
  void add_settings_left_to_scripts() {
    NamedLists<std::set<std::string>> settings;
    for (const auto& [cell, runs] : rows_) {
      if (!cell->keys.contains(kScriptKey)) continue;
      const Options options =
          resolved_without_data(runs.front(), store_).value_or(store_.options_of(runs.front()));
      std::vector<std::string> keys = settings_left_to_loop();
      keys.insert(keys.end(), {"client.random_crop", "client.random_flip", "client.random_resized_crop"});
      for (const std::string& key : keys) {
        if (options.changed(key))
          settings.of(cell->keys.at(kScriptKey)).insert(key + " = " + options.raw(key));
      }
    }
    for (const auto& [script, left] : settings)
      lines_.push_back(std::format("{} follows these only if it reads them from work.config: {}", script,
                                   abridged({left.begin(), left.end()}, ", ")));
  }

  // Private runs record no samples, and diverged ones have ended early.
  void add_samples() {
    const Measure measure = parse_measure("total samples");
    RowValues values;
    std::set<double> totals;
    for (const auto& [cell, runs] : rows_) {
      const SeedValues samples = values_over_seeds(*cell, measure, store_).value_or(SeedValues{});
      if (samples.diverged > 0 || !(samples.mean() > 0)) continue;
      totals.insert(samples.mean());
      values.emplace_back(cell, std::format("{:.0f}", samples.mean()));
    }
    if (!totals.empty() && *totals.rbegin() > 1.1 * *totals.begin())
      lines_.push_back(std::format("The samples differ {:.1f}-fold: {}", *totals.rbegin() / *totals.begin(),
                                   values_text(values, experiment_)));
  }

  void add_first_weights() {
    std::set<std::string> files;
    for (const auto& [cell, runs] : rows_) {
      const auto file = cell->keys.find("model.file");
      if (runs.size() > 1 && file != cell->keys.end() && runs.back().at(file->first) == file->second &&
          !cell->keys.contains("model.initial") && !cell->keys.contains(kScriptKey))
        files.insert(file->second);
    }
    for (const std::string& file : files)
      lines_.push_back("All seeds begin with the same weights, those of " + file +
                       "; a name with {seed} gives each a file of its own");
  }

  // Warnings that differ only in their numbers count as one.
  void add_warnings() {
    constexpr std::string_view kPrefix = "gossamer: warning: ";
    struct Warning {
      std::string text;
      std::set<std::string> texts;
      std::set<const Cell*> cells;
    };
    NamedLists<Warning> warnings;
    for (const auto& [cell, runs] : rows_) {
      for (const Keys& run : runs) {
        const std::filesystem::path log = store_.log_folder_of(run) / kOutputFile;
        const std::string folder = store_.folder_of(run).filename().string();
        for (const std::string& line :
             split_and_trim(std::filesystem::exists(log) ? read_text(log) : "", "\n")) {
          const std::size_t at = line.find(kPrefix);
          if (at == std::string::npos) continue;
          std::string kind = line.substr(at + kPrefix.size());
          const std::string text = kind;
          if (const std::size_t name = kind.find(folder); name != std::string::npos)
            kind.erase(name, folder.size());
          const std::string kind_with_numbers = kind;
          std::erase_if(kind, [](unsigned char c) { return std::isdigit(c) != 0 || c == '.'; });
          Warning& warning = warnings.of(kind);
          if (warning.cells.empty()) warning.text = text;
          warning.texts.insert(kind_with_numbers);
          warning.cells.insert(cell);
        }
      }
    }
    for (const auto& [kind, warning] : warnings) {
      RowValues warned;
      for (const auto& [cell, runs] : rows_)
        warned.emplace_back(cell, warning.cells.contains(cell) ? "yes" : "no");
      const std::string rows = warning.cells.size() == rows_.size()
                                   ? "all rows"
                                   : abridged(rows_by_value(warned, experiment_).of("yes"), "; ");
      const std::size_t others = warning.texts.size() - 1;
      lines_.push_back(std::format("A warning of {}: {}{}", rows, warning.text,
                                   others > 0 ? std::format(" (and {} with other numbers)", others) : ""));
    }
  }

  const Experiment& experiment_;
  const Sweep& sweep_;
  RunStore& store_;
  std::vector<std::pair<const Cell*, std::vector<Keys>>> rows_;
  std::vector<std::string> lines_;
};

}  // namespace

std::vector<std::string> notes_on(const Plan& plan, const Sweep& sweep, RunStore& store) {
  return SweepNotes(plan, sweep, store).lines();
}

}  // namespace gossamer::experiment
