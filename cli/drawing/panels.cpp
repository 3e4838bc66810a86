#include "cli/drawing/panels.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include "cli/drawing/label_text.h"
#include "core/settings/course.h"

namespace gossamer {
namespace {

struct AxisUnit {
  double divisor = 1;
  std::string name{};

  std::string append_to_label(const std::string& label) const {
    return name.empty() ? label : label + " (" + name + ")";
  }
};

AxisUnit prefixed_unit(double largest, const std::string& symbol, const std::string& plain) {
  for (const auto& [size, prefix] : {std::pair{1e12, "T"}, {1e9, "G"}, {1e6, "M"}, {1e3, "k"}}) {
    if (largest >= size) return {size, prefix + symbol};
  }
  return {1, plain};
}

// Returns the unit in which the largest value reads best.
AxisUnit axis_unit(PlotUnit unit, double largest) {
  switch (unit) {
    case PlotUnit::none:
      return largest >= 1e6 ? AxisUnit{1e6, "millions"} : AxisUnit{};
    case PlotUnit::score:
      return {};
    case PlotUnit::percent:
      return {0.01, "%"};
    case PlotUnit::bytes:
      return prefixed_unit(largest, "B", "bytes");
    case PlotUnit::joules:
      return prefixed_unit(largest, "J", "J");
    case PlotUnit::seconds:
      if (largest >= 3 * 3600.0) return {3600, "h"};
      if (largest >= 300) return {60, "min"};
      return {1, "s"};
  }
  return {};
}

// Returns the x axis label. For "time" it names the clock, virtual or wall, in which the runs may differ.
std::string x_label_of(const PlotField& field, const std::vector<Repeats>& series) {
  if (field.name != "time") return field.label;
  std::set<std::string> clocks;
  for (const Repeats& runs : series) {
    for (const PlottedRun& run : runs) clocks.insert(run.rounds.back().clock);
  }
  if (clocks == std::set<std::string>{"wall"}) return "wall-clock time";
  return clocks == std::set<std::string>{"virtual"} ? "virtual time" : field.label;
}

// Downsamples a curve, since more points than a picture has pixels only make its file large.
template <class T>
void downsample(std::vector<T>& points) {
  constexpr std::size_t kMost = 3000;
  if (points.size() <= kMost) return;
  for (std::size_t i = 0; i < kMost; ++i) points[i] = points[i * (points.size() - 1) / (kMost - 1)];
  points.resize(kMost);
}

Curve mean_curve(const Repeats& runs, const PlotField& x, const PlotField& y, std::size_t style) {
  struct Sample {
    double x_sum = 0;
    std::vector<double> values{};
  };
  std::map<Round, Sample> rounds;
  for (const PlottedRun& run : runs) {
    const PlotField::Values xs = x.values(run), ys = y.values(run);
    for (std::size_t i = 0; i < run.rounds.size(); ++i) {
      const std::optional<double> at = xs[i], value = ys[i];
      if (!at || !value) continue;
      Sample& sample = rounds[run.rounds[i].round];
      sample.x_sum += *at;
      sample.values.push_back(*value);
    }
  }
  Curve curve{{}, style};
  for (const auto& [round, sample] : rounds) {
    if (sample.values.size() >= runs.size())
      append_mean_point(curve, sample.x_sum / static_cast<double>(sample.values.size()), sample.values);
  }
  downsample(curve.points);
  downsample(curve.band);
  return curve;
}

// Names one of the settings that changed together, in as many letters as a panel is high. A cosine's length
// mostly follows from run.rounds.
std::string label_of(const std::vector<SettingChange>& changes) {
  constexpr std::size_t kMostLetters = 24;
  const auto is_of_length = [](const SettingChange& one) { return one.setting.ends_with(".rounds"); };
  const auto other = std::ranges::find_if_not(changes, is_of_length);
  const SettingChange& named = other != changes.end() ? *other : changes.front();
  std::string_view name = named.setting == "compression.up" ? "compressor" : named.setting.c_str();
  for (const std::string_view section : {"client.", "lr_schedule.", "compression."}) {
    if (name.starts_with(section)) name.remove_prefix(section.size());
  }
  const bool has_more = std::ranges::count_if(changes, std::not_fn(is_of_length)) > 1;
  return shortened_label(std::string(name) + " = " + named.value + (has_more ? ", ..." : ""), kMostLetters);
}

std::vector<Mark> marks_of_changes(const PlottedRun& run, const PlotField& x) {
  std::map<Round, std::vector<SettingChange>> by_round;
  for (SettingChange& change : read_changes(run.folder))
    by_round[change.after_round].push_back(std::move(change));
  std::vector<Mark> marks;
  const PlotField::Values xs = x.values(run);
  for (const auto& [metrics, at] : std::views::zip(run.rounds, xs)) {
    const auto found = by_round.find(metrics.round);
    if (found != by_round.end() && at && std::ranges::any_of(found->second, &SettingChange::alters_training))
      marks.push_back({*at, x.name == "round" ? label_of(found->second) : ""});
  }
  return marks;
}

void flatten_to_last_value(Curve& curve, double from, double to) {
  if (curve.points.empty()) return;
  const double level = curve.points.back().y;
  curve.points = {{from, level}, {to, level}};
  if (curve.band.empty()) return;
  const Range last = curve.band.back();
  curve.band = {{from, last.low, last.high}, {to, last.low, last.high}};
}

// Returns a range with round ends for a percent axis. It cuts off the steep start of long curves, whose end
// would look flat: the first tenth of their points, and what lies below the worst final value by more than
// four times its distance to 100%.
std::pair<double, double> percent_axis_range(const std::vector<Curve>& curves, double low, double high) {
  std::size_t points = 0;
  double worst_final = 100;
  for (const Curve& curve : curves) {
    points += curve.points.size();
    if (!curve.points.empty()) worst_final = std::min(worst_final, curve.points.back().y);
  }
  if (points >= 30) low = std::max(low, 100 - 5 * (100 - worst_final));
  low = std::max(low, y_extent(curves, 0.1).first);
  const double span = high - low;
  const double step = span > 25 ? 10 : span > 10 ? 5 : span > 4 ? 2 : 1;
  const double bottom = std::max(0.0, std::floor(low / step) * step);
  const double top = std::clamp(std::ceil((high + 0.02 * span) / step) * step, step, 100.0);
  return {std::min(bottom, top - step), top};
}

void set_y_range(Panel& panel, PlotUnit unit) {
  const auto [low, high] = y_extent(panel.curves);
  if (low > high) return;  // no points
  if (unit == PlotUnit::percent) {
    panel.y_range = percent_axis_range(panel.curves, low, high);
  } else if (unit == PlotUnit::score) {
    // Cut the axis off at -1, since the R^2 of the first rounds may be far below zero.
    if (low < -1 && high > 0) panel.y_range = {-1, 1};
    // Show a range of 0.01 or more. Less would magnify noise, and its long ticks would cover the axis label.
    if (low >= -1 && high - low < 0.01) {
      const double bottom = std::min(std::floor(100 * low), 99.0);
      panel.y_range = {bottom / 100, std::max(std::ceil(100 * high), bottom + 1) / 100};
    }
  } else if (low > 0 && high / low >= 50) {
    panel.y_log = true;
  } else if (low >= 0) {
    // Begin at zero, unless that would leave much of the panel empty.
    const double bottom =
        low > 0.2 * high && high > 1.001 * low ? std::max(0.0, low - 0.05 * (high - low)) : 0;
    panel.y_range = {bottom, high > 0 ? high + 0.05 * (high - bottom) : 1};
  }
}

}  // namespace

std::pair<double, double> y_extent(const std::vector<Curve>& curves, double share) {
  double low = std::numeric_limits<double>::infinity();
  double high = -low;
  for (const Curve& curve : curves) {
    const auto later =
        std::views::drop(static_cast<std::ptrdiff_t>(share * static_cast<double>(curve.points.size())));
    for (const Point& point : curve.points | later) {
      low = std::min(low, point.y);
      high = std::max(high, point.y);
    }
    for (const Range& range : curve.band | later) {
      low = std::min(low, range.low);
      high = std::max(high, range.high);
    }
  }
  return {low, high};
}

void append_mean_point(Curve& curve, double x, const std::vector<double>& values) {
  const auto count = static_cast<double>(values.size());
  double mean = 0, squares = 0;
  for (const double value : values) mean += value / count;
  for (const double value : values) squares += (value - mean) * (value - mean);
  if (values.empty() || !std::isfinite(x) || !std::isfinite(squares)) return;
  curve.points.push_back({x, mean});
  if (values.size() < 2) return;
  const double deviation = std::sqrt(squares / (count - 1));
  curve.band.push_back({x, mean - deviation, mean + deviation});
}

Panel panel_of_curves(std::vector<Curve> curves, const std::string& x_label, PlotUnit x_unit,
                      const std::string& y_label, PlotUnit y_unit, std::vector<Mark> marks) {
  Point largest{0, 0};
  for (const Curve& curve : curves) {
    for (const Point& point : curve.points)
      largest = {std::max(largest.x, point.x), std::max(largest.y, std::abs(point.y))};
  }
  const AxisUnit x = axis_unit(x_unit, largest.x);
  // Do not rescale a loss, since one diverged run would shrink the others to millionths.
  const AxisUnit y = y_unit == PlotUnit::none ? AxisUnit{} : axis_unit(y_unit, largest.y);
  for (Curve& curve : curves) {
    for (Point& point : curve.points) point = {point.x / x.divisor, point.y / y.divisor};
    for (Range& range : curve.band)
      range = {range.x / x.divisor, range.low / y.divisor, range.high / y.divisor};
  }
  Panel panel;
  panel.curves = std::move(curves);
  for (Mark& mark : marks) mark.x /= x.divisor;
  panel.marks = std::move(marks);
  panel.x_label = x.append_to_label(x_label);
  panel.y_label = y.append_to_label(y_label);
  panel.x_max = largest.x > 0 ? largest.x / x.divisor : 1;
  set_y_range(panel, y_unit);
  return panel;
}

Panel panel_of_runs(const std::vector<Repeats>& series, const PlotField& x, const std::vector<PlotField>& ys,
                    const std::string& y_label) {
  std::vector<Curve> curves;
  double least = std::numeric_limits<double>::infinity();
  double largest = 0;
  for (const Repeats& runs : series) {
    for (const PlotField& y : ys) {
      curves.push_back(mean_curve(runs, x, y, curves.size()));
      for (const Point& point : curves.back().points) {
        least = std::min(least, point.x);
        largest = std::max(largest, point.x);
      }
    }
  }
  for (std::size_t i = 0; i < curves.size() && largest > 0; ++i) {
    if (!curves[i].points.empty()) continue;
    curves[i] = mean_curve(series[i / ys.size()], x_field("round"), ys[i % ys.size()], i);
    flatten_to_last_value(curves[i], least, largest);
  }
  const bool is_single = series.size() == 1 && series.front().size() == 1;
  return panel_of_curves(std::move(curves), x_label_of(x, series), x.unit, y_label, ys.front().unit,
                         is_single ? marks_of_changes(series.front().front(), x) : std::vector<Mark>());
}

}  // namespace gossamer
