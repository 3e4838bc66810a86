#include "cli/experiment/plan.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <set>

#include "cli/experiment/expression.h"
#include "cli/experiment/words.h"
#include "core/error.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"

namespace gossamer::experiment {
namespace {

constexpr std::size_t kMostCells = 10'000;  // per sweep
constexpr std::size_t kDeepestChoice = 10;
constexpr int kMostSeeds = 1000;
constexpr std::int64_t kMostRuns = 100'000;  // per experiment
constexpr const char* kHeldOutKey = "data.validation_fraction";
constexpr const char* kHeldOutShare = "0.1";

// An error whose message already names file and line.
class ErrorWithLocation : public ConfigError {
 public:
  using ConfigError::ConfigError;
};

// The settings in force for one cell.
class CellScope {
 public:
  // Later entries of `fixed` override earlier ones, and all of them override choices and the base.
  CellScope(const Experiment& experiment, const std::vector<Setting>& fixed) {
    // Repeat until nothing changes, since a choice may set the variable of another choice.
    std::vector<const Section*> applied;
    for (std::size_t pass = 0;; ++pass) {
      load(experiment, applied, fixed);
      std::vector<const Section*> chosen;
      for (const Section& choice : experiment.choices) {
        if (find(choice.kind) != nullptr && text(choice.kind) == choice.name) chosen.push_back(&choice);
      }
      if (chosen == applied) return;
      if (pass == kDeepestChoice)
        (chosen.empty() ? applied : chosen)
            .front()
            ->settings.front()
            .refuse("sections of variables choose each other in a circle");
      applied = std::move(chosen);
    }
  }

  const std::map<std::string, Setting>& settings() const noexcept { return settings_; }

  const Setting* find(const std::string& name) const {
    const auto found = settings_.find(name);
    return found == settings_.end() ? nullptr : &found->second;
  }

  // Returns the value of a setting, which must exist, with its braces expanded.
  std::string text(const std::string& name) {
    if (const auto known = values_.find(name); known != values_.end()) return known->second;
    const Setting& setting = settings_.at(name);
    try {
      if (open_.size() > 50 || !open_.insert(name).second) throw ConfigError("its value depends on itself");
      std::string value =
          expand_braces(setting.value, [this](const std::string& other) { return variable(other); });
      open_.erase(name);
      return values_[name] = std::move(value);
    } catch (const ErrorWithLocation&) {
      throw;
    } catch (const ConfigError& error) {
      throw ErrorWithLocation(setting.place + ": " + error.what());
    }
  }

  std::vector<std::string> list(const std::string& name) {
    std::vector<std::string> values = split_and_trim(text(name));
    if (values.empty() || std::set(values.begin(), values.end()).size() < values.size())
      settings_.at(name).refuse("expected one or more different values, with commas between them");
    return values;
  }

 private:
  void load(const Experiment& experiment, const std::vector<const Section*>& choices,
            const std::vector<Setting>& fixed) {
    settings_.clear();
    for (const Setting& setting : experiment.base.settings) settings_[setting.name] = setting;
    for (const Section* choice : choices) {
      for (const Setting& setting : choice->settings) settings_[setting.name] = setting;
    }
    for (const Setting& setting : fixed) settings_[setting.name] = setting;
    const std::filesystem::path folder = experiment.file.parent_path();
    values_.clear();
    values_["here"] = folder.empty() ? "." : folder.string();
  }

  std::string variable(const std::string& name) {
    if (values_.contains(name) || settings_.contains(name)) return text(name);
    std::vector<std::string> known;
    for (const auto& [other, setting] : settings_) {
      if (!setting.is_run_setting()) known.push_back(other);
    }
    throw ConfigError("the variable " + name + " is not set; " + expected_one_of(name, known));
  }

