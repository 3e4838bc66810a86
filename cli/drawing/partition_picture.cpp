#include "cli/drawing/partition_picture.h"

#include <algorithm>
#include <cmath>
#include <format>
#include <functional>
#include <utility>

#include "cli/drawing/label_text.h"
#include "cli/picture.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::size_t kMostColumns = 200, kMostRows = 100;
constexpr std::size_t kMostCounted = 16,
                      kMostNamed = 30;  // columns with counts in their cells, and with names
constexpr double kPictureWidth = 960, kSizesTop = 24, kSizesBottom = 154, kLabelLetter = 8.5;

struct ShownClients {
  std::vector<ClientShare> clients;  // a column each
  std::string axis = "client";
};

// A mean of neighbours would hide the skew, so a large federation is shown by a sample of its clients.
ShownClients shown_clients(std::vector<ClientShare> all) {
  if (all.size() <= kMostColumns) return {std::move(all)};
  std::ranges::stable_sort(all, std::greater{}, &ClientShare::examples);
  ShownClients shown{{},
                     std::format("client, by rank of size ({} of {} are shown)", kMostColumns, all.size())};
  for (std::size_t i = 0; i < kMostColumns; ++i) {
    const std::size_t rank = i * (all.size() - 1) / (kMostColumns - 1);
    shown.clients.push_back(std::move(all[rank]));
    shown.clients.back().name = std::to_string(rank + 1);
  }
  return shown;
}

struct AxisTicks {
  std::string list;
  double width = 0;  // the longest label's, in pixels
};

AxisTicks ticks_of_names(const std::vector<std::string>& names, ImageFormat format) {
  const std::size_t step = names.size() <= kMostNamed ? 1
                           : names.size() <= 60       ? 5
                           : names.size() <= 120      ? 10
                                                      : 20;
  std::vector<std::string> ticks;
  std::size_t longest = 0;
  for (std::size_t i = 0; i < names.size(); i += step) {
    // gnuplot takes a tick's label for a format.
    std::string label;
    for (const char c : shortened_label(names[i], 18)) label.append(c == '%' ? 2 : 1, c);
    longest = std::max(longest, label_width(label));
    ticks.push_back(gnuplot_text(label, format) + ' ' + std::to_string(i));
  }
  return {'(' + joined(ticks) + ')', kLabelLetter * static_cast<double>(longest)};
}

struct ShareCells {
  std::string lines;   // one per cell that is not empty: its column, row, percentage and count
  double largest = 0;  // percentage
};

ShareCells cells_of(const std::vector<ClientShare>& clients, std::int64_t classes_per_row) {
  ShareCells cells;
  for (std::size_t x = 0; x < clients.size(); ++x) {
    std::map<std::int64_t, std::int64_t> rows;
    for (const auto& [label, count] : clients[x].classes) rows[label / classes_per_row] += count;
    for (const auto& [y, count] : rows) {
      const double percent = 100.0 * static_cast<double>(count) / static_cast<double>(clients[x].examples);
      cells.largest = std::max(cells.largest, percent);
      cells.lines += std::format("{} {} {} {}\n", x, y, percent, count);
    }
  }
  return cells;
}

// Draws the bars, with few ticks, since their panel is low.
std::string sizes_script(const std::vector<ClientShare>& clients) {
  std::string script = "$sizes << END\n";
  double most = 1;
  for (std::size_t x = 0; x < clients.size(); ++x) {
    script += std::format("{} {}\n", x, clients[x].examples);
    most = std::max(most, static_cast<double>(clients[x].examples));
  }
  const double unit = std::pow(10, std::floor(std::log10(most)));
  const double tick = most > 4 * unit ? 2 * unit : most > 2 * unit || unit == 1 ? unit : unit / 2;
  return script + std::format(
                      "END\nset grid noxtics\nset style fill solid noborder\nset yrange [0:*]\nset ytics {}\n"
                      "plot $sizes using 1:2:({}) with boxes lc rgb '#0072B2'\n",
                      tick, clients.size() <= kMostColumns / 2 ? 0.8 : 1.0);
}

