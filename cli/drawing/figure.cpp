#include "cli/drawing/figure.h"

#include <algorithm>
#include <set>
#include <utility>

#include "cli/drawing/axis_ranges.h"
#include "cli/drawing/panels.h"
#include "cli/drawing/plot_fields.h"
#include "core/error.h"
#include "core/files.h"
#include "core/run_folder.h"
#include "core/settings/config_file.h"
#include "core/text/plain_text.h"

namespace gossamer {
namespace {

Provenance provenance_of(const std::vector<std::filesystem::path>& folders) {
  Provenance source;
  for (const std::filesystem::path& folder : folders) {
    source.runs.push_back(folder.string());
    const std::filesystem::path file = RunFolder(folder).config();
    if (!std::filesystem::exists(file)) continue;
    const ConfigFile config = read_config(file);
    if (source.runs.size() == 1) source.configuration = config.text;
    for (const IniEntry& entry : config.entries) {
      std::vector<std::string>& values = source.values[entry.key];
      if (!std::ranges::contains(values, entry.value)) values.push_back(entry.value);
    }
  }
  return source;
}

// Returns the index of `name`, which is appended if it is new.
std::size_t index_or_append(std::vector<std::string>& names, const std::string& name) {
  if (!std::ranges::contains(names, name)) names.push_back(name);
  return static_cast<std::size_t>(std::ranges::find(names, name) - names.begin());
}

// Makes a column of panels per title. Series of one name share their style and their entry in the legend.
Figure figure_with_column_per_title(const Figure& whole, const std::vector<RunSeries>& series) {
  Figure figure{whole.title, {}, {}};
  std::vector<std::string> titles;
  for (const RunSeries& one : series) index_or_append(titles, one.panel);
  figure.picture.columns = titles.size();
  for (const Panel& all : whole.picture.panels) {
    for (const std::string& title : titles) {
      Panel& panel = figure.picture.panels.emplace_back(all);
      panel.title = title;
      panel.x_range = x_range_of(all);
      panel.y_range = y_range_of(all);
      std::erase_if(panel.curves, [&](const Curve& curve) { return series[curve.style].panel != title; });
      for (Curve& curve : panel.curves)
        curve.style = index_or_append(figure.picture.legend, series[curve.style].name);
    }
  }
  for (const std::string& name : figure.picture.legend) {
    std::vector<std::filesystem::path> runs;
    for (const RunSeries& one : series) {
      if (one.name == name) runs.insert(runs.end(), one.runs.begin(), one.runs.end());
    }
    figure.sources.push_back(provenance_of(runs));
  }
  return figure;
}

}  // namespace

void check_axes(const Axes& axes, const std::string& x_key, const std::string& y_key) {
  if (axes.x.empty()) x_field("", x_key);
  for (const std::string& name : axes.x) x_field(name, x_key);
  for (const std::string& name : axes.y) y_field(name, y_key);
}

Figure figure_of_runs(std::string title, const std::vector<RunSeries>& series, const Axes& axes) {
  check_axes(axes, "--x", "--y");
  Figure figure{std::move(title), {}, {}};
  std::vector<PlottedRun> runs;
  for (const RunSeries& one : series) {
    for (const std::filesystem::path& folder : one.runs) runs.push_back(read_plotted_run(folder));
    figure.picture.legend.push_back(one.name);
    figure.sources.push_back(provenance_of(one.runs));
  }
  if (runs.empty()) throw ConfigError("the plot '" + figure.title + "' has no run");
  PlotFields fields = fields_for(runs, axes.x, axes.y);
  // The test_accuracy of a regression is its R^2, which is no percentage.
  for (PlotField& y : fields.y) {
    if (y.name == "test_accuracy" && std::ranges::all_of(runs, &PlottedRun::is_regression))
      y = y_field("test_r2");
  }
  std::vector<Repeats> repeats(series.size());
  auto next = runs.begin();
  for (std::size_t i = 0; i < series.size(); ++i) {
    while (repeats[i].size() < series[i].runs.size()) repeats[i].push_back(std::move(*next++));
  }
  figure.picture.columns = fields.x.size();
  for (const PlotField& y : fields.y) {
    for (const PlotField& x : fields.x) {
      figure.picture.panels.push_back(panel_of_runs(repeats, x, {y}, y.label));
      figure.picture.panels.back().x_log = axes.log_x;
    }
  }
  if (!series.front().panel.empty()) return figure_with_column_per_title(figure, series);
  return figure;
}

Figure figure_of_sweep(std::string title, const std::vector<SweepSeries>& series, const SweepAxes& axes) {
  Figure figure{std::move(title), {}, {}};
  std::vector<Curve> curves;
  for (const SweepSeries& one : series) {
    std::vector<SweepPoint> points = one.points;
    std::ranges::stable_sort(points, {}, &SweepPoint::x);
    Curve curve{{}, curves.size()};
    for (const SweepPoint& point : points) append_mean_point(curve, point.x, point.values);
    curves.push_back(std::move(curve));
    figure.picture.legend.push_back(one.name);
    figure.sources.push_back(provenance_of(one.runs));
  }
  Panel panel = panel_of_curves(std::move(curves), axes.x_label, PlotUnit::none, axes.y_label,
                                axes.percent ? PlotUnit::percent : PlotUnit::none);
  std::set<double> ticks;
  for (const Curve& curve : panel.curves) {
    for (const Point& point : curve.points) ticks.insert(point.x);
  }
  panel.x_ticks.assign(ticks.begin(), ticks.end());
  panel.x_log = axes.log_x && !ticks.empty() && *ticks.begin() > 0;
  // Every point of a sweep is a result, so the range must not cut any off.
  if (axes.percent) panel.y_range.reset();
  figure.picture.panels.push_back(std::move(panel));
  return figure;
}

}  // namespace gossamer