  std::map<std::string, Setting> settings_;
  std::map<std::string, std::string> values_;
  std::set<std::string> open_;
};

std::int64_t seed_count(const Setting& setting, const std::string& text) {
  const auto count = parse_number_or_percent(text);
  if (!count || *count < 1 || *count > kMostSeeds || *count != std::floor(*count))
    setting.refuse("expected an integer from 1 to " + std::to_string(kMostSeeds));
  return static_cast<std::int64_t>(*count);
}

std::optional<PcaFlags> read_pca_directions(CellScope& scope) {
  const Setting* count = scope.find("directions");
  const Setting* noise = scope.find("directions_noise");
  if (count == nullptr && noise != nullptr) noise->refuse("the variable directions is not set");
  if (count == nullptr) return std::nullopt;
  PcaFlags directions{scope.text("directions"), noise == nullptr ? "0" : scope.text("directions_noise")};
  const double number = parse_number_or_percent(directions.count).value_or(0);
  if (number < 1 || directions.count.find_first_not_of("0123456789") != std::string::npos)
    count->refuse("expected an integer above 0");
  const double deviation = parse_number_or_percent(directions.noise).value_or(-1);
  if (noise != nullptr && deviation < 0) noise->refuse("expected a number of at least 0");
  if (deviation == 0 && scope.find("privacy.mechanism") != nullptr &&
      adds_noise(scope.text("privacy.mechanism")))
    count->refuse("epsilon would not cover them; set directions_noise");
  if (const Setting* earlier = scope.find("privacy.setup_noise"))
    earlier->refuse("not possible with the variable directions, whose noise it is");
  return directions;
}

class SweepPlanner {
 public:
  SweepPlanner(const Experiment& experiment, const Section& section, const std::vector<Setting>& changes,
               const Options& defaults)
      : experiment_(experiment), section_(section), fixed_(section.settings), options_(defaults) {
    for (const Setting& change : changes) apply_override(change);
  }

  // Adds the sweep's runs to `runs`.
  Sweep plan(std::int64_t& runs) {
    CellScope scope(experiment_, settings_without_axes());
    Sweep sweep{section_.name, section_.text("title")};
    if (sweep.title.empty()) sweep.title = sweep.name;
    if (const Setting* measures = scope.find("measures")) {
      for (const std::string& text : split_and_trim(scope.text("measures"), ","))
        sweep.measures.push_back(parse_measure_setting(*measures, text));
    }
    const Setting* target = scope.find("data.target");
    const bool has_numbers = target != nullptr && target->value == "number";
    if (sweep.measures.empty())
      sweep.measures.push_back(parse_measure(has_numbers ? "final test_r2" : "final test_accuracy"));
    sweep.cells.emplace_back();
    std::vector<std::string> axes;
    for (const Setting& axis : fixed_) {
      if (axis.kind != Setting::Kind::each) continue;
      axes.push_back(axis.name);
      sweep.cells = expand_cells_by_axis(sweep.cells, axis);
    }
    if (const Setting* columns = scope.find("columns")) {
      sweep.columns = scope.text("columns");
      if (!std::ranges::contains(axes, sweep.columns)) {
        if (section_.find("columns") != nullptr)
          columns->refuse("not an axis of this sweep; " + expected_one_of(sweep.columns, axes));
        sweep.columns.clear();
      }
    }
    for (Cell& cell : sweep.cells) {
      complete_cell(cell, sweep.measures.front());
      runs += cell.seeds + (cell.search ? std::ssize(cell.search->trials) : 0);
      if (runs > kMostRuns)
        throw ConfigError(experiment_.file.string() + ": an experiment may have " +
                          std::to_string(kMostRuns) + " runs; use fewer seeds or configurations, or --only");
    }
    return sweep;
  }

 private:
  void apply_override(const Setting& change) {
    const auto own = std::ranges::find(fixed_, change.name, &Setting::name);
    if (own != fixed_.end() && own->kind == Setting::Kind::each && change.kind != Setting::Kind::search) {
      *own = {change.name, change.value, Setting::Kind::each, change.place};
    } else if (change.name == "seeds") {
      seeds_ = seed_count(change, change.value);
    } else if (change.kind != Setting::Kind::each) {
      fixed_.push_back(change);
    }
  }

