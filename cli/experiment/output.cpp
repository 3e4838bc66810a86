#include "cli/experiment/output.h"

#include <algorithm>
#include <set>

#include "cli/experiment/catalogue.h"
#include "cli/experiment/notes.h"
#include "cli/experiment/pictures.h"
#include "cli/experiment/scripts.h"
#include "cli/experiment/tables.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/text/printable.h"
#include "core/text/text.h"

namespace gossamer::experiment {
namespace {

// Returns a sweep's table with its notes, then that of its searches if it has any.
std::vector<ReportTable> tables_of(const Plan& plan, const Sweep& sweep, RunStore& store) {
  std::vector<ReportTable> tables{sweep_table(sweep, store)};
  tables.front().notes = notes_on(plan, sweep, store);
  if (ReportTable chosen = search_table(sweep, store); !chosen.rows.empty())
    tables.push_back(std::move(chosen));
  return tables;
}

std::string titled_markdown(const ReportTable& table) {
  return escape_markdown(table.title) + "\n\n" + as_markdown(table);
}

// Returns a picture's points as a table, in the units of its axes.
ReportTable points_table(const Picture& picture) {
  ReportTable table{"", {"series", "x_axis", "y_axis", "x", "y"}, {}};
  for (const Panel& panel : picture.panels) {
    for (const Curve& curve : panel.curves) {
      std::string name = curve.style < picture.legend.size() ? picture.legend[curve.style] : "";
      if (!panel.title.empty()) name += ", " + panel.title;
      for (const Point& point : curve.points)
        table.rows.push_back({name, panel.x_label, panel.y_label, shortest(point.x), shortest(point.y)});
    }
  }
  return table;
}

void warn_of_missing_curves(const Picture& picture, const std::string& stem) {
  std::set<std::string> missing;
  for (const Panel& panel : picture.panels) {
    for (const Curve& curve : panel.curves) {
      if (curve.points.empty()) missing.insert(picture.legend.at(curve.style) + " has no " + panel.y_label);
    }
  }
  if (!missing.empty()) log_warning(stem + ".svg lacks curves: " + joined({missing.begin(), missing.end()}));
}

void add_pictures(const Plan& plan, RunStore& store, const std::filesystem::path& folder,
                  ReportSection& section) {
  for (const Section& picture : plan.experiment.pictures) {
    const std::string stem = (folder / picture.name).string();
    try {
      const std::vector<std::string> files{stem + ".svg", stem + ".png", stem + ".pdf"};
      if (draw_partition(plan, picture, store, files)) continue;
      auto figure = figure_of(plan, picture, store);
      if (!figure) continue;
      const Picture& drawn = section.figures.emplace_back(std::move(*figure)).picture;
      if (!std::ranges::contains(plan.experiment.sweeps, picture.name, &Section::name))
        write_atomically(stem + ".csv", as_csv(points_table(drawn)));
      warn_of_missing_curves(drawn, stem);
      for (const std::string& file : files) draw(drawn, file);
    } catch (const Error& error) {
      log_warning(stem + ".svg was not drawn: " + error.what());
    }
  }
}

VerdictRow verdict_row(const Verdict& verdict) {
  using Kind = Verdict::Kind;
  const bool fails = verdict.kind == Kind::fails || verdict.kind == Kind::fails_as_known;
  const auto tone = verdict.kind == Kind::holds ? VerdictRow::Tone::good
                    : fails                     ? VerdictRow::Tone::bad
                                                : VerdictRow::Tone::neutral;
  return {verdict.claim, verdict.paper, verdict.statement, to_text(verdict.kind), tone, verdict.note};
}

}  // namespace

std::vector<Verdict> judge_claims(const Plan& plan, RunStore& store) {
  std::vector<Verdict> verdicts;
  for (const Claim& claim : claims_of(plan)) verdicts.push_back(judge(claim, store));
  return verdicts;
}

std::string command_for_plan(const Plan& plan) {
  const PlanOverrides& request = plan.request;
  const bool is_included =
      std::ranges::any_of(bundled_experiment_files(), [&](const std::filesystem::path& file) {
        std::error_code ignored;
        return std::filesystem::equivalent(file, plan.experiment.file, ignored);
      });
  const std::string name = is_included ? plan.experiment.name() : plan.experiment.file.filename().string();
  std::string scripts;
  for (const std::string& script : scripts_of(plan)) scripts += " --script " + script;
  return "gossamer experiment run " + name + scripts + (request.quick ? " --quick" : "") +
         (request.seeds.empty() ? "" : " --seeds " + request.seeds) +
         (request.only.empty() ? "" : " --only " + request.only) +
         (request.set.empty() ? "" : " --set \"" + request.set + "\"");
}

std::string terminal_text(const Plan& plan, const std::vector<Verdict>& verdicts, RunStore& store) {
  std::vector<std::string> blocks;
  for (const Sweep& sweep : plan.sweeps) {
    for (const ReportTable& table : tables_of(plan, sweep, store))
      blocks.push_back(printable(table.title) + '\n' + as_terminal_text(table));
  }
  std::map<Verdict::Kind, int> counts;
  for (const Verdict& verdict : verdicts) ++counts[verdict.kind];
  std::vector<std::string> words;
  words.reserve(counts.size());
  for (const auto& [kind, count] : counts) words.push_back(to_text(kind) + ": " + std::to_string(count));
  if (counts[Verdict::Kind::not_run] < std::ssize(verdicts))
    blocks.push_back(as_terminal_text(verdict_table(verdicts)) + '\n' + joined(words) + '\n');
  return joined(blocks, "\n");
}

ReportSection write_results(const Plan& plan, RunStore& store, const std::filesystem::path& folder) {
  make_folder(folder);
  const Section& base = plan.experiment.base;
  ReportSection section{base.find("title") != nullptr ? base.text("title") : plan.experiment.name(),
                        joined({base.text("text"), "Command: " + command_for_plan(plan)}, " ")};
  const std::vector<Verdict> verdicts = judge_claims(plan, store);
  for (const Verdict& verdict : verdicts) section.verdicts.push_back(verdict_row(verdict));
  add_pictures(plan, store, folder, section);
  std::string all = "Command: " + escape_markdown(command_for_plan(plan)) + "\n";
  for (const Sweep& sweep : plan.sweeps) {
    const std::vector<ReportTable> tables = tables_of(plan, sweep, store);
    section.tables.append_range(tables);
    std::string table = titled_markdown(tables.front());
    write_atomically(folder / (sweep.name + ".tex"), as_latex(tables.front()));
    if (tables.size() > 1) {
      table += "\n" + titled_markdown(tables.back());
      write_atomically(folder / (sweep.name + "-tuned.tex"), as_latex(tables.back()));
    }
    write_atomically(folder / (sweep.name + ".md"), table);
    write_atomically(folder / (sweep.name + "-means.csv"), as_csv(mean_table(sweep, store)));
    write_atomically(folder / (sweep.name + ".csv"), as_csv(run_table(sweep, store)));
    all += "\n" + table;
  }
  if (!verdicts.empty()) all += "\n" + as_markdown(verdict_table(verdicts));
  write_atomically(folder / "verdicts.csv", as_csv(verdict_table(verdicts, &Verdict::measured)));
  write_atomically(folder / "results.md", all);
  return section;
}

}  // namespace gossamer::experiment
