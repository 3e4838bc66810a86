#include "cli/experiment/common_settings.h"

#include <algorithm>
#include <functional>
#include <set>

#include "core/error.h"
#include "core/settings/added_methods.h"
#include "engine/defaults/data.h"
#include "engine/rules/notices.h"
#include "engine/settings/configuration.h"

namespace gossamer::experiment {
namespace {

constexpr const char* kCohort = "cohort.fraction";
constexpr const char* kSteps = "client.local_steps";

bool leaves_open(const Keys& keys, const std::string& key) {
  return !keys.contains(key) && !(key == kCohort && keys.contains("cohort.size")) &&
         !(key == kSteps && keys.contains("client.local_epochs"));
}

class CommonSettings {
 public:
  CommonSettings(Sweep& sweep, const RunStore& store) : sweep_(sweep), store_(store) {
    for (Cell& cell : sweep.cells) {
      if (auto options = resolved_without_data(cell.keys, store))
        rows_.emplace_back(&cell, *std::move(options));
    }
  }

  // If a method refuses a guess, the others go without it too. A user's loop is not known to follow any but
  // the schedule. The optimizer comes first, since it has guesses of its own. The rate and the amount of work
  // belong to a method.
  void withdraw_refused_guesses() {
    std::vector<std::string> keys = settings_left_to_loop();
    keys.insert(keys.end(), {"client.lr_schedule", "client.warmup_rounds"});
    for (const std::string& key : keys) {
      const auto group_of = [&](const Row& row) {
        return key == "client.optimizer" ? std::string() : row.options.raw("client.optimizer");
      };
      std::set<std::string> refusing;
      const std::string plain = store_.options_of({}).raw(key);
      for (const Row& row : open_rows(key)) {
        const bool has_loop = row.cell->keys.contains(kScriptKey) || has_own_loop(row.options);
        if (row.options.raw(key) == plain ||
            (has_loop && std::ranges::contains(settings_left_to_loop(), key)))
          refusing.insert(group_of(row));
      }
      for (Row& row : open_rows(key)) {
        if (row.options.source(key).origin == Origin::guessed && refusing.contains(group_of(row)))
          give(row, key, plain);
      }
    }
  }

  // Rows with equally many clients get the largest cohort that any of them has.
  void choose_cohort() {
    std::map<std::int64_t, const Row*> largest;
    for (const Row& row : open_rows(kCohort)) {
      const Row*& found = largest[row.options.integer("data.clients")];
      if (found == nullptr || found->options.real(kCohort) < row.options.real(kCohort)) found = &row;
    }
    for (Row& row : open_rows(kCohort))
      give(row, kCohort, largest.at(row.options.integer("data.clients"))->options.raw(kCohort));
  }

  // If a method counts steps and not epochs, all do. DiLoCo fits its steps to an epoch of the data itself.
  void choose_steps() {
    std::set<std::int64_t> counted;
    for (const Row& row : open_rows(kSteps)) {
      if (row.options.integer(kSteps) > 0 && row.options.source(kSteps).origin != Origin::required &&
          row.options.text("algorithm.name") != "diloco")
        counted.insert(row.options.integer(kSteps));
    }
    if (counted.empty()) return;
    for (Row& row : open_rows(kSteps)) give(row, kSteps, std::to_string(*counted.begin()));
  }

 private:
  struct Row {
    Cell* cell;
    Options options;
  };

  std::vector<std::reference_wrapper<Row>> open_rows(const std::string& key) {
    std::vector<std::reference_wrapper<Row>> open(rows_.begin(), rows_.end());
    std::erase_if(open, [&](const Row& row) { return !leaves_open(row.cell->keys, key); });
    return open;
  }

  // A row that has the value already stays as it is, so that other sweeps can share its runs.
  void give(Row& row, const std::string& key, const std::string& value) {
    if (row.options.raw(key) == value) return;
    Keys keys = row.cell->keys;
    keys[key] = value;
    auto options = resolved_without_data(keys, store_);
    if (!options) return;
    sweep_.common.emplace(key, value + ", in place of " + row.options.raw(key));
    if (row.cell->search) {
      for (Keys& trial : row.cell->search->trials) {
        if (leaves_open(trial, key)) trial[key] = value;
      }
    }
    row.cell->keys = std::move(keys);
    row.options = *std::move(options);
  }

  Sweep& sweep_;
  const RunStore& store_;
  std::vector<Row> rows_;
};

}  // namespace

std::optional<Options> resolved_without_data(const Keys& keys, const RunStore& store) {
  constexpr double kAnyExamples = 1e6;  // per client; none of the chosen settings depends on them
  try {
    Options options = store.options_of(keys);
    choose_dataset(options);
    resolve(options, RunsIn::simulation, kAnyExamples);
    return options;
  } catch (const Error&) {
    return std::nullopt;
  }
}

void choose_common_settings(Plan& plan, const RunStore& store) {
  for (Sweep& sweep : plan.sweeps) {
    if (sweep.cells.size() < 2) continue;
    CommonSettings common(sweep, store);
    common.withdraw_refused_guesses();
    common.choose_cohort();
    common.choose_steps();
  }
}

}  // namespace gossamer::experiment