  std::vector<Setting> settings_without_axes() const {
    std::vector<Setting> settings = fixed_;
    std::erase_if(settings, [](const Setting& setting) { return setting.kind == Setting::Kind::each; });
    return settings;
  }

  std::vector<Cell> expand_cells_by_axis(const std::vector<Cell>& cells, const Setting& axis) const {
    std::vector<Setting> settings = settings_without_axes();
    settings.push_back(axis);
    const std::vector<std::string> values = CellScope(experiment_, settings).list(axis.name);
    if (cells.size() * values.size() > kMostCells)
      axis.refuse("a sweep may have " + std::to_string(kMostCells) + " configurations");
    std::vector<Cell> result;
    for (const Cell& cell : cells) {
      for (const std::string& value : values) {
        std::string label;
        for (const Section& choice : experiment_.choices) {
          if (choice.kind == axis.name && choice.name == value) label = choice.text("label");
        }
        result.push_back(cell);
        result.back().coordinates.push_back({axis.name, value, label.empty() ? value : label});
      }
    }
    return result;
  }

  std::vector<Setting> cell_settings(const Cell& cell) const {
    std::vector<Setting> settings = fixed_;
    for (Setting& setting : settings) {
      if (setting.kind == Setting::Kind::each) setting.value = cell.coordinate_on(setting.name)->value;
    }
    return settings;
  }

  std::string canonical_value(const Setting& setting, const std::string& value) {
    try {
      options_.set(setting.name, value);
    } catch (const ConfigError& error) {
      const std::string reason = error.what();
      const std::string said = setting.name + " = " + setting.value + ": ";
      setting.refuse(reason.starts_with(said) ? reason.substr(said.size()) : reason);
    }
    return options_.schema().find(setting.name) == nullptr ? value : options_.raw(setting.name);
  }

  // Refuses a variable's value that has no section, which would silently train the base configuration.
  void check_choice_has_section(CellScope& scope, const Setting& setting) const {
    if (std::ranges::contains(experiment_.in_braces, setting.name)) return;
    std::vector<std::string> known;
    for (const Section& choice : experiment_.choices) {
      if (choice.kind == setting.name) known.push_back(choice.name);
    }
    if (known.empty()) return;
    const std::string value = scope.text(setting.name);
    if (!std::ranges::contains(known, value))
      setting.refuse("there is no section [" + setting.name + "." + value + "] with a line; " +
                     expected_one_of(value, known));
  }

  // Returns a cell's settings, with the first value of each that is searched.
  Keys run_settings_in_scope(CellScope& scope) {
    Keys keys{{"run.seed", "1"}};
    for (const auto& [name, setting] : scope.settings()) {
      if (!setting.is_run_setting()) check_choice_has_section(scope, setting);
    }
    for (const auto& [name, setting] : scope.settings()) {
      if (!setting.is_run_setting()) continue;
      const bool is_searched = setting.kind == Setting::Kind::search;
      keys[name] = canonical_value(setting, is_searched ? scope.list(name).front() : scope.text(name));
    }
    if (scope.find(kScriptKey) != nullptr && !scope.text(kScriptKey).empty())
      keys[kScriptKey] = scope.text(kScriptKey);
    return keys;
  }

  // Appends the variable `seed` if the file uses it without setting it, and returns whether it has.
  bool add_seed_variable(std::vector<Setting>& settings) const {
    if (!std::ranges::contains(experiment_.in_braces, "seed")) return false;
    CellScope scope(experiment_, settings);
    if (scope.find("seed") != nullptr) return false;
    settings.push_back({"seed", scope.find("run.seed") != nullptr ? scope.text("run.seed") : "1"});
    return true;
  }

