#include "cli/picture.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <memory>
#include <system_error>

#include "cli/drawing/label_text.h"
#include "cli/drawing/series_style.h"
#include "core/error.h"
#include "core/files.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

namespace fs = std::filesystem;

// In the order of SeriesStyle.
constexpr std::array<const char*, SeriesStyle::kDashes> kDashes{"1", "'-'", "'.'", "'-.'"};
constexpr std::array<const char*, SeriesStyle::kMarks> kMarks{"7", "5", "9", "13", "11"};

std::string colour(std::size_t index) { return std::string(" lc rgb '") + SeriesStyle(index).colour + "'"; }

std::string marks(std::size_t index) {
  return std::string(" pt ") + kMarks[SeriesStyle(index).mark] + " ps 0.6 ";
}

std::string style(std::size_t index) {
  return std::string("lw 2.2 dt ") + kDashes[SeriesStyle(index).dash] + colour(index);
}

// Curves of few points are marked, so that one sees where a run was evaluated.
constexpr std::size_t kMostMarks = 30;

// With more curves than this, colours alone do not tell them apart for everybody.
bool needs_marks(const Picture& picture) { return picture.legend.size() > 3; }

// Pixels.
constexpr double kLeft = 92;
constexpr double kYLabel = 18;  // its middle
constexpr double kRight = 26;
constexpr double kTop = 24;
constexpr double kTitle = 16;
constexpr double kBottom = 62;
constexpr double kLegendTop = 12;
constexpr double kLegendLine = 27;
constexpr double kSample = 44;  // of a curve, in the legend
constexpr double kLetter = 8.2;

struct Canvas {
  ImageFormat format;
  std::vector<std::string> legend;  // shortened to the picture's width
  double width;
  double panel_width;
  double panel_height;
  double legend_height;
  double height;
  std::size_t legend_lines;
  std::size_t legend_columns;
  double legend_entry;  // its width
};

Canvas canvas_of(const Picture& picture, ImageFormat format) {
  const auto columns = static_cast<double>(picture.columns);
  const auto rows = static_cast<double>(picture.panels.size() / picture.columns);
  Canvas canvas{};
  canvas.format = format;
  canvas.panel_width = picture.columns == 1 ? 800 : 460;
  canvas.panel_height = rows == 1 ? (picture.columns == 1 ? 480 : 380) : 300;
  canvas.width = columns * canvas.panel_width;
  std::size_t longest = 0;
  for (const std::string& name : picture.legend) {
    canvas.legend.push_back(shortened_label(name, static_cast<std::size_t>((canvas.width - 100) / kLetter)));
    longest = std::max(longest, label_width(canvas.legend.back()));
  }
  canvas.legend_entry = kLetter * static_cast<double>(longest) + kSample + 36;
  const auto fitting = static_cast<std::size_t>(std::max(1.0, (canvas.width - 30) / canvas.legend_entry));
  const std::size_t most = std::max<std::size_t>(1, std::min(fitting, picture.legend.size()));
  canvas.legend_lines = (picture.legend.size() + most - 1) / most;
  canvas.legend_columns =
      picture.legend.empty() ? 0 : (picture.legend.size() + canvas.legend_lines - 1) / canvas.legend_lines;
  canvas.legend_height =
      picture.legend.empty() ? 0 : kLegendTop + kLegendLine * static_cast<double>(canvas.legend_lines) + 8;
  canvas.height = rows * canvas.panel_height + canvas.legend_height;
  return canvas;
}

std::string data_name(std::size_t panel, std::size_t curve) {
  return "$d" + std::to_string(panel) + "_" + std::to_string(curve);
}

std::string band_name(std::size_t panel, std::size_t curve) {
  return "$b" + std::to_string(panel) + "_" + std::to_string(curve);
}

std::string data_of(const Picture& picture) {
  std::string script;
  for (std::size_t p = 0; p < picture.panels.size(); ++p) {
    for (std::size_t c = 0; c < picture.panels[p].curves.size(); ++c) {
      script += data_name(p, c) + " << END\n";
      for (const Point& point : picture.panels[p].curves[c].points) {
        script += shortest(point.x) + " " + shortest(point.y) + "\n";
      }
      script += "END\n";
      if (picture.panels[p].curves[c].band.empty()) continue;
      script += band_name(p, c) + " << END\n";
      for (const Range& range : picture.panels[p].curves[c].band) {
        script += shortest(range.x) + " " + shortest(range.low) + " " + shortest(range.high) + "\n";
      }
      script += "END\n";
    }
  }
  return script;
}

