#include "cli/plot.h"

#include <algorithm>
#include <iostream>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "cli/drawing/figure.h"
#include "cli/drawing/label_text.h"
#include "cli/drawing/panels.h"
#include "cli/drawing/plot_fields.h"
#include "cli/drawing/report_page.h"
#include "cli/prediction/csv_field.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

namespace fs = std::filesystem;

void check(const PlotRequest& request) {
  check_axes({request.x, request.y}, "--x", "--y");
  const std::string ending = request.out.extension().string();
  if (!image_format_of(request.out) && ending != ".html" && ending != ".csv") {
    throw ConfigError("--out = " + request.out.string() +
                      ": expected a name that ends in .html, .svg, .png, .pdf or .csv");
  }
  for (const AxisRanges* ranges : {&request.x_ranges, &request.y_ranges}) {
    if (!ranges->ends.empty() && !image_format_of(request.out))
      throw ConfigError(ranges->place + ": only for .svg, .png and .pdf");
  }
}

// Of "runs/a" and of "runs/a/": a; of ".": the name of the folder one is in.
std::string folder_name(const fs::path& folder) {
  const fs::path path = fs::absolute(folder).lexically_normal();
  return (path.has_filename() ? path : path.parent_path()).filename().string();
}

// Folders of the same name are told apart by their whole path.
std::vector<std::string> labels_of(const std::vector<fs::path>& folders) {
  std::vector<std::string> names;
  for (const fs::path& folder : folders) names.push_back(folder_name(folder));
  std::vector<std::string> labels = names;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (std::ranges::count(names, names[i]) > 1) labels[i] = folders[i].string();
  }
  return labels;
}

// Without those that a run measures on its training examples, which depend on the seed.
std::map<std::string, std::string> chosen_settings(const PlottedRun& run) {
  auto settings = run.settings;
  for (const char* key : {"run.seed", "run.name", "run.overridden_lines", "run.tensorboard", "server.status_listen", "data.shared_scale", "data.fill", "data.measured_fill"})
    settings.erase(key);
  return settings;
}

// Without the last place at which it has the seed.
std::string name_but_seed(std::string name, const std::string& seed) {
  std::size_t at = name.rfind("seed" + seed);
  at = at != std::string::npos ? at + 4 : name.rfind(seed);
  return at == std::string::npos ? name : name.erase(at, seed.size());
}

// Runs that differ in nothing but their seed become one, in the place of the first.
std::vector<RunSeries> series_of(const std::vector<PlottedRun>& runs, const std::vector<std::string>& labels,
                                 bool each) {
  using Settings = std::map<std::string, std::string>;
  std::map<Settings, std::multiset<std::string>> seeds_of;
  for (const PlottedRun& run : runs) seeds_of[chosen_settings(run)].insert(run.setting("run.seed"));
  std::map<Settings, std::vector<std::size_t>> groups;
  std::vector<const std::vector<std::size_t>*> group_of;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    Settings settings = chosen_settings(runs[i]);
    const bool is_alone = each || settings.empty();
    // Users' loops differ in what no setting shows.
    if (const auto& seeds = seeds_of[settings]; std::ranges::adjacent_find(seeds) != seeds.end())
      settings["run.name"] = name_but_seed(labels[i], runs[i].setting("run.seed"));
    groups[settings].push_back(i);
    group_of.push_back(is_alone ? nullptr : &groups[settings]);
  }
  std::vector<RunSeries> series;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    const std::vector<std::size_t> group = group_of[i] != nullptr ? *group_of[i] : std::vector{i};
    std::set<std::string> seeds;
    std::vector<std::string> names;
    std::vector<fs::path> folders;
    for (const std::size_t member : group) {
      seeds.insert(runs[member].setting("run.seed"));
      names.push_back(labels[member]);
      folders.push_back(runs[member].folder);
    }
    if (group.size() < 2 || seeds.size() < group.size()) {
      series.push_back({labels[i], {runs[i].folder}});
    } else if (i == group.front()) {
      series.push_back({common_stem(names) + ", " + std::to_string(group.size()) + " seeds", folders});
    }
  }
  return series;
}

std::string csv_number(const std::optional<double>& value) {
  return value ? shortest(*value) : std::string();
}