  // `settings` end with the variable `seed`.
  void add_settings_by_seed(Cell& cell, std::vector<Setting> settings) {
    for (std::int64_t seed = 0; seed < cell.seeds; ++seed) {
      settings.back().value = std::to_string(std::stoll(cell.keys.at("run.seed")) + seed);
      CellScope scope(experiment_, settings);
      Keys& own = cell.by_seed.emplace_back(run_settings_in_scope(scope));
      std::erase_if(own, [&](const auto& entry) { return std::ranges::contains(cell.keys, entry); });
      if (cell.directions && !own.empty()) scope.find("directions")->refuse("not possible with {seed}");
    }
  }

  void complete_cell(Cell& cell, const Measure& first_measure) {
    std::vector<Setting> settings = cell_settings(cell);
    const bool uses_seed = add_seed_variable(settings);
    CellScope scope(experiment_, settings);
    cell.keys = run_settings_in_scope(scope);
    if (const Setting* seeds = scope.find("seeds")) cell.seeds = seed_count(*seeds, scope.text("seeds"));
    if (seeds_) cell.seeds = section_.find("seeds") != nullptr ? std::min(cell.seeds, *seeds_) : *seeds_;
    if (std::stoll(cell.keys.at("run.seed")) > std::numeric_limits<std::int64_t>::max() - kMostSeeds)
      scope.find("run.seed")->refuse("too large to count further seeds from");
    cell.directions = read_pca_directions(scope);
    if (scope.find("download") != nullptr) cell.download = scope.text("download");
    if (scope.find("test_examples") != nullptr) cell.test_examples = scope.text("test_examples");
    if (uses_seed) add_settings_by_seed(cell, settings);
    cell.search = search_in_scope(scope, std::move(settings), first_measure);
  }

  // `settings` are those that made `scope`.
  std::optional<SettingSearch> search_in_scope(CellScope& scope, std::vector<Setting> settings,
                                               const Measure& first_measure) {
    std::vector<std::string> keys;
    for (const auto& [name, setting] : scope.settings()) {
      if (setting.kind == Setting::Kind::search && scope.list(name).size() > 1) keys.push_back(name);
    }
    if (keys.empty()) return std::nullopt;
    const Setting* by = scope.find("search_by");
    SettingSearch search{keys,
                         by == nullptr ? first_measure : parse_measure_setting(*by, scope.text("search_by"))};
    if (const Setting* at = scope.find("search_at")) {
      for (const std::string& pair : split_and_trim(scope.text("search_at"), ",")) {
        const std::vector<std::string> sides = split_and_trim(pair, "=");
        if (sides.size() != 2 || scope.find(sides[0]) == nullptr)
          at->refuse("expected NAME=VALUE with a variable or setting that has a value, such as tau=16");
        settings.push_back({sides[0], sides[1], Setting::Kind::plain, at->place});
      }
    }
    CellScope trial_scope(experiment_, settings);
    Keys& first = search.trials.emplace_back(run_settings_in_scope(trial_scope));
    Setting share{kHeldOutKey, kHeldOutShare, Setting::Kind::plain, scope.find(keys.front())->place};
    if (const Setting* given = scope.find("held_out"))
      share = {kHeldOutKey, scope.text("held_out"), Setting::Kind::plain, given->place};
    first[kHeldOutKey] = canonical_value(share, share.value);
    if (parse_number_or_percent(share.value) == 0.0)
      share.refuse("a search needs held-out training examples; expected above 0");
    for (const std::string& key : keys) {
      const std::vector<std::string> values = scope.list(key);
      if (search.trials.size() * values.size() > kMostCells)
        scope.find(key)->refuse("a search may have " + std::to_string(kMostCells) + " combinations");
      for (Keys& trial : std::exchange(search.trials, {})) {
        for (const std::string& value : values) {
          trial[key] = canonical_value(*scope.find(key), value);
          search.trials.push_back(trial);
        }
      }
    }
    return search;
  }