std::string ticks_script(const std::vector<double>& ticks) {
  std::vector<std::string> words;
  words.reserve(ticks.size());
  for (const double tick : ticks) words.push_back(shortest(tick));
  return ticks.empty() ? "set xtics autofreq\n" : "set xtics (" + joined(words) + ")\n";
}

std::string x_axis_script(const Panel& panel) {
  const auto [from, to] = x_range_of(panel);
  std::vector<double> ticks = panel.x_ticks;
  if (ticks.empty() && panel.x_log && to < 200 * from) {
    // gnuplot would label the powers of ten alone, and there may be only one.
    const double power = std::pow(10, std::floor(std::log10(from)));
    for (const int factor : {1, 2, 5, 10, 20, 50, 100, 200, 500, 1000}) ticks.push_back(factor * power);
  }
  return (panel.x_log ? "set logscale x\n" : "") + ticks_script(ticks) + "set xrange [" + shortest(from) +
         ":" + shortest(to) + "]\n";
}

// The lines are arrows without heads. Labels 1 and 2 are taken.
constexpr std::size_t kFirstMarkLabel = 3;

std::string marks_script(const Panel& panel, ImageFormat format) {
  std::string script;
  for (std::size_t i = 0; i < panel.marks.size(); ++i) {
    const std::string x = shortest(panel.marks[i].x);
    script += "set arrow from " + x + ", graph 0 to " + x + ", graph 1 nohead lw 1.2 dt '-' lc rgb '#777777'\n" +
              "set label " + std::to_string(kFirstMarkLabel + i) + ' ' + gnuplot_text(panel.marks[i].label, format) +
              " at " + x + ", graph 0.5 center rotate by 90 offset 0.9,0 font ',10' textcolor rgb '#555555'\n";
  }
  return script;
}

std::string panel_script(const Picture& picture, const Canvas& canvas, std::size_t index) {
  const Panel& panel = picture.panels[index];
  const double left = static_cast<double>(index % picture.columns) * canvas.panel_width;
  const double top = static_cast<double>(index / picture.columns) * canvas.panel_height;
  const auto across = [&](double pixel) { return " at screen " + shortest(pixel / canvas.width) + "\n"; };
  const auto down = [&](double pixel) { return " at screen " + shortest(1 - pixel / canvas.height) + "\n"; };
  std::string script;
  script += "set lmargin" + across(left + kLeft);
  script += "set rmargin" + across(left + canvas.panel_width - kRight);
  script += "set tmargin" + down(top + kTop + (panel.title.empty() ? 0 : kTitle));
  script += "set title " + gnuplot_text(panel.title, canvas.format) + " offset 0,-0.5\n";
  script += "set bmargin" + down(top + canvas.panel_height - kBottom);
  script += "set xlabel " + gnuplot_text(panel.x_label, canvas.format) + "\n";
  // gnuplot's own ylabel moves out of the picture if the ticks are long.
  script += "set label 2 " + gnuplot_text(panel.y_label, canvas.format) + " at screen " +
            shortest((left + kYLabel) / canvas.width) +
            ", graph 0.5 center rotate by 90 textcolor rgb '#222222'\n";
  script += "unset logscale\n" + x_axis_script(panel);
  if (panel.y_log) script += "set logscale y\n";
  script += panel.y_range ? "set yrange [" + shortest(panel.y_range->first) + ":" +
                                shortest(panel.y_range->second) + "]\n"
                          : std::string("set yrange [*:*]\n");
  std::string curves;
  for (std::size_t c = 0; c < panel.curves.size(); ++c) {
    if (panel.curves[c].band.empty()) continue;
    curves += (curves.empty() ? "plot " : ", ") + band_name(index, c) +
              " using 1:2:3 with filledcurves fs transparent solid " +
              (panel.curves.size() > 5 ? "0.12" : "0.2") + " noborder" +
              colour(panel.curves[c].style) + " notitle";
  }
  for (std::size_t c = 0; c < panel.curves.size(); ++c) {
    const Curve& curve = panel.curves[c];
    if (curve.points.empty()) continue;
    std::string how = " with linespoints" + marks(curve.style);
    if (needs_marks(picture)) {
      how += "pi " + std::to_string(curve.points.size() / 10 + 1) + " ";
    } else if (curve.points.size() > kMostMarks) {
      how = " with lines ";
    }
    curves += (curves.empty() ? "plot " : ", ") + data_name(index, c) + " using 1:2" + how +
              style(curve.style) + " notitle";
  }
  if (curves.empty()) {
    return script +
           "set yrange [0:1]\nset label 1 'no data' at graph 0.5,0.5 center textcolor rgb '#777777'\n"
           "plot NaN notitle\nunset label 1\n";
  }
  return script + marks_script(panel, canvas.format) + curves + "\nunset arrow\nunset for [i=" +
         std::to_string(kFirstMarkLabel) + ':' + std::to_string(kFirstMarkLabel + panel.marks.size()) + "] label i\n";
}

