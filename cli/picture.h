#pragma once

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace gossamer {

// What gnuplot draws: a grid of panels with curves, and one legend for all.
struct Point {
  double x;
  double y;
};

struct Range {
  double x;
  double low;
  double high;
};

struct Curve {
  std::vector<Point> points;
  std::size_t style;          // which colour, dash and mark
  std::vector<Range> band{};  // shaded behind it
};

// A vertical line through a panel.
struct Mark {
  double x;
  std::string label;
};

struct Panel {
  std::string x_label;
  std::string y_label;
  double x_max = 1;
  bool x_log = false;
  std::optional<std::pair<double, double>> y_range;  // else gnuplot chooses
  bool y_log = false;
  std::vector<Curve> curves;
  std::vector<double> x_ticks{};  // ascending; if there are some, the axis spans them
  std::string title{};
  std::optional<std::pair<double, double>> x_range{};  // else the axis follows from x_max and the curves
  std::vector<Mark> marks{};
};

// Returns the ends of a panel's x axis.
std::pair<double, double> x_range_of(const Panel& panel);

struct Picture {
  std::size_t columns = 1;
  std::vector<Panel> panels;        // row by row
  std::vector<std::string> legend;  // one name for each style; empty: none is needed
};

enum class ImageFormat { svg, png, pdf };
// Returns the format that a file's ending names, if any.
std::optional<ImageFormat> image_format_of(const std::filesystem::path& file);

// Draws into `out`, an image file, which is whole or absent. Throws RunError where gnuplot is missing or
// fails, or `out` cannot be written.
void draw(const Picture& picture, const std::filesystem::path& out);

// For other pictures: a text in gnuplot's quotes, the commands that begin a picture of so many pixels, and
// the picture that a script draws. The last throws like draw().
std::string gnuplot_text(const std::string& text, ImageFormat format);
std::string gnuplot_preamble(double width, double height, ImageFormat format);
std::string run_gnuplot(const std::string& script);

}  // namespace gossamer