std::string cells_script(const ShareCells& cells, bool has_counts) {
  return std::format(
             "$cells << END\n{0}END\nunset grid\nset border 15\nset cbrange [0:{1}]\n"
             "set palette defined (0 '#e3eef8', 0.15 '#9ecae1', 0.5 '#2b7bba', 1 '#08306b')\n"
             "set label 4 \"% of the client's examples\" at screen 0.982, graph 0.5 center rotate by 90\n"
             "plot $cells using 1:2:(0.5):(0.5):3 with boxxyerror lc palette",
             cells.lines, cells.largest) +
         (has_counts
              ? std::format(", $cells using 1:2:4:($3 > {} ? 0xffffff : 0) with labels tc rgb variable\n",
                            0.4 * cells.largest)
              : "\n");
}

}  // namespace

std::string partition_picture(std::vector<ClientShare> clients, const std::vector<std::string>& class_names,
                              ImageFormat format) {
  const ShownClients shown = shown_clients(std::move(clients));
  const std::size_t columns = shown.clients.size(),
                    together = 1 + (std::max<std::size_t>(class_names.size(), 1) - 1) / kMostRows;
  std::vector<std::string> column_names, row_names;
  column_names.reserve(columns);
  for (const ClientShare& client : shown.clients) column_names.push_back(client.name);
  for (std::size_t i = 0; i < class_names.size(); i += together) row_names.push_back(class_names[i]);

  const AxisTicks across = ticks_of_names(column_names, format), down = ticks_of_names(row_names, format);
  const double left = std::max(92.0, 50 + down.width), right = kPictureWidth - 110;
  const bool turns = across.width * static_cast<double>(columns <= kMostNamed ? columns : 12) > right - left;
  const double cells_top = kSizesBottom + 16;
  const double bottom =
      row_names.empty() ? 2 * kSizesBottom
                        : cells_top + std::clamp(26.0 * static_cast<double>(row_names.size()), 200.0, 600.0);
  const double height = bottom + 58 + (turns ? across.width : 0);
  const auto panel = [&](double top, double end, const std::string& label) {
    return std::format(
        "set tmargin at screen {}\nset bmargin at screen {}\nset label 2 '{}' at screen 0.02, graph 0.5 "
        "center rotate by 90\n",
        1 - top / height, 1 - end / height, label);
  };
  const std::string x_axis =
      std::format("set xtics {} {}\nset label 3 '{}' at graph 0.5, screen {} center\n", across.list,
                  turns ? "rotate by 90 right" : "", shown.axis, 16 / height);
  std::string script =
      gnuplot_preamble(kPictureWidth, height, format) +
      std::format("set lmargin at screen {}\nset rmargin at screen {}\nset xrange [-0.5:{}-0.5]\n",
                  left / kPictureWidth, right / kPictureWidth, columns);
  if (row_names.empty()) {
    script += panel(kSizesTop, bottom, "examples") + x_axis + sizes_script(shown.clients);
  } else {
    script +=
        panel(kSizesTop, kSizesBottom, "examples") + "set xtics ('' 0) scale 0\n" +
        sizes_script(shown.clients) +
        panel(cells_top, bottom, together == 1 ? "class" : std::format("classes, {} per row", together)) +
        x_axis + std::format("set ytics {}\nset yrange [{}-0.5:-0.5]\n", down.list, row_names.size()) +
        std::format("set colorbox user origin screen {},{} size {},{}\n", (right + 14) / kPictureWidth,
                    1 - bottom / height, 18 / kPictureWidth, (bottom - cells_top) / height) +
        cells_script(cells_of(shown.clients, static_cast<std::int64_t>(together)),
                     columns <= kMostCounted && row_names.size() <= kMostNamed);
  }
  return run_gnuplot(script + "unset multiplot\n");
}

}  // namespace gossamer