// Drawn here, column by column: how many columns gnuplot's own takes follows from its guess at letters'
// widths.
std::string legend_script(const Picture& picture, const Canvas& canvas) {
  if (picture.legend.empty()) return {};
  std::string script =
      "unset title\n"
      "set lmargin at screen 0\nset rmargin at screen 1\nset bmargin at screen 0\nset tmargin at screen " +
      shortest(canvas.legend_height / canvas.height) +
      "\nunset border\nunset tics\nunset grid\nunset xlabel\nunset label 2\nunset logscale\nset xrange [0:" +
      shortest(canvas.width) + "]\nset yrange [0:" + shortest(canvas.legend_height) + "]\n";
  const double left = (canvas.width - static_cast<double>(canvas.legend_columns) * canvas.legend_entry) / 2;
  std::string samples;
  for (std::size_t i = 0; i < picture.legend.size(); ++i) {
    const double x = left + static_cast<double>(i / canvas.legend_lines) * canvas.legend_entry;
    const double y = canvas.legend_height - kLegendTop -
                     kLegendLine * (static_cast<double>(i % canvas.legend_lines) + 0.5);
    const auto point = [&](double along) { return shortest(x + along * kSample) + " " + shortest(y) + "\n"; };
    const std::string name = "$l" + std::to_string(i);
    script += name + " << END\n" + point(0) + point(0.5) + point(1) + "END\nset label " +
              std::to_string(i + 1) + " " + gnuplot_text(canvas.legend[i], canvas.format) + " at " +
              shortest(x + kSample + 8) + "," + shortest(y) + " left\n";
    samples += (i == 0 ? "plot " : ", ") + name + " with lines " + style(i) + " notitle";
    if (needs_marks(picture))
      samples += ", " + name + " every ::1::1 with points" + marks(i) + "lw 2.2" + colour(i) + " notitle";
  }
  return script + samples + "\n";
}

std::string script_of(const Picture& picture, ImageFormat format) {
  const Canvas canvas = canvas_of(picture, format);
  std::string script = data_of(picture) + gnuplot_preamble(canvas.width, canvas.height, format);
  for (std::size_t i = 0; i < picture.panels.size(); ++i) script += panel_script(picture, canvas, i);
  return script + legend_script(picture, canvas) + "unset multiplot\nset output\n";
}

struct CloseFile {
  void operator()(std::FILE* file) const { std::fclose(file); }
};
using File = std::unique_ptr<std::FILE, CloseFile>;

File temporary_file() {
  File file(std::tmpfile());
  if (!file) throw RunError("cannot make a temporary file: " + std::generic_category().message(errno));
  return file;
}

std::string first_line_with_text(std::FILE* file) {
  std::rewind(file);
  std::array<char, 512> line{};
  while (std::fgets(line.data(), line.size(), file) != nullptr) {
    std::string text = line.data();
    text.erase(std::min(text.find_last_not_of(" \t\r\n") + 1, text.size()));
    if (text.find_first_not_of(" \t^") != std::string::npos) return text;
  }
  return "no reason given";
}

}  // namespace

std::pair<double, double> x_range_of(const Panel& panel) {
  if (panel.x_range) return *panel.x_range;
  if (!panel.x_ticks.empty()) {
    const double first = panel.x_ticks.front(), last = panel.x_ticks.back();
    const double margin = last > first ? 0.04 * (last - first) : std::max(1.0, std::abs(first));
    const double factor = last > first && panel.x_log ? std::pow(last / first, 0.04) : 2;
    return panel.x_log ? std::pair{first / factor, last * factor} : std::pair{first - margin, last + margin};
  }
  if (!panel.x_log) return {0, panel.x_max};
  // A logarithmic axis spans at least a power of ten, so that it has ticks.
  double least = panel.x_max / 10;
  for (const Curve& curve : panel.curves) {
    for (const Point& point : curve.points) least = point.x > 0 ? std::min(least, point.x) : least;
  }
  return {least, panel.x_max};
}

std::optional<ImageFormat> image_format_of(const fs::path& file) {
  if (file.extension() == ".svg") return ImageFormat::svg;
  if (file.extension() == ".png") return ImageFormat::png;
  return file.extension() == ".pdf" ? std::optional(ImageFormat::pdf) : std::nullopt;
}

