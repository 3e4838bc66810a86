#include "cli/experiment/pictures.h"

#include <algorithm>

#include "cli/commands.h"
#include "cli/drawing/axis_ranges.h"
#include "cli/experiment/results.h"
#include "cli/experiment/selection.h"
#include "cli/experiment/words.h"
#include "core/metrics/metrics.h"
#include "core/run_folder.h"

namespace gossamer::experiment {
namespace {

// A parsed [picture]: curves over the course of runs, or one measure against an axis of their sweep.
struct PictureSpec {
  CellSelection selection;
  Axes axes{};
  std::optional<Measure> measure{};
  std::string panels{};  // the axis with a panel per value, or empty
  AxisRanges x_ranges{}, y_ranges{};
};

// Returns a setting's place without its value, such as "file:12: x". check_axes() adds the value.
std::string setting_location(const Section& picture, const std::string& name) {
  const Setting* setting = picture.find(name);
  return setting == nullptr ? name
                            : setting->place.substr(0, setting->place.size() - setting->value.size() - 3);
}

PictureSpec picture_spec_of(const Plan& plan, const Section& picture) {
  const Setting& of = *picture.find("of");
  PictureSpec drawing{select_cells(plan, of, of.value)};
  if (drawing.selection.pick != CellSelection::Pick::each) of.refuse("best and worst are for claims");
  if (const Setting* log = picture.find("log")) {
    if (log->value != "true" && log->value != "false") log->refuse("expected true or false");
    drawing.axes.log_x = log->value == "true";
  }
  if (const Setting* show = picture.find("show"); show != nullptr && show->value != "partition")
    show->refuse("expected partition");
  const auto ranges = [&](const std::string& axis) {
    const Setting* given = picture.find(axis + "_range");
    return given == nullptr ? AxisRanges()
                            : parse_axis_ranges(given->place, given->value,
                                                split_and_trim(picture.text(axis), ",").size());
  };
  drawing.x_ranges = ranges("x");
  drawing.y_ranges = ranges("y");
  if (drawing.x_ranges.ends.size() > 1 && picture.find("panels") != nullptr)
    picture.find("x_range")->refuse("expected one range with panels");
  const Sweep* sweep = drawing.selection.sweep;
  if (sweep == nullptr) return drawing;
  if (const auto x = split_and_trim(picture.text("x")); !x.empty()) drawing.axes.x = x;
  const Setting* panels = picture.find("panels");
  if (panels != nullptr && sweep->cells.front().coordinate_on(panels->value) == nullptr)
    panels->refuse("expected an axis of the sweep " + sweep->name);
  drawing.panels = picture.text("panels");
  if (drawing.axes.x.size() > 1 || sweep->cells.front().coordinate_on(drawing.axes.x.front()) == nullptr) {
    drawing.axes.y = split_and_trim(picture.text("y"));
    check_axes(drawing.axes, setting_location(picture, "x"), setting_location(picture, "y"));
    return drawing;
  }
  if (panels != nullptr) panels->refuse("not possible if x is an axis of the sweep");
  const Setting* y = picture.find("y");
  drawing.measure = y == nullptr ? sweep->measures.front() : parse_measure_setting(*y, y->value);
  if (y != nullptr) check_field(*drawing.measure, setting_location(picture, "y"));
  for (const Cell& cell : sweep->cells) {
    const std::string& value = cell.coordinate_on(drawing.axes.x.front())->value;
    const auto number = parse_number_or_percent(value);
    if (!number || (drawing.axes.log_x && *number <= 0))
      of.refuse(value + " cannot be drawn on the x axis; expected numbers, above 0 with log = true");
  }
  return drawing;
}

std::vector<std::filesystem::path> finished_run_folders(const Cell& cell, RunStore& store) {
  std::vector<std::filesystem::path> folders;
  for (const Keys& run : finished_runs(cell, store)) folders.push_back(store.folder_of(run));
  return folders;
}

// Returns a series' name for the legend, without axes on which all drawn cells agree, as after --quick.
std::string series_name(const Plan& plan, const CellSelection& selection, std::vector<Coordinate> open,
                        const std::string& drawn_axis) {
  std::erase_if(open, [&](const Coordinate& coordinate) {
    return coordinate.axis == drawn_axis ||
           std::ranges::all_of(selection.groups, [&](const CellGroup& group) {
             return group.cells.front()->coordinate_on(coordinate.axis)->value == coordinate.value;
           });
  });
  return open.empty() ? selection.sweep->title : coordinates_label(open, plan.experiment);
}

std::optional<Figure> curves_figure(const Plan& plan, const PictureSpec& drawing, const std::string& title,
                                    RunStore& store) {
  std::vector<RunSeries> series;
  for (const CellGroup& group : drawing.selection.groups) {
    auto folders = finished_run_folders(*group.cells.front(), store);
    // Leave out runs without metrics, which have diverged in their first round.
    std::erase_if(folders,
                  [](const auto& folder) { return read_metrics(RunFolder(folder).metrics()).empty(); });
    if (folders.empty()) continue;
    const Coordinate* panel = group.cells.front()->coordinate_on(drawing.panels);
    series.push_back({series_name(plan, drawing.selection, group.open, drawing.panels), std::move(folders),
                      panel == nullptr ? "" : coordinates_label({*panel}, plan.experiment)});
  }
  if (series.empty()) return std::nullopt;
  return figure_of_runs(title, series, drawing.axes);
}

std::optional<Figure> sweep_axis_figure(const Plan& plan, const PictureSpec& drawing, const Measure& measure,
                                        const std::string& title, RunStore& store) {
  const std::string& axis = drawing.axes.x.front();
  std::vector<SweepSeries> series;
  for (const CellGroup& group : drawing.selection.groups) {
    const Cell& cell = *group.cells.front();
    const auto sample = values_over_seeds(cell, measure, store);
    if (!sample) continue;
    const std::string name = series_name(plan, drawing.selection, group.open, axis);
    const auto known = std::ranges::find(series, name, &SweepSeries::name);
    SweepSeries& one = known != series.end() ? *known : series.emplace_back(SweepSeries{name, {}});
    one.points.push_back(
        {parse_number_or_percent(cell.coordinate_on(axis)->value).value_or(0), sample->values});
    for (auto& folder : finished_run_folders(cell, store)) one.runs.push_back(std::move(folder));
  }
  if (series.empty()) return std::nullopt;
  for (SweepSeries& one : series) std::ranges::sort(one.points, {}, &SweepPoint::x);
  std::string label = measure.text;
  std::ranges::replace(label, '_', ' ');
  return figure_of_sweep(title, series, {axis, label, measure.is_percent(), drawing.axes.log_x});
}

}  // namespace

void check_picture(const Plan& plan, const Section& picture) { picture_spec_of(plan, picture); }

std::optional<Figure> figure_of(const Plan& plan, const Section& picture, RunStore& store) {
  const PictureSpec drawing = picture_spec_of(plan, picture);
  const std::string title = picture.find("title") != nullptr ? picture.text("title") : picture.name;
  auto figure = drawing.measure ? sweep_axis_figure(plan, drawing, *drawing.measure, title, store)
                                : curves_figure(plan, drawing, title, store);
  if (figure) set_axis_ranges(figure->picture, drawing.x_ranges, drawing.y_ranges);
  return figure;
}

bool draw_partition(const Plan& plan, const Section& picture, const RunStore& store,
                    const std::vector<std::string>& files) {
  if (picture.find("show") == nullptr) return false;
  const std::vector<CellGroup> groups = picture_spec_of(plan, picture).selection.groups;
  if (groups.empty()) return true;
  partition_command({.command = "partition",
                     .options = store.options_of(groups.front().cells.front()->keys),
                     .verbosity = -1,
                     .extra = {{"out", files.front()}},
                     .positional = {},
                     .all_extra = {{"out", files}}});
  return true;
}

void check_field(const Measure& measure, const std::string& place) {
  if (measure.field == "round" || measure.field == "time_s" || measure.field == "wall_s") return;
  check_axes({{"round"}, {measure.field}}, "x", place);
}

}  // namespace gossamer::experiment