  const Experiment& experiment_;
  const Section& section_;
  std::vector<Setting> fixed_;
  Options options_;                    // used only to validate values
  std::optional<std::int64_t> seeds_;  // the number of seeds from a flag or from [quick]
};

// Returns the names in a list, and refuses any that is not that of a section.
std::vector<std::string> read_section_names(const Setting& list, const std::vector<Section>& sections) {
  const std::vector<std::string> known = names_of(sections);
  std::vector<std::string> names = split_and_trim(list.value);
  for (const std::string& name : names) {
    if (!std::ranges::contains(known, name)) list.refuse(name + ": " + expected_one_of(name, known));
  }
  return names;
}

}  // namespace

const Coordinate* Cell::coordinate_on(const std::string& axis) const {
  const auto found = std::ranges::find(coordinates, axis, &Coordinate::axis);
  return found == coordinates.end() ? nullptr : &*found;
}

Measure parse_measure_setting(const Setting& setting, const std::string& text) {
  try {
    return parse_measure(text);
  } catch (const ConfigError& error) {
    setting.refuse(error.what());
  }
}

Plan make_plan(const Experiment& experiment, const PlanOverrides& request, const Options& defaults) {
  std::vector<Setting> changes;
  std::vector<std::string> only;
  for (const Setting& setting : experiment.quick.settings) {
    if (setting.name == "claims") {
      read_section_names(setting, experiment.claims);
    } else if (setting.name == "only") {
      const std::vector<std::string> names = read_section_names(setting, experiment.sweeps);
      if (request.quick) only = names;
    } else if (request.quick) {
      changes.push_back(setting);
    }
  }
  if (request.quick && experiment.quick.settings.empty())
    throw ConfigError("--quick: " + experiment.file.string() + " has no section [quick]");
  for (Setting& setting : parse_settings(request.set, experiment, defaults.schema()))
    changes.push_back(std::move(setting));
  if (!request.seeds.empty())
    changes.push_back({"seeds", request.seeds, Setting::Kind::plain, "--seeds " + request.seeds});
  if (!request.only.empty())
    only = read_section_names({"only", request.only, Setting::Kind::plain, "--only"}, experiment.sweeps);
  for (const Setting& change : changes) {
    const auto has_axis = [&](const Section& sweep) {
      const Setting* own = sweep.find(change.name);
      return own != nullptr && own->kind == Setting::Kind::each;
    };
    if (change.kind == Setting::Kind::each && std::ranges::none_of(experiment.sweeps, has_axis))
      change.refuse("no sweep has this axis");
  }
  Plan plan{experiment, request};
  std::int64_t runs = 0;
  for (const Section& section : experiment.sweeps) {
    if (only.empty() || std::ranges::contains(only, section.name))
      plan.sweeps.push_back(SweepPlanner(experiment, section, changes, defaults).plan(runs));
  }
  return plan;
}

std::string cell_name(const Sweep& sweep, const Cell& cell) {
  std::vector<std::string> pairs;
  pairs.reserve(cell.coordinates.size());
  for (const Coordinate& coordinate : cell.coordinates)
    pairs.push_back(coordinate.axis + "=" + coordinate.value);
  return sweep.name + "(" + joined(pairs) + ")";
}

std::vector<Keys> runs_per_seed(const Cell& cell, std::size_t trial) {
  std::vector<Keys> runs = cell.by_seed;
  runs.resize(static_cast<std::size_t>(cell.seeds));
  std::int64_t seed = std::stoll(cell.keys.at("run.seed"));
  for (Keys& run : runs) {
    run.insert(cell.keys.begin(), cell.keys.end());
    run["run.seed"] = std::to_string(seed++);
    if (!cell.search) continue;
    for (const std::string& key : cell.search->keys) run[key] = cell.search->trials.at(trial).at(key);
  }
  return runs;
}

}  // namespace gossamer::experiment