// One line for each run and round in which a y field has a value; units as in metrics.jsonl.
std::string to_csv(const std::vector<PlottedRun>& runs, const std::vector<std::string>& labels,
                   const PlotFields& fields) {
  std::vector<PlotField> columns = fields.x;
  std::erase_if(columns, [](const PlotField& x) { return x.name == "round"; });
  const std::size_t first_y = columns.size();
  columns.insert(columns.end(), fields.y.begin(), fields.y.end());
  std::string csv = "run,round";
  for (const PlotField& field : columns) csv += ',' + csv_field(field.column);
  csv += '\n';
  for (std::size_t r = 0; r < runs.size(); ++r) {
    std::vector<PlotField::Values> values;
    for (const PlotField& field : columns) values.push_back(field.values(runs[r]));
    for (std::size_t i = 0; i < runs[r].rounds.size(); ++i) {
      std::string line = csv_field(labels[r]) + ',' + std::to_string(runs[r].rounds[i].round);
      bool has_y = false;
      for (std::size_t c = 0; c < columns.size(); ++c) {
        line += ',' + csv_number(values[c][i]);
        has_y = has_y || (c >= first_y && values[c][i]);
      }
      if (has_y) csv += line + '\n';
    }
  }
  return csv;
}

}  // namespace

PlotRequest plot_request(const CommandLine& line) {
  PlotRequest request;
  request.runs.assign(line.positional.begin(), line.positional.end());
  if (const auto x = line.extra.find("x"); x != line.extra.end()) request.x = split(x->second);
  if (const auto y = line.extra.find("y"); y != line.extra.end()) request.y = split(y->second);
  if (const auto out = line.extra.find("out"); out != line.extra.end()) request.out = out->second;
  const auto ranges = [&](const std::string& flag, std::size_t fields) {
    const auto given = line.extra.find(flag);
    return given == line.extra.end() ? AxisRanges()
                                     : parse_axis_ranges("--" + flag + " = " + given->second, given->second, fields);
  };
  request.x_ranges = ranges("x_range", request.x.size());
  request.y_ranges = ranges("y_range", request.y.size());
  request.log_x = line.extra.contains("log");
  request.each = line.extra.contains("each");
  check(request);
  return request;
}

void plot(const PlotRequest& request) {
  check(request);
  std::vector<PlottedRun> runs;
  for (const fs::path& folder : request.runs) runs.push_back(read_plotted_run(folder));
  const std::vector<std::string> labels = labels_of(request.runs);
  if (request.out.extension() == ".csv") {
    write_atomically(request.out, to_csv(runs, labels, fields_for(runs, request.x, request.y)));
    return;
  }
  const std::vector<RunSeries> series = series_of(runs, labels, request.each);
  runs.clear();
  Figure figure = figure_of_runs({}, series, {request.x, request.y, request.log_x});
  if (request.out.extension() == ".html") {
    const std::string title = series.size() == 1 ? series.front().name : request.out.stem().string();
    write_page({title, {ReportSection{.figures = {figure}, .tables = {last_values(figure)}}}}, request.out);
    return;
  }
  if (request.runs.size() == 1) figure.picture.legend.clear();
  set_axis_ranges(figure.picture, request.x_ranges, request.y_ranges);
  draw(figure.picture, request.out);
}

int plot_command(const CommandLine& line) {
  const PlotRequest request = plot_request(line);
  plot(request);
  if (line.verbosity >= 0) std::cout << "results: " << request.out.string() << '\n';
  return 0;
}

void draw_curve(const RunFolder& folder) {
  if (std::error_code ignored; std::filesystem::is_empty(folder.metrics(), ignored)) return;
  try {
    const std::vector<Repeats> runs{Repeats{read_plotted_run(folder.path())}};
    const PlottedRun& run = runs.front().front();
    std::string name = run.metric_field();
    if (name == "test_loss" || name == "train_loss")
      name = run.is_regression() ? "test_r2" : "test_accuracy";  // it has the second row
    Picture picture;
    // A private run without a test set records neither metrics nor losses.
    if (!run.rounds.empty() && run.rounds.back().epsilon && run.setting("server.evaluate") == "never") {
      picture.panels.push_back(panel_of_runs(runs, x_field("round"), {y_field("epsilon")}, "epsilon"));
      return draw(picture, folder.curve());
    }
    const PlotField metric = y_field(name);
    picture.columns = 3;
    for (const char* x : {"round", "bytes", "time"}) {
      if (metric.has_values(run)) picture.panels.push_back(panel_of_runs(runs, x_field(x), {metric}, metric.label));
    }
    for (const char* x : {"round", "bytes", "time"})
      picture.panels.push_back(
          panel_of_runs(runs, x_field(x), {y_field("test_loss"), y_field("train_loss")}, "loss"));
    picture.legend = {"test", "training"};
    draw(picture, folder.curve());
  } catch (const Error& e) {
    log_warning(folder.curve().string() + " was not drawn: " + e.what());
  }
}

}  // namespace gossamer
