#include "cli/drawing/timeline_picture.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "cli/drawing/label_text.h"
#include "cli/drawing/series_style.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// The picture's dimensions, in pixels.
constexpr double kSheetWidth = 1100, kLanesLeft = 200, kLanesWidth = 790, kLanesTop = 62, kLane = 46,
                 kBar = 32;
constexpr std::size_t kMostLanes = 16;
// The most steps shown per stage. More bars would be too narrow for their numbers.
constexpr std::size_t kMostBars = 48;
constexpr std::array<const char*, 3> kStepNames{"forward", "backward", "update"};
constexpr const char* kIdleColour = "#ececec";

std::string format_pixels(double value) { return shortest(std::round(value * 10) / 10); }

std::string svg_box(double x, double y, double width, double height, const std::string& colour) {
  return "<rect x='" + format_pixels(x) + "' y='" + format_pixels(y) + "' width='" + format_pixels(width) +
         "' height='" + format_pixels(height) + "' fill='" + colour + "'/>\n";
}

std::string svg_text(double x, double y, const std::string& text, const std::string& attributes = "") {
  std::string inside;
  for (const char c : printable_label(text))
    inside += c == '&' || c == '<' || c == '>' ? "&#" + std::to_string(c) + ';' : std::string(1, c);
  return "<text x='" + format_pixels(x) + "' y='" + format_pixels(y) + "' " + attributes + ">" + inside +
         "</text>\n";
}

// Returns the time span to show, which ends once any stage has kMostBars steps.
Seconds shown_seconds(std::span<const Timeline::Row> rows) {
  Seconds end = 0;
  for (const Timeline::Row& row : rows) end = std::max(end, row.report.totals.end);
  for (const Timeline::Row& row : rows) {
    if (row.report.spans.size() > kMostBars) end = std::min(end, row.report.spans[kMostBars - 1].end);
  }
  return end > 0 ? end : 1;
}

std::string lane_svg(const Timeline::Row& row, double top, Seconds shown) {
  std::string svg = svg_text(12, top + 13, row.name) +
                    svg_text(12, top + 29, shortened_label(row.blocks, 26), "font-size='12' fill='#666666'") +
                    svg_box(kLanesLeft, top, kLanesWidth, kBar, kIdleColour);
  for (const WorkSpan& span : row.report.spans) {
    if (span.begin >= shown) break;
    const double left = kLanesLeft + span.begin / shown * kLanesWidth;
    const double width = (std::min(span.end, shown) - span.begin) / shown * kLanesWidth;
    svg += svg_box(left, top, std::max(width - 1, 0.5), kBar,
                   SeriesStyle(static_cast<std::size_t>(span.kind)).colour);
    const std::string number = std::to_string(span.micro_batch);
    if (span.kind != static_cast<std::int32_t>(StageStep::Kind::update) &&
        width > 3 + 6.5 * static_cast<double>(number.size()))
      svg += svg_text(left + width / 2 - 0.5, top + 20, number,
                      "font-size='11' fill='#ffffff' text-anchor='middle'");
  }
  if (row.report.spans.empty()) return svg;
  return svg + svg_text(kSheetWidth - 14, top + 21,
                        std::to_string(std::lround(100 * row.idle_share)) + "% idle", "text-anchor='end'");
}

std::string time_axis_svg(double top, Seconds shown, const std::string& clock) {
  const bool in_ms = shown < 2;
  const double end = in_ms ? 1000 * shown : shown, power = std::pow(10, std::floor(std::log10(end / 4)));
  const double tick = power * (end / power > 20 ? 5 : end / power > 10 ? 2 : 1);
  std::string svg = svg_box(kLanesLeft, top, kLanesWidth, 1, "#666666");
  for (int i = 0; i * tick <= end; ++i) {
    const double x = kLanesLeft + i * tick / end * kLanesWidth;
    svg += svg_box(x, top, 1, 5, "#666666") +
           svg_text(x, top + 20, shortest_float(static_cast<float>(i * tick)), "text-anchor='middle'");
  }
  return svg + svg_text(kLanesLeft + kLanesWidth / 2, top + 42,
                        clock + " time since the last round began (" + (in_ms ? "ms" : "s") + ")",
                        "text-anchor='middle'");
}

}  // namespace

std::string timeline_svg(const Timeline& timeline) {
  const auto rows = std::span(timeline.rows).first(std::min(timeline.rows.size(), kMostLanes));
  const Seconds shown = shown_seconds(rows);
  const double bottom = kLanesTop + kLane * static_cast<double>(rows.size());
  std::string svg =
      "<svg xmlns='http://www.w3.org/2000/svg' width='" + format_pixels(kSheetWidth) + "' height='" +
      format_pixels(bottom + 56) +
      "' font-family='Helvetica,Arial,DejaVu Sans,sans-serif' font-size='14' fill='#222222'>\n" +
      svg_box(0, 0, kSheetWidth, bottom + 56, "#ffffff") +
      svg_text(12, 32, timeline.schedule, "font-size='18' font-weight='bold'") +
      svg_text(kSheetWidth - 14, 50, "whole round", "font-size='12' fill='#666666' text-anchor='end'");
  for (std::size_t i = 0; i <= kStepNames.size(); ++i) {
    const bool is_idle = i == kStepNames.size();
    const double x = kLanesLeft + 120 * static_cast<double>(i);
    svg += svg_box(x, 19, 16, 16, is_idle ? kIdleColour : SeriesStyle(i).colour) +
           svg_text(x + 22, 32, is_idle ? "idle" : kStepNames[i]);
  }
  for (std::size_t i = 0; i < rows.size(); ++i)
    svg += lane_svg(rows[i], kLanesTop + kLane * static_cast<double>(i), shown);
  return svg + time_axis_svg(bottom - 6, shown, timeline.clock) + "</svg>\n";
}

}  // namespace gossamer
