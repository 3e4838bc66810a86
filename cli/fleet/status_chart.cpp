#include "cli/fleet/status_chart.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <sstream>

namespace gossamer {
namespace {

// An axis from first * step to last * step. The step is 1, 2 or 5 times a power of ten.
struct ChartAxis {
  double step;
  int first, last;

  static ChartAxis covering_range(double low, double high, double least_step) {
    const double rough = std::max({high / 6 - low / 6, least_step, 1e-3 * std::abs(high)});
    const double power = std::pow(10, std::floor(std::log10(rough)));
    const double step = power * (rough > 5 * power ? 10 : rough > 2 * power ? 5 : rough > power ? 2 : 1);
    const auto last = static_cast<int>(std::ceil(high / step - 1e-9));
    return {step, std::min(static_cast<int>(std::floor(low / step)), last - 1), last};
  }
  double relative_position(double value) const { return (value / step - first) / (last - first); }
};

}  // namespace

std::string status_chart(const std::vector<StatusCurve>& curves, bool in_percent) {
  double rounds = 1, low = std::numeric_limits<double>::infinity(), high = -low;
  for (const StatusCurve& curve : curves) {
    for (const auto& [round, value] : curve.points) {
      rounds = std::max(rounds, static_cast<double>(round));
      low = std::min(low, value);
      high = std::max(high, value);
    }
  }
  if (low > high) return "";
  const ChartAxis across = ChartAxis::covering_range(0, rounds, 1),
                  up = ChartAxis::covering_range(low, high, 1e-6);
  constexpr double kLeft = 60, kRight = 530, kTop = 10, kBottom = 220;
  const auto x_of = [&](double round) { return kLeft + (kRight - kLeft) * across.relative_position(round); };
  const auto y_of = [&](double value) { return kBottom - (kBottom - kTop) * up.relative_position(value); };

  std::ostringstream svg, caption;
  for (int tick = across.first; tick <= across.last; ++tick) {
    const double x = x_of(tick * across.step);
    svg << "<path d='M" << x << ' ' << kTop << 'V' << kBottom << "'/><text class='x' x='" << x << "' y='237'>"
        << tick * across.step << "</text>";
  }
  for (int tick = up.first; tick <= up.last; ++tick) {
    const double y = y_of(tick * up.step);
    svg << "<path d='M" << kLeft << ' ' << y << 'H' << kRight << "'/><text class='y' x='54' y='" << y + 4
        << "'>" << tick * up.step * (in_percent ? 100 : 1) << (in_percent ? "%" : "") << "</text>";
  }
  svg << "<text class='x' x='295' y='256'>round</text>";
  constexpr std::array kColours{"#0072b2", "#d55e00"};
  for (std::size_t i = 0; i < curves.size(); ++i) {
    const auto& points = curves[i].points;
    if (points.empty()) continue;
    caption << "<span style='color:" << kColours.at(i) << "'>" << curves[i].label << "</span>";
    svg << "<polyline stroke='" << kColours.at(i) << "' points='";
    for (const auto& [round, value] : points)
      svg << x_of(static_cast<double>(round)) << ',' << y_of(value) << ' ';
    svg << "'/><circle r='3' fill='" << kColours.at(i) << "' cx='"
        << x_of(static_cast<double>(points.back().first)) << "' cy='" << y_of(points.back().second) << "'/>";
  }
  return "<figure><figcaption>" + caption.str() + "</figcaption><svg viewBox='0 0 560 262'>" + svg.str() +
         "</svg></figure>\n";
}

}  // namespace gossamer
