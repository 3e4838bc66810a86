#include "cli/experiment/selection.h"

#include <algorithm>
#include <map>

#include "cli/experiment/words.h"
#include "core/text/parsing.h"
#include "core/text/text.h"

namespace gossamer::experiment {
namespace {

using WantedAxisValues = std::map<std::string, std::vector<std::string>>;  // values by axis

std::vector<std::string> axis_values(const Sweep& sweep, const std::string& axis) {
  std::vector<std::string> values;
  for (const Cell& cell : sweep.cells) {
    const std::string& value = cell.coordinate_on(axis)->value;
    if (!std::ranges::contains(values, value)) values.push_back(value);
  }
  return values;
}

// Adds a word such as "tau=16|64", "tau=*" or "eamsgd". Returns false if flags have removed its value.
bool add_selector_word(const Plan& plan, const Sweep& sweep, const Setting& setting, const std::string& word,
                       WantedAxisValues& wanted) {
  const std::size_t equals = word.find('=');
  const bool names_axis = equals != std::string::npos;
  const std::vector<std::string> values = split_and_trim(names_axis ? word.substr(equals + 1) : word, "|");
  if (values.empty()) setting.refuse(word + ": a value is missing");
  std::vector<std::string> axes;
  std::vector<std::string> fitting;
  std::vector<std::string> known;
  for (const Coordinate& coordinate : sweep.cells.front().coordinates) {
    axes.push_back(coordinate.axis);
    if (names_axis && trimmed(std::string_view(word).substr(0, equals)) != coordinate.axis) continue;
    const std::vector<std::string> own = axis_values(sweep, coordinate.axis);
    known.insert(known.end(), own.begin(), own.end());
    if (names_axis || std::ranges::find_first_of(own, values) != own.end())
      fitting.push_back(coordinate.axis);
  }
  if (names_axis && fitting.empty())
    setting.refuse(word + ": not an axis of " + sweep.name + "; " +
                   expected_one_of(word.substr(0, equals), axes));
  for (const std::string& value : values) {
    if (plan.request.changes_nothing() && !(names_axis && value == "*") &&
        !std::ranges::contains(known, value))
      setting.refuse("no run of " + sweep.name + " has " + value + "; " + expected_one_of(value, known));
  }
  if (fitting.empty()) return false;
  if (fitting.size() > 1)
    setting.refuse(word + " may mean " + joined(fitting, " or ") + "; expected AXIS=" + word);
  if (!wanted.emplace(fitting.front(), values).second)
    setting.refuse(fitting.front() + " is named twice; several values are written a|b");
  return true;
}

void add_cell(CellSelection& selection, const Cell& cell, const WantedAxisValues& wanted) {
  std::vector<Coordinate> open;
  for (const Coordinate& coordinate : cell.coordinates) {
    const auto named = wanted.find(coordinate.axis);
    if (named == wanted.end()) {
      if (selection.pick == CellSelection::Pick::each) open.push_back(coordinate);
      continue;
    }
    const bool takes_all = named->second.front() == "*";
    if (!takes_all && !std::ranges::contains(named->second, coordinate.value)) return;
    if (takes_all || named->second.size() > 1) open.push_back(coordinate);
  }
  const auto same = std::ranges::find_if(selection.groups, [&](const CellGroup& group) {
    return std::ranges::equal(group.open, open, {}, &Coordinate::value, &Coordinate::value);
  });
  (same != selection.groups.end() ? *same : selection.groups.emplace_back(CellGroup{open}))
      .cells.push_back(&cell);
}

}  // namespace

CellSelection select_cells(const Plan& plan, const Setting& setting, std::string_view text) {
  text = trimmed(text);
  const std::size_t open = std::min(text.find('('), text.size());
  const std::vector<std::string> head = split_and_trim(text.substr(0, open), " \t");
  const bool picks = head.size() == 2 && (head[0] == "best" || head[0] == "worst");
  if ((head.size() != 1 && !picks) || (open < text.size() && !text.ends_with(')')))
    setting.refuse(std::string(text) +
                   ": expected SWEEP(AXIS=VALUE, ...), with best or worst before it if need be");
  CellSelection selection;
  if (picks) selection.pick = head[0] == "best" ? CellSelection::Pick::best : CellSelection::Pick::worst;
  const std::vector<std::string> sweeps = names_of(plan.experiment.sweeps);
  if (!std::ranges::contains(sweeps, head.back()))
    setting.refuse("there is no sweep " + head.back() + "; " + expected_one_of(head.back(), sweeps));
  const auto sweep = std::ranges::find(plan.sweeps, head.back(), &Sweep::name);
  if (sweep == plan.sweeps.end()) return selection;
  selection.sweep = &*sweep;
  WantedAxisValues wanted;
  if (open < text.size()) {
    for (const std::string& word : split_and_trim(text.substr(open + 1, text.size() - open - 2), ",")) {
      if (!add_selector_word(plan, *sweep, setting, word, wanted)) return selection;
    }
  }
  for (const Cell& cell : sweep->cells) add_cell(selection, cell, wanted);
  return selection;
}

std::string coordinates_label(const std::vector<Coordinate>& coordinates, const Experiment& experiment) {
  std::vector<std::string> words;
  for (const Coordinate& coordinate : coordinates) {
    const bool has_sections = std::ranges::contains(experiment.choices, coordinate.axis, &Section::kind);
    words.push_back(has_sections && !parse_number_or_percent(coordinate.label)
                        ? coordinate.label
                        : coordinate.axis + " = " + coordinate.label);
  }
  return joined(words);
}

}  // namespace gossamer::experiment