// In gnuplot's single quotes nothing but the quote itself means anything. Its SVG escapes < and most &, but
// neither the > of "]]>" nor the & of "&#x": that is how the others get through.
std::string gnuplot_text(const std::string& text, ImageFormat format) {
  const bool is_svg = format == ImageFormat::svg;
  std::string inside;
  for (const char c : printable_label(text)) {
    if (c == '\'') inside += '\'';
    // gnuplot 6 reads \U+0041 as a letter, even there. U+2060 is invisible.
    if (c == '+' && inside.ends_with("\\U")) {
      inside += is_svg ? "&#x2B;" : "\u2060+";
      continue;
    }
    if (is_svg && (c == '&' || c == '>')) {
      inside += c == '&' ? "&#x26;" : "&#x3E;";
    } else {
      inside += c;
    }
  }
  return "'" + inside + "'";
}

std::string gnuplot_preamble(double width, double height, ImageFormat format) {
  const std::string size = " size " + shortest(width) + "," + shortest(height);
  std::string script = "set terminal svg noenhanced font 'Helvetica,Arial,DejaVu Sans,sans-serif,15'" + size;
  // A PNG is drawn at twice the size, for screens with fine pixels.
  if (format == ImageFormat::png)
    script = "set terminal pngcairo noenhanced fontscale 2 linewidth 2 pointscale 2 font 'DejaVu Sans,11' size " +
             shortest(2 * width) + "," + shortest(2 * height);
  // A pixel is half a point, so two panels fill a line of a paper.
  if (format == ImageFormat::pdf)
    script = "set terminal pdfcairo noenhanced linewidth 0.7 pointscale 0.7 font 'DejaVu Sans,11' size " +
             shortest(width / 144) + "," + shortest(height / 144);
  script += " background '#ffffff'\n";
  script +=
      "set encoding utf8\nset multiplot\nunset key\nset clip two\n"
      "set border 3 lc rgb '#666666' lw 1\nset tics nomirror out scale 0.5 textcolor rgb '#333333'\n"
      "set grid lc rgb '#dddddd' lt 1 lw 0.8\nset format '%g'\n"
      "set xlabel textcolor rgb '#222222' offset 0,0.4\n";
  return script;
}

// The script goes in by a file, not through a pipe or a shell: nothing in it is interpreted by anybody but
// gnuplot, and nobody waits for anybody. Returns the picture.
std::string run_gnuplot(const std::string& script) {
  const File input = temporary_file();
  const File output = temporary_file();
  const File errors = temporary_file();
  if (std::fwrite(script.data(), 1, script.size(), input.get()) != script.size() ||
      std::fflush(input.get()) != 0) {
    throw RunError("cannot write a temporary file: " + std::generic_category().message(errno));
  }
  std::rewind(input.get());

  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, ::fileno(input.get()), STDIN_FILENO);
  posix_spawn_file_actions_adddup2(&actions, ::fileno(errors.get()), STDERR_FILENO);
  posix_spawn_file_actions_adddup2(&actions, ::fileno(output.get()), STDOUT_FILENO);
  std::array<char, 8> program{"gnuplot"};
  std::array<char, 3> no_settings{"-d"};
  std::array<char*, 3> arguments{program.data(), no_settings.data(), nullptr};
  pid_t child = 0;
  int error = ::posix_spawnp(&child, program.data(), &actions, nullptr, arguments.data(), environ);
#ifdef GOSSAMER_GNUPLOT
  if (error != 0) error = ::posix_spawn(&child, GOSSAMER_GNUPLOT, &actions, nullptr, arguments.data(), environ);
#endif
  posix_spawn_file_actions_destroy(&actions);
  if (error == ENOENT) {
    throw RunError(
        "gnuplot is not installed: apt-get install gnuplot-nox (a .csv can be written without it)");
  }
  if (error != 0) throw RunError("cannot start gnuplot: " + std::generic_category().message(error));
  int status = 0;
  while (::waitpid(child, &status, 0) < 0) {
    if (errno != EINTR) throw RunError("cannot wait for gnuplot: " + std::generic_category().message(errno));
  }
  if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
    throw RunError("gnuplot failed: " + first_line_with_text(errors.get()));
  }
  std::rewind(output.get());
  std::string picture;
  std::array<char, 4096> block{};
  while (const std::size_t count = std::fread(block.data(), 1, block.size(), output.get()))
    picture.append(block.data(), count);
  return picture;
}

void draw(const Picture& picture, const fs::path& out) {
  write_atomically(out, run_gnuplot(script_of(picture, image_format_of(out).value_or(ImageFormat::svg))));
}

}  // namespace gossamer
